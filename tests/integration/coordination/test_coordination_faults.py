"""Watches, leases and locks through resharding, failures, restores and recoveries."""

import pathlib
from collections.abc import Callable

import pytest

import web
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import STABLE_LEADERS
from plain_calls import Caller, Feed, counting, prefix, refusal
from small_disks import as_root, fill, is_refused, small_disk

MakeCluster = Callable[..., GrpcCluster]
COMPACTED = ("OUT_OF_RANGE", "COMPACTED")
NO_LEASE = ("NOT_FOUND", "LEASE_NOT_FOUND")
COUNTERS = [b"n/%d" % number for number in range(16)]
# One in each half of the slots.
LOCKS = (b"{b}lock", b"{a}lock")


@pytest.fixture
def one_shard(make_cluster: MakeCluster) -> GrpcCluster:
    return make_cluster(3, ONE_SHARD).start()


class Bystander:
    """Watches the counters and holds the locks, and checks that nothing disturbs that."""

    def __init__(self, node: Node) -> None:
        caller = Caller(node)
        self.feed: Feed = caller.watch(**prefix(b"n/"))
        self._seen = dict.fromkeys(COUNTERS, 0)
        self._leases = {key: caller.grant(key) for key in LOCKS}
        self._tokens = {key: caller.lock(lease, key) for key, lease in self._leases.items()}

    def resume(self, node: Node) -> None:
        self.feed.cancel()
        retry(lambda: self.feed.resume(node.channel))

    def check(self, node: Node) -> None:
        caller = Caller(node)
        stored = {key: int(retry(lambda: caller.get(key)).value) for key in COUNTERS}
        assert stored != self._seen
        for kind, key, value in self.feed.take(sum(stored.values()) - sum(self._seen.values())):
            self._seen[key] += 1
            assert (kind, int(value)) == ("PUT", self._seen[key])
        assert self._seen == stored
        for key, lease in self._leases.items():
            assert retry(lambda: caller.renew(lease))
            assert retry(lambda: caller.lock(lease, key)) == self._tokens[key] > 0


def test_nothing_is_missed_or_lost_through_a_split_a_move_and_crashes(
        one_shard: GrpcCluster, add_node: Callable[..., Node]) -> None:
    cluster = one_shard
    leader, watched, other = cluster.leader_first()
    bystander = Bystander(watched)
    first_cursor = bystander.feed.cursor
    newcomer = add_node(4, cluster.nodes, ["--initial-nodes=3", *ONE_SHARD]).start()
    cluster.wait_until_operable()
    with counting(other, COUNTERS):
        web.tool(other, "shard", "split", 1)
    bystander.check(other)
    wait_until(lambda: newcomer.has_logged("cluster_joined"), "the fourth node joins")
    with counting(other, COUNTERS):
        web.tool(other, "shard", "move", 1, watched.number, 4)
    bystander.check(newcomer)

    bystander.resume(leader)
    with counting(other, COUNTERS):
        leader.kill()
    bystander.resume(newcomer)
    bystander.check(watched)

    with counting(other, COUNTERS):
        bystander.feed.cancel()
    for node in (*cluster.nodes, newcomer):
        node.kill()
    newcomer.start()
    cluster.start()
    bystander.resume(leader)
    bystander.check(leader)

    count = sum(len(response.events) for response in bystander.feed.responses)
    again = retry(lambda: Caller(newcomer).watch(**prefix(b"n/"), cursor=first_cursor))
    assert len(set(again.take(count))) == count


def test_a_graceful_stop_sends_watchers_and_lock_waiters_elsewhere(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, [*ONE_SHARD, *STABLE_LEADERS, "--stop-timeout=50s"]).start()
    leader, other, _ = map(Caller, cluster.leader_first())
    feed = leader.watch(key=b"k")
    holder, waiter = leader.grant(b"k"), leader.grant(b"k")
    token = leader.lock(holder, b"k")
    results = leader.queue_for(b"k", [waiter])
    assert leader.node.terminate(seconds=20) == 0
    assert refusal(feed.read_to_the_end) == ("UNAVAILABLE", "SHUTTING_DOWN")
    assert next(results).error.reason == api.error.REASON_SHUTTING_DOWN
    retry(lambda: feed.resume(other.node.channel))
    assert retry(lambda: other.revoke(holder)).found
    assert other.lock(waiter, b"k", wait_ms=10_000) > token
    assert [kind for kind, _, _ in feed.take(3)] == ["PUT", "DELETE", "PUT"]


@as_root
def test_a_full_disk_refuses_new_leases_but_lets_holders_renew_and_unlock(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    with small_disk(tmp_path / "disk", 100) as disk:
        node = make_cluster(1, [*ONE_SHARD, "--min-free-space=32MiB"], disk).nodes[0]
        node.log = tmp_path / "node.log"
        wait_until(node.start().is_ready, "it is ready")
        caller = Caller(node)
        lease, feed = caller.grant(b"k"), caller.watch(key=b"k")
        assert caller.lock(lease, b"k")
        wait_until(lambda: (node.data / "RESERVE").stat().st_size == 16 << 20, "it has a reserve")
        fill(disk)
        wait_until(lambda: node.has_logged("disk_low") and is_refused(node), "it is full")
        for call in (lambda: caller.grant(b"k"), lambda: caller.attach(lease, b"{k}more")):
            assert refusal(call) == ("RESOURCE_EXHAUSTED", "DISK_FULL")
        assert caller.renew(lease)
        assert caller.revoke(lease).deleted == 1
        assert [kind for kind, _, _ in feed.take(2)] == ["PUT", "DELETE"]
        node.kill()


def test_a_restore_drops_cursors_and_leases_and_raises_tokens(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    old, new = (Caller(make_cluster(1, [f"--shards={shards}"], tmp_path / name).start().nodes[0])
                for name, shards in (("old", 2), ("new", 3)))
    cursor = old.watch().cursor
    lease = old.grant(b"k")
    old.attach(lease, b"{k}leased")
    old.attach(lease, b"{k}detached")
    old.put(b"{k}detached")
    assert old.lock(lease, b"k")
    web.tool(old.node, "backup", "create", tmp_path / "backup", TMPDIR=str(tmp_path))
    old.revoke(lease)
    abandoned = old.lock(old.grant(b"k"), b"k")
    web.tool(new.node, "backup", "restore", tmp_path / "backup", TMPDIR=str(tmp_path))

    assert refusal(lambda: new.watch(cursor=cursor)) == COMPACTED
    assert new.watch(initial_state=True).take(1) == [("PUT", b"{k}detached", b"v")]
    assert refusal(lambda: new.renew(lease)) == NO_LEASE
    assert new.lock(new.grant(b"k"), b"k") > abandoned > 0


def test_after_a_recovery_cursors_are_refused_and_old_leases_run_out(
        one_shard: GrpcCluster) -> None:
    survivor, *lost = (Caller(node) for node in one_shard.nodes)
    cursor = survivor.watch(key=b"{k}held").cursor
    lease = survivor.grant(b"k", ttl_ms=4000)
    held = survivor.lock(lease, b"{k}held")
    assert survivor.get(b"{k}held").created_version == held
    survivor.node.kill()
    # The survivor never learns of this acquisition.
    rival = retry(lambda: lost[0].grant(b"k"))
    abandoned = retry(lambda: lost[0].lock(rival, b"{k}other"))
    one_shard.stop()
    web.tool(survivor.node, "debug", "recover", survivor.node.data, "--apply", "--lost", "2,3")
    wait_until(survivor.node.start().is_ready, "the survivor serves")

    assert refusal(lambda: survivor.watch(key=b"{k}held", cursor=cursor)) == COMPACTED
    for old in (lease, rival):
        assert refusal(lambda: survivor.renew(old)) == NO_LEASE
    fresh = survivor.grant(b"k")
    assert survivor.lock(fresh, b"{k}other") > abandoned > 0
    assert wait_until(lambda: survivor.lock(fresh, b"{k}held", wait_ms=10_000), "it is free") > held

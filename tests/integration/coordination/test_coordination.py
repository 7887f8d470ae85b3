"""Watches, leases and locks where they meet other features: Redis, limits, users and versions."""

import pathlib
from collections.abc import Callable, Iterator

import grpc
import pytest

import web
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, shard_of
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import STABLE_LEADERS
from plain_calls import Caller, Feed, gauge, login, prefix, refusal
from resp import Wire, add_redis_ports
from releases.test_released_data import FLAGS, LOGIN, RECORDINGS, Store, unpack

MakeCluster = Callable[..., GrpcCluster]
DENIED = ("PERMISSION_DENIED", "PERMISSION_DENIED")
NO_LEASE = ("NOT_FOUND", "LEASE_NOT_FOUND")
OVER_QUOTA = ("RESOURCE_EXHAUSTED", "QUOTA_EXCEEDED")
COMPACTED = ("OUT_OF_RANGE", "COMPACTED")


@pytest.fixture(scope="module")
def callers(program: pathlib.Path,
            tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Caller]]:
    """One on each of three nodes."""
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("three"), flags=STABLE_LEADERS)
    add_redis_ports(cluster)
    try:
        yield [Caller(node) for node in cluster.start().nodes]
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def guarded(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """One node with the users of web.add_users."""
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("users"), 1, ["--shards=2"])
    try:
        web.add_users(cluster.start().nodes[0])
        yield cluster.nodes[0]
    finally:
        cluster.stop()


def shopper(node: Node, name: str) -> Caller:
    web.as_root(node, "user", "add", name, "--role", "shop", stdin=web.ADA_PASSWORD)
    return Caller(node, login(name, web.ADA_PASSWORD))


def test_redis_writes_hashes_and_expiry_are_events(callers: list[Caller]) -> None:
    feed = callers[0].watch(**prefix(b"{r}"))
    Wire(callers[1].node.redis_port).pipeline([
        ["SET", "{r}a", "1"], ["INCR", "{r}a"], ["SET", "{r}a", "no", "NX"], ["DEL", "{r}none"],
        ["HSET", "{r}h", "f", "v"], ["HSET", "{r}h", "g", "v"], ["HDEL", "{r}h", "f", "g"],
        ["DEL", "{r}a"], ["SET", "{r}t", "v", "PX", 50]])
    assert feed.take(8) == [
        ("PUT", b"{r}a", b"1"), ("PUT", b"{r}a", b"2"), ("PUT", b"{r}h", b""),
        ("PUT", b"{r}h", b""), ("DELETE", b"{r}h", b""), ("DELETE", b"{r}a", b""),
        ("PUT", b"{r}t", b"v"), ("EXPIRE", b"{r}t", b"")]
    rows = [event.row for response in feed.responses for event in response.events]
    assert [row.is_hash for row in rows[:4]] == [False, False, True, True]


def test_keys_expire_with_their_lease_and_are_deleted_by_its_revocation(
        callers: list[Caller]) -> None:
    first, second, third = callers
    feed = third.watch(**prefix(b"{e}"))
    lasting = first.grant(b"{e}")
    second.attach(lasting, b"{e}revoked")
    second.attach(lasting, b"{e}detached")
    first.put(b"{e}detached")
    assert first.get(b"{e}revoked").is_leased and not first.get(b"{e}detached").is_leased
    assert second.revoke(lasting).deleted == 1
    short = first.grant(b"{e}", ttl_ms=1000)
    first.attach(short, b"{e}expired")
    assert [event[:2] for event in feed.take(6)[3:]] == [
        ("DELETE", b"{e}revoked"), ("PUT", b"{e}expired"), ("EXPIRE", b"{e}expired")]
    assert refusal(lambda: second.renew(short)) == NO_LEASE
    assert refusal(lambda: second.lock(lasting, b"{e}lock")) == NO_LEASE


def test_waiters_get_a_lock_in_order_with_rising_tokens(callers: list[Caller]) -> None:
    first, second, third = callers
    holder, *waiters = (first.grant(b"{q}") for _ in range(7))
    waiters.reverse()  # so that the order of the grants cannot pass for that of arrival
    token = first.lock(holder, b"{q}lock")
    assert second.lock(holder, b"{q}lock") == token
    assert third.lock(waiters[-1], b"{q}lock") == 0
    results = second.queue_for(b"{q}lock", waiters)
    for place, waiter in enumerate(waiters, start=1):
        assert third.fenced_put(b"{q}lock", token, b"{q}data")
        third.revoke(holder)
        result = next(results)
        assert result.id == place and result.lock.fencing_token > token
        assert not third.fenced_put(b"{q}lock", token, b"{q}data")
        holder, token = waiter, result.lock.fencing_token


def test_a_waiter_whose_token_is_revoked_must_log_in_again(guarded: Node) -> None:
    caller, key = shopper(guarded, "waiter"), b"shop/awaited"
    secret = web.as_root(guarded, "user", "token", "create", "waiter").split()[0]
    revoked = Caller(guarded, [("authorization", f"Bearer {secret}")])
    holder, lease = caller.grant(key), revoked.grant(key)
    first = caller.lock(holder, key)
    results = revoked.queue_for(key, [lease])
    token_id, = web.as_root(guarded, "user", "token", "list", "-o", "raw").split()
    web.as_root(guarded, "user", "token", "revoke", "waiter", token_id)
    assert refusal(lambda: revoked.renew(lease))[1] == "UNAUTHENTICATED"
    caller.revoke(holder)
    error = next(results).error
    assert (error.reason, error.outcome) == (api.error.REASON_NOT_READY, api.error.OUTCOME_UNKNOWN)
    assert caller.lock(lease, key) > first
    caller.revoke(lease)


def test_a_command_beyond_4_mib_reaches_a_client_with_default_limits(callers: list[Caller]) -> None:
    writer, reader, other = callers
    keys, value = [b"{big}%d" % number for number in range(6)], b"v" * 1_000_000
    for key in keys:
        writer.put(key, value)
    with grpc.insecure_channel(reader.node.client) as channel:
        feed = Feed(channel, None, {**prefix(b"{big}"), "initial_state": True})
        assert feed.take(6) == [("PUT", key, value) for key in keys]
        feed.responses.clear()
        writer.batch({"append": {"key": key, "value": b"+"}} for key in keys)
        expected = [("PUT", key, value + b"+") for key in keys]
        assert feed.take(6) == expected
    first, *middle, last = (response for response in feed.responses if response.events)
    assert all(response.partial for response in (first, *middle)) and not last.partial
    rest = expected[len(first.events):]
    assert other.watch(**prefix(b"{big}"), cursor=first.cursor).take(len(rest)) == rest


def test_responses_fit_a_lowered_message_size(make_cluster: MakeCluster) -> None:
    flags = [*ONE_SHARD, "--max-message-size=3MiB", "--max-command-size=1MiB",
             "--max-value-size=900KiB"]
    caller = Caller(make_cluster(1, flags).start().nodes[0])
    keys, value = [b"{big}%d" % number for number in range(4)], b"v" * 900_000
    for key in keys:
        caller.put(key, value)
    feed = caller.watch(**prefix(b"{big}"))
    start = feed.cursor
    caller.batch({"append": {"key": key, "value": b"+"}} for key in keys)
    for each in (feed, caller.watch(**prefix(b"{big}"), cursor=start)):
        assert each.take(4) == [("PUT", key, value + b"+") for key in keys]
        assert [response.partial for response in each.responses if response.events] == [True, False]


def test_bad_requests_are_refused(callers: list[Caller]) -> None:
    caller = callers[0]
    cursor, lease = caller.watch(key=b"a").cursor, caller.grant(b"a")
    assert shard_of(b"a") != shard_of(b"b")
    for number, call in enumerate((
            lambda: caller.watch(key=b"b", cursor=cursor),
            lambda: caller.watch(key=b"a", cursor=cursor[:-1]),
            lambda: caller.watch(key=b"a" * 4097),
            lambda: caller.watch(start_key=b"b", end_key=b"a"),
            lambda: caller.watch(key=b"a", progress_interval_ms=99),
            lambda: caller.watch(key=b"a", progress_interval_ms=60_001),
            lambda: caller.grant(b"a", ttl_ms=999),
            lambda: caller.grant(b"a", ttl_ms=86_400_001),
            lambda: caller.grant(b""),
            lambda: caller.renew(b"x"),
            lambda: caller.attach(lease, b"b"),
            lambda: caller.lock(lease, b"b"))):
        assert refusal(call)[0] == "INVALID_ARGUMENT", number


def test_each_limit_refuses_until_there_is_room(make_cluster: MakeCluster) -> None:
    flags = [*ONE_SHARD, "--watch.max-count=2", "--watch.history-size=64KiB"]
    node = make_cluster(1, flags).start().nodes[0]
    caller = Caller(node)
    kept, dropped = caller.watch(key=b"a"), caller.watch(key=b"b")
    assert refusal(lambda: caller.watch(key=b"c")) == OVER_QUOTA
    dropped.cancel()
    wait_until(lambda: gauge(node, "flotilla_watches") == 1, "the watch has ended")
    wait_until(lambda: gauge(node, "flotilla_watched_ranges") == 2, "both ranges are reported")

    old = kept.cursor
    for _ in range(10):
        caller.put(b"a", b"v" * 20_000)
        kept.take(1)
    wait_until(lambda: gauge(node, "flotilla_watch_history_bytes") > 0, "history is reported")
    wait_until(lambda: gauge(node, "flotilla_watch_history_bytes") <= 64 << 10, "it is trimmed")
    assert refusal(lambda: caller.watch(key=b"a", cursor=old)) == COMPACTED

    lease = caller.grant(b"{k}")
    puts = ({"lease_put": {"lease_id": lease, "key": b"{k}%d" % number}} for number in range(256))
    assert sum(result.lease_put.succeeded for result in caller.pipeline(puts)) == 256
    assert refusal(lambda: caller.attach(lease, b"{k}more")) == OVER_QUOTA
    assert refusal(lambda: caller.lock(lease, b"{k}lock")) == OVER_QUOTA
    caller.attach(lease, b"{k}7")

    grants = api.kv.PipelineRequest(
        operations=[{"id": number, "grant_lease": {"key": b"k", "ttl_ms": 600_000}}
                    for number in range(1, 2440)])
    for _ in range(41):  # 99,999 in all
        assert sum(len(each.results) for each in node.kv.Pipeline(iter([grants]), 60)) == 2439
    assert refusal(lambda: caller.grant(b"k")) == OVER_QUOTA
    wait_until(lambda: gauge(node, "flotilla_leases") == 100_000, "all leases are reported")
    assert caller.revoke(lease).deleted == 256
    assert caller.grant(b"k")


def test_a_range_is_kept_while_it_is_watched_and_lapses_afterwards(
        make_cluster: MakeCluster) -> None:
    node = make_cluster(1, [*ONE_SHARD, "--watch.retention=2s"]).start().nodes[0]
    caller = Caller(node)
    kept, dropped = caller.watch(key=b"a"), caller.watch(key=b"b")
    wait_until(lambda: gauge(node, "flotilla_watched_ranges") == 2, "both ranges are reported")
    dropped.cancel()
    wait_until(lambda: gauge(node, "flotilla_watched_ranges") == 1, "a range has lapsed")
    caller.put(b"a")
    caller.put(b"b")
    assert kept.take(1) == [("PUT", b"a", b"v")]
    assert refusal(lambda: caller.watch(key=b"b", cursor=dropped.cursor)) == COMPACTED


def test_a_watch_needs_read_permission_for_its_whole_range(guarded: Node) -> None:
    ada = Caller(guarded, login("ada", web.ADA_PASSWORD))
    for stranger in (Caller(guarded), Caller(guarded, login("ada", "wrong"))):
        assert refusal(lambda: stranger.watch(key=b"shop/a"))[0] == "UNAUTHENTICATED"
    for request in ({}, {"key": b"other"}, {"start_key": b"prices/", "end_key": b"shop0"}):
        assert refusal(lambda: ada.watch(**request)) == DENIED
    root = Caller(guarded, login("root", web.ROOT_PASSWORD))
    cursor = root.watch(key=b"other").cursor
    assert refusal(lambda: ada.watch(key=b"other", cursor=cursor)) == DENIED
    feed = ada.watch(**prefix(b"prices/"))
    root.put(b"prices/tea")
    assert feed.take(1) == [("PUT", b"prices/tea", b"v")]


def test_a_revocation_ends_an_open_watch_before_its_next_event(guarded: Node) -> None:
    bob = shopper(guarded, "bob")
    feed = bob.watch(key=b"shop/secret")
    web.as_root(guarded, "user", "revoke", "bob", "shop")
    assert refusal(lambda: bob.get(b"shop/secret")) == DENIED
    web.as_root(guarded, "put", "shop/secret", "v")
    assert refusal(feed.read_to_the_end) == DENIED
    assert feed.take(0) == []


def test_a_lease_serves_only_its_user_and_only_for_keys_that_it_may_write(guarded: Node) -> None:
    ada, eve = Caller(guarded, login("ada", web.ADA_PASSWORD)), shopper(guarded, "eve")
    assert refusal(lambda: ada.grant(b"prices/{t}")) == DENIED
    lease = ada.grant(b"shop/{t}")
    ada.attach(lease, b"shop/{t}a")
    assert refusal(lambda: ada.attach(lease, b"prices/{t}")) == DENIED
    assert refusal(lambda: ada.lock(lease, b"prices/{t}")) == DENIED
    for call in (eve.renew, eve.time_to_live, eve.revoke,
                 lambda lease: eve.attach(lease, b"shop/{t}b"),
                 lambda lease: eve.lock(lease, b"shop/{t}b")):
        assert refusal(lambda: call(lease)) == NO_LEASE
    assert ada.time_to_live(lease).keys == [b"shop/{t}a"]


@pytest.mark.parametrize("kind", ["watch", "renewal"])
def test_watches_and_renewals_count_against_a_rate_limit(guarded: Node, kind: str) -> None:
    caller = shopper(guarded, f"eager-{kind}")
    lease = caller.grant(b"shop/a")
    web.as_root(guarded, "user", "limit", f"eager-{kind}", "--requests", "2", "--burst", "1s")

    def repeat() -> None:
        for _ in range(100):
            assert caller.renew(lease) if kind == "renewal" else caller.watch(key=b"shop/a")

    assert refusal(repeat) == ("RESOURCE_EXHAUSTED", "RATE_LIMITED")


def test_a_user_over_its_rate_limit_still_renews_and_revokes(guarded: Node) -> None:
    caller = shopper(guarded, "busy")
    lease = caller.grant(b"shop/a")
    web.as_root(guarded, "user", "limit", "busy", "--bytes", "1000", "--burst", "1s")

    def overdraw() -> None:
        for _ in range(100):
            caller.put(b"shop/large", b"v" * 100_000)

    assert refusal(overdraw) == ("RESOURCE_EXHAUSTED", "RATE_LIMITED")
    assert caller.renew(lease)
    assert caller.revoke(lease).found
    assert refusal(lambda: caller.get(b"shop/a")) == ("RESOURCE_EXHAUSTED", "RATE_LIMITED")


def test_cluster_version_2_refuses_until_it_is_raised(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    recording, = (each for each in RECORDINGS if each.name == "6887283")  # release 0.2.0
    unpack(recording / "data.tar.xz.base64", tmp_path / "node1/data")
    store = Store(program, make_cluster(1, FLAGS))
    store.wait_until_listed()
    caller = Caller(store.node, LOGIN)
    for call in (lambda: caller.watch(key=b"k"), lambda: caller.grant(b"k"),
                 lambda: caller.fenced_put(b"k", 1, b"k")):
        assert refusal(call) == ("UNIMPLEMENTED", "UNSUPPORTED")
    store.administer("cluster upgrade")
    feed = caller.watch(key=b"k")
    assert caller.lock(caller.grant(b"k"), b"k")
    assert feed.take(1) == [("PUT", b"k", b"")]

"""An export with --snapshot shows its hashes as they were at one moment."""

import pathlib
import re
import subprocess
from collections.abc import Callable

import web
from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.processes import wait_until
from txn_calls import Caller, put, redis, wait_until_nothing_is_left

MakeCluster = Callable[..., GrpcCluster]


def write(caller: Caller, *commands: str) -> None:
    for command in commands:
        assert caller.ask(redis_write=redis(command)).redis_write.replies[0][:1] in b"+:"


def export(program: pathlib.Path, cluster: GrpcCluster, *flags: str) -> "subprocess.Popen[bytes]":
    endpoints = ",".join(node.client for node in cluster.nodes)
    return subprocess.Popen([program.parent / "flotilla", "--endpoints", endpoints, "export",
                             *flags], bufsize=0, stdout=subprocess.PIPE)


def test_hashes_outlast_changes_splits_and_a_crash(program: pathlib.Path,
                                                   make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, ["--shards=2", *NO_BALANCER]).start()
    cluster.wait_until_operable()
    leader, caller, other = map(Caller, cluster.leader_first())
    write(caller, *(f"hset {key} {n} {'v' * 100_000}" for key in "az" for n in range(10)))
    caller.batch(*(put(b"k%d" % n) for n in range(1500)))
    write(caller, *(f"hset y{n} b old a old" for n in range(20)), "expire y0 3600")
    before = export(program, cluster).communicate(timeout=60)[0]
    assert before.count(b'"old"') == 40
    with export(program, cluster, "--snapshot") as running:
        # The first part of the first hash exceeds the pipe's buffer, so the export waits there.
        assert running.stdout is not None
        begun = running.stdout.read(1)
        write(caller, "del a", "hdel z 1 2 3", "pexpire y0 1", "set y1 new", "del y2", "del y3",
              "set k999 new", *(f"hset y{n} a new" for n in range(3, 21)))
        wait_until(lambda: caller.values(b"y0") == [None], "the hash has expired")
        for shard in 1, 2:
            web.tool(caller.node, "shard", "split", shard)
        leader.node.kill()
        rest = running.communicate(timeout=60)[0]
    assert running.returncode == 0 and (begun + rest).splitlines() == before.splitlines()
    wait_until_nothing_is_left([caller, other])


def test_the_snapshot_stays_in_use_during_a_large_hash(
        program: pathlib.Path, make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1).start()
    caller = Caller(cluster.nodes[0])
    write(caller, *(f"hset h {n} {'v' * 500_000}" for n in range(20)))
    with export(program, cluster, "--snapshot") as running:
        def read_a_little_and_count_pages() -> int:
            assert running.stdout is not None and running.stdout.read(8192)
            return sum(map(int, re.findall(r'_request_seconds_count{op="snapshot_scan"} (\d+)',
                                           caller.node.get_page("/metrics")[1])))

        wait_until(lambda: read_a_little_and_count_pages() > 1, "the only page is read again")
        running.communicate(timeout=60)
    assert running.returncode == 0
    wait_until_nothing_is_left([caller])

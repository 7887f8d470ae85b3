"""Replicas whose tables change on disk are found by comparison, and repaired."""

import pathlib
import re
from collections.abc import Callable
from typing import Any

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import connect
from shell import Shell

KEYS = 100
MARKED = 42
# The generator of CRC32C. Added to a block at any place, it leaves the block's checksum as it is.
UNNOTICED = bytes.fromhex("f176ec0501")


def key(i: int) -> bytes:
    return b"key%03d" % i


def value(i: int) -> bytes:
    return b"<value %03d>" % i + b"v" * 20_000


def get(node: Node, i: int) -> bytes:
    """Reads the node's own row."""
    request = api.kv.GetRequest(key=key(i), consistency=api.kv.READ_CONSISTENCY_STALE)
    return retry(lambda: node.kv.Get(request, timeout=10)).row.value


def put(node: Node, *numbers: int) -> None:
    with connect(node) as client:
        for i in numbers:
            client.put(key(i), value(i))


def total(cluster: GrpcCluster, metric: str) -> float:
    pages = [node.get_page("/metrics")[1] for node in cluster.running]
    return sum(float(re.findall(rf"^{metric} (\S+)$", page, re.MULTILINE)[0]) for page in pages)


def events(cluster: GrpcCluster, name: str) -> list[dict[str, Any]]:
    return [line for node in cluster.nodes for line in node.log_events() if line["event"] == name]


def replica_ids(cluster: GrpcCluster) -> list[int]:
    return [replica.replica_id for node in cluster.nodes for replica in node.status().replicas]


def damage_marked_value(node: Node, pattern: bytes) -> None:
    """XORs the pattern into the marked value in the node's tables."""
    changed = 0
    for table in (node.data / "shards/1").glob("*/*.ldb"):
        content = bytearray(table.read_bytes())
        at = content.find(value(MARKED))
        if at < 0:
            continue
        for offset, byte in enumerate(pattern, start=at + 100):
            content[offset] ^= byte
        with table.open("r+b") as file:  # a running node must not see the file truncated
            file.write(content)
        changed += 1
    assert changed > 0


def restart_damaged(cluster: GrpcCluster, damage: dict[int, bytes], interval: str = "1s") -> None:
    """`damage` has a pattern for each node's number."""
    cluster.stop()
    for number, pattern in damage.items():
        damage_marked_value(cluster.nodes[number - 1], pattern)
    for node in cluster.nodes:
        node.flags[-1] = f"--scrub.interval={interval}"
        node.start()


@pytest.fixture
def flushed(make_cluster: Callable[..., GrpcCluster]) -> GrpcCluster:
    """Three nodes that have the marked key in a table, and do not compare yet."""
    cluster = make_cluster(3, [*ONE_SHARD, "--log.flush-after=1MiB", "--scrub.interval=0s"]).start()
    leader = cluster.leader()
    put(leader, *range(MARKED + 1))
    index = leader.status().replicas[0].applied_index
    put(leader, *range(MARKED + 1, KEYS))
    for node in cluster.nodes:
        wait_until(lambda: node.status().replicas[0].engine_durable_index >= index, "it flushed")
    return cluster


def expect_repair_of_node_2(cluster: GrpcCluster, replica_id: int) -> None:
    wait_until(lambda: events(cluster, "divergence_resolved"), "the difference is resolved")
    # A pass may have lacked a node that was still starting.
    alarm = next(event for event in events(cluster, "replica_diverged") if event["majority"])
    assert (alarm["shard"], alarm["nodes"]) == (1, "2")
    assert 'key "key000"' < alarm["from"] <= f'key "key{MARKED:03}"' < alarm["to"]
    assert replica_ids(cluster) == [1, replica_id, 3]
    assert all(get(cluster.nodes[1], i) == value(i) for i in range(KEYS))
    assert total(cluster, "flotilla_replica_divergences_total") >= 1
    wait_until(lambda: total(cluster, "flotilla_shards_divergent") == 0, "the gauge is back at 0")


def test_a_change_that_checksums_miss_is_repaired(flushed: GrpcCluster) -> None:
    restart_damaged(flushed, {2: UNNOTICED}, interval="0s")
    flushed.wait_until_ready()
    wrong = get(flushed.nodes[1], MARKED)
    assert wrong != value(MARKED) and len(wrong) == len(value(MARKED))
    assert total(flushed, "flotilla_replica_divergences_total") == 0
    restart_damaged(flushed, {})
    expect_repair_of_node_2(flushed, replica_id=4)
    # Its checksums were sound, so it might have been the one that was right.
    assert [kept.contradicted for kept in flushed.nodes[1].status().kept_replicas] == [False]


def test_the_command_compares_now(
        flushed: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    shell = Shell(program, flushed.nodes[0], tmp_path)
    shell.run("flotilla cluster status --wait 60s")
    assert re.fullmatch(r"0\tequal\t\d+\n1\tequal\t\d+\n", shell.run("flotilla shard scrub").stdout)
    assert "there is no shard 9" in shell.run("flotilla shard scrub 9", code=3).stderr
    restart_damaged(flushed, {1: UNNOTICED, 2: b"\0" + UNNOTICED}, interval="0s")
    flushed.wait_until_ready()
    assert shell.run("flotilla shard scrub 1", code=3).stdout.startswith("1\tdifferent\t")


def test_a_damaged_block_that_nobody_reads_is_repaired(flushed: GrpcCluster) -> None:
    restart_damaged(flushed, {2: b"\x01"})
    expect_repair_of_node_2(flushed, replica_id=2)
    assert not flushed.nodes[1].status().kept_replicas
    assert flushed.nodes[1].has_logged("scrub_read_failed")


def test_damage_behind_a_cached_block_is_repaired(
        flushed: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    restart_damaged(flushed, {}, interval="0s")
    flushed.wait_until_ready()
    node = flushed.nodes[1]
    shell = Shell(program, node, tmp_path)
    scan = api.kv.ScanRequest(consistency=api.kv.READ_CONSISTENCY_STALE)
    pages = retry(lambda: list(node.kv.Scan(scan, timeout=10)))
    assert value(MARKED) in [row.value for page in pages for row in page.rows]
    damage_marked_value(node, b"\x01")
    assert shell.run("flotilla shard scrub 1", code=3).stdout.startswith("1\tdifferent\t")
    wait_until(lambda: node.has_logged("replica_repaired"), "the replica is repaired")
    assert get(node, MARKED) == value(MARKED)


def test_without_a_majority_the_alarm_stays(
        flushed: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    restart_damaged(flushed, {1: UNNOTICED, 2: b"\0" + UNNOTICED})
    wait_until(lambda: len(events(flushed, "replica_diverged")) >= 3, "three passes have found it")
    assert {(e["nodes"], e["majority"]) for e in events(flushed, "replica_diverged")} <= {
        ("1,2,3", False), ("1,2", False), ("1,3", False), ("2,3", False)}
    wait_until(lambda: total(flushed, "flotilla_shards_divergent") == 1, "the gauge shows it")
    health = Shell(program, flushed.nodes[0], tmp_path).run("flotilla cluster health", code=4)
    assert "shard 1: the replicas differ" in health.stdout

    put(flushed.leader(), MARKED)
    wait_until(lambda: events(flushed, "divergence_resolved"), "the new value has settled it")
    assert replica_ids(flushed) == [1, 2, 3]

"""Restarts after the first nodes have left, and after a data directory has gone back in time."""

import functools
import json
import pathlib
import shutil
import subprocess
from collections.abc import Callable

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api

MakeCluster = Callable[..., GrpcCluster]


def flotilla(node: Node, *args: str) -> subprocess.CompletedProcess[str]:
    assert node.program is not None
    return subprocess.run([node.program.parent / "flotilla", "--endpoints", node.client, *args],
                          capture_output=True, text=True, timeout=120, check=False)


def put(node: Node, key: bytes) -> None:
    retry(functools.partial(node.kv.Put, api.kv.PutRequest(key=key, value=b"there"), timeout=5))


def get(node: Node, key: bytes) -> bytes:
    wait_until(node.is_ready, "the node serves")
    return flotilla(node, "get", key.decode()).stdout.strip().encode()


def copy_and_move_on(cluster: GrpcCluster, copy: pathlib.Path) -> None:
    """Copies the directory of node 1, which then restarts and writes more."""
    first = cluster.nodes[0]
    first.kill()
    shutil.copytree(first.data, copy, ignore=shutil.ignore_patterns("RESERVE"))
    first.start()
    cluster.wait_until_ready()
    # Each version of a peer's file follows a report of progress.
    for witness in cluster.nodes[1:]:
        versions = set()

        def has_moved_on(file: pathlib.Path = witness.data / "PEERS") -> bool:
            put(first, b"seen")
            versions.add(file.read_bytes())
            return len(versions) > 3

        wait_until(has_moved_on, "a peer notes the progress")


def test_a_cluster_restarts_after_its_first_node_has_left(
        make_cluster: MakeCluster, add_node: Callable[..., Node]) -> None:
    flags = ["--shards=1", "--replicas=3"]
    first = make_cluster(1, flags).start().nodes[0]
    put(first, b"k")
    later = [add_node(number, [first], flags).start() for number in (2, 3, 4)]
    wait_until(lambda: len(first.status().directory.nodes) == 4, "the new nodes are listed")
    removal = flotilla(later[0], "node", "remove", "1")
    assert removal.returncode == 0, removal
    for node in (first, *later):
        node.kill()
    for node in later:
        node.start()
    assert get(later[0], b"k") == b"there"


def test_a_restored_node_does_not_vote_until_it_has_caught_up(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=ONE_SHARD).start()
    restored, whole, lagging = cluster.nodes
    copy_and_move_on(cluster, tmp_path / "snapshot")
    lagging.kill()
    put(whole, b"late")
    cluster.stop()
    shutil.rmtree(restored.data)
    (tmp_path / "snapshot").rename(restored.data)
    for node in (restored, lagging):
        node.start()
    wait_until(lambda: restored.has_logged("node_went_back_in_time"), "the node is told")
    health = json.loads(flotilla(restored, "cluster", "health", "--json").stdout)
    assert [problem["node_id"] for problem in health["problems"]
            if problem["kind"] == "node_went_back_in_time"] == [1]
    whole.start()
    wait_until(lambda: restored.has_logged("node_caught_up"), "the node catches up")
    assert get(restored, b"late") == b"there"


def test_an_outdated_copy_stops_although_its_node_is_down(
        make_cluster: MakeCluster, add_node: Callable[..., Node]) -> None:
    cluster = make_cluster(flags=ONE_SHARD).start()
    copy = add_node(4, cluster.nodes, [*ONE_SHARD, "--node-id=1"])
    copy_and_move_on(cluster, copy.data)
    cluster.nodes[0].kill()
    copy.start()
    wait_until(lambda: not copy.running, "the copy stops", 60)
    assert "outdated copy" in copy.log.read_text()
    assert get(cluster.nodes[0].start(), b"seen") == b"there"

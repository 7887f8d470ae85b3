"""A node whose disk takes 2 MB a second."""

import os
import pathlib
import socket
import subprocess
import threading
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE
from resp import Wire, add_redis_ports, encode
from shell import Shell

OK = b"+OK\r\n"
# Each waits for a sync of its own, so even the smallest socket buffer holds seconds of them.
TRANSACTION = encode("multi") + encode("incr", "count") + encode("exec")


@pytest.fixture
def cluster(make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path) -> GrpcCluster:
    """One node with one shard, which has 6 MB in its memtable."""
    library, flag = tmp_path / "slow_disk.so", tmp_path / "slow"
    source = SOURCE / "bench" / "suite" / "slow_disk.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
    cluster = make_cluster(1, ["--shards=1"])
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    node.wrapper = ["env", f"LD_PRELOAD={library}", f"SLOW_DISK={flag}"]
    cluster.start()
    assert Wire(port).pipeline(sets("old", 600)) == [OK] * 600
    flag.touch()
    return cluster


def sets(prefix: str, count: int) -> list[list[object]]:
    return [["set", f"{{{prefix}}}{number}", os.urandom(10_000)] for number in range(count)]


def test_a_split_under_load_costs_no_lock(
        cluster: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    (node,) = cluster.nodes
    cluster.wait_until_operable()
    is_done = threading.Event()
    replies = set()

    def load() -> None:
        wire = Wire(node.redis_port)
        while not is_done.is_set():
            replies.update(wire.pipeline(sets(os.urandom(4).hex(), 10)))

    loader = threading.Thread(target=load)
    loader.start()
    try:
        Shell(program, node, tmp_path).run(
            "flotilla lock --ttl 3s job -- flotilla shard split 1")
    finally:
        is_done.set()
        loader.join()
    assert replies == {OK}
    assert node.has_logged("shard_split_delayed")


def test_the_long_pipeline_of_a_client_that_has_gone_ends(cluster: GrpcCluster) -> None:
    (node,) = cluster.nodes
    with socket.create_connection(("127.0.0.1", node.redis_port), timeout=1) as gone:
        with pytest.raises(TimeoutError):
            gone.sendall(TRANSACTION * 1_000_000)
    wait_until(lambda: "the client has gone" in node.log.read_text(), "the node drops it")


def test_the_short_pipeline_of_a_client_that_has_gone_runs_whole(cluster: GrpcCluster) -> None:
    (node,) = cluster.nodes
    with socket.create_connection(("127.0.0.1", node.redis_port)) as gone:
        gone.sendall(TRANSACTION * 600)
    wire = Wire(node.redis_port)
    wait_until(lambda: wire("get", "count") == b"$3\r\n600\r\n", "all commands have run")

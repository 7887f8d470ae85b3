"""Disks that are full or cannot be read."""

import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable

import grpc
import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of
from test_start import DATA_FOLDER, as_root, small_disk

VALUE = b"v" * 500_000


def key(i: int) -> bytes:
    return b"key%04d" % i


def put(node: Node, i: int, value: bytes = VALUE) -> None:
    node.kv.Put(api.kv.PutRequest(key=key(i), value=value), timeout=10)


def get(node: Node, i: int) -> bytes:
    return retry(lambda: node.kv.Get(api.kv.GetRequest(key=key(i)), timeout=10)).row.value


def take_all_space(path: pathlib.Path) -> None:
    """As another process would: to the last byte."""
    with path.open("ab", buffering=0) as file:
        for size in (1 << 20, 1 << 12, 1):
            try:
                while file.write(b"\0" * size) == size:
                    pass
            except OSError:
                pass


def is_refused(node: Node) -> bool:
    try:
        put(node, 1000, b"v")
    except grpc.RpcError as error:
        return error_of(error).reason == api.error.REASON_DISK_FULL
    return False


@as_root
def test_a_disk_that_is_full_at_a_restart_is_left_by_deletes(
        make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path) -> None:
    with small_disk(tmp_path / "disk", 300) as disk:
        node = make_cluster(1, ["--min-free-space=32MiB", "--shards=4"], disk).nodes[0]
        node.log = tmp_path / "node.log"  # what it says is not to fall victim to the disk
        node.start()
        wait_until(node.is_ready, "it is ready")
        for i in range(200):
            put(node, i)
        wait_until(lambda: (node.data / "RESERVE").stat().st_size == 16 << 20, "it has a reserve")
        for _ in range(3):
            node.kill()
            take_all_space(disk / "ballast")
            assert os.statvfs(disk).f_bavail == 0
            node.start()
            for i in range(0, 200, 20):
                assert get(node, i) == VALUE
        # What it can spare by itself, of its log above all, others take as well.
        wait_until(lambda: take_all_space(disk / "ballast") or is_refused(node), "it is full")
        for i in range(190):
            retry(lambda i=i: node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10))
        retry(lambda: put(node, 1000), seconds=120)
        node.kill()
        node.start()
        for i in (190, 199, 1000):
            assert get(node, i) == VALUE
        node.kill()


@pytest.fixture(scope="module")
def unreadable(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A library that makes a part of a file unreadable for the process it is loaded into."""
    library = tmp_path_factory.mktemp("preloaded") / "unreadable.so"
    source = pathlib.Path(__file__).with_name("unreadable.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return library


def restart_without(node: Node, library: pathlib.Path, region: str) -> None:
    node.kill()
    node.start(env={**os.environ, "LD_PRELOAD": str(library), "UNREADABLE": region})


@pytest.mark.parametrize("block", [0, 1, 2, 5, 9])
def test_an_unreadable_sector_of_the_log_stops_no_node(
        make_cluster: Callable[..., GrpcCluster], unreadable: pathlib.Path, block: int) -> None:
    cluster = make_cluster(3, ["--shards=4"]).start()
    for i in range(50):
        retry(lambda i=i: put(cluster.nodes[0], i, b"v"))
    node = cluster.followers()[0]
    restart_without(node, unreadable, f"segment-0000000000000001:{4096 * block + 100}:1")
    wait_until(lambda: node.is_ready() or not node.running, "it is whole again")
    assert node.running
    assert node.has_logged("log_unreadable")
    for i in range(50):
        assert get(node, i) == b"v"


def test_a_node_knows_itself_though_one_identity_is_unreadable(
        make_cluster: Callable[..., GrpcCluster], unreadable: pathlib.Path) -> None:
    node = make_cluster(1).start().nodes[0]
    put(node, 1)
    restart_without(node, unreadable, "/IDENTITY:0:1")
    # Both: the name of the copy contains the other one.
    assert node.process.wait(timeout=30) == DATA_FOLDER
    node.start()
    wait_until(node.is_ready, "it is ready")
    shutil.copy(node.data / "IDENTITY", node.data / "IDENTITY.copy")
    (node.data / "IDENTITY").write_bytes(b"rot")
    node.kill()
    node.start()
    assert get(node, 1) == VALUE

"""Files that cannot be read, or that others must not read."""

import os
import pathlib
import shutil
import stat
import subprocess
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, retry
from chaos.clusters.live_files import inspect_files
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from process.test_start import DATA_FOLDER
from shell import Shell
from small_disks import VALUE, get, put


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
    cluster = make_cluster().start()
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


def test_a_replica_whose_tables_are_removed_is_repaired_once_a_backup_meets_the_loss(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--engine.memtable=64KiB"]).start()
    node = cluster.nodes[0]
    shell = Shell(program, node, tmp_path)
    for i in range(16):
        retry(lambda i=i: put(node, i, b"v" * 100_000))
    shell.run("flotilla backup create first")
    # A backup asks each shard's leader first.
    victim = max(cluster.nodes, key=lambda n: sum(
        replica.role == api.cluster.REPLICA_ROLE_LEADER for replica in n.status().replicas))
    inspect_files(victim.data, "shards/*/[0-9]*/*.ldb", pathlib.Path.unlink)
    shell.run("flotilla backup create second && flotilla backup verify second")
    assert victim.has_logged("replica_failed")
    wait_until(lambda: victim.has_logged("snapshot_installed"), "a peer has repaired it")
    other = next(n for n in cluster.nodes if n is not victim)
    for i in range(16):
        assert get(other, i) == b"v" * 100_000


def modes_below(path: pathlib.Path) -> set[int]:
    found = [path.stat(), *inspect_files(path, "**", pathlib.Path.stat).values()]
    return {stat.S_IMODE(one.st_mode) for one in found}


def test_data_backups_and_bundles_are_private_and_exports_follow_the_umask(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster()
    new, open_to_all, of_a_group = cluster.nodes
    for node, mode in ((open_to_all, 0o755), (of_a_group, 0o750)):
        node.data.mkdir(parents=True)
        node.data.chmod(mode)
    for node in cluster.nodes:
        node.start(umask=0o022)
    cluster.wait_until_ready()
    Shell(program, new, tmp_path).run(
        "umask 022 && flotilla put k v && flotilla backup create backup"
        " && flotilla debug bundle bundle.tar && flotilla export keys.jsonl")
    for private in (new.data, open_to_all.data, tmp_path / "backup"):
        assert modes_below(private) == {0o700, 0o600}
    assert open_to_all.has_logged("data_folder_restricted")
    assert modes_below(of_a_group.data) == {0o750, 0o700, 0o600}
    assert modes_below(tmp_path / "bundle.tar") == {0o600}
    assert modes_below(tmp_path / "keys.jsonl") == {0o644}

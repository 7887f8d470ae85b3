"""Running commands, and so the C++ client, when another cluster takes over their addresses."""

import contextlib
import json
import pathlib
import re
import select
import shutil
import subprocess
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.processes import wait_until
from web import ADA_PASSWORD, add_users, as_root, tool


@pytest.fixture
def single(make_cluster: Callable[..., GrpcCluster]) -> GrpcCluster:
    return make_cluster(1, ONE_SHARD).start()


def replace(cluster: GrpcCluster) -> None:
    cluster.stop()
    shutil.rmtree(cluster.nodes[0].data)
    cluster.start()


@contextlib.contextmanager
def running(cluster: GrpcCluster, *words: str) -> Iterator[subprocess.Popen[str]]:
    node, pipe = cluster.nodes[0], subprocess.PIPE
    with subprocess.Popen([node.program.with_name("flotilla"), "--endpoints", node.client, *words],
                          stdin=pipe, stdout=pipe, stderr=pipe, text=True, bufsize=1) as command:
        try:
            yield command
        finally:
            command.kill()


def record(key: str, database: int = 0) -> str:
    return json.dumps({"key": key, "value": "v", "redis_database": database}) + "\n"


def import_first(importer: subprocess.Popen[str], scan: Callable[[], str]) -> None:
    print(record("shop/first"), end="", file=importer.stdin)
    wait_until(lambda: "shop/first" in scan(), "the first record is stored")


@pytest.mark.parametrize("database", [0, 1])
def test_an_import_fails(single: GrpcCluster, database: int) -> None:
    node, = single.nodes
    with running(single, "--timeout", "4s", "import") as importer:
        import_first(importer, lambda: tool(node, "scan"))
        replace(single)
        errors = importer.communicate(record("second", database), 60)[1]
    assert importer.returncode == 4, errors
    assert "belongs to a different cluster" in errors and "--skip" not in errors
    assert "second" not in tool(node, "scan")


def test_an_import_waits_for_a_restore(single: GrpcCluster, tmp_path: pathlib.Path) -> None:
    node, = single.nodes
    with running(single, "import") as importer:
        import_first(importer, lambda: tool(node, "scan"))
        tool(node, "backup", "create", tmp_path / "backup")
        replace(single)
        print(record("second"), end="", file=importer.stdin)
        tool(node, "backup", "restore", tmp_path / "backup")
        assert "imported 2" in importer.communicate(timeout=60)[1]
    assert tool(node, "scan").split() == ["second", "v", "shop/first", "v"]


def test_a_watch_lists_only_a_restored_cluster(single: GrpcCluster, tmp_path: pathlib.Path) -> None:
    node, = single.nodes
    tool(node, "put", "k", "v")
    tool(node, "backup", "create", tmp_path / "backup")
    listing = ["RESET\n", "PUT\tk\tv\n", "SYNCED\n"]
    with running(single, "watch", "k", "--initial") as watch:
        assert watch.stdout and [watch.stdout.readline() for _ in listing] == listing
        replace(single)
        wait_until(lambda: re.search(r"watched_ranges\S* 1", node.get_page("/metrics")[1]),
                   "the watch has asked for a listing")
        assert watch.stderr and select.select([watch.stderr], [], [], 60)[0]
        assert re.fullmatch("warning: .* belongs to a different cluster.*\n",
                            watch.stderr.readline())
        tool(node, "backup", "restore", tmp_path / "backup")
        for line in listing:
            assert watch.stdout.readline() == line
        assert watch.stderr.readline() == "the watch is being served again\n"


def test_a_refused_login_ends_a_call_on_a_new_connection(
        single: GrpcCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    node, = single.nodes
    add_users(node)
    monkeypatch.setenv("FLOTILLA_PASSWORD", ADA_PASSWORD)
    with running(single, "--user", "ada", "--timeout", "1h", "import") as importer:
        import_first(importer, lambda: as_root(node, "scan"))
        as_root(node, "user", "remove", "ada")
        single.stop()
        single.start()
        errors = importer.communicate(record("shop/second"), 60)[1]
    assert importer.returncode == 5, errors

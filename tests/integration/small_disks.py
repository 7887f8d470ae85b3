"""File systems that a test can fill, and the large writes that fill them."""

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable

import grpc
import pytest

from chaos.clusters.grpc_cluster import retry
from chaos.clusters.node import Node
from chaos.clusters.python_api import api, error_of

# The type of the fixture start_small.
StartSmall = Callable[..., tuple[Node, pathlib.Path, int]]
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")
VALUE = b"v" * 500_000


@contextlib.contextmanager
def small_disk(folder, megabytes, options=""):
    folder.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m{options}", "tmpfs", folder],
                   check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "-l", folder], check=True)


def fill(disk):
    """Takes all free space, as another program would, and returns the file that holds it."""
    ballast = disk / "ballast"
    with ballast.open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 20))
    return ballast


def key(i: int) -> bytes:
    return b"key%04d" % i


def put(node: Node, i: int, value: bytes = VALUE) -> None:
    node.kv.Put(api.kv.PutRequest(key=key(i), value=value), timeout=10)


def get(node: Node, i: int) -> bytes:
    return retry(lambda: node.kv.Get(api.kv.GetRequest(key=key(i)), timeout=10)).row.value


def is_refused(node: Node) -> bool:
    try:
        put(node, 1000, b"v")
    except grpc.RpcError as error:
        return error_of(error).reason == api.error.REASON_DISK_FULL
    return False


def free_bytes(disk: pathlib.Path) -> int:
    return shutil.disk_usage(disk).free

"""File systems that a test can fill."""

import contextlib
import os
import pathlib
import subprocess
from collections.abc import Callable

import pytest

from chaos.clusters.node import Node

# The type of the fixture start_small.
StartSmall = Callable[..., tuple[Node, pathlib.Path, int]]
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")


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

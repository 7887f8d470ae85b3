"""A network, a hosts file and a name server of the test's own.

They live in namespaces that this process enters for good. Every test file runs in a process of its
own.
"""

import os
import subprocess

import pytest

from chaos.clusters import private_namespaces
from chaos.clusters.name_service import Manner, NameServer, Names  # noqa: F401

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="a network of its own needs root")


def run(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def enter() -> None:
    """Leaves the machine's network and mounts behind."""
    try:
        private_namespaces.enter()
    except OSError as error:
        pytest.skip(str(error))

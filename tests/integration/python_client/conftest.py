"""Fixtures of the Python library's tests."""

import gc
import logging
import os
import pathlib
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator

import pytest

import flotilla
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node
from python_client.proxy import Proxy

Run = Callable[[str], str]


@pytest.fixture(autouse=True)
def _nothing_fails_in_the_background(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    gc.collect()
    records = caplog.get_records("call") + caplog.records
    assert not [each.getMessage() for each in records if each.levelno >= logging.ERROR]


@pytest.fixture
def client(shared_cluster: GrpcCluster) -> Iterator[flotilla.Client]:
    """A client of an empty store."""
    with flotilla.Client([node.client for node in shared_cluster.nodes], timeout=30) as made:
        made.delete_range(start=b"\0")
        yield made


@pytest.fixture
def python(monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    """An interpreter that finds the library in the checkout."""
    monkeypatch.setenv("PYTHONPATH", str(pathlib.Path(flotilla.__file__).parents[1]))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    # From 3.12 on, Python warns of a fork in any process with threads.
    monkeypatch.setenv("PYTHONWARNINGS", "ignore:This process")
    return pathlib.Path(sys.executable)


@pytest.fixture
def run(python: pathlib.Path, shared_node: Node, tmp_path: pathlib.Path) -> Run:
    """Runs a program with `python` against `shared_node`, and returns its output."""
    def run(program: str) -> str:
        (tmp_path / "main.py").write_text(textwrap.dedent(program))
        done = subprocess.run(
            [python, "main.py"], cwd=tmp_path, capture_output=True, text=True, timeout=60,
            env=dict(os.environ, FLOTILLA_ENDPOINTS=shared_node.client, FLOTILLA_TIMEOUT="30s"))
        assert (done.returncode, done.stderr) == (0, "")
        return done.stdout.strip()
    return run


@pytest.fixture
def proxy(shared_node: Node) -> Iterator[Proxy]:
    with Proxy(shared_node) as made:
        yield made

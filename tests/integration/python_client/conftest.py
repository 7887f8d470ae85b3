"""Fixtures of the Python library's tests."""

import gc
import logging
from collections.abc import Iterator

import pytest

import flotilla
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node
from python_client.proxy import Proxy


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
def proxy(shared_node: Node) -> Iterator[Proxy]:
    with Proxy(shared_node) as made:
        yield made

"""The Python library finds its nodes by name, however badly names are served."""

import contextlib
import functools
import pathlib
import socket
from collections.abc import Iterator

import pytest

from chaos.clusters import private_namespaces
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.name_service import Manner, Names, NameServer
from chaos.clusters.node import Node, plan
from flotilla import Client
from own_network import enter, needs_root

pytestmark = needs_root


@pytest.fixture(scope="module")
def names(tmp_path_factory: pytest.TempPathFactory) -> Names:
    enter(private_namespaces.enter)
    return Names(tmp_path_factory.mktemp("names"))


@pytest.fixture(scope="module")
def node(names: Names, program: pathlib.Path,
         tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("node"), 1, ONE_SHARD,
                          functools.partial(plan, host="127.0.0.11"))
    yield cluster.start().nodes[0]
    cluster.stop()


def test_a_name_server_that_ignores_questions_for_ipv6(node: Node) -> None:
    with contextlib.closing(NameServer()) as server:
        server.addresses, server.manner = {"db.test": node.host}, Manner.DEAF_TO_IPV6
        with Client(f"db.test:{node.client_port}", timeout=4) as client:
            assert client.get("k") is None


def test_a_name_whose_first_address_is_a_frozen_node(names: Names, node: Node) -> None:
    with socket.create_server(("127.0.0.1", node.client_port)):
        names.hosts("127.0.0.1 localhost several.test", f"{node.host} several.test")
        with Client(f"several.test:{node.client_port}", timeout=4) as client:
            assert client.get("k") is None

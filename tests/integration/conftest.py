"""Fixtures of the tests that run real processes.

Clusters have three nodes, 16 shards and a balancer. A test that needs anything else asks for it.
"""

import contextlib
import pathlib

import pytest

from chaos.clusters import python_api
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node
from resp import Wire, add_redis_ports
from shell import Shell
from small_disks import small_disk


def pytest_addoption(parser):
    parser.addoption("--flotillad", required=True, help="the program under test")


@pytest.fixture(scope="session", autouse=True)
def _generated_api(tmp_path_factory):
    python_api.generate(tmp_path_factory.mktemp("api"))


@pytest.fixture(scope="session")
def program(request):
    return pathlib.Path(request.config.getoption("--flotillad")).resolve()


@pytest.fixture
def make_cluster(program, tmp_path):
    """Makes clusters that are not started yet, and leaves nothing running."""
    clusters = []

    def make(size=3, flags=(), folder=tmp_path):
        clusters.append(GrpcCluster(program, folder, size, flags))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.stop()


@pytest.fixture
def start_small(make_cluster, tmp_path):
    """Starts a single node on a disk of so many MiB. Returns it, the disk and its Redis port."""
    with contextlib.ExitStack() as stack:
        def start(size, *flags):
            disk = stack.enter_context(small_disk(tmp_path / "disk", size))
            cluster = make_cluster(1, flags, disk)
            stack.callback(cluster.stop)
            node, (port,) = cluster.nodes[0], add_redis_ports(cluster)
            # Its messages must not be lost when the disk is full.
            node.log = tmp_path / "node.log"
            cluster.start()
            return node, disk, port

        yield start


@pytest.fixture
def add_node(program, tmp_path):
    """Makes nodes that join through `members` once they are started, and leaves none running."""
    added = GrpcCluster(program, tmp_path, size=0)
    yield added.add_node
    added.stop()


@pytest.fixture
def cluster(make_cluster):
    """Three nodes that serve."""
    return make_cluster().start()


@pytest.fixture(scope="module")
def shared_cluster(program, tmp_path_factory):
    """Three nodes that serve, for all tests of a module that leave them well."""
    nodes = GrpcCluster(program, tmp_path_factory.mktemp("shared"))
    yield nodes.start()
    nodes.stop()


@pytest.fixture(scope="module")
def shared_node(shared_cluster):
    """The first node of the shared cluster."""
    return shared_cluster.nodes[0]


@pytest.fixture(scope="module")
def redis_cluster(program, tmp_path_factory):
    """Like the shared cluster, with Redis ports."""
    nodes = GrpcCluster(program, tmp_path_factory.mktemp("redis"))
    add_redis_ports(nodes)
    yield nodes.start()
    nodes.stop()


@pytest.fixture
def wires(redis_cluster: GrpcCluster) -> list[Wire]:
    """A Redis connection to each node, with an empty store."""
    made = [Wire(node.redis_port) for node in redis_cluster.nodes]
    assert made[0]("flushall") == b"+OK\r\n"
    return made


@pytest.fixture
def shell(program: pathlib.Path, shared_node: Node, tmp_path: pathlib.Path) -> Shell:
    """A shell in an empty folder, with an empty store."""
    made = Shell(program, shared_node, tmp_path)
    made.run("flotilla del --all || [ $? = 3 ]")  # 3: it was empty
    return made

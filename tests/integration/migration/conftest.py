"""Fixtures of the tests of `flotilla copy`."""

import pathlib
import subprocess
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.drills.migration.target import Target
from resp import add_redis_ports


@pytest.fixture(scope="module")
def shared_target(program: pathlib.Path,
                  tmp_path_factory: pytest.TempPathFactory) -> Iterator[Target]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("target"), 1, ["--http.keys"])
    add_redis_ports(cluster)
    yield Target(cluster.start().nodes)
    cluster.stop()


@pytest.fixture
def target(shared_target: Target) -> Target:
    """An empty cluster."""
    shared_target.client.flushall()
    return shared_target


@pytest.fixture
def make_flotilla(make_cluster: Callable[..., GrpcCluster],
                  tmp_path: pathlib.Path) -> Callable[..., Target]:
    def make(name: str, *flags: str) -> Target:
        cluster = make_cluster(1, flags, tmp_path / name)
        add_redis_ports(cluster)
        return Target(cluster.start().nodes)
    return make


@pytest.fixture
def certs(program: pathlib.Path, tmp_path: pathlib.Path) -> pathlib.Path:
    """A CA with the certificates of node 1 and of ada. `other` in it has an unrelated CA."""
    folder = tmp_path / "certs"
    for where, *words in ((folder, "ca"), (folder, "node", "1"), (folder, "client", "ada"),
                          (folder / "other", "ca")):
        subprocess.run([program.with_name("flotilla"), "--certs", where, "cert", *words],
                       check=True, capture_output=True)
    return folder

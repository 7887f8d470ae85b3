"""Lines and names that a run breaks, without nodes: what is broken shows, and is mended."""

import os
import pathlib
import traceback

import pytest
from chaos.clusters import detours, network_cluster
from chaos.clusters.name_service import Manner
from chaos.clusters.namespaces import NamespaceCluster
from chaos.clusters.round_trip import round_trips_ms

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")


def check_names(cluster: NamespaceCluster) -> None:
    server = cluster.name_server
    assert server.is_well("node1")
    assert not server.is_well("node9")
    for manner in Manner:
        server.manner = manner
        assert server.is_well("node1", seconds=0.2) == (manner is Manner.WELL)


def check_delay(cluster: NamespaceCluster) -> None:
    if cluster.why_not(detours.ABILITY) is not None:
        return
    address = cluster.machines[2].address
    for _ in range(2):
        cluster.detours.open(2, ms=200, jitter_ms=50)
        assert min(round_trips_ms(address)) >= 300
        cluster.detours.close(2)
        assert min(round_trips_ms(address)) < 200


def break_lines_and_names(folder: pathlib.Path) -> None:
    folder.mkdir()
    network_cluster.enter_new_network()
    cluster = NamespaceCluster(folder, 2)
    for node in cluster.machines:
        (folder / f"node{node}").mkdir()
        cluster.wires.apply(node)  # makes its network
    check_names(cluster)
    check_delay(cluster)
    cluster.__exit__()


def test_what_is_broken_shows_until_it_is_mended(tmp_path: pathlib.Path) -> None:
    """In a process of its own, which leaves the machine's network for good."""
    child = os.fork()
    if child == 0:
        code = 1
        try:
            break_lines_and_names(tmp_path / ("longer-than-the-path-of-a-socket" * 4))
            code = 0
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(code)
    assert os.waitpid(child, 0)[1] == 0

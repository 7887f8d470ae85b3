"""What counts as a false alarm, and whether a node that is cut off is."""

import os
import socket

import pytest

from bench.suite import recovery
from chaos.clusters import network_cluster, processes
from chaos.clusters.node import Node


def node_with_log(folder, *lines):
    node = Node(1, "127.0.0.1", 1, 2, 3, folder)
    node.log.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
    return node


def test_roles_are_counted_by_when_they_were_taken(tmp_path):
    event = '{{"ts":"1970-01-01T00:00:{:02}.000Z","event":"role_changed","role":"{}"}}'
    node = node_with_log(tmp_path, event.format(10, "leader"), "not JSON",
                         event.format(20, "pre-candidate"), event.format(30, "leader"))
    assert recovery.role_changes([node], 15, 25) == ["pre-candidate"]
    assert recovery.role_changes([node], 15, 35) == ["pre-candidate", "leader"]


@pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")
def test_what_is_cut_off_is_silent_until_it_is_mended(tmp_path):
    """In a process of its own, which leaves the machine's network for good."""
    child = os.fork()
    if child == 0:
        os._exit(0 if is_cut_and_mended(tmp_path) else 1)
    assert os.waitpid(child, 0)[1] == 0


def is_cut_and_mended(folder):
    network_cluster.enter_new_network()
    nodes = network_cluster.plan(folder, 1)
    nodes[0].folder.mkdir()
    cluster = network_cluster.NetworkCluster(nodes)
    try:
        cluster.network_of(1)
        processes.wait_until(lambda: is_reached(nodes[0]), "the network is up", 10)
        cluster.cut(1)
        cut = not is_reached(nodes[0])
        cluster.mend(1)
        return cut and is_reached(nodes[0])
    finally:
        cluster.kill_all()


def is_reached(node):
    """Nobody listens there: whoever is reached refuses."""
    with socket.socket() as probe:
        probe.settimeout(0.3)
        try:
            probe.connect((node.host, node.client_port))
        except ConnectionRefusedError:
            return True
        except OSError:
            return False
    return True

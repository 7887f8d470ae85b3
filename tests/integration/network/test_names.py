"""Nodes and tool find each other by name, however badly names are served."""

import subprocess

import pytest

from chaos.clusters import private_namespaces
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.name_service import Manner, NameServer, Names
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from own_network import enter, needs_root

pytestmark = needs_root


@pytest.fixture(scope="module", name="names")
def _names(tmp_path_factory):
    enter(private_namespaces.enter)
    return Names(tmp_path_factory.mktemp("names"))


@pytest.fixture(name="server")
def _server():
    server = NameServer()
    server.addresses = {f"node{i}": f"127.0.0.1{i}" for i in range(1, 4)}
    yield server
    server.close()


def plan_named(folder, count):
    """Every node has an address and a name of its own, and the same ports."""
    return [Node(i, f"127.0.0.1{i}", 6170, 6171, 6172, folder / f"node{i}", name=f"node{i}")
            for i in range(1, count + 1)]


class NamedCluster(GrpcCluster):
    def __init__(self, program, folder, flags=()):
        super().__init__(program, folder, 3, flags, plan_named)
        self.tool = program.with_name("flotilla")

    def run_tool(self, *arguments, seconds=30):
        return subprocess.run([self.tool, *arguments], capture_output=True, text=True,
                              timeout=seconds, check=False)


@pytest.fixture(name="make_named")
def _make_named(program, tmp_path):
    clusters = []

    def make(flags=()):
        clusters.append(NamedCluster(program, tmp_path, flags))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.stop()


def check_tool(cluster):
    put = cluster.run_tool("--endpoints=node1:6170", "--timeout=20s", "put", "k", "v")
    assert put.returncode == 0, put.stderr
    status = cluster.run_tool("--endpoints=node2:6170", "cluster", "status", "--wait=20s")
    assert status.returncode == 0, status.stdout + status.stderr


def test_the_first_of_two_name_servers_is_down(names, server, make_named):
    dead = NameServer("127.0.0.2")
    dead.manner = Manner.SILENT
    names.servers("127.0.0.2", "127.0.0.1")
    cluster = make_named()
    cluster.start()
    check_tool(cluster)
    assert dead.questions and server.questions
    dead.close()
    names.servers("127.0.0.1")


def test_the_name_server_never_answers_questions_for_ipv6(names, server, make_named):
    server.manner = Manner.DEAF_TO_IPV6
    cluster = make_named()
    cluster.start()
    check_tool(cluster)


def test_no_name_server_is_needed_for_what_the_hosts_file_says(names, server, make_named):
    server.manner = Manner.SILENT
    names.hosts("127.0.0.1 localhost", *(f"127.0.0.1{i} node{i}" for i in range(1, 4)))
    cluster = make_named()
    cluster.start()
    check_tool(cluster)
    names.hosts("127.0.0.1 localhost")


def test_names_that_come_late_change_and_go_are_followed(names, server, make_named):
    del server.addresses["node3"]
    cluster = make_named()
    one, _, three = cluster.nodes
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: one.has_logged("name_unresolved"), "the log names it", 20)
    said = [event for event in one.log_events() if event["event"] == "name_unresolved"]
    assert said[0]["name"] == "node3" and said[0]["why"]
    health = cluster.run_tool("--endpoints=127.0.0.11:6170", "cluster", "health", "--json")
    assert '"name_unresolved"' in health.stdout and "node3" in health.stdout

    # A name that exists only later.
    server.addresses["node3"] = "127.0.0.13"
    cluster.wait_until_ready()
    check_tool(cluster)

    # A host that comes back with another address.
    three.kill()
    server.addresses["node3"] = "127.0.0.33"
    three.host = "127.0.0.33"
    three.start()
    wait_until(three.is_ready, "it is found again", 20)

    # All names are forgotten: what is known serves on, also when a node begins again.
    server.manner = Manner.SILENT
    three.kill()
    three.start()
    wait_until(lambda: 3 in {node.node_id for node in one.status().nodes if node.connected},
               "the others find it by the address that they know", 20)


def test_the_name_of_a_removed_node_may_go(names, server, make_named):
    cluster = make_named()
    cluster.start()
    check_tool(cluster)
    one = cluster.nodes[0]
    server.addresses["node4"] = "127.0.0.14"
    four = plan_named(one.folder.parent, 4)[-1]
    four.program, four.join = one.program, ["node1:6171"]
    four.start()
    try:
        wait_until(four.is_ready, "it has joined", 30)
        assert cluster.run_tool("--endpoints=node1:6170", "node", "remove", "4").returncode == 0
    finally:
        four.kill()
    del server.addresses["node4"]
    wait_until(lambda: one.has_logged("name_unresolved"), "the name is missed", 20)
    wait_until(
        lambda: cluster.run_tool("--endpoints=node1:6170", "cluster", "health").returncode == 0,
        "the cluster is healthy", 20, 0.2)


def test_nodes_that_begin_again_while_no_name_resolves_find_each_other(names, server, make_named):
    cluster = make_named()
    cluster.start()
    check_tool(cluster)
    server.manner = Manner.SILENT
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_until_ready(20)
    put = cluster.run_tool("--endpoints=127.0.0.11:6170,127.0.0.12:6170,127.0.0.13:6170",
                           "--timeout=20s", "put", "k", "v")
    assert put.returncode == 0, put.stderr


def test_a_name_that_never_resolves_keeps_nobody_from_beginning_again(names, server, make_named):
    cluster = make_named()
    cluster.start()
    for node in cluster.nodes:
        node.kill()
    del server.addresses["node3"]
    for node in cluster.nodes[:2]:
        node.start()
    cluster.wait_until_ready(20)
    put = cluster.run_tool("--endpoints=node3:6170,node1:6170", "put", "k", "v")
    assert put.returncode == 0, put.stderr


def test_the_cli_needs_no_name_but_that_of_its_endpoint(names, server, make_named, tmp_path):
    """As on the host of a compose cluster, where the advertised names do not resolve."""
    names.servers("127.0.0.1")
    certs = f"--certs={tmp_path}/certs"
    cluster = make_named([f"--tls.dir={tmp_path}/certs", "--tls.mode=accept"])
    assert cluster.run_tool(certs, "cert", "ca").returncode == 0
    for node in cluster.nodes:
        node.flags.append(f"--advertise-client=inside{node.number}:6170")
        made = cluster.run_tool(certs, "cert", "node", str(node.number), node.name, node.host)
        assert made.returncode == 0, made.stderr
    cluster.start()

    def health():
        return cluster.run_tool(certs, "--endpoints=127.0.0.11:6170", "cluster", "health").stdout

    wait_until(lambda: health().startswith("healthy"), "it is healthy", 30)
    cluster.nodes[2].kill()
    wait_until(lambda: health().startswith("degraded:\n  node 3 is down"), "it is degraded", 30)

"""A TCP load balancer is the only way into the cluster: the nodes' own addresses lead nowhere."""

import contextlib
import itertools
import json
import pathlib
import select
import signal
import socket
import socketserver
import tarfile
import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.node import Node, events_in
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from shell import Shell
from clients.test_client import run_while_a_node_fails
from web import ADA_PASSWORD, ROOT_PASSWORD, add_users, basic, call

MakeCluster = Callable[..., GrpcCluster]


class Connection(socketserver.BaseRequestHandler):
    server: "LoadBalancer"

    def handle(self) -> None:
        node = next(self.server.turns)
        with (contextlib.suppress(OSError),
              socket.create_connection((node.host, node.client_port)) as inner):
            other = {inner: self.request, self.request: inner}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)


class LoadBalancer(socketserver.ThreadingTCPServer):
    """Deals connections out in turn, to dead nodes too."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.turns: Iterator[Node] = iter(())

    def deal_to(self, *nodes: Node) -> None:
        self.turns = itertools.cycle(nodes)


@pytest.fixture
def balancer() -> Iterator[LoadBalancer]:
    with LoadBalancer() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def outside(program: pathlib.Path, balancer: LoadBalancer, tmp_path: pathlib.Path) -> Shell:
    """A shell that knows only the load balancer."""
    return Shell(program, Node(0, "127.0.0.1", balancer.server_address[1], 0, 0, tmp_path),
                 tmp_path)


@pytest.fixture
def silent_address() -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"127.0.0.1:{listener.getsockname()[1]}"


def refusing_address() -> Iterator[str]:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{bound.getsockname()[1]}"


closed_address = pytest.fixture(refusing_address, name="closed_address")
other_closed_address = pytest.fixture(refusing_address, name="other_closed_address")


def await_health(outside: Shell, state: str, down: set[int]) -> None:
    def matches() -> bool:
        health = json.loads(outside.run("flotilla cluster health --json || [ $? = 4 ]").stdout)
        problems = health["problems"]
        return bool(health["state"] == state and
                    {one["node_id"] for one in problems if one["kind"] == "node_down"} == down)
    wait_until(matches, f"the cluster is {state}")


def test_commands_work_and_dead_nodes_are_reported(
        make_cluster: MakeCluster, balancer: LoadBalancer, outside: Shell,
        silent_address: str) -> None:
    nodes = make_cluster(flags=[f"--advertise-client={silent_address}"]).start().nodes
    balancer.deal_to(*nodes)
    await_health(outside, "healthy", set())
    assert outside.run("flotilla put ship afloat >&2 && flotilla get ship").stdout == "afloat\n"
    outside.run("flotilla backup create backup && flotilla backup verify backup")
    outside.run("flotilla shard split 1")
    nodes[2].kill()
    await_health(outside, "degraded", {3})
    outside.run("flotilla cluster status", code=4)
    nodes[1].kill()
    await_health(outside, "unavailable", {2, 3})


def test_one_node_without_replicas_leads_to_all_others(
        make_cluster: MakeCluster, balancer: LoadBalancer, outside: Shell) -> None:
    flags = (*NO_BALANCER, f"--advertise-client={balancer.address}")
    cluster = make_cluster(flags=flags).start()
    entry = cluster.add_node(4, cluster.nodes, [*flags, "--initial-nodes=3"]).start()
    balancer.deal_to(entry)
    wait_until(lambda: entry.has_logged("cluster_joined"), "the new node joins")
    await_health(outside, "healthy", set())
    outside.run("flotilla put ship afloat && flotilla backup create backup")
    outside.run("flotilla del ship && flotilla shard transfer 1 2 && flotilla shard transfer 1 3")
    outside.run("flotilla debug bundle bundle.tar")
    with tarfile.open(outside.folder / "bundle.tar") as bundle:
        for node in cluster.nodes:
            name, = (one for one in bundle.getnames()
                     if one.endswith(f"nodes/{node.number}/settings.txt"))
            settings = bundle.extractfile(name)
            assert settings is not None and f"node-id={node.number}\n".encode() in settings.read()

    # The address is that of a live node too, and still the dead one is missed.
    cluster.nodes[0].kill()
    await_health(outside, "degraded", {1})
    assert "does not answer" in outside.run("flotilla cluster status", code=4).stdout
    for named, code in (("1", grpc.StatusCode.UNAVAILABLE), ("9", grpc.StatusCode.UNAVAILABLE),
                        ("one", grpc.StatusCode.INVALID_ARGUMENT)):
        with pytest.raises(grpc.RpcError) as caught:
            entry.admin.GetClusterStatus(api.cluster.GetClusterStatusRequest(), timeout=30,
                                         metadata=[("flotilla-node-id", named)])
        assert caught.value.code() == code


def test_a_watch_and_a_lock_of_a_user_survive_their_node_over_tls(
        program: pathlib.Path, make_cluster: MakeCluster, balancer: LoadBalancer, outside: Shell,
        closed_address: str) -> None:
    outside.run("flotilla cert ca && flotilla cert client root && "
                "for n in 1 2 3; do flotilla cert node $n 127.0.0.1; done")
    certs = outside.folder / "certs"
    first, *rest = make_cluster(flags=(f"--advertise-client={closed_address}",
                                       f"--tls.dir={certs}", "--tls.mode=peers")).start().nodes
    balancer.turns = map(lambda other: first if first.running else other, itertools.cycle(rest))
    root = "flotilla --certs certs --user root"
    outside.run(f"{root} user add root --role admin --no-password && "
                f"{root} role add jobs --read job/ --write job/ && "
                f"echo long-enough-secret | {root} user add ada --role jobs && {root} auth enable")
    run_while_a_node_fails(program.parents[1] / "tests/integration/client_integration_test", first,
                           signal.SIGKILL, FLOTILLA_ENDPOINTS=balancer.address,
                           FLOTILLA_CA_FILE=str(certs / "ca.crt"), FLOTILLA_USER="ada",
                           FLOTILLA_PASSWORD="long-enough-secret")


def test_a_call_that_is_passed_on_keeps_its_user(
        make_cluster: MakeCluster, balancer: LoadBalancer, outside: Shell,
        closed_address: str, other_closed_address: str) -> None:
    outside.run("flotilla cert ca && flotilla cert client root && "
                "for n in 1 2 3; do flotilla cert node $n 127.0.0.1; done")
    certs = outside.folder / "certs"
    cluster = make_cluster(flags=(*NO_BALANCER, f"--advertise-client={closed_address}",
                                  f"--tls.dir={certs}", "--tls.mode=peers"))
    cluster.nodes[2].flags.append(f"--advertise-client={other_closed_address}")
    nodes = cluster.start().nodes
    balancer.deal_to(nodes[0])
    root = "flotilla --certs certs --user root"
    outside.run(f"{root} user add root --role admin --no-password && "
                f"echo long-enough-secret | {root} user add ada && {root} auth enable")
    outside.run(f"{root} shard transfer 1 2 && {root} shard transfer 1 3")

    def changes() -> list[dict[str, Any]]:
        return [line for line in events_in(nodes[1].data / "audit.jsonl")
                if line["event"] == "cluster_change"]
    wait_until(changes, "node 2 has logged the transfer")
    assert {line["user"] for line in changes()} == {"root"}

    ada = "FLOTILLA_PASSWORD=long-enough-secret flotilla --ca-file certs/ca.crt --user ada"
    outside.run(f"{ada} cluster status --wait 60s")
    outside.run(f"{ada} shard split 1", code=5)
    outside.run("flotilla cluster status", code=5)
    # Whoever gives a node's own address hears that it fails.
    assert "unreachable" in outside.run(
        f"{root} --endpoints {balancer.address},{other_closed_address} node list").stdout
    # An address that nodes share is a load balancer's, which may fail although they are sound.
    listed = outside.run(f"{root} --endpoints {balancer.address},{closed_address} node list").stdout
    assert "unreachable" not in listed and "down" not in listed

    # Only a node may say who the caller is.
    key, = certs.glob("*root.key")
    client = grpc.ssl_channel_credentials((certs / "ca.crt").read_bytes(), key.read_bytes(),
                                          key.with_suffix(".crt").read_bytes())
    with grpc.secure_channel(nodes[1].peer, client) as channel:
        with pytest.raises(grpc.RpcError) as caught:
            channel.unary_unary("/flotilla.internal.v1.RelayService/Relay")(b"", timeout=30)
    assert caught.value.code() == grpc.StatusCode.PERMISSION_DENIED


def test_a_node_that_is_unsure_of_the_users_does_not_vouch_for_them(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(flags=[*NO_BALANCER, "--access.max-age=1h"]).start()
    target, *others = cluster.nodes
    entry = cluster.add_node(4, cluster.nodes, [*NO_BALANCER, "--initial-nodes=3"]).start()
    wait_until(lambda: entry.has_logged("cluster_joined"), "the new node joins")
    add_users(target)
    wait_until(lambda: call(entry, "GET", "/metrics").status == 401, "it has read the users")

    def ask(method: Any, request: Any, user: str = "root", password: str = ROOT_PASSWORD) -> Any:
        login = ("authorization", basic(user, password)["Authorization"])
        try:
            return method(request, timeout=30, metadata=[("flotilla-node-id", "1"), login])
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}"

    backup = api.backup_service.BackupServiceStub(entry.channel)
    layout = ask(backup.GetLayout, api.backup.GetLayoutRequest())
    shard = api.backup.BackupTarget(cluster_id=layout.cluster_id, shard_id=1, reader=1)
    reads = [(backup.MakeCopy, api.backup.MakeCopyRequest(target=shard)),
             (backup.ReadCopy, api.backup.ReadCopyRequest(target=shard)),
             (backup.ReadLog, api.backup.ReadLogRequest(target=shard))]
    for read in reads:
        assert ask(*read, "ada", ADA_PASSWORD).startswith("PERMISSION_DENIED")

    # The target stays sure of the users for an hour, and the entry for a second.
    for other in others:
        other.kill()
    for read in reads:
        wait_until(lambda: "UNAVAILABLE: this node cannot confirm" in str(ask(*read)),
                   "the entry refuses to pass on a read of keys")
    status = api.cluster.GetClusterStatusRequest()
    assert ask(entry.admin.GetClusterStatus, status).node_id == 1

    entry.kill()
    (entry.data / "ACCESS").unlink(missing_ok=True)
    entry.start()
    wait_until(lambda: "UNAVAILABLE: node 4 cannot pass the call on to node 1: the former"
               in str(ask(entry.admin.GetClusterStatus, status)), "the refusal invites a retry")

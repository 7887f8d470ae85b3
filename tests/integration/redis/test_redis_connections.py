"""The sockets of one node's Redis port: too many of them, and clients that do not read."""

import pathlib
import ssl
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports, encode
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]
PONG = b"+PONG\r\n"
TOO_MANY = b"-ERR max number of clients reached\r\n"


def fill(connect: Callable[[], Wire], served: bytes) -> list[Wire]:
    """Connects until a client is told that there are too many, and returns the others."""
    wires: list[Wire] = []
    while (reply := (wire := connect())("ping")) == served:
        wires.append(wire)
    assert reply == TOO_MANY and len(wires) >= 20
    return wires


def test_a_full_port_says_so_and_leaves_room_for_the_tool(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1, ["--max-connections=20"])
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    cluster.start()
    pool = fill(lambda: Wire(port), PONG)
    flood = [Wire(port) for _ in range(50)]
    Shell(program, node, tmp_path).run("flotilla put k v")
    assert TOO_MANY in {wire.read() for wire in flood}
    assert {wire("ping") for wire in pool} == {PONG}
    wait_until(lambda: "max number of clients" in node.log.read_text(), "the log says why")
    pool.clear()
    wait_until(lambda: Wire(port)("ping") == PONG, "there is room again")


def test_a_login_takes_the_place_of_connections_without_one(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    certs = tmp_path / "certs"
    cluster = make_cluster(1, ["--max-connections=20", f"--tls.dir={certs}", "--tls.mode=accept"])
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    shell = Shell(program, node, tmp_path)
    shell.run("flotilla cert ca && flotilla cert node 1 127.0.0.1 && flotilla cert client root")
    cluster.start()
    shell.run("echo secret | flotilla user add root --role admin && "
              "FLOTILLA_PASSWORD=secret flotilla --user root auth enable")
    context = ssl.create_default_context(cafile=certs / "ca.crt")
    context.load_cert_chain(certs / "client-root.crt", certs / "client-root.key")

    def as_root() -> Wire:
        wire = Wire(port)
        wire.socket = context.wrap_socket(wire.socket, server_hostname="127.0.0.1")
        wire.input = wire.socket.makefile("rb")
        return wire

    unused = as_root()
    anonymous = [Wire(port) for _ in range(40)]
    pool = fill(as_root, PONG)

    def all_are_replaced() -> bool:
        while (wire := as_root())("ping") == PONG:
            pool.append(wire)
        return b"user=default" not in pool[0]("client", "list")

    wait_until(all_are_replaced, "root gets their places", pause=0.5)
    assert "no login within" not in node.log.read_text(), "they were replaced before their timeout"
    assert {wire.read() for wire in anonymous} == {b""}
    assert unused("ping") == PONG, "a certificate is a login before the first command"


def test_a_pipeline_that_is_sent_whole_is_served_or_ended_with_an_error(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, ["--max-message-size=6MiB", "--request.max-answer-size=24MiB",
                               "--request.max-input-size=128MiB"])
    port, = add_redis_ports(cluster)
    cluster.start()
    wire, value = Wire(port), b"v" * 100_000
    echoed = b"$100000\r\n%s\r\n" % value
    assert set(wire.pipeline([["echo", value]] * 300)) == {echoed}
    wire.socket.sendall(encode("echo", value) * 1000)
    while (reply := wire.read()) == echoed:
        pass
    assert reply.startswith(b"-ERR the pipeline is too long")
    assert wire.read() == b""


@pytest.mark.parametrize("by_grpc", [False, True])
def test_a_lowered_message_size_loses_no_popped_elements(
        make_cluster: MakeCluster, by_grpc: bool) -> None:
    cluster = make_cluster(1, ["--max-message-size=6MiB", "--request.max-answer-size=24MiB"])
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    cluster.start()
    wire, value = Wire(port), b"v" * 1_000_000
    for _ in range(7):
        assert wire("rpush", "q", value).startswith(b":")
    if by_grpc:
        call = {"commands": [{"words": [b"lpop", b"q", b"7"]}]}
        request = api.kv.PipelineRequest(operations=[{"id": 1, "redis_write": call}])
        reply = next(node.kv.Pipeline(iter([request]), 30)).SerializeToString()
    else:
        reply = wire("lpop", "q", 7)
    assert (reply.count(value), wire("llen", "q")) == (7, b":0\r\n")


def test_pipelined_pops_on_many_slots_all_get_their_elements(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, ["--request.max-answer-size=64MiB"])
    port, = add_redis_ports(cluster)
    cluster.start()
    wire, lists = Wire(port), [f"q{i}" for i in range(16)]
    for key in lists * 2:
        assert wire("rpush", key, *[b"v" * 100_000] * 30).startswith(b":")
    replies = wire.pipeline([["lpop", key, 60] for key in lists])
    assert {reply[:5] for reply in replies} == {b"*60\r\n"}

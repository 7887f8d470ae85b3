"""A node that requires client certificates, as probes and load balancers meet it."""

import contextlib
import http.client
import pathlib
import socket
import ssl
import struct
from collections.abc import Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node, events_in, plan, with_redis_ports
from chaos.clusters.processes import wait_until
from web import call, tool

# A ClientHello in SSL 3 with one cipher, as in the ssl-hello-chk of HAProxy.
SSL3_HELLO = bytes.fromhex("160300002d 01000029 0300" + "00" * 32 + "00 0002002f 0100")


@pytest.fixture(scope="module")
def node(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    folder = tmp_path_factory.mktemp("port")
    cluster = GrpcCluster(
        program, folder, 1,
        [f"--tls.dir={folder}/certs", "--tls.require-client-cert", "--http.keys"],
        lambda where, size: with_redis_ports(plan(where, size)))
    only = cluster.nodes[0]
    for words in (["ca"], ["node", 1], ["client", "root"]):
        tool(only, "cert", *words, "--certs", folder / "certs")
    try:
        only.start()
        wait_until(lambda: only.is_ready(folder / "certs/ca.crt"), "it is ready")
        yield only
    finally:
        cluster.stop()


def tls_of(node: Node, certified: bool = False) -> ssl.SSLContext:
    certs = node.folder.parent / "certs"
    context = ssl.create_default_context(cafile=certs / "ca.crt")
    if certified:
        context.load_cert_chain(certs / "client-root.crt", certs / "client-root.key")
    return context


def refusals(node: Node) -> list[str]:
    page = call(node, "GET", "/metrics", tls=tls_of(node, True)).body.decode()
    return [line for line in page.splitlines() if line.startswith(
        ("flotilla_access_refusals_total", "flotilla_connections_refused_total"))]


def check_port(node: Node, port: int) -> None:
    """Does what load balancers do: each kind of check ends once by a close and once by a reset."""
    tls = tls_of(node)
    tls.check_hostname = False
    for kind in ("connect", ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3, "hello"):
        for resets in (0, 1):
            connection = socket.create_connection((node.host, port), timeout=30)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
            # The gRPC ports refuse the handshake.
            with contextlib.suppress(ssl.SSLError, ConnectionError):
                if isinstance(kind, ssl.TLSVersion):
                    tls.maximum_version = kind
                    connection = tls.wrap_socket(connection, server_hostname="balancer.example")
                elif kind == "hello":
                    connection.sendall(SSL3_HELLO)
                    connection.recv(100)
            connection.close()


def test_port_checks_leave_no_trace(node: Node) -> None:
    before = refusals(node)
    for port in (node.client_port, node.peer_port, node.redis_port, node.http_port):
        check_port(node, port)
    tool(node, "--certs", node.folder.parent / "certs", "--user", "root", "put", "k", "v")
    assert refusals(node) == before
    assert [line for line in node.log_events() if line["event"] == "grpc"] == []


def test_probes_need_no_certificate_and_learn_only_the_verdict(node: Node) -> None:
    for path in ("/livez", "/readyz", "/readyz?verbose"):
        reply = call(node, "GET", path, tls=tls_of(node))
        assert (reply.status, reply.body) == (200, b"ok\n")
    assert b"[+]" in call(node, "GET", "/readyz?verbose", tls=tls_of(node, True)).body


def test_all_else_needs_a_certificate(node: Node) -> None:
    for path in ("/", "/metrics", "/v1/cluster", "/v1/keys/k", "/livez/../metrics"):
        with contextlib.closing(
                http.client.HTTPSConnection(node.http, timeout=30, context=tls_of(node))) as web:
            web.request("GET", "/livez")
            web.getresponse().read()
            web.request("GET", path)
            reply = web.getresponse()
            assert reply.status == 403 and b"client certificate" in reply.read()
    assert call(node, "GET", "/livez").status == 400
    with tls_of(node).wrap_socket(socket.create_connection((node.host, node.redis_port), 30),
                                  server_hostname=node.host) as redis:
        redis.sendall(b"SET stranger 1\r\n")
        assert redis.makefile("rb").read() == (
            b"-ERR this port requires TLS with a client certificate\r\n")
    assert call(node, "GET", "/v1/keys/stranger", tls=tls_of(node, True)).status == 404
    wait_until(lambda: sum("certificate" in line.get("why", "") for line in
                           events_in(node.data / "audit.jsonl")) == 6, "each refusal is audited")


def test_an_audit_line_that_was_cut_short_hides_no_later_event(node: Node) -> None:
    audit = node.data / "audit.jsonl"
    audit.write_text('{"ts":"2026')
    assert call(node, "GET", "/metrics", tls=tls_of(node)).status == 403
    wait_until(lambda: events_in(audit), "the refusal is audited")
    assert [line["event"] for line in events_in(audit)] == ["connection_refused"]


def test_one_connection_serves_many_requests_and_an_oversized_one_last(node: Node) -> None:
    tls = tls_of(node, True)
    with contextlib.closing(http.client.HTTPSConnection(node.http, timeout=30, context=tls)) as web:
        web.connect()
        web.auto_open = 0
        for value in (b"", b"x" * 5000, b"y" * (1 << 20)):
            web.request("PUT", "/v1/keys/kept", iter([value[:7], value[7:]]))
            assert b"version" in web.getresponse().read()
            web.request("GET", "/v1/keys/kept?raw")
            assert web.getresponse().read() == value
        web.request("PUT", "/v1/keys/kept", iter([b"z" * (1 << 16)] * 300))
        assert web.getresponse().status == 413

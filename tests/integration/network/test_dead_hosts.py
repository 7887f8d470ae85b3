"""Every port ends the connection of a dead host, and keeps that of a client that does not read."""

import contextlib
import ctypes
import http.client
import pathlib
import select
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator

import grpc
import pytest

from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports
from shell import Shell

VALUE = b"v" * 400_000
SO_ATTACH_FILTER = 26


class Host:
    """Relays one connection to the node, and plays the client's host towards it."""

    def __init__(self, port: int) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._node = socket.socket()
        self._node.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        self._node.connect(("127.0.0.1", port))
        self._ports = (f":{port:04X}", f":{self._node.getsockname()[1]:04X}")
        self._running = threading.Lock()
        self._is_closed = False
        self._thread = threading.Thread(target=self._relay, daemon=True)
        self._thread.start()

    def _relay(self) -> None:
        with self._listener.accept()[0] as client, contextlib.suppress(OSError):
            while not self._is_closed:
                for source in select.select([client, self._node], [], [], 0.1)[0]:
                    with self._running:
                        if not (data := source.recv(1 << 16)):
                            return
                        (self._node if source is client else client).sendall(data)

    def suspend(self) -> None:
        self._running.acquire()

    def resume(self) -> None:
        self._running.release()

    def die(self) -> None:
        """A filter that drops every packet leaves the kernel nothing to answer."""
        drop = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
        self._node.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER,
                              struct.pack("HP", 1, ctypes.addressof(drop)))

    def timer_at_node(self) -> str | None:
        """The kind of timer on the node's socket, or None if that is not connected any more."""
        for line in pathlib.Path("/proc/net/tcp").read_text().splitlines():
            _, local, remote, state, _, timer, *_ = line.split()
            if (local[-5:], remote[-5:]) == self._ports and state == "01":
                return timer[:2]
        return None

    def is_probed(self) -> bool:
        return self.timer_at_node() == "04"

    def close(self) -> None:
        self._is_closed = True
        self._listener.close()
        self._node.close()


# Subscribes through a port, with the CA's file or in plain text. The result waits for the value.
Subscribe = Callable[[int, pathlib.Path | None], Callable[[], bool]]


def by_redis(port: int, ca: pathlib.Path | None) -> Callable[[], bool]:
    wire = Wire(port)
    if ca:
        wire.socket = ssl.create_default_context(cafile=ca).wrap_socket(
            wire.socket, server_hostname="127.0.0.1")
        wire.input = wire.socket.makefile("rb")
    assert b"subscribe" in wire("subscribe", "k")
    return lambda: VALUE in wire.read()


def by_http(port: int, ca: pathlib.Path | None) -> Callable[[], bool]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    if ca:
        connection = http.client.HTTPSConnection(
            "127.0.0.1", port, timeout=30, context=ssl.create_default_context(cafile=ca))
    connection.request("GET", "/v1/watch/k")
    events = connection.getresponse()
    assert events.status == 200
    return lambda: any(VALUE in line for line in events)


def by_grpc(port: int, ca: pathlib.Path | None) -> Callable[[], bool]:
    address = f"127.0.0.1:{port}"
    channel = (grpc.secure_channel(address, grpc.ssl_channel_credentials(ca.read_bytes())) if ca
               else grpc.insecure_channel(address))
    responses = api.watch_service.WatchServiceStub(channel).Watch(
        api.watch.WatchRequest(key=b"k"), timeout=60)
    next(responses)
    return lambda: any(VALUE in response.SerializeToString() for response in responses)


class Subscribers:
    """One on each port, with and without TLS."""

    def __init__(self, ways: dict[int, Subscribe], ca: pathlib.Path) -> None:
        self.hosts: list[Host] = []
        self.receivers: list[Callable[[], bool]] = []
        for port, subscribe in ways.items():
            for trusted in (None, ca):
                self.hosts.append(Host(port))
                self.receivers.append(subscribe(self.hosts[-1].port, trusted))

    def each(self, action: Callable[[Host], None]) -> None:
        for host in self.hosts:
            action(host)

    def await_full_windows(self) -> None:
        wait_until(lambda: all(map(Host.is_probed, self.hosts)), "the windows are full")

    def await_closing(self) -> None:
        wait_until(lambda: not any(map(Host.timer_at_node, self.hosts)), "the node closes them", 10)


Start = Callable[[], Subscribers]


@pytest.fixture(name="served")
def _served(make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
            tmp_path: pathlib.Path) -> Iterator[tuple[Node, Start]]:
    (cluster_port,) = free_ports(1)
    cluster = make_cluster(1, [
        "--dead-host-timeout=2s", "--http.keys", f"--tls.dir={tmp_path / 'certs'}",
        "--tls.mode=accept", f"--listen-redis-cluster=127.0.0.1:{cluster_port}"])
    (node,), (redis_port,) = cluster.nodes, add_redis_ports(cluster)
    Shell(program, node, tmp_path).run("flotilla cert ca && flotilla cert node 1 127.0.0.1")
    cluster.start()
    ways: dict[int, Subscribe] = {redis_port: by_redis, cluster_port: by_redis,
                                  node.http_port: by_http, node.client_port: by_grpc}
    with contextlib.ExitStack() as stack:
        def start() -> Subscribers:
            subscribers = Subscribers(ways, tmp_path / "certs/ca.crt")
            stack.callback(subscribers.each, Host.close)
            return subscribers
        yield node, start


def publish(node: Node) -> None:
    wire = Wire(node.redis_port)
    assert wire("set", "k", VALUE) == b"+OK\r\n" and wire("publish", "k", VALUE).startswith(b":")


def test_slow_readers_outlast_dead_hosts(served: tuple[Node, Start]) -> None:
    node, start = served
    slow, dies_when_full, dies_before_data = start(), start(), start()
    slow.each(Host.suspend)
    dies_when_full.each(Host.suspend)
    dies_before_data.each(Host.die)
    publish(node)
    slow.await_full_windows()
    dies_when_full.await_full_windows()
    dies_when_full.each(Host.die)
    dies_before_data.await_closing()

    dies_when_idle = start()
    dies_when_idle.each(Host.suspend)
    dies_when_idle.each(Host.die)
    dies_when_idle.await_closing()
    dies_when_full.await_closing()

    slow.each(Host.resume)
    assert all(receive() for receive in slow.receivers)


def test_slow_readers_do_not_keep_a_node_from_stopping(served: tuple[Node, Start]) -> None:
    node, start = served
    slow = start()
    slow.each(Host.suspend)
    for _ in range(20):
        publish(node)
    assert node.terminate() == 0

"""Too much input on every port of a node under a memory cap, while a user is served."""

import concurrent.futures
import contextlib
import pathlib
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import grpc

from chaos.clusters.node import Node
from chaos.clusters.python_api import api
from chaos.drills.security.doors import CLOSED, OK, Guest, Redis, ask, verdict_of, visit_http
from chaos.drills.security.house import House
from chaos.drills.stage import Stage, require

MIB = 1 << 20
CAP_MIB = 1024
NOBODY = Guest(None)
ROOT = Guest(None, user="root", secret="secret-of-root")
PUT = "/flotilla.v1.KvService/Put"
PIPELINE = "/flotilla.v1.KvService/Pipeline"
EXHAUSTED = "RESOURCE_EXHAUSTED"
# A node that has stopped a caller may close the connection before the reason is read.
STOPPED = (EXHAUSTED, CLOSED)


def memory_mib(node: Node, field: str) -> int:
    assert node.process is not None
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.findall(rf"{field}:\s+(\d+)", status)[0]) >> 10


def send(address: str, guest: Guest, method: str, message: bytes, **options: Any) -> str:
    with guest.channel(address) as channel:
        call = channel.unary_stream(method)
        return verdict_of(lambda: call(message, metadata=guest.metadata, timeout=60, **options))


def send_until_closed(node: Node, port: int, head: bytes, piece: bytes, mib: int) -> socket.socket:
    """Never finishes what it sends. Returns the connection, which the node may have closed."""
    connection = NOBODY.connect(node.host, port)
    with contextlib.suppress(ConnectionError):
        connection.sendall(head)
        for _ in range(mib * MIB // len(piece)):
            connection.sendall(piece)
    return connection


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


class Floods:
    def __init__(self, house: House, node: Node) -> None:
        self.house = house
        self.node = node

    @contextlib.contextmanager
    def bounded(self, what: str, mib: int) -> Iterator[None]:
        assert self.node.process is not None
        pathlib.Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5")  # the peak
        before = memory_mib(self.node, "VmRSS")
        yield
        self.node.require_no_crash()
        peak = memory_mib(self.node, "VmHWM")
        print(f"{'':8}{what}: from {before} to {peak} MiB", flush=True)
        require(peak - before <= mib, f"{what}: the node has grown by more than {mib} MiB")

    def refuses(self, what: str, attempt: Callable[[], str], *expected: str) -> None:
        with self.bounded(what, 160):
            self.house.refuses(what, attempt(), *expected)

    def try_huge_messages(self) -> None:
        huge, client = bytes(200 * MIB), self.node.client
        for what, address, guest, method in (
                ("an anonymous put", client, NOBODY, PUT),
                ("a user's put", client, ROOT, PUT),
                ("a health check", client, NOBODY, "/grpc.health.v1.Health/Check"),
                ("reflection", client, NOBODY,
                 "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"),
                ("a hello", self.node.peer, NOBODY, "/flotilla.internal.v1.PeerService/Stream")):
            with self.bounded(f"200 MiB as {what}", 160):
                self.house.refuses(f"200 MiB as {what}", send(address, guest, method, huge),
                                   *STOPPED)
        self.refuses("an operator's huge request", lambda: send(
            client, NOBODY, "/flotilla.v1.ClusterService/PlanChanges", huge), "UNAUTHENTICATED")
        self.refuses("a compressed message", lambda: send(
            client, ROOT, PUT, huge, compression=grpc.Compression.Gzip),
            "UNIMPLEMENTED")

    def try_tiny_fields(self) -> None:
        tiny, client = b"\x12\0" * (8 * MIB - 8), self.node.client
        self.refuses("tiny anonymous operations", lambda: send(client, NOBODY, PIPELINE, tiny),
                     "UNAUTHENTICATED")
        self.refuses("a user's tiny operations", lambda: send(client, ROOT, PIPELINE, tiny),
                     "INVALID_ARGUMENT")
        self.refuses("a user's tiny keys", lambda: send(
            client, ROOT, "/flotilla.v1.KvService/BatchGet", tiny), "INVALID_ARGUMENT")

    def try_many_messages(self, guest: Guest, connections: int, streams: int, mib: int) -> None:
        what = f"{streams} large messages on {connections} connections of {guest.user or 'nobody'}"
        message = bytes(15 * MIB)
        with self.bounded(what, mib), contextlib.ExitStack() as stack:
            puts = [stack.enter_context(guest.channel(self.node.client)).unary_unary(PUT)
                    for _ in range(connections)]
            calls = [puts[i % connections].future(message, metadata=guest.metadata, timeout=60)
                     for i in range(streams)]
            verdicts = {verdict_of(call.result) for call in calls}
        self.house.refuses(what, verdicts - {*STOPPED, "UNAUTHENTICATED", "INTERNAL"}, set())

    def try_endless_headers(self) -> None:
        # A header whose name is announced as 256 MiB long.
        head = (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
                + frame(1, 0, 1, b"\0\x7f\xff\xff\xff\x7f"))
        with self.bounded("endless gRPC headers", 160):
            send_until_closed(self.node, self.node.client_port, head,
                              frame(9, 0, 1, bytes(16 << 10)), 256).close()

    def try_unfinished(self, what: str, port: int, head: bytes, piece: bytes, mib: int) -> None:
        with self.bounded(what, 64), concurrent.futures.ThreadPoolExecutor(30) as pool:
            held = list(pool.map(
                lambda _: send_until_closed(self.node, port, head, piece, mib), range(30)))
            self.house.admits(f"a user beside {what}", visit_http(self.node, ROOT))
            with contextlib.closing(Redis(self.node, ROOT)) as redis:
                self.house.admits(f"a user beside {what}", redis.ask("SET k v"))
        for connection in held:
            connection.close()

    def try_all(self) -> None:
        self.try_huge_messages()
        self.try_tiny_fields()
        self.try_many_messages(NOBODY, 1, 40, 200)
        self.try_many_messages(NOBODY, 40, 40, 200)
        self.try_many_messages(ROOT, 4, 40, 512)
        self.try_endless_headers()
        self.try_unfinished("unfinished Redis commands", self.node.redis_port, b"*100\r\n",
                            b"$1048576\r\n" + bytes(MIB) + b"\r\n", 16)
        self.try_unfinished(
            "unfinished HTTP bodies", self.node.http_port,
            b"PUT /livez HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8388608\r\n\r\n",
            bytes(MIB), 7)


def serve_user(node: Node, stop: threading.Event) -> int:
    """Writes through one connection to each port, and raises at the first failure."""
    rounds = 0
    with ROOT.channel(node.client) as channel, contextlib.closing(Redis(node, ROOT)) as redis:
        put = api.kv_service.KvServiceStub(channel).Put
        while not stop.is_set():
            put(api.kv.PutRequest(key=b"k", value=b"v"), metadata=ROOT.metadata, timeout=20)
            require(redis.ask("GET k") == OK, "a user was refused during a flood")
            rounds += 1
            time.sleep(0.01)
    return rounds


def try_floods(house: House, folder: pathlib.Path) -> None:
    with Stage(folder, size=1) as stage:
        node = stage.nodes[1]
        # It caps all writable memory, whether touched or not, and needs no privilege.
        node.wrapper = ["prlimit", f"--data={CAP_MIB * MIB}"]
        stage.start_all()
        stage.run("user", "add", ROOT.user, "--role=admin", stdin=ROOT.secret + "\n")
        stage.run("auth", "enable", user=ROOT.user, password=ROOT.secret)
        house.admits("a user", ask(node, ROOT, "Put", key=b"k"))
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            user = pool.submit(serve_user, node, stop)
            try:
                Floods(house, node).try_all()
            finally:
                stop.set()
            require(user.result() > 0, "the user was never served")

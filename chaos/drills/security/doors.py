"""The ports of a node, each opened by a client that is not ours. A visit returns a short word."""

import base64
import contextlib
import dataclasses
import pathlib
import socket
import ssl
from collections.abc import Callable, Iterator
from typing import Any

import grpc

from chaos.clusters.node import Node
from chaos.clusters.python_api import api, error_of

OK = "OK"
CLOSED = "CLOSED"


@dataclasses.dataclass(frozen=True)
class Guest:
    trusts: pathlib.Path | None  # None: plain text
    shows: pathlib.Path | None = None  # a certificate and its key, without their endings
    user: str = ""
    secret: str = ""

    @property
    def metadata(self) -> list[tuple[str, str]]:
        basic = base64.b64encode(f"{self.user}:{self.secret}".encode()).decode()
        header = f"Basic {basic}" if self.user else f"Bearer {self.secret}"
        return [("authorization", header)] if self.user or self.secret else []

    def channel(self, address: str) -> Any:
        own = [("grpc.use_local_subchannel_pool", 1)]
        if not self.trusts:
            return grpc.insecure_channel(address, own)
        pair = [self.shows.with_suffix(end).read_bytes() for end in (".key", ".crt") if self.shows]
        return grpc.secure_channel(
            address, grpc.ssl_channel_credentials(self.trusts.read_bytes(), *pair), own)

    def context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.trusts)
        if self.shows:
            context.load_cert_chain(f"{self.shows}.crt", f"{self.shows}.key")
        return context

    def connect(self, host: str, port: int) -> socket.socket:
        plain = socket.create_connection((host, port), timeout=20)
        return self.context().wrap_socket(plain, server_hostname=host) if self.trusts else plain


def reason_of(error: Any) -> str:
    return str(api.error.Reason.Name(error.reason)).removeprefix("REASON_")


def verdict_of(call: Callable[[], object]) -> str:
    try:
        answer = call()
        if isinstance(answer, Iterator):
            next(answer, None)
        return OK
    except grpc.RpcError as error:
        if error_of(error):
            return reason_of(error_of(error))
        return CLOSED if error.code() == grpc.StatusCode.UNAVAILABLE else str(error.code().name)


def call(node: Node, guest: Guest, method: str, service: str = "kv", **fields: object) -> Any:
    stub = getattr(getattr(api, f"{service}_service"), f"{service.title()}ServiceStub")
    request = getattr(getattr(api, service), f"{method}Request")(**fields)
    with guest.channel(node.client) as channel:
        answer = getattr(stub(channel), method)(request, metadata=guest.metadata, timeout=20)
        return next(answer, None) if isinstance(answer, Iterator) else answer


def ask(node: Node, guest: Guest, method: str, service: str = "kv", **fields: object) -> str:
    return verdict_of(lambda: call(node, guest, method, service, **fields))


class Redis:
    """One connection, which is never opened again."""

    def __init__(self, node: Node, guest: Guest) -> None:
        self._socket = guest.connect(node.host, node.redis_port)
        self._replies = self._socket.makefile("rb")
        words = filter(None, (guest.user, guest.secret))
        self.login = self.ask("AUTH " + " ".join(words)) if guest.secret else OK

    def close(self) -> None:
        self._replies.close()
        self._socket.close()

    def pipeline(self, *commands: str) -> list[str]:
        self._socket.sendall("".join(f"{command}\r\n" for command in commands).encode())
        return [self._read() for _ in commands]

    def ask(self, command: str) -> str:
        reply, = self.pipeline(command)
        if not reply or "requires TLS" in reply:
            return CLOSED
        return reply[1:].split()[0] if reply.startswith("-") else OK

    def _read(self) -> str:
        line = self._replies.readline().decode().strip()
        if line.startswith("*"):
            return "*" + " ".join(self._read() for _ in range(int(line[1:])))
        if line.startswith("$") and line != "$-1":
            return self._replies.read(int(line[1:]) + 2).decode().strip()
        return line


def http(node: Node, guest: Guest, request: str) -> str:
    headers = "".join(f"{name}: {value}\r\n" for name, value in guest.metadata)
    with guest.connect(node.host, node.http_port) as connection:
        connection.sendall(f"{request} HTTP/1.1\r\nConnection: close\r\n{headers}\r\n".encode())
        return connection.makefile("rb").read().decode()


def visit_grpc(node: Node, guest: Guest) -> str:
    return ask(node, guest, "Get", key=b"shop/1")


def visit_redis(node: Node, guest: Guest) -> str:
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        with contextlib.closing(Redis(node, guest)) as connection:
            return connection.ask("GET shop/1").replace("NOAUTH", "UNAUTHENTICATED")
    return CLOSED


def visit_http(node: Node, guest: Guest, request: str = "GET /metrics") -> str:
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        reply = http(node, guest, request)
        if reply and "requires HTTPS" not in reply:
            words = {"200": OK, "401": "UNAUTHENTICATED", "403": "PERMISSION_DENIED"}
            return words.get(reply.split()[1], reply)
    return CLOSED


def visit_peer(node: Node, guest: Guest, stream: bool = False) -> str:
    """Claims to be node 2. It speaks only a future protocol, so a welcome has no effect."""
    protocols, node_id, unset, founding_plan, lists = [99, 99], [2], [0] * 19, [1] * 15, [0] * 3
    hello = b"H\1\0" + bytes(protocols + node_id + unset + founding_plan + lists)
    message = bytes([0x0a, len(hello)]) + hello
    service = "/flotilla.internal.v1.PeerService/"
    with guest.channel(node.peer) as channel:
        verdict = verdict_of(
            lambda: channel.stream_stream(service + "Stream")(iter([message]), timeout=20)
            if stream else channel.unary_unary(service + "Exchange")(message, timeout=20))
    return OK if verdict == "FAILED_PRECONDITION" else verdict


CLIENT_DOORS: dict[str, Callable[[Node, Guest], str]] = {
    "grpc": visit_grpc, "redis": visit_redis, "http": visit_http}

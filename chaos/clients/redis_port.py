"""Callers of the Redis port. They send each command once, so any repetition is the store's."""

from __future__ import annotations

import dataclasses
import itertools
import random
import socket
from collections.abc import Callable, Mapping
from typing import Any

from chaos.calls import Call, Reply
from chaos.clients.client import PATIENCE_SECONDS, Client
from chaos.clusters.login import Login

_CONNECT_SECONDS_MAX = 1.0
# A node retries by itself before it gives up. The error that it then sends is to be judged too.
_ANSWER_SECONDS_MAX = 3 * PATIENCE_SECONDS
_READS = ("read", "read-settled", "read-list", "snapshot-get", "read-queue")
_CONNECTION_NUMBERS = itertools.count(1)

Words = list[object]


class ErrorReply(Exception):
    """The node answered with this error; the connection stays usable."""


class Connection:
    """Speaks RESP2. After an OSError it must be closed: a late reply could meet the next call."""

    def __init__(self, endpoint: str, login: Login | None) -> None:
        self.number = next(_CONNECTION_NUMBERS)
        host, _, port = endpoint.rpartition(":")
        self._socket = socket.create_connection((host, int(port)), _CONNECT_SECONDS_MAX)
        if login is not None:
            self._socket = login.context.wrap_socket(self._socket, server_hostname=host)
        self._replies = self._socket.makefile("rb")

    def close(self) -> None:
        self._replies.close()
        self._socket.close()

    def ask(self, *commands: Words, seconds: float = _ANSWER_SECONDS_MAX) -> Any:
        """Returns the reply to the last command, or raises it if it is an error."""
        self._socket.settimeout(seconds)
        self._socket.sendall(b"".join(map(_encode, commands)))
        return self.read(len(commands))

    def read(self, replies: int = 1) -> Any:
        """Like `ask`, for what the node sends without a further command."""
        *_, last = (self._reply() for _ in range(replies))
        if isinstance(last, ErrorReply):
            raise last
        return last

    def _reply(self) -> Any:
        line = self._line()
        kind, text = line[:1], line[1:]
        if kind == "-":
            return ErrorReply(text)
        if kind == "*":
            return None if text == "-1" else [self._reply() for _ in range(int(text))]
        if kind == "$":
            # The workloads write values of one line.
            return None if text == "-1" else self._line()
        return int(text) if kind == ":" else text

    def _line(self) -> str:
        line = self._replies.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the connection ended within a reply")
        return line[:-2].decode(errors="replace")


class RedisClient:
    """Chooses among `nodes` as PlainClient does; their endpoints are the Redis ports."""

    def __init__(self, nodes: Callable[[], Mapping[str, str]], home: str | None, seed: int,
                 login: Login | None = None) -> None:
        self._random = random.Random(seed)
        self._nodes, self._home, self._login = nodes, home, login
        self._connections: dict[str, Connection] = {}

    def close(self) -> None:
        for name in list(self._connections):
            self._hang_up(name)

    def perform(self, call: Call) -> Reply:
        nodes = self._nodes()
        name = self._home
        if name is None or name not in nodes:
            name = self._random.choice(sorted(nodes))
        if not self._reaches(name, nodes[name]):
            return Reply("fail", error="NOT_CONNECTED", node=name)
        try:
            return Reply("ok", value=self.carry_out(self._connections[name], call), node=name)
        except ErrorReply as error:
            reason, is_open = str(error), str(error).startswith("UNKNOWN")
        except OSError as error:
            self._hang_up(name)
            reason, is_open = type(error).__name__, True
        return Reply("info" if is_open and call.f not in _READS else "fail", error=reason,
                     node=name)

    def carry_out(self, connection: Connection, call: Call) -> Any:
        return _result(call, connection.ask(_command(call)))

    def _reaches(self, name: str, endpoint: str) -> bool:
        """Each unknown outcome could hide a repeated write, so a PING meets dead nodes first."""
        try:
            if name not in self._connections:
                self._connections[name] = Connection(endpoint, self._login)
            self._connections[name].ask(["PING"], seconds=_CONNECT_SECONDS_MAX)
        except (OSError, ErrorReply):
            self._hang_up(name)
        return name in self._connections

    def _hang_up(self, name: str) -> None:
        if name in self._connections:
            self._connections.pop(name).close()


class BothPorts:
    """Writes by one client and reads by another: both ports must show the same keys."""

    def __init__(self, writer: Client, reader: Client) -> None:
        self._writer, self._reader = writer, reader

    def close(self) -> None:
        self._writer.close()
        self._reader.close()

    def perform(self, call: Call) -> Reply:
        if call.f in _READS:
            return self._reader.perform(dataclasses.replace(call, f="read", value=None))
        return self._writer.perform(call)


def _encode(words: Words) -> bytes:
    parts = [str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(x), x) for x in parts)


def _command(call: Call) -> Words:
    if call.f in _READS:
        return ["GET", call.key]
    if call.f == "write-expiring":
        value, ttl_ms = call.value
        return ["SET", call.key, value, "PX", ttl_ms]
    name = {"write": "SET", "expire": "PEXPIRE", "increment": "INCRBY"}[call.f]
    return [name, call.key, call.value]


def _result(call: Call, answer: str | int | None) -> object:
    if call.f in ("write", "write-expiring"):
        return call.value
    return bool(answer) if call.f == "expire" else answer

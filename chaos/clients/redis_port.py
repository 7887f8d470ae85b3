"""Callers of the Redis port. They send each command once, so any repetition is the store's."""

from __future__ import annotations

import dataclasses
import random
import socket
from collections.abc import Callable, Mapping

from chaos.calls import Call, Reply
from chaos.clients.client import PATIENCE_SECONDS, Client

_CONNECT_SECONDS_MAX = 1.0
# A node retries by itself before it gives up. The error that it then sends is to be judged too.
_ANSWER_SECONDS_MAX = 3 * PATIENCE_SECONDS
_READS = ("read", "read-settled")


class _ErrorReply(Exception):
    """The node answered with this error; the connection stays usable."""


class _Connection:
    """Speaks RESP2. After an OSError it must be closed: a late reply could meet the next call."""

    def __init__(self, endpoint: str) -> None:
        host, _, port = endpoint.rpartition(":")
        self._socket = socket.create_connection((host, int(port)), _CONNECT_SECONDS_MAX)
        self._replies = self._socket.makefile("rb")

    def close(self) -> None:
        self._replies.close()
        self._socket.close()

    def ask(self, words: list[object], seconds: float) -> str | int | None:
        parts = [str(word).encode() for word in words]
        self._socket.settimeout(seconds)
        self._socket.sendall(b"*%d\r\n" % len(parts)
                             + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts))
        line = self._line()
        kind, text = line[:1], line[1:]
        if kind == "-":
            raise _ErrorReply(text)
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

    def __init__(self, nodes: Callable[[], Mapping[str, str]], home: str | None, seed: int
                 ) -> None:
        self._random = random.Random(seed)
        self._nodes, self._home = nodes, home
        self._connections: dict[str, _Connection] = {}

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
            answer = self._connections[name].ask(_command(call), _ANSWER_SECONDS_MAX)
            return Reply("ok", value=_result(call, answer), node=name)
        except _ErrorReply as error:
            reason, is_open = str(error), str(error).startswith("UNKNOWN")
        except OSError as error:
            self._hang_up(name)
            reason, is_open = type(error).__name__, True
        return Reply("info" if is_open and call.f not in _READS else "fail", error=reason,
                     node=name)

    def _reaches(self, name: str, endpoint: str) -> bool:
        """Each unknown outcome could hide a repeated write, so a PING meets dead nodes first."""
        try:
            if name not in self._connections:
                self._connections[name] = _Connection(endpoint)
            self._connections[name].ask(["PING"], _CONNECT_SECONDS_MAX)
        except (OSError, _ErrorReply):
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


def _command(call: Call) -> list[object]:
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

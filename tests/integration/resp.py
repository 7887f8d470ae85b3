"""A connection that shows Redis replies byte for byte."""

import socket
from typing import BinaryIO

from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import GrpcCluster


def encode(*words: object) -> bytes:
    raw = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(raw) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in raw)


def integers(*numbers: int) -> bytes:
    return b"*%d\r\n" % len(numbers) + b"".join(b":%d\r\n" % number for number in numbers)


def add_redis_ports(cluster: GrpcCluster) -> list[int]:
    """Call this before the cluster starts."""
    ports = free_ports(len(cluster.nodes))
    for node, port in zip(cluster.nodes, ports):
        node.redis_port = port
    return ports


def read_reply(source: BinaryIO) -> bytes:
    line = source.readline()
    if not line or line[0] not in b"$=*%~>" or int(line[1:]) < 0:
        return line
    if line[0] in b"$=":
        return line + source.read(int(line[1:]) + 2)
    items = int(line[1:]) * (2 if line.startswith(b"%") else 1)
    return line + b"".join(read_reply(source) for _ in range(items))


class Wire:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.input = self.socket.makefile("rb")

    def read(self) -> bytes:
        return read_reply(self.input)

    def __call__(self, *words: object) -> bytes:
        return self.pipeline([list(words)])[0]

    def pipeline(self, commands: list[list[object]]) -> list[bytes]:
        self.socket.sendall(b"".join(encode(*words) for words in commands))
        return [self.read() for _ in commands]

    def transaction(self, *commands: list[object]) -> bytes:
        """Returns the reply to EXEC."""
        return self.pipeline([["multi"], *commands, ["exec"]])[-1]

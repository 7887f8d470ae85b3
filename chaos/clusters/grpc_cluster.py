"""Small clusters for the integration tests, which start single nodes and call them by gRPC."""

import pathlib
import time
from collections.abc import Callable, Iterable
from typing import Self, TypeVar

import grpc

from chaos.clusters.node import READY_SECONDS_MAX, Node, loopback_node, plan, wait_until_ready
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api

# Segments are filled with zeros when they are made; large ones would be most of a test's time.
SMALL_LOG = ("--log.segment-size=4MiB",)
_DEFAULT_FLAGS = ("--balance=false", "--shards=1", *SMALL_LOG)
_TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.ABORTED,
              grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)

_Result = TypeVar("_Result")


class GrpcCluster:
    """Has one shard and no balancer unless `flags` say otherwise. Its owner calls `stop`."""

    def __init__(self, program: pathlib.Path, folder: pathlib.Path, size: int = 3,
                 flags: Iterable[str] = (),
                 planner: Callable[[pathlib.Path, int], list[Node]] = plan) -> None:
        self._program, self._folder = program, folder
        self.nodes = planner(folder, size)
        for node in self.nodes:
            self._configure(node, self.nodes, flags)

    def add_node(self, number: int, members: Iterable[Node], flags: Iterable[str] = ()) -> Node:
        """Returns a node that joins through `members` once the caller starts it."""
        node = loopback_node(self._folder, number)
        self._configure(node, [*members, node], flags)
        self.nodes.append(node)
        return node

    def start(self) -> Self:
        for node in self.nodes:
            node.start()
        self.wait_until_ready()
        return self

    def wait_until_ready(self, seconds: float = READY_SECONDS_MAX) -> None:
        wait_until_ready(self.nodes, seconds)

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.running]

    def leader(self) -> Node:
        """Waits until a running node leads a shard, and returns the first that does."""
        leader: Node = wait_until(lambda: next((n for n in self.running if _leads(n)), None),
                                  "a shard has a leader", 20)
        return leader

    def followers(self) -> list[Node]:
        leader = self.leader()
        return [node for node in self.running if node is not leader]

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()

    def _configure(self, node: Node, peers: Iterable[Node], flags: Iterable[str]) -> None:
        node.program = self._program
        node.join = [peer.advertised_peer for peer in peers]
        node.flags = [*_DEFAULT_FLAGS, *flags]


def _leads(node: Node) -> bool:
    try:
        replicas = node.status().replicas
    except grpc.RpcError:
        return False
    return any(replica.role == api.cluster.REPLICA_ROLE_LEADER for replica in replicas)


def retry(call: Callable[[], _Result], seconds: float = 20) -> _Result:
    """Repeats a call that may meet an election, until it succeeds."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return call()
        except grpc.RpcError as error:
            if error.code() not in _TRANSIENT or time.monotonic() > deadline:
                raise
            time.sleep(0.02)

"""Clusters for the integration tests, which start single nodes and call them by gRPC."""

import binascii
import functools
import pathlib
import time
from collections.abc import Callable, Iterable
from typing import Any, Self, TypeVar

import grpc

from chaos.clusters.node import READY_SECONDS_MAX, Node, loopback_node, plan, wait_until_ready
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of

SHARDS = 16  # the default of flotillad
RING_SLOTS = 16384
# For tests that place leaders or replicas themselves, or need them to stay where they are.
NO_BALANCER = ("--balance=false",)
# For tests that follow one Raft group, which then has all keys.
ONE_SHARD = ("--shards=1", *NO_BALANCER)
# The only setting in which the tests differ from the defaults. Each new node fills a spare segment
# with zeros, so at 64 MiB the hundreds of nodes of one run would write and keep over 20 GiB.
SMALL_LOG = ("--log.segment-size=4MiB",)
_TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.ABORTED,
              grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)

_Result = TypeVar("_Result")


class GrpcCluster:
    """Has 16 shards and a balancer unless `flags` say otherwise. Its owner calls `stop`."""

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

    def wait_until_operable(self) -> None:
        """A new directory leader begins no split or move until it has listened for some seconds."""
        wait_until(lambda: any(map(_plans, self.running)), "the directory takes operations",
                   pause=0.2)

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes if node.running]

    def leader(self, shard: int = 1) -> Node:
        """Waits until a running node leads the shard."""
        leader: Node = wait_until(lambda: next((n for n in self.running if _leads(n, shard)), None),
                                  f"shard {shard} has a leader", 20)
        return leader

    def leader_first(self, shard: int = 1) -> list[Node]:
        """The running nodes. Asking for `leader` and then `followers` could name a node twice."""
        leader = self.leader(shard)
        return [leader, *(node for node in self.running if node is not leader)]

    def followers(self, shard: int = 1) -> list[Node]:
        return self.leader_first(shard)[1:]

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()

    def _configure(self, node: Node, peers: Iterable[Node], flags: Iterable[str]) -> None:
        node.program = self._program
        node.join = [peer.advertised_peer for peer in peers]
        node.flags = [*SMALL_LOG, *flags]


def _leads(node: Node, shard: int) -> bool:
    try:
        replicas = node.status().replicas
    except grpc.RpcError:
        return False
    return any(replica.shard_id == shard and replica.role == api.cluster.REPLICA_ROLE_LEADER
               for replica in replicas)


def _plans(node: Node) -> bool:
    try:
        node.admin.PlanChanges(api.cluster.PlanChangesRequest(), timeout=5)
    except grpc.RpcError:
        return False
    return True


def slot_of(key: bytes) -> int:
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % RING_SLOTS


def shard_of(key: bytes) -> int:
    """Holds for the default shards until one is split: founders cut the ring into equal parts."""
    return slot_of(key) * SHARDS // RING_SLOTS + 1


def open_session(node: Node, key: bytes) -> bytes:
    """Returns the token of a new session in `shard_of(key)`."""
    request = api.kv.OpenSessionRequest(header={"shard_id": shard_of(key)})
    reply: Any = retry(functools.partial(node.kv.OpenSession, request, timeout=5))
    return bytes(reply.session_token)


def knows_no_leader(node: Node) -> bool:
    """Each shard misses its majority at a time of its own."""
    status = node.status()
    return not any(group.leader_node_id for group in (status.directory, *status.replicas))


def retry(call: Callable[[], _Result], seconds: float = 20) -> _Result:
    """Repeats a call that may meet an election, until it succeeds."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return call()
        except grpc.RpcError as error:
            details = error_of(error)
            has_moved = details is not None and details.reason == api.error.REASON_NOT_LEADER
            if not (has_moved or error.code() in _TRANSIENT) or time.monotonic() > deadline:
                raise
            time.sleep(0.02)

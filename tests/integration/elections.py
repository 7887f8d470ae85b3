"""Lets tests survive the leader changes that a busy machine or the balancer can cause."""

import copy
import functools
import time
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import NO_BALANCER, RING_SLOTS, GrpcCluster, slot_of
from chaos.clusters.node import Node
from chaos.clusters.python_api import api, error_of
from flotilla import Client

# For tests of what only a leader keeps, such as the order of a lock's waiters.
STABLE_LEADERS = (*NO_BALANCER, "--raft.election-ticks=60")
ATTEMPTS_MAX = 5


def connect(*nodes: Node) -> Client:
    """For tests that are neither about the wire nor about which node answers."""
    return Client([node.client for node in nodes], timeout=20)


def write_once(node: Node, method: Callable[..., Any], request: Any, **options: Any) -> Any:
    """Puts a write into a session, in which it is safe to repeat."""
    # A single node keeps its leadership, so its tests cover writes without a session.
    if len(node.join) == 1:
        return method(request, **options)
    request = copy.deepcopy(request)
    header = request.header
    if not header.session_token and not request.DESCRIPTOR.name.endswith("SessionRequest"):
        key = b"" if header.shard_id else _keys()[min(_slots(request), default=0)]
        session = api.kv.OpenSessionRequest(header={"shard_id": header.shard_id}, key=key)
        header.session_token = kv(node).OpenSession(session, **options).session_token
        header.sequence, header.first_try = 1, True
    return until_answered(method, request, **options)


def until_answered(method: Callable[..., Any], request: Any, **options: Any) -> Any:
    """Repeats a read, or a write in a session, after the errors of an election. Others pass."""
    # A transaction that waits for a shard without a leader is refused as overloaded.
    reasons = (api.error.REASON_LEADERSHIP_LOST, api.error.REASON_NO_LEADER,
               api.error.REASON_NOT_LEADER, api.error.REASON_OVERLOADED)
    deadline = time.monotonic() + options["timeout"]
    while time.monotonic() < deadline:
        try:
            result = method(request, **options)
            error = getattr(result, "error", None)  # of a pipeline's operation
            if error is None or error.reason not in reasons:
                return result
        except grpc.RpcError as failure:
            error = error_of(failure)
            if error is None or error.reason not in reasons:
                raise
        request.header.first_try &= error.outcome == api.error.OUTCOME_NOT_APPLIED
        time.sleep(max(error.retry_after_ms, 20) / 1000)
    return method(request, **options)


class RetryingStub:
    """Sends unary writes through `write_once`. The nodes repeat unary reads themselves."""

    def __init__(self, node: Node, stub: Any) -> None:
        self._node, self._stub = node, stub

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._stub, name)
        is_read = name in ("Get", "BatchGet", "Scan", "TimeToLive")
        return method if is_read else functools.partial(write_once, self._node, method)


def kv(node: Node) -> Any:
    return RetryingStub(node, node.kv)


def leases(node: Node) -> Any:
    return RetryingStub(node, api.lease_service.LeaseServiceStub(node.channel))


def _slots(message: Any) -> Iterator[int]:
    """A write's session belongs to the shard of the lowest of these."""
    for field, value in message.ListFields():
        if field.name == "key":
            yield slot_of(value)
        elif field.name == "words":
            yield slot_of(value[1])
        elif field.name == "lease_id":
            yield int.from_bytes(value[-2:]) % RING_SLOTS
        elif field.name == "range_count":
            tag, closed, _ = value.start_key.partition(b"}")
            yield slot_of(value.start_key) if closed and value.end_key.startswith(tag) else 0
        elif field.message_type:
            for each in value if field.label == field.LABEL_REPEATED else [value]:
                yield from _slots(each)


@functools.cache
def _keys() -> dict[int, bytes]:
    """A key for each slot."""
    return {slot_of(key): key for key in (number.to_bytes(2) for number in range(1 << 16))}


def between_elections(cluster: GrpcCluster, check: Callable[[], object]) -> None:
    """Runs a repeatable check. If it fails while some leader changes, it runs again."""
    def leaders() -> list[tuple[int, int]]:
        return [(group.term, group.leader_node_id) for status in map(Node.status, cluster.running)
                for group in (status.directory.replica, *status.replicas)]

    for _ in range(ATTEMPTS_MAX - 1):
        before = leaders()
        try:
            check()
            return
        except (AssertionError, grpc.RpcError, pytest.fail.Exception):
            if leaders() == before:
                raise
    check()

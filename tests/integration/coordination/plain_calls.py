"""Watches, leases and locks through generated stubs, as a program in any language calls them."""

import concurrent.futures
import contextlib
import re
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import grpc
import pytest

import web
from chaos.clusters.node import Node
from chaos.clusters.python_api import api, error_of
from elections import connect, kv, leases

# The kind, the key and the value.
Event = tuple[str, bytes, bytes]
Login = list[tuple[str, str]]


def login(user: str, password: str) -> Login:
    return [("authorization", web.basic(user, password)["Authorization"])]


def prefix(text: bytes) -> dict[str, bytes]:
    return {"start_key": text, "end_key": text[:-1] + bytes([text[-1] + 1])}


def refusal(call: Callable[[], object]) -> tuple[str, str]:
    """Returns the status code and the reason."""
    with pytest.raises(grpc.RpcError) as refused:
        call()
    error = error_of(refused.value)
    assert error is not None and error.message, refused.value
    return refused.value.code().name, api.error.Reason.Name(error.reason).removeprefix("REASON_")


def gauge(node: Node, name: str) -> float:
    """Adds up the samples of all shards."""
    samples = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", node.get_page("/metrics")[1], re.MULTILINE)
    assert samples, name
    return sum(map(float, samples))


class Feed:
    """One watch, which has had its first response."""

    def __init__(self, channel: Any, user: Login | None, request: dict[str, Any]) -> None:
        self._request = api.watch.WatchRequest(**request)
        self._user = user
        self._events: list[Event] = []
        self.responses: list[Any] = []
        self.resume(channel)

    @property
    def cursor(self) -> bytes:
        return bytes(self._request.cursor)

    def resume(self, channel: Any) -> None:
        stub = api.watch_service.WatchServiceStub(channel)
        self._stream = stub.Watch(self._request, timeout=60, metadata=self._user)
        self.read()

    def read(self) -> None:
        response = next(self._stream)
        assert response.synced == bool(response.cursor)
        self.responses.append(response)
        self._request.cursor = response.cursor
        kinds = api.watch.WatchEvent.Type
        self._events += [(kinds.Name(event.type).removeprefix("TYPE_"), event.row.key,
                          event.row.value) for event in response.events]

    def take(self, count: int) -> list[Event]:
        """Waits for `count` events, and returns all that have arrived."""
        while len(self._events) < count or not self.cursor:
            self.read()
        taken, self._events = self._events, []
        return taken

    def read_to_the_end(self) -> None:
        while True:
            self.read()

    def cancel(self) -> None:
        self._stream.cancel()


class Caller:
    """One user on one node."""

    def __init__(self, node: Node, user: Login | None = None) -> None:
        self.node, self._user = node, user

    def _kv(self, method: str, **fields: Any) -> Any:
        request = getattr(api.kv, f"{method}Request")(**fields)
        return getattr(kv(self.node), method)(request, timeout=20, metadata=self._user)

    def _lease(self, method: str, request: Any) -> Any:
        return getattr(leases(self.node), method)(request, timeout=20, metadata=self._user)

    def put(self, key: bytes, value: bytes = b"v", **fields: Any) -> None:
        self._kv("Put", key=key, value=value, **fields)

    def get(self, key: bytes) -> Any:
        """Returns the row, or None."""
        response = self._kv("Get", key=key)
        return response.row if response.HasField("row") else None

    def increment(self, key: bytes) -> None:
        """Has no session, because it runs during splits, where a new session may be refused."""
        request = api.kv.IncrementRequest(key=key, delta=1)
        self.node.kv.Increment(request, timeout=20, metadata=self._user)

    def batch(self, operations: Iterable[dict[str, Any]]) -> None:
        self._kv("Batch", operations=list(operations))

    def fenced_put(self, lock: bytes, token: int, key: bytes) -> bool:
        return bool(self._kv("Txn", conditions=[{"key": lock, "created_version": token}],
                             then=[{"put": {"key": key, "value": b"v"}}]).succeeded)

    def watch(self, **request: Any) -> Feed:
        return Feed(self.node.channel, self._user, request)

    def grant(self, key: bytes, ttl_ms: int = 600_000) -> bytes:
        request = api.kv.GrantLeaseRequest(key=key, ttl_ms=ttl_ms)
        return bytes(self._lease("Grant", request).lease_id)

    def renew(self, lease: bytes) -> bool:
        return bool(self._lease("KeepAlive", api.kv.RenewLeaseRequest(lease_id=lease)).succeeded)

    def attach(self, lease: bytes, key: bytes) -> None:
        request = api.kv.LeasePutRequest(lease_id=lease, key=key, value=b"v")
        assert self._lease("Put", request).succeeded

    def revoke(self, lease: bytes) -> Any:
        return self._lease("Revoke", api.kv.RevokeLeaseRequest(lease_id=lease))

    def time_to_live(self, lease: bytes) -> Any:
        return self._lease("TimeToLive", api.kv.GetLeaseRequest(lease_id=lease))

    def lock(self, lease: bytes, key: bytes, wait_ms: int = 0) -> int:
        """Returns the fencing token, or 0 if another lease has the lock."""
        reply = self._lease("Lock", api.kv.LockRequest(lease_id=lease, key=key, wait_ms=wait_ms))
        assert reply.acquired == (reply.fencing_token > 0)
        return int(reply.fencing_token)

    def pipeline(self, operations: Iterable[dict[str, Any]]) -> Iterator[Any]:
        """Sends them in one message, with ids from 1, and yields the results as they come."""
        request = api.kv.PipelineRequest(
            operations=[{"id": number, **each} for number, each in enumerate(operations, start=1)])
        stream = self.node.kv.Pipeline(iter([request]), timeout=60, metadata=self._user)
        return (result for response in stream for result in response.results)

    def queue_for(self, key: bytes, leases: list[bytes]) -> Iterator[Any]:
        """Returns once these leases wait for the lock, in this order."""
        waits = [{"lock": {"lease_id": each, "key": key, "wait_ms": 50_000}} for each in leases]
        results = self.pipeline([*waits, {"renew_lease": {"lease_id": leases[0]}}])
        assert next(results).renew_lease.succeeded
        return results


@contextlib.contextmanager
def counting(node: Node, keys: list[bytes]) -> Iterator[None]:
    """Increments the keys in turn on another thread, and each at least once."""
    ending = threading.Event()

    def count() -> None:
        while True:
            for key in keys:
                client.increment(key)
            if ending.is_set():
                return

    with connect(node) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        counter = pool.submit(count)
        try:
            yield
        finally:
            ending.set()
        counter.result()

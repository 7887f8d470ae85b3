"""Transactions and snapshot reads through generated stubs, as any language calls them."""

import contextlib
import random
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import grpc
import pytest

from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of
from elections import kv, until_answered, write_once

Login = list[tuple[str, str]]
Fields = dict[str, Any]
Rows = list[tuple[bytes, bytes]]

ACCOUNTS = [b"account/%02d" % number for number in range(20)]
BALANCE = 100


def put(key: bytes, value: bytes = b"v", **fields: Any) -> Fields:
    return {"put": {"key": key, "value": value, **fields}}


def add(key: bytes, delta: int = 1) -> Fields:
    return {"increment": {"key": key, "delta": delta}}


def prefix(text: bytes) -> dict[str, bytes]:
    return {"start_key": text, "end_key": text[:-1] + bytes([text[-1] + 1])}


def counted(text: bytes, count: int) -> Fields:
    return {"range_count": {**prefix(text), "count": count}}


def redis(*commands: str, **fields: Any) -> Fields:
    return {"commands": [{"words": command.encode().split()} for command in commands], **fields}


def rows_of(pages: Iterable[Any]) -> Rows:
    return [(row.key, row.value) for page in pages for row in page.rows]


def reason_of(error: Any) -> str:
    return str(api.error.Reason.Name(error.reason)).removeprefix("REASON_")


def refusal(call: Callable[[], object]) -> Any:
    """Returns the flotilla.v1.Error."""
    with pytest.raises(grpc.RpcError) as refused:
        call()
    error = error_of(refused.value)
    assert error is not None and error.code == refused.value.code().value[0], refused.value
    return error


class Caller:
    """One user on one node."""

    def __init__(self, node: Node, user: Login | None = None) -> None:
        self.node, self._user = node, user

    def call(self, method: str, **fields: Any) -> Any:
        request = getattr(api.kv, f"{method}Request")(**fields)
        return getattr(kv(self.node), method)(request, timeout=20, metadata=self._user)

    def batch(self, *operations: Fields, **fields: Any) -> Any:
        return self.call("Batch", operations=operations, **fields)

    def txn(self, conditions: list[Fields], *then: Fields, **fields: Any) -> Any:
        return self.call("Txn", conditions=conditions, then=then, **fields)

    def values(self, *keys: bytes) -> list[bytes | None]:
        """Reads them with plain calls."""
        return _values_of(self.call("BatchGet", keys=keys))

    def snapshot_get(self, *keys: bytes, **fields: Any) -> list[bytes | None]:
        stub = api.snapshot_service.SnapshotServiceStub(self.node.channel)
        return _values_of(stub.BatchGet(api.kv.BatchGetRequest(keys=keys, **fields), timeout=20,
                                        metadata=self._user))

    def snapshot(self, *ranges: Fields, **fields: Any) -> Any:
        """Returns the stream of pages."""
        stub = api.snapshot_service.SnapshotServiceStub(self.node.channel)
        return stub.Scan(api.snapshot.SnapshotScanRequest(ranges=ranges, **fields), timeout=60,
                         metadata=self._user)

    def ask(self, **operation: Any) -> Any:
        """Returns the result of one operation of a Pipeline."""
        (kind, request), = api.kv.PipelineOperation(**operation).ListFields()

        def send(attempt: Any, **options: Any) -> Any:
            message = api.kv.PipelineRequest(operations=[{kind.name: attempt}])
            response, = self.node.kv.Pipeline(iter([message]), **options)
            return response.results[0]

        if kind.name in ("batch", "txn", "redis_write"):
            return write_once(self.node, send, request, timeout=20, metadata=self._user)
        return until_answered(send, request, timeout=20, metadata=self._user)

    def page(self, **request: Any) -> Any:
        result = self.ask(snapshot_scan=request)
        assert result.HasField("snapshot_scan"), result
        return result.snapshot_scan

    def pages(self, page_token: bytes = b"", **request: Any) -> Iterator[Any]:
        while True:
            page = self.page(page_token=page_token, **request)
            yield page
            if not (page_token := page.next_page_token):
                return

    def open_accounts(self) -> None:
        self.batch(*(put(key, b"%d" % BALANCE) for key in ACCOUNTS))

    def held(self, *fields: str) -> int:
        """Adds up these fields of the status of the node's replicas."""
        status = self.node.admin.GetClusterStatus(api.cluster.GetClusterStatusRequest(), timeout=5,
                                                  metadata=self._user)
        return sum(getattr(replica, field) for replica in status.replicas for field in fields)


def _values_of(response: Any) -> list[bytes | None]:
    return [item.row.value if item.HasField("row") else None for item in response.items]


def wait_until_nothing_is_left(callers: Iterable[Caller]) -> None:
    for caller in callers:
        wait_until(lambda: caller.held("txn_locks", "txn_records", "lock_waiters",
                                       "snapshot_views") == 0, "no lock, record or view is left")


@contextlib.contextmanager
def transfers(callers: Iterable[Caller]) -> Iterator[list[int]]:
    """Moves money between the accounts, on a thread for each caller. Lists the amounts moved."""
    ending, amounts = threading.Event(), list[int]()

    def transfer(caller: Caller, dice: random.Random) -> None:
        while not ending.is_set():
            (source, target), amount = dice.sample(ACCOUNTS, 2), dice.randint(1, 9)
            request = api.kv.BatchRequest(operations=[add(source, -amount), add(target, amount)])
            try:
                caller.node.kv.Batch(request, timeout=20)
                amounts.append(amount)
            except grpc.RpcError:
                ending.wait(0.02)

    threads = [threading.Thread(target=transfer, args=(caller, random.Random(seed)))
               for seed, caller in enumerate(callers)]
    for thread in threads:
        thread.start()
    try:
        yield amounts
    finally:
        ending.set()
        for thread in threads:
            thread.join()

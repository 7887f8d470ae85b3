"""Transactions across shards and snapshot reads, with nothing but stubs of the API."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import grpc
from chaos.calls import Call, Reply
from chaos.clients.client import LIST_END, PATIENCE_SECONDS, elements_of
from chaos.clients.messages import row_text
from chaos.clients.plain import Line, PlainClient, Refused, refusal
from chaos.clusters.python_api import api


class TxnClient(PlainClient):
    """Makes one attempt at each transaction."""

    def carry_out(self, line: Line, call: Call) -> Reply:
        if call.f not in _STEPS:
            return super().carry_out(line, call)
        return Reply("ok", _STEPS[call.f](self, line, call), node=line.name)

    def batch_lists(self, line: Line, call: Call) -> Any:
        request = api.kv.BatchRequest(operations=[
            {"get": {"key": key.encode()}} if f == "read"
            else {"append": {"key": key.encode(), "value": (element + LIST_END).encode()}}
            for f, key, element in call.value])
        results = self.send(line, "Batch", request, writes=True).results
        return [[f, key, elements_of(row_text(result.row)) if f == "read" else element]
                for (f, key, element), result in zip(call.value, results, strict=True)]

    def txn_lists(self, line: Line, call: Call) -> Any:
        rows = self._read(line, {key for _, key, _ in call.value})
        texts = {key: row_text(row) for key, row in rows.items()}
        steps = []
        for f, key, element in call.value:
            if f == "append":
                texts[key] += element + LIST_END
            steps.append([f, key, elements_of(texts[key]) if f == "read" else element])
        self._commit(line, _unchanged(rows), [_put(key, text) for key, text in texts.items()
                                              if text != row_text(rows[key])])
        return steps

    def open_accounts(self, line: Line, call: Call) -> None:
        """A repeat or a late attempt changes nothing."""
        request = api.kv.TxnRequest(
            conditions=[{"key": key.encode(), "absent": True} for key in call.value],
            then=[_put(key, balance) for key, balance in call.value.items()])
        self.send(line, "Txn", request, writes=True)

    def txn_transfer(self, line: Line, call: Call) -> Any:
        source, target, amount, receipt = call.value
        rows = self._read(line, (source, target))
        balances = {key: int(row.value or b"0") for key, row in rows.items()}
        if balances[source] < amount:
            raise Refused(Reply("fail", error="INSUFFICIENT", node=line.name))
        self._commit(line, _unchanged(rows), [
            _put(source, balances[source] - amount), _put(target, balances[target] + amount),
            {"increment": {"key": receipt.encode(), "delta": 1}}])
        return {"attempts": 1}

    def txn_insert(self, line: Line, call: Call) -> Any:
        bounds = _bounds(call)
        rows = _rows(line, line.kv.Scan, api.kv.ScanRequest(**bounds))
        has_room = len(rows) < call.value["limit"]
        self._commit(line, [*_unchanged(rows), {"range_count": bounds | {"count": len(rows)}}],
                     [_put(str(call.key), len(rows))] if has_room else [])
        return {key: row_text(row) for key, row in rows.items()}

    def snapshot_get(self, line: Line, call: Call) -> Any:
        request = api.kv.BatchGetRequest(keys=[key.encode() for key in call.value])
        try:
            items = line.snapshots.BatchGet(request, timeout=PATIENCE_SECONDS).items
        except grpc.RpcError as error:
            raise refusal(line, error, writes=False) from None
        return {key: row_text(item.row) if item.HasField("row") else None
                for key, item in zip(call.value, items, strict=True)}

    def snapshot_scan(self, line: Line, call: Call) -> Any:
        request = api.snapshot.SnapshotScanRequest(ranges=[_bounds(call)])
        return {key: row_text(row)
                for key, row in _rows(line, line.snapshots.Scan, request).items()}

    def _read(self, line: Line, keys: Iterable[str]) -> dict[str, Any]:
        """Not of one moment. An absent key has an empty row with version 0."""
        asked = sorted(keys)
        request = api.kv.BatchGetRequest(keys=[key.encode() for key in asked])
        items = self.send(line, "BatchGet", request, writes=False).items
        return {key: item.row for key, item in zip(asked, items, strict=True)}

    def _commit(self, line: Line, conditions: list[Any], then: list[Any]) -> None:
        request = api.kv.TxnRequest(conditions=conditions, then=then)
        if not self.send(line, "Txn", request, writes=True).succeeded:
            raise Refused(Reply.mismatch(node=line.name))


_STEPS: dict[str, Callable[[TxnClient, Line, Call], Any]] = {
    "batch-lists": TxnClient.batch_lists, "txn-lists": TxnClient.txn_lists,
    "open-accounts": TxnClient.open_accounts, "txn-transfer": TxnClient.txn_transfer,
    "txn-insert": TxnClient.txn_insert, "snapshot-get": TxnClient.snapshot_get,
    "snapshot-scan": TxnClient.snapshot_scan}


def _put(key: str, value: object) -> dict[str, Any]:
    return {"put": {"key": key.encode(), "value": str(value).encode()}}


def _unchanged(rows: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"key": key.encode(), "version": row.version} for key, row in rows.items()]


def _bounds(call: Call) -> dict[str, Any]:
    return {"start_key": call.value["from"].encode(), "end_key": call.value["to"].encode()}


def _rows(line: Line, scan: Any, request: Any) -> dict[str, Any]:
    try:
        return {row.key.decode(): row for page in scan(request, timeout=2 * PATIENCE_SECONDS)
                for row in page.rows}
    except grpc.RpcError as error:
        raise refusal(line, error, writes=False) from None

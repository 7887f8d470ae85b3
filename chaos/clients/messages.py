"""Calls as messages of the API, and answers as what the history says of them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from chaos.calls import Call, Reply
from chaos.clients.client import LIST_END, elements_of
from chaos.clusters.python_api import api

WRITES = frozenset({"write", "write-expiring", "delete", "cas", "increment", "add", "append",
                    "batch"})
STALE = "stale"


def request(call: Call) -> tuple[str, Any]:
    """The method of KvService, and what it is sent."""
    return _REQUESTS[call.f](call)


def reply(call: Call, answer: Any, **more: Any) -> Reply:
    """What an answer without an error says."""
    return _REPLIES[call.f](call, answer, more)


def row_text(row: Any) -> str:
    text: str = row.value.decode("utf-8", "surrogateescape")
    return text


def _consistency(call: Call) -> Any:
    return (api.kv.READ_CONSISTENCY_STALE if call.read == STALE
            else api.kv.READ_CONSISTENCY_LINEARIZABLE)


def _key(call: Call) -> bytes:
    assert call.key is not None
    return call.key.encode()


def _read(call: Call) -> tuple[str, Any]:
    return "Get", api.kv.GetRequest(key=_key(call), consistency=_consistency(call))


def _write(call: Call) -> tuple[str, Any]:
    return "Put", api.kv.PutRequest(key=_key(call), value=str(call.value).encode())


def _write_expiring(call: Call) -> tuple[str, Any]:
    value, ttl_ms = call.value
    return "Put", api.kv.PutRequest(key=_key(call), value=value.encode(), ttl_ms=ttl_ms)


def _delete(call: Call) -> tuple[str, Any]:
    return "Delete", api.kv.DeleteRequest(key=_key(call))


def _cas(call: Call) -> tuple[str, Any]:
    expected, new = call.value
    condition = api.kv.Condition(key=_key(call))
    if expected is None:
        condition.absent = True
    else:
        condition.value = expected.encode()
    return "CompareAndSwap", api.kv.CompareAndSwapRequest(condition=condition, value=new.encode())


def _increment(call: Call) -> tuple[str, Any]:
    return "Increment", api.kv.IncrementRequest(key=_key(call), delta=call.value)


def _append(call: Call) -> tuple[str, Any]:
    return "Append", api.kv.AppendRequest(key=_key(call), value=(call.value + LIST_END).encode())


def _read_many(call: Call) -> tuple[str, Any]:
    return "BatchGet", api.kv.BatchGetRequest(keys=[key.encode() for key in call.value],
                                              consistency=_consistency(call))


def _batch(call: Call) -> tuple[str, Any]:
    message = api.kv.BatchRequest()
    for f, key, value in call.value:
        operation = message.operations.add()
        if f == "write":
            operation.put.key, operation.put.value = key.encode(), value.encode()
        elif f == "increment":
            operation.increment.key, operation.increment.delta = key.encode(), value
        else:
            operation.delete.key = key.encode()
    return "Batch", message


_REQUESTS: Mapping[str, Callable[[Call], tuple[str, Any]]] = {
    "read": _read, "read-list": _read, "write": _write, "add": _write, "delete": _delete,
    "cas": _cas, "increment": _increment, "append": _append, "read-many": _read_many,
    "batch": _batch, "write-expiring": _write_expiring, "read-settled": _read,
}


def _staleness(call: Call, answer: Any) -> dict[str, Any]:
    return {"staleness_ms": answer.state.lag_ms} if call.read == STALE else {}


def _was_read(call: Call, answer: Any, more: dict[str, Any]) -> Reply:
    there = answer.HasField("row")
    value: Any = row_text(answer.row) if there else None
    if call.f == "read-list":
        value = elements_of(value)
    return Reply("ok", value=value, version=answer.row.version if there else None, **more,
                 **_staleness(call, answer))


def _was_written(call: Call, answer: Any, more: dict[str, Any]) -> Reply:
    return Reply("ok", value=call.value, version=answer.version or None, **more)


def _was_swapped(call: Call, answer: Any, more: dict[str, Any]) -> Reply:
    version = answer.version or None
    if not answer.succeeded:
        return Reply.mismatch(version=version, **more)
    return Reply("ok", value=call.value, version=version, **more)


def _was_incremented(_: Call, answer: Any, more: dict[str, Any]) -> Reply:
    return Reply("ok", value=answer.value, version=answer.version, **more)


def _were_read(call: Call, answer: Any, more: dict[str, Any]) -> Reply:
    rows = {key: row_text(item.row) if item.HasField("row") else None
            for key, item in zip(call.value, answer.items)}
    return Reply("ok", value=rows, versions=[item.row.version or None for item in answer.items],
                 **more, **_staleness(call, answer))


def versions_written(answer: Any) -> list[int | None]:
    return [result.version or None for result in answer.results]


def _were_written(call: Call, answer: Any, more: dict[str, Any]) -> Reply:
    return Reply("ok", value=call.value, versions=versions_written(answer), **more)


_REPLIES: Mapping[str, Callable[[Call, Any, dict[str, Any]], Reply]] = {
    "read": _was_read, "read-list": _was_read, "write": _was_written, "add": _was_written,
    "delete": _was_written, "cas": _was_swapped, "increment": _was_incremented,
    "append": _was_written, "read-many": _were_read, "batch": _were_written,
    "write-expiring": _was_written, "read-settled": _was_read,
}

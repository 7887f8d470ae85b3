"""A caller that takes locks with nothing but the stubs of LeaseService. Ids are hexadecimal."""

from __future__ import annotations

from typing import Any

import grpc
from chaos.calls import Call, Reply
from chaos.clients.client import PATIENCE_SECONDS
from chaos.clients.plain import Line, PlainClient, Refused, refusal
from chaos.clusters.python_api import api


class LeaseClient(PlainClient):

    def carry_out(self, line: Line, call: Call) -> Reply:
        if call.f == "fenced-write":
            return self._write_fenced(line, call)
        if call.f in _CALLS:
            return Reply("ok", value=_CALLS[call.f](line, call), node=line.name)
        return super().carry_out(line, call)

    def _write_fenced(self, line: Line, call: Call) -> Reply:
        message = api.kv.TxnRequest()
        message.conditions.add(key=str(call.key).encode(), created_version=call.value["token"])
        put = message.then.add().put
        put.key, put.value = call.value["key"].encode(), call.value["value"].encode()
        answer = self.send(line, "Txn", message, writes=True)
        if not answer.succeeded:
            return Reply.mismatch(node=line.name)
        return Reply("ok", version=answer.results[0].version, node=line.name)


def _send(line: Line, method: str, request: Any) -> Any:
    try:
        return getattr(line.leases, method)(request, timeout=PATIENCE_SECONDS)
    except grpc.RpcError as error:
        raise refusal(line, error, writes=method != "TimeToLive") from None


def _lease(call: Call) -> bytes:
    return bytes.fromhex(call.value["lease"])


def _grant(line: Line, call: Call) -> object:
    request = api.kv.GrantLeaseRequest(key=str(call.key).encode(), ttl_ms=call.value["ttl_ms"])
    return _send(line, "Grant", request).lease_id.hex()


def _renew(line: Line, call: Call) -> object:
    return _send(line, "KeepAlive", api.kv.RenewLeaseRequest(lease_id=_lease(call))).succeeded


def _revoke(line: Line, call: Call) -> object:
    return _send(line, "Revoke", api.kv.RevokeLeaseRequest(lease_id=_lease(call))).found


def _lock(line: Line, call: Call) -> object:
    answer = _send(line, "Lock", api.kv.LockRequest(
        lease_id=_lease(call), key=str(call.key).encode(), value=call.value["holder"].encode(),
        wait_ms=call.value["wait_ms"]))
    return answer.fencing_token if answer.acquired else None


def _is_alive(line: Line, call: Call) -> object:
    try:
        _send(line, "TimeToLive", api.kv.GetLeaseRequest(lease_id=_lease(call)))
    except Refused as refused:
        if refused.detail is None or refused.detail.reason != api.error.REASON_LEASE_NOT_FOUND:
            raise
        return False
    return True


_CALLS = {"grant": _grant, "renew": _renew, "revoke": _revoke, "lock": _lock,
          "lease-settled": _is_alive}

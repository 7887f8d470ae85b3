"""A caller without our library that wants each write exactly once, by the rules of docs/api.md."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Mapping
from typing import Any

import grpc
from chaos.calls import Call, Reply, slot_of
from chaos.clients import messages
from chaos.clients.client import PATIENCE_SECONDS
from chaos.clients.plain import Line, PlainClient, Refused
from chaos.clusters.login import Login
from chaos.clusters.python_api import api

_PAUSE_SECONDS = 0.05
_FOR_GOOD = {"INVALID_ARGUMENT", "FAILED_PRECONDITION", "OUT_OF_RANGE"}


@dataclasses.dataclass
class _Session:
    """The writes to one shard."""

    token: bytes
    number: int = 0


class SessionClient(PlainClient):
    """Repeats a write under its number, at any node, until it knows what became of it."""

    def __init__(self, nodes: Callable[[], Mapping[str, str]], home: str | None, seed: int,
                 login: Login | None = None) -> None:
        super().__init__(nodes, home, seed, login)
        self._shards: list[Any] = []
        self._sessions: dict[int, _Session] = {}

    def perform(self, call: Call) -> Reply:
        if call.f not in messages.WRITES:
            return super().perform(call)
        self.disconnect_from_removed_nodes()
        give_up_at = time.monotonic() + PATIENCE_SECONDS
        reply = Reply("fail", error="NOT_CONNECTED")
        while time.monotonic() < give_up_at:
            try:
                return self._write(call, self._session_for(call), give_up_at)
            except Refused as refused:
                # No try has done anything, and the key may be in another shard by now.
                reply = dataclasses.replace(refused.reply, type="fail")
                self._forget()
                time.sleep(_PAUSE_SECONDS)
        return reply

    def _write(self, call: Call, session: _Session, give_up_at: float) -> Reply:
        """All tries under one number; Refused when it takes another session."""
        session.number += 1
        header = api.kv.RequestHeader(session_token=session.token, sequence=session.number,
                                      acknowledged_below=session.number, first_try=True)
        identity: dict[str, Any] = {"session": session.token.hex(), "seq": session.number}
        last = Reply("fail", error="NOT_CONNECTED", **identity)
        while time.monotonic() < give_up_at:
            line = self.line()
            if line.is_up():
                try:
                    return self.ask(line, call, header, **identity)
                except Refused as refused:
                    last = dataclasses.replace(refused.reply, **identity)
                    if _is_of(refused, api.error.REASON_SESSION_OF_PARENT):
                        raise
                    if _is_of(refused, api.error.REASON_SESSION_UNKNOWN):
                        self._forget()
                        return last
                    if last.type == "fail" and str(last.error).split()[0] in _FOR_GOOD:
                        return last
                    # The answer speaks of all tries together.
                    header.first_try = last.type == "fail"
            time.sleep(_PAUSE_SECONDS)
        # A late try may still come in under this number.
        self._forget()
        return last

    def _session_for(self, call: Call) -> _Session:
        """That of the shard which has the key."""
        line = self.line()
        if not line.is_up():
            raise Refused(Reply("fail", error="NOT_CONNECTED", node=line.name))
        slot = slot_of(call.key if call.key is not None else call.value[0][1])
        shard = self._shard_of(slot, line)
        if shard not in self._sessions:
            request = api.kv.OpenSessionRequest(header=api.kv.RequestHeader(shard_id=shard))
            answer = self.send(line, "OpenSession", request, writes=False)
            self._sessions[shard] = _Session(answer.session_token)
        return self._sessions[shard]

    def _shard_of(self, slot: int, line: Line) -> int:
        if not self._shards:
            try:
                answer = line.cluster.GetShardMap(api.cluster.GetShardMapRequest(), timeout=1)
            except grpc.RpcError as error:
                raise Refused(Reply("fail", error=error.code().name, node=line.name)) from None
            self._shards = list(answer.shards)
        for shard in self._shards:
            if shard.first_slot <= slot <= shard.last_slot:
                return int(shard.shard_id)
        raise Refused(Reply("fail", error="NO_SUCH_SHARD", node=line.name))

    def _forget(self) -> None:
        self._shards.clear()
        self._sessions.clear()


def _is_of(refused: Refused, reason: int) -> bool:
    return refused.detail is not None and refused.detail.reason == reason

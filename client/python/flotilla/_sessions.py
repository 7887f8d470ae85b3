"""Gives each write the token and sequence number under which it takes effect once."""

import asyncio
import collections
import math
from typing import NamedTuple

from ._codec import Fields
from ._connection import Connection
from ._errors import FlotillaError, InvalidRequest, Unsupported
from ._timing import milliseconds, now, wait_at_most

# A token is good in all shards for ten minutes. The rest of that time is left to retries.
_SESSION_SECONDS = 240.0
# A shard keeps 4,096 unacknowledged results, and one stuck write stops all acknowledgements.
_SPAN_MAX = 2048
# Large results fill a session sooner. A burst of them passes, and must not open many sessions.
_FULL_SECONDS_MAX = 1.0
# Writes wait this long for a session that another write is opening, whose shard may be down.
_SHARED_OPENING_SECONDS = 0.1
_UPGRADE = ("writes through this library need cluster version 4; upgrade the cluster: install "
            "release 0.4.0 or later on all nodes, and run `flotilla cluster upgrade`")


class Session:
    def __init__(self, token: bytes, opened_at: float) -> None:
        self.token = token
        self.usable_until = opened_at + _SESSION_SECONDS
        self.next_sequence = 1
        self.pending: collections.OrderedDict[int, None] = collections.OrderedDict()

    def lowest_pending(self) -> int:
        return next(iter(self.pending), self.next_sequence)

    def takes_writes(self) -> bool:
        return now() < self.usable_until and self.next_sequence - self.lowest_pending() < _SPAN_MAX


class WriteId(NamedTuple):
    session: Session
    sequence: int
    began: float

    def header(self) -> Fields:
        return {"session_token": self.session.token, "sequence": self.sequence,
                "acknowledged_below": self.session.lowest_pending()}

    def is_held_up(self, error: FlotillaError) -> bool:
        """Whether an earlier write keeps the session full."""
        return (error.session_full
                and self.session.lowest_pending() < self.sequence
                and now() - self.began > _FULL_SECONDS_MAX)

    def finish(self) -> None:
        del self.session.pending[self.sequence]


class Sessions:
    def __init__(self) -> None:
        self._current: Session | None = None
        self._opening = asyncio.Event()
        self._opening_since = -math.inf

    async def begin_write(self, connection: Connection, key: bytes, patience: float) -> WriteId:
        while not (self._current and self._current.takes_writes()):
            left = self._opening_since + _SHARED_OPENING_SECONDS - now()
            if left > 0 and not self._opening.is_set():
                await wait_at_most(left, self._opening)
            else:
                await self._open(connection, key, patience)
        write = WriteId(self._current, self._current.next_sequence, now())
        self._current.pending[write.sequence] = None
        self._current.next_sequence += 1
        return write

    def drop(self, session: Session) -> None:
        if session is self._current:
            self._current = None

    async def _open(self, connection: Connection, key: bytes, patience: float) -> None:
        ended = self._opening = asyncio.Event()
        began = self._opening_since = now()
        try:
            response = await connection.call("open_session", lambda: {
                "header": {"timeout_ms": milliseconds(patience)}, "key": key, "all_shards": True},
                patience)
        except Unsupported:
            raise Unsupported(_UPGRADE) from None
        except InvalidRequest as error:
            # Releases before 0.3.0 ignore the key, and ask for a shard.
            if key and "shard" in error.message:
                raise Unsupported(_UPGRADE) from None
            raise
        finally:
            ended.set()
        if not response.all_shards:
            raise Unsupported(_UPGRADE)
        self._current = Session(response.session_token, began)

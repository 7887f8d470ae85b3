"""The calls on many keys, which the client and its transactions share."""

import asyncio
import binascii
import collections
import contextlib
import math
import weakref
from collections.abc import AsyncIterator, Iterable

from ._calls import Core
from ._codec import Fields
from ._errors import InvalidRequest
from ._handles import Handle
from ._timing import Duration
from ._values import Condition, Entry, Op, OpResult, TxnResult, decode_entry, entry_of, expect

# The library checks these itself: a request with very many fields ends the stream for all callers.
_PAGE_SIZE_MAX, _TXN_ITEMS_MAX = 1000, 4096
_SLOTS = 16384
# Only this text tells that a node has refused a read for the size of its result.
_RESULT_TOO_LARGE = "ask for fewer keys"


async def get_many(core: Core, keys: list[bytes], timeout: Duration | None, *,
                   snapshot: bool = False, consistency: int | None = None) -> list[Entry | None]:
    if snapshot and len(keys) > _PAGE_SIZE_MAX:
        raise InvalidRequest(f"a snapshot read has at most {_PAGE_SIZE_MAX} keys, not {len(keys)}")

    async def read(some: list[bytes]) -> dict[bytes, Entry | None]:
        try:
            response = await core.call("snapshot_get" if snapshot else "batch_get",
                                       {"keys": some, "consistency": consistency}, timeout)
        except InvalidRequest as error:
            slots = sorted(set(map(_slot_of, some)))
            if snapshot or len(slots) == 1 or _RESULT_TOO_LARGE not in error.message:
                raise
        else:
            return {key: entry_of(item.row) for key, item in zip(some, response.items, strict=True)}
        # The keys of a slot stay together, because they are read at one instant.
        middle = slots[len(slots) // 2]
        return (await read([key for key in some if _slot_of(key) < middle])
                | await read([key for key in some if _slot_of(key) >= middle]))

    entries: list[Entry | None] = []
    while some := keys[len(entries):len(entries) + _PAGE_SIZE_MAX]:
        entries += map((await read(some)).get, some)
    return entries


def _slot_of(key: bytes) -> int:
    tag, is_closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and is_closed else key, 0) % _SLOTS


async def txn(core: Core, conditions: Iterable[Condition], then: Iterable[Op],
              otherwise: Iterable[Op], timeout: Duration | None) -> TxnResult:
    then, otherwise = ([expect(Op, op) for op in branch] for branch in (then, otherwise))
    request = {"conditions": [expect(Condition, each)._fields for each in conditions],
               "then": [{op._name: op._fields} for op in then],
               "otherwise": [{op._name: op._fields} for op in otherwise]}
    if (items := max(map(len, request.values()))) > _TXN_ITEMS_MAX:
        raise InvalidRequest(f"a transaction has at most {_TXN_ITEMS_MAX} conditions and as many "
                             f"operations, not {items}")
    if not items:
        return TxnResult(True, [])
    written = (op._fields["key"] for op in (*then, *otherwise) if op._name != "get")
    response = await core.call("txn", request, timeout, written_key=next(written, None))
    return TxnResult(response.succeeded, [
        OpResult(each.version, not each.not_found, each.number, entry_of(each.row))
        for each in response.results])


class _Snapshot(Handle):
    def __init__(self, core: Core, request: Fields) -> None:
        self._core, self._request, self._loop = core, request, asyncio.get_running_loop()
        core.register(self)

    def close_from_any_thread(self) -> None:
        with contextlib.suppress(RuntimeError):  # The event loop is closed.
            if not self._core.is_inherited:
                self._loop.call_soon_threadsafe(self._abandon)

    def _abandon(self) -> None:
        if self in self._core.handles:
            self._core.handles.remove(self)
            self._core.spawn(self._core.call("close_snapshot", self._request, None))


class Scan(AsyncIterator[Entry]):
    """The entries of a range. Dropping the iterator ends its snapshot.

    Each page is a call of its own, so any node can serve it, and a reader may take its time.
    """

    def __init__(self, core: Core, request: Fields, page_size: int, limit: int | None = None,
                 snapshot: bool = False, timeout: Duration | None = None) -> None:
        self._core, self._timeout = core, timeout
        self._name = "snapshot_scan" if snapshot else "scan"
        # The snapshot must outlast its last page, whose response may get lost.
        self._request = {**request, "keep_snapshot": snapshot}
        self._page_size = min(page_size, _PAGE_SIZE_MAX)
        self._left = math.inf if limit is None else limit
        self._snapshot: _Snapshot | None = None
        self._entries: collections.deque[Entry] = collections.deque()
        self._reading = asyncio.Lock()

    async def __anext__(self) -> Entry:
        if not await self._fill():
            raise StopAsyncIteration
        return self._entries.popleft()

    async def _fill(self) -> bool:
        """Returns whether there is another entry."""
        async with self._reading:
            while self._left and not self._entries:
                self._entries += await self._next_page()
            return bool(self._entries)

    async def _next_page(self) -> list[Entry]:
        size = min(self._page_size, self._left)
        page = await self._core.call(
            self._name, {**self._request, "limit": size, "page_size": size}, self._timeout)
        if page.snapshot_token and not self._snapshot:
            self._snapshot = _Snapshot(self._core,
                                       {**self._request, "page_token": page.snapshot_token})
            weakref.finalize(self, self._snapshot.close_from_any_thread)
        self._request["page_token"] = page.next_page_token
        self._left = self._left - len(page.rows) if page.next_page_token else 0
        if self._snapshot and not self._left:
            self._snapshot._abandon()
        return [decode_entry(row) for row in page.rows]

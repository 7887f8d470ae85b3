"""The client for asyncio. The synchronous client runs the same code on a thread."""

from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Self, TypeVar

from . import _multi_key
from ._calls import Core
from ._codec import Fields
from ._errors import FlotillaError, InvalidRequest, Outcome, with_outcome
from ._handles import opens
from ._leases import AsyncLeadership, AsyncLease, AsyncLock
from ._login import Credentials
from ._schema import READ_CONSISTENCY_STALE
from ._settings import Settings
from ._timing import Duration, milliseconds, seconds, ttl_ms
from ._transact import AsyncTx, Attempts
from ._values import (Condition, Data, Entry, KeyRange, Op, OpResult, SwapResult, TxnResult,
                      entry_of, expect, integer, to_bytes, to_keys)
from ._watches import AsyncWatch, Leader, LeaderChanges, WatchBatch

T = TypeVar("T")


def _consistency(stale: bool) -> int | None:
    return READ_CONSISTENCY_STALE if stale else None


class AsyncClient:
    """A client for the tasks of one event loop. It connects at its first call.

    Settings that are None come from the CLI's environment variables. `timeout` covers a call with
    all its retries. `traceparent` returns the caller's W3C trace context, if there is one.
    """

    def __init__(self, endpoints: str | Iterable[str] | None = None, *,
                 credentials: Credentials | None = None, timeout: Duration | None = None,
                 zone: str | None = None,
                 traceparent: Callable[[], str | None] | None = None) -> None:
        # The parent's cores stay, because their finalizers would act on the parent's event loop.
        self._cores = [Core(Settings(endpoints, credentials, timeout, zone), traceparent)]

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Releases leases and locks, ends watches, and fails the calls that are under way."""
        await self._core.close()

    async def get(self, key: Data, *, stale: bool = False,
                  timeout: Duration | None = None) -> Entry | None:
        """Returns None for an absent key. A stale read returns one replica's local state."""
        request = {"key": to_bytes(key), "consistency": _consistency(stale)}
        return entry_of((await self._core.call("get", request, timeout)).row)

    async def get_many(self, keys: Iterable[Data], *, snapshot: bool = False, stale: bool = False,
                       timeout: Duration | None = None) -> list[Entry | None]:
        """Returns an item for each key. With `snapshot`, it reads up to 1,000 at one moment."""
        return await _multi_key.get_many(self._core, to_keys(keys), timeout, snapshot=snapshot,
                                         consistency=_consistency(stale))

    def scan(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, limit: int | None = None, reverse: bool = False,
             keys_only: bool = False, snapshot: bool = False, stale: bool = False,
             page_size: int = 1000, timeout: Duration | None = None) -> _multi_key.Scan:
        """Iterates in key order over a prefix, or from `start` up to but excluding `end`.

        `timeout` applies to each page. With `snapshot`, all entries are of one moment, and the
        caller must get through each page within a minute.
        """
        request = {**KeyRange.of(prefix, start, end)._asdict(), "reverse": reverse,
                   "keys_only": keys_only, "consistency": _consistency(stale)}
        return _multi_key.Scan(self._core, request, integer("page_size", page_size, 1),
                               limit and integer("limit", limit), snapshot, timeout)

    async def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
                  timeout: Duration | None = None) -> int:
        """Returns the key's new version. Without `ttl`, it removes an earlier TTL."""
        return int((await self._write(Op.put(key, value, ttl=ttl), timeout)).version)

    async def delete(self, key: Data, *, timeout: Duration | None = None) -> bool:
        """Returns whether the key existed."""
        return bool((await self._write(Op.delete(key), timeout)).found)

    async def increment(self, key: Data, delta: int = 1, *, timeout: Duration | None = None) -> int:
        """Adds to a decimal integer, and returns the sum. An absent key counts as 0."""
        return int((await self._write(Op.increment(key, delta), timeout)).value)

    async def append(self, key: Data, value: Data, *, timeout: Duration | None = None) -> int:
        """Returns the key's new version. An absent key counts as empty."""
        return int((await self._write(Op.append(key, value), timeout)).version)

    async def expire(self, key: Data, ttl: Duration | None, *,
                     timeout: Duration | None = None) -> bool:
        """Sets the key's TTL, or removes it if `ttl` is None. Returns whether the key exists."""
        return bool((await self._write(Op.expire(key, ttl), timeout)).found)

    async def compare_and_swap(self, condition: Condition, value: Data, *,
                               ttl: Duration | None = None,
                               timeout: Duration | None = None) -> SwapResult:
        """Writes the condition's key if the condition holds."""
        request = {"value": to_bytes(value), "ttl_ms": ttl_ms(ttl)}
        return await self._write_if("compare_and_swap", condition, request, timeout)

    async def compare_and_delete(self, condition: Condition, *,
                                 timeout: Duration | None = None) -> SwapResult:
        """Deletes the condition's key if the condition holds."""
        return await self._write_if("compare_and_delete", condition, {}, timeout)

    async def delete_range(self, prefix: Data | None = None, *, start: Data | None = None,
                           end: Data | None = None, timeout: Duration | None = None) -> int:
        """Deletes page by page, and returns the number of keys. It is not atomic.

        If the response for a page is lost, the call fails with the outcome UNKNOWN.
        """
        request, deleted = KeyRange.of(prefix, start, end)._asdict(), 0
        if not any(request.values()):
            raise InvalidRequest(r'the range has no bounds; to delete all keys, pass start=b"\0"')
        while True:
            try:
                page = await self._core.call("delete_range", request, timeout)
            except FlotillaError as error:
                if "page_token" in request:
                    raise with_outcome(error, Outcome.UNKNOWN) from None
                raise
            deleted += page.deleted
            if not page.next_page_token:
                return deleted
            request["page_token"] = page.next_page_token

    async def batch(self, operations: Iterable[Op], *,
                    timeout: Duration | None = None) -> list[OpResult]:
        """Applies the operations atomically, in any shards."""
        return (await self.txn((), operations, timeout=timeout)).results

    async def txn(self, conditions: Iterable[Condition], then: Iterable[Op] = (),
                  otherwise: Iterable[Op] = (), *, timeout: Duration | None = None) -> TxnResult:
        """Atomically applies `then` if all conditions hold. `otherwise` needs one hash slot."""
        return await _multi_key.txn(self._core, conditions, then, otherwise, timeout)

    async def transact(self, function: Callable[[AsyncTx], Awaitable[T]], *,
                       timeout: Duration = 30, max_attempts: int | None = None) -> T:
        """Runs the function as one serializable transaction, and returns its result.

        The function runs again after a conflict, until `timeout`, so it should have no side
        effects. If it raises an exception, nothing is written.
        """
        attempts = Attempts(timeout, max_attempts)
        while True:
            tx = AsyncTx(self._core)
            try:
                result = await function(tx)
            except Exception:
                if await attempts.finish(tx, commit=False):
                    raise
            else:
                if await attempts.finish(tx, commit=True):
                    return result

    @opens
    async def watch(self, key: Data | None = None, *, prefix: Data | None = None,
                    start: Data | None = None, end: Data | None = None,
                    initial_state: bool = False, cursor: bytes | None = None,
                    list_if_compacted: bool = False, progress_interval: Duration = 2,
                    timeout: Duration | None = None) -> AsyncWatch[WatchBatch]:
        """Reports every later change to a key or a range, or every change after `cursor`.

        Without a cursor, `initial_state` first lists the existing keys. `timeout` applies to the
        start; after that, the watch resumes for as long as it takes.
        """
        has_range = (prefix, start, end) != (None, None, None)
        if has_range == (key is not None) or not (has_range or key):
            raise InvalidRequest("a watch needs either a key, or a prefix, or start and end")
        interval = seconds("progress_interval", progress_interval)
        if not 0.1 <= interval <= 60:
            raise InvalidRequest("progress_interval must be between 0.1 and 60 seconds")
        request = {**KeyRange.of(prefix, start, end)._asdict(), "key": key and to_bytes(key),
                   "cursor": expect(bytes, cursor or b""), "initial_state": initial_state,
                   "progress_interval_ms": milliseconds(interval)}
        limit = self._core.timeout(timeout)
        watch = AsyncWatch(self._core, request, list_if_compacted, lambda batch: [batch])
        return await watch._start(limit)

    @opens
    async def lease(self, key: Data, *, ttl: Duration = 10,
                    timeout: Duration | None = None) -> AsyncLease:
        """Grants a lease for keys in the hash slot of `key`, and keeps renewing it."""
        return await AsyncLease._grant(self._core, to_bytes(key), ttl, timeout)

    @opens
    async def lock(self, key: Data, *, value: Data = b"", ttl: Duration = 10,
                   wait: Duration | None = None, timeout: Duration | None = None) -> AsyncLock:
        """Waits for the lock. Raises LockHeld after `wait`, which may be 0."""
        return await AsyncLock._acquire(self._core, to_bytes(key), to_bytes(value), ttl, wait,
                                        timeout)

    @opens
    async def campaign(self, key: Data, value: Data, *, ttl: Duration = 10,
                       wait: Duration | None = None,
                       timeout: Duration | None = None) -> AsyncLeadership:
        """Waits until the caller leads the election. Observers then see `value`."""
        return await AsyncLeadership._acquire(self._core, to_bytes(key), to_bytes(value), ttl, wait,
                                              timeout)

    @opens
    async def observe(self, key: Data, *,
                      timeout: Duration | None = None) -> AsyncWatch[Leader | None]:
        """Reports an election's current leader and every change. None means that nobody leads."""
        if not to_bytes(key):
            raise InvalidRequest("the key is empty")
        request = {"key": to_bytes(key), "initial_state": True, "progress_interval_ms": 2000}
        limit = self._core.timeout(timeout)
        return await AsyncWatch(self._core, request, True, LeaderChanges())._start(limit)

    @property
    def _core(self) -> Core:
        last = self._cores[-1]
        if (core := last.current()) is not last:
            self._cores.append(core)
        return core

    def _successor(self) -> Self:
        client = object.__new__(type(self))
        client._cores = [self._cores[-1].successor()]
        return client

    async def _write(self, op: Op, timeout: Duration | None) -> Any:
        return await self._core.call(op._name, op._fields, timeout, written_key=op._fields["key"])

    async def _write_if(self, name: str, condition: Condition, request: Fields,
                        timeout: Duration | None) -> SwapResult:
        fields = expect(Condition, condition)._fields
        response = await self._core.call(name, {"condition": fields, **request}, timeout,
                                         written_key=fields.get("key", b""))
        return SwapResult(response.succeeded, response.version, response.current_value)

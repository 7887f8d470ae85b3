"""Watches that resume from their cursor, and the observers of elections that are built on them."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import copy
import dataclasses
import enum
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Generic, Self, TypeVar

from ._calls import PATIENCE_SECONDS, Core, Retries
from ._codec import Fields
from ._errors import ClientClosed, Compacted, FlotillaError, InvalidRequest, Outcome
from ._handles import Handle
from ._process import forked
from ._timing import Duration, now, wait_at_most, wait_seconds
from ._values import Entry, decode_entry

T = TypeVar("T")


class EventType(enum.Enum):
    PUT = 1
    DELETE = 2
    EXPIRE = 3


@dataclasses.dataclass(frozen=True)
class Event:
    type: EventType
    entry: Entry  # of a deletion or an expiry: only the key and the version


@dataclasses.dataclass(frozen=True)
class WatchBatch:
    """The events of some whole writes. An idle watch gets batches without events."""

    events: list[Event]
    cursor: bytes | None  # resumes after this batch; None during a listing
    reset: bool  # a listing begins: discard all keys before applying the events
    synced: bool  # the listing, if there was one, is complete
    _complete_at: float | None = dataclasses.field(default=None, repr=False, compare=False)

    @property
    def lag(self) -> float | None:
        """The batches up to this one have every change older than so many seconds, if known."""
        return None if self._complete_at is None else now() - self._complete_at


@dataclasses.dataclass(frozen=True)
class Leader:
    value: bytes
    token: int


class LeaderChanges:
    """Turns the batches of an election's key into its leaders."""

    def __init__(self) -> None:
        self._leader: Leader | None = None
        self._reported: object = ()  # differs from every leader, and from None
        self._is_listing = True

    def __call__(self, batch: WatchBatch) -> Iterator[Leader | None]:
        if batch.reset:
            self._leader, self._is_listing = None, True
        for event in batch.events:
            self._leader = (Leader(event.entry.value, event.entry.created_version)
                            if event.type is EventType.PUT else None)
            yield from self._report()
        self._is_listing = not batch.synced
        yield from self._report()

    def _report(self) -> Iterator[Leader | None]:
        if not self._is_listing and self._reported != self._leader:
            self._reported = self._leader
            yield self._leader


class AsyncWatch(Handle, Generic[T]):
    """An iterator that ends when it or its client is closed. It reads only a few batches ahead."""

    def __init__(self, core: Core, request: Fields, list_if_compacted: bool,
                 convert: Callable[[WatchBatch], Iterable[T]]) -> None:
        self._core, self._request, self._convert = core, request, convert
        self._list_if_compacted = list_if_compacted
        self._items: collections.deque[T] = collections.deque()
        self._started, self._filled, self._emptied = (asyncio.Event() for _ in range(3))
        self._retries = Retries(core, 2 * PATIENCE_SECONDS)
        self._last_error: FlotillaError | None = None
        self._end: Exception | None = None
        core.register(self)
        # With a task of its own, the watch loses nothing when a reader is cancelled.
        self._task = core.spawn(self._run())
        # A program that shuts down may cancel all tasks, and readers must not wait for ever.
        self._task.add_done_callback(lambda _: None if self._end else self._abandon())

    async def next(self, timeout: Duration | None = None) -> T:
        """Raises TimeoutError if nothing arrives in time. The watch then goes on."""
        deadline = now() + wait_seconds("timeout", timeout)
        if self._core.is_inherited:
            raise forked()
        while not self._items:
            if self._end:
                raise copy.copy(self._end)
            self._filled.clear()
            await wait_at_most(deadline - now(), self._filled)
            if not self._items and not self._end and now() >= deadline:
                raise TimeoutError("the watch has nothing new")
        if len(self._items) == 1:
            self._emptied.set()
        return self._items.popleft()

    async def close(self) -> None:
        self._abandon()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        try:
            return await self.next()
        except ClientClosed as error:
            if error.reason != ClientClosed.reason:
                raise
            raise StopAsyncIteration from None

    async def _start(self, timeout: float) -> Self:
        """Waits for the first response, so that the watch reports the caller's next write."""
        try:
            await wait_at_most(timeout, self._started)
            if not self._started.is_set():
                self._retries.leave_node()
                self._stop(copy.copy(self._last_error or self._core.nodes.last_error))
            if self._end:
                raise self._end
        except BaseException:
            self._abandon()
            raise
        return self

    def _put_back(self, item: T) -> None:
        if not isinstance(self._end, ClientClosed):
            self._items.appendleft(item)
            self._filled.set()

    def _abandon(self) -> None:
        if self._core.is_inherited:
            return
        self._task.cancel()
        self._items.clear()
        self._stop(ClientClosed("the watch is closed"))

    def _stop(self, why: Exception) -> None:
        if isinstance(why, FlotillaError):
            why.outcome = Outcome.NOT_APPLIED
        self._end = why
        self._core.handles.discard(self)
        self._started.set()
        self._filled.set()

    async def _run(self) -> None:
        while True:
            try:
                await self._follow()
            except Exception as error:
                # Resuming would end the stream again. gRPC does not say which watch is the cause.
                if isinstance(error, FlotillaError) and "Sent message larger" in error.message:
                    return self._stop(InvalidRequest(
                        f"the events of a watch need a higher --max-message-size: {error.message}"))
                if not isinstance(error, FlotillaError) or not self._may_resume(error):
                    return self._stop(error)
                self._last_error = error
                await self._retries.back_off(error)

    def _may_resume(self, error: FlotillaError) -> bool:
        if isinstance(error, Compacted) and self._list_if_compacted and self._request.get("cursor"):
            self._request |= {"cursor": None, "initial_state": True}
            return True
        # A running watch looks for a node that has room. A new one reports the limit.
        if error.reason in ("QUOTA_EXCEEDED", "OVERLOADED") and self._started.is_set():
            self._retries.leave_node()
            return True
        return self._retries.may_follow(error)

    async def _follow(self) -> None:
        connection = await self._retries.connect()
        opened_at = now()
        parts: list[Any] = []
        async with contextlib.aclosing(
                connection.watch(self._request, self._retries.patience)) as responses:
            async for response in responses:
                parts = [response] if response.reset else [*parts, response]
                if response.partial:
                    continue
                # After part of a listing there is no cursor, and the next stream lists again.
                self._request |= {"cursor": response.cursor, "initial_state": not response.synced}
                self._items += self._convert(_join(parts, opened_at))
                parts = []
                if now() - opened_at > 60:
                    self._retries.patience = 2 * PATIENCE_SECONDS
                self._core.nodes.keep_up()
                self._started.set()
                if self._items:
                    self._filled.set()
                    self._emptied.clear()
                    await self._emptied.wait()


def _join(parts: list[Any], opened_at: float) -> WatchBatch:
    last = parts[-1]
    # The response may have waited in buffers, so its time counts from the request.
    sent_at = min(now(), opened_at + last.elapsed_ms / 1000)
    events = [Event(EventType(event.type), decode_entry(event.row))
              for part in parts for event in part.events]
    return WatchBatch(events, last.cursor or None, parts[0].reset, last.synced,
                      None if last.lag_ms is None else sent_at - last.lag_ms / 1000)

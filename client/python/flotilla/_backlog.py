"""The order in which waiting calls are served."""

import asyncio
import collections
import contextlib
from collections.abc import AsyncIterator
from typing import Generic, TypeVar

from ._timing import now

T = TypeVar("T")

# After a pause of the cluster, calls must not count as late for long.
_HALF_LIFE_SECONDS = 1.0


class Backlog(Generic[T]):
    """First come, first served, except that a call goes last if it is unlikely to finish in time.

    Under a lasting overload, every call would otherwise be served just before its deadline.
    """

    def __init__(self) -> None:
        self._urgent: collections.OrderedDict[T, None] = collections.OrderedDict()
        # These map to deadlines.
        self._timely: collections.OrderedDict[T, float] = collections.OrderedDict()
        self._late: collections.OrderedDict[T, float] = collections.OrderedDict()
        self._slowest = self._slowest_at = 0.0

    def __bool__(self) -> bool:
        return bool(self._urgent or self._timely or self._late)

    def add(self, item: T, deadline: float | None) -> None:
        """Items without a deadline go before all others."""
        if deadline is None:
            self._urgent[item] = None
        else:
            self._timely[item] = deadline

    def discard(self, item: T) -> None:
        self._urgent.pop(item, None)
        self._timely.pop(item, None)
        self._late.pop(item, None)

    def pop(self) -> T:
        if self._urgent:
            return self._urgent.popitem(last=False)[0]
        time = now()
        while self._timely:
            item, deadline = self._timely.popitem(last=False)
            if deadline - time > 2 * self._service_time(time):
                return item
            self._late[item] = deadline
        return self._late.popitem()[0]

    def finished(self, popped_at: float) -> None:
        time = now()
        self._slowest, self._slowest_at = max(time - popped_at, self._service_time(time)), time

    def _service_time(self, time: float) -> float:
        return self._slowest * float(0.5 ** ((time - self._slowest_at) / _HALF_LIFE_SECONDS))


class Room:
    """A semaphore whose waiters form a Backlog."""

    def __init__(self, places: int) -> None:
        self._free = places
        self._waiters: Backlog[asyncio.Future[None]] = Backlog()

    @contextlib.asynccontextmanager
    async def place(self, deadline: float) -> AsyncIterator[None]:
        if self._free:
            self._free -= 1
        else:
            await self._wait(deadline)
        entered_at = now()
        try:
            yield
        finally:
            self._waiters.finished(entered_at)
            self._pass_on()

    async def _wait(self, deadline: float) -> None:
        turn = asyncio.get_running_loop().create_future()
        self._waiters.add(turn, deadline)
        try:
            await turn
        except asyncio.CancelledError:
            self._waiters.discard(turn)
            if not turn.cancelled():
                self._pass_on()
            raise

    def _pass_on(self) -> None:
        while self._waiters:
            if not (turn := self._waiters.pop()).cancelled():
                return turn.set_result(None)
        self._free += 1

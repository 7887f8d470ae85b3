"""Job queues on BLMOVE, and channels. Both need cluster version 4."""

from __future__ import annotations

import itertools
from collections.abc import Callable

from chaos.calls import Call
from chaos.workloads.workload import OfKeys, Script, Workload

OTHER_DATABASE = 1


class _Repeat(Script):
    def __init__(self, draw: Callable[[], Call]) -> None:
        self._draw = draw

    def next(self) -> Call:
        return self._draw()


class Queue(OfKeys):
    """Producers push to a list, and consumers move its elements to another. The consumers are
    slightly faster, so they are often blocked, and at times there is a backlog."""

    name = "queue"
    at_once = 1
    calls = 30
    read = "read-queue"

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._roles = itertools.cycle((self._dequeue, self.next))

    def script(self, uses_library: bool) -> Script:
        return _Repeat(next(self._roles))

    def next(self) -> Call:
        count = 3 if self.random.random() < 0.15 else 1
        return self.call("enqueue", self.pick(), [self.mark() for _ in range(count)])

    def _dequeue(self) -> Call:
        return self.call("dequeue", self._keys.all[-1], self.random.choice((0.01, 0.3, 2)))

    @staticmethod
    def place(queue: str) -> tuple[int, str, str]:
        """Returns the database and the two lists. Two queues have the same lists in different
        databases, and every second such pair has its lists in one slot."""
        pair, is_other = divmod(int(queue.rpartition("/")[2]), 2)
        name = f"queue/{pair}" if pair % 2 else f"queue/{{{pair}}}"
        return OTHER_DATABASE if is_other else 0, f"{name}/waiting", f"{name}/moved"


class Channel(Workload):
    """Each caller publishes to one channel, and fetches what its own subscription has received."""

    name = "channel"

    def next(self) -> Call:
        if self.random.random() < 0.3:
            return self.call("receive", self.name)
        return self.call("publish", self.name, self.mark())


OF_REDIS_QUEUES: tuple[type[Workload], ...] = (Queue, Channel)

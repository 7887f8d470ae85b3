"""What one kind of caller asks next."""

from __future__ import annotations

import abc
import itertools
import random
import threading
from collections.abc import Iterator
from typing import Any, ClassVar

from chaos.calls import Call, Reply


class Script(abc.ABC):
    """Chooses the calls of a caller, and hears the reply to each before it chooses the next."""

    @abc.abstractmethod
    def next(self) -> Call:
        """Never the same write twice: what is read shows whose it is."""

    def learn(self, call: Call, reply: Reply) -> None:
        """What was told may be used for later questions."""

    def finish(self) -> Iterator[Call]:
        """The caller's own last calls, after those of `Workload.last`. Nobody else is active."""
        return iter(())


class Workload(Script):
    """Shared by all its callers. Thread-safe by `lock`, which they hold for every method."""

    name: ClassVar[str]
    # The cluster is whole and left alone for so long before the calls of `last`.
    rest_seconds: ClassVar[int] = 0
    # Its callers start their calls at the same moments. At random moments, they would rarely meet.
    in_step: ClassVar[bool] = False

    def __init__(self, seed: int) -> None:
        self.random = random.Random(f"{self.name} {seed}")
        self.lock = threading.Lock()
        self._marks = itertools.count(1)

    def script(self, uses_library: bool) -> Script:
        """For one more caller. Callers without a state of their own share the workload itself."""
        return self

    def first(self) -> list[Call]:
        """What must have happened before any other call."""
        return []

    def last(self) -> list[Call]:
        """Reads of all that was written, when everything is well again."""
        return []

    def mark(self) -> str:
        """A new value. In this form a checker finds it in any answer."""
        return f"<{self.name}.{next(self._marks)}>"

    def call(self, f: str, key: str | None, value: Any = None, read: str | None = None) -> Call:
        return Call(self.name, f, key, value, read)


class OfKeys(Workload):
    """Calls on some keys at a time, all of which are read in the end."""

    at_once: ClassVar[int]
    calls: ClassVar[int]  # on each key
    prefix: ClassVar[str] = ""  # the name, where it is empty
    read: ClassVar[str] = "read"

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._keys = Keys(self.prefix or f"{self.name}/", self.at_once, self.calls)

    def pick(self) -> str:
        return self._keys.pick(self.random)

    def last(self) -> list[Call]:
        return [self.call(self.read, key) for key in self._keys.all]


class Keys:
    """Some keys at a time, each for so many calls: what is searched for the order of calls must
    stay short."""

    def __init__(self, prefix: str, at_once: int, calls: int) -> None:
        self._prefix, self._calls = prefix, calls
        self._left = [calls * (i + 1) // at_once for i in range(at_once)]
        self._numbers = list(range(at_once))
        self.all = [self._name(number) for number in self._numbers]

    def pick(self, chance: random.Random) -> str:
        place = chance.randrange(len(self._numbers))
        self._left[place] -= 1
        if self._left[place] < 0:
            self._left[place] = self._calls
            self._numbers[place] = len(self.all)
            self.all.append(self._name(len(self.all)))
        return self._name(self._numbers[place])

    def _name(self, number: int) -> str:
        return f"{self._prefix}{number}"

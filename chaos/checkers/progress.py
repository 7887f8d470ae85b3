"""Whether a workload got its work done during a fault that left all majorities connected."""

from __future__ import annotations

import collections
from collections.abc import Callable, Iterator, Sequence

from chaos.checkers.commits import is_commit
from chaos.checkers.finding import Finding
from chaos.checkers.traffic import Period
from chaos.history import Operation

# Calls of one kind are stuck if this many get no answer in a period, and none succeeds.
UNANSWERED_MIN = 2
# A call that fails after this long has run into its deadline. A refusal comes sooner.
_TIMEOUT_NS = 4_000_000_000


def _delivers_events(operation: Operation) -> bool:
    return operation.f == "watch" and any(each["events"] for each in operation.value["responses"])


def _takes_lock(operation: Operation) -> bool:
    return operation.f in ("lock", "acquire") and operation.value is not None


# Reads, empty polls and refused locks succeed even while a workload is stuck. A workload that
# reaches one of these goals at any time must reach it in every period.
_GOALS: dict[str, Callable[[Operation], bool]] = {
    "no operation succeeded": lambda _: True,
    "no transaction across slots committed": is_commit,
    "no watch delivered an event": _delivers_events,
    "no lock was acquired": _takes_lock,
    "no element was dequeued": lambda each: each.f == "dequeue" and each.value is not None,
}


def check(workload: str, operations: Sequence[Operation], periods: Sequence[Period]
          ) -> Iterator[Finding]:
    successes = [each for each in operations if each.happened]
    goals = {lack: reaches for lack, reaches in _GOALS.items() if any(map(reaches, successes))}
    for period in periods:
        done = [each for each in successes if period.begin <= (each.end or 0) < period.end]
        lacks = [lack for lack, reaches in goals.items() if not any(map(reaches, done))]
        unanswered = collections.Counter(
            each.f for each in operations
            if period.begin <= each.begin < period.end and _is_unanswered(each))
        lacks += [f"{number} operations {f} got no answer and none succeeded"
                  for f, number in unanswered.items()
                  if number >= UNANSWERED_MIN and all(each.f != f for each in done)]
        if lacks:
            yield Finding(workload, "progress", "invalid", None, f"{lacks[0]} {period.name}", (),
                          period.begin, period.end)


def _is_unanswered(operation: Operation) -> bool:
    return not operation.happened and (
        operation.end is None or operation.end - operation.begin >= _TIMEOUT_NS)

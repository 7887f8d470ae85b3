"""Queues whose elements move from a waiting list to the end of another.

The last read shows both lists. Together they must be all enqueued elements, once and in order.
"""

from __future__ import annotations

import collections
from collections.abc import Iterable, Iterator, Sequence

from chaos.checkers.finding import Finding, found
from chaos.history import Operation

# A reason, and the operations that prove it together with the last read.
_Breach = tuple[str, Sequence[Operation]]


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    queues = collections.defaultdict(list)
    for operation in operations:
        if operation.may_have_happened:
            queues[operation.key].append(operation)
    for key, (*calls, last) in queues.items():
        if last.f != "read-queue" or not last.happened or any(
                (call.end or 0) > last.begin for call in calls):
            yield found("queue", key, "the queue was not read in the end", last, verdict="unknown")
            continue
        for reason, proofs in _Queue(calls, *last.value).breaches():
            yield found("queue", key, reason, *proofs, last)
    if operations and not any(each.f == "dequeue" and each.value for each in operations):
        yield found("queue", None, "no element was dequeued", operations[0], verdict="void")


class _Queue:
    def __init__(self, calls: Sequence[Operation], moved: list[str], waiting: list[str]) -> None:
        self._moved, self._waiting, self._all = moved, waiting, moved + waiting
        self._enqueues = [call for call in calls if call.f == "enqueue"]
        self._dequeues = [call for call in calls if call.f == "dequeue"]
        self._producers = {element: call for call in self._enqueues for element in call.argument}
        self._consumers = {call.value: call for call in self._dequeues if call.value}

    def breaches(self) -> Iterator[_Breach]:
        yield from self._check_elements()
        yield from self._check_dequeues()
        for calls in (self._producers, self._consumers):
            yield from _check_order((each, calls[each]) for each in self._all if each in calls)
        for call in self._dequeues:
            if call.happened and call.value is None:
                yield from self._check_timeout(call)

    def _check_elements(self) -> Iterator[_Breach]:
        for element, count in collections.Counter(self._all).items():
            if element not in self._producers:
                yield f"unexpected: no enqueue explains {element}", []
            elif count > 1:
                yield f"doubled: {element} is there {count} times", [self._producers[element]]
        for call in self._enqueues:
            places = [self._all.index(each) for each in call.argument if each in self._all]
            if len(places) < len(call.argument) and (places or call.happened):
                yield f"lost: only {len(places)} of {call.argument} are in the lists", [call]
            elif any(after != before + 1 for before, after in zip(places, places[1:])):
                yield f"out of order: {call.argument} are at the positions {places}", [call]

    def _check_dequeues(self) -> Iterator[_Breach]:
        for call in self._dequeues:
            if call.value and self._consumers[call.value] is not call:
                yield (f"doubled: {call.value} was dequeued twice",
                       [call, self._consumers[call.value]])
            elif call.value and call.value not in self._moved:
                yield f"lost: {call.value} was dequeued, but has not moved", [call]
        unknown = [call for call in self._dequeues if not call.happened]
        unclaimed = [element for element in self._moved if element not in self._consumers]
        if len(unclaimed) > len(unknown):
            yield (f"undelivered: {unclaimed} have moved, but only {len(unknown)} dequeues have an "
                   "unknown outcome", unknown)

    def _check_timeout(self, call: Operation) -> Iterator[_Breach]:
        for element, producer in self._producers.items():
            consumer = self._consumers.get(element)
            stayed = _precedes(call, consumer) if consumer else element in self._waiting
            if stayed and _precedes(producer, call):
                yield f"missed: {element} was waiting throughout a timeout", [producer, call]
                return


def _precedes(first: Operation, second: Operation) -> bool:
    return first.end is not None and first.end < second.begin


def _check_order(calls: Iterable[tuple[str, Operation]]) -> Iterator[_Breach]:
    latest = None
    for element, call in calls:
        if latest is not None and _precedes(call, latest):
            yield f"out of order: {element} follows that of a later {call.f}", [call, latest]
        if latest is None or call.begin > latest.begin:
            latest = call

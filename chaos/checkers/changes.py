"""The changes that a history proves to have happened, and the writes that caused them.

Writers know the versions of their acknowledged writes. Readers and watchers reveal the rest: writes
with an unknown outcome, and expiries. So what one watcher received is also owed to the others.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterable, Iterator, Sequence

from chaos.calls import tag_of
from chaos.checkers.feeds import DELETE, EXPIRE, PUT, Change, Delivery
from chaos.checkers.order import ended_as
from chaos.history import Operation


@dataclasses.dataclass(frozen=True)
class Known:
    change: Change
    proof: Operation
    cause: Operation | None  # none for an expiry, and for a deletion with an unknown outcome


class Changes:
    """Values are unique, so a PUT names its write."""

    def __init__(self, operations: Sequence[Operation], deliveries: Iterable[Delivery]) -> None:
        self.known: dict[Change, Known] = {}
        self.reads = [each for each in operations if each.f == "read" and each.happened]
        self._puts: dict[tuple[str, str | None], Operation] = {}
        self._placed: set[tuple[str, str | None]] = set()
        self._first_ttl: dict[str, int] = {}
        # Deletions with an unknown outcome that explain no event yet, the earliest first.
        self._spare_deletes: dict[str, list[Operation]] = collections.defaultdict(list)
        self._maybe_deleted_across_slots: set[str] = set()
        for operation in operations:
            if operation.may_have_happened:
                self._add_write(operation)
        sightings = [(change_seen_by(read), read) for read in self.reads if read.value is not None]
        sightings += [(delivery.change, delivery.poll) for delivery in deliveries]
        for change, witness in sorted(sightings, key=lambda sighting: ended_as(sighting[1])):
            if change not in self.known:
                self._explain(change, witness)

    def cause(self, change: Change) -> Operation | None:
        return self.known[change].cause if change in self.known else None

    def may_span_slots(self, change: Change) -> bool:
        """Whether a transaction across slots may have made the change."""
        if cause := self.cause(change):
            return _spans_slots(cause)
        return change.type == DELETE and change.key in self._maybe_deleted_across_slots

    def has_ttl(self, put: Change) -> bool:
        cause = self.cause(put)
        return cause is not None and cause.f == "write-expiring"

    def may_vanish_unseen(self, put: Change) -> bool:
        return self.has_ttl(put) or bool(self._spare_deletes[put.key])

    def _add_write(self, write: Operation) -> None:
        for kind, key, value, version in _effects(write):
            if kind == PUT:
                self._puts[key, value] = write
            elif not write.happened:
                self._spare_deletes[key].append(write)
                if _spans_slots(write):
                    self._maybe_deleted_across_slots.add(key)
            if write.f == "write-expiring":
                self._first_ttl.setdefault(key, write.invoked_as)
            if write.happened and version:
                self._learn(Change(kind, key, value, version), write, write)

    def _explain(self, change: Change, witness: Operation) -> None:
        """Leaves the change unknown if no write can have caused it."""
        seen_as = ended_as(witness)
        if change.type == EXPIRE:
            if self._first_ttl.get(change.key, seen_as) < seen_as:
                self._learn(change, witness, None)
        elif change.type == DELETE:
            spare = self._spare_deletes[change.key]
            if spare and spare[0].invoked_as < seen_as:
                # Any of them may be the cause, but each explains only one event.
                self._learn(change, witness, None)
                spare.pop(0)
        elif change.type == PUT and (change.key, change.value) not in self._placed:
            write = self._puts.get((change.key, change.value))
            if write is not None and write.invoked_as < seen_as:
                self._learn(change, witness, write)

    def _learn(self, change: Change, proof: Operation, cause: Operation | None) -> None:
        self.known[change] = Known(change, proof, cause)
        self._placed.add((change.key, change.value))


def change_seen_by(read: Operation) -> Change:
    return Change(PUT, str(read.key), read.value, read.version or 0)


def _spans_slots(write: Operation) -> bool:
    return len({tag_of(key) for _, key, _, _ in _effects(write)}) > 1


def _effects(write: Operation) -> Iterator[tuple[str, str, str | None, int | None]]:
    """The type, key, value and version of each change that the operation asks for."""
    if write.f == "batch":
        versions = write.versions or [None] * len(write.argument)
        for (f, key, value), version in zip(write.argument, versions):
            yield PUT if f == "write" else DELETE, key, value, version
    elif write.f == "fenced-write":
        yield PUT, write.argument["key"], write.argument["value"], write.version
    elif write.f == "delete":
        yield DELETE, str(write.key), None, write.version
    elif write.f in ("write", "write-expiring"):
        value = write.argument if write.f == "write" else write.argument[0]
        yield PUT, str(write.key), value, write.version

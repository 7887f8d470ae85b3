"""Transactions that append to lists and read them must be strictly serializable.

Each element is appended once, so the longest read of a list gives the order of its writes. The
dependencies between the transactions follow from that order, and must have no cycle. This is the
method of Jepsen's Elle (Kingsbury and Alvaro, VLDB 2020).
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
import itertools
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from chaos.checkers.cycles import Edge, Graph, Kind, class_of, real_time_edges
from chaos.checkers.finding import Finding, found
from chaos.checkers.order import NEVER, ended_as
from chaos.clients.client import elements_of
from chaos.history import Operation

_EDGES_SHOWN_MAX = 12


class _Read(NamedTuple):
    txn: int
    elements: list[str]  # without those that the transaction itself had appended


@dataclasses.dataclass
class _List:
    writers: dict[str, int] = dataclasses.field(default_factory=dict)  # by element
    # The elements after which their transaction appended another one to this list.
    intermediate: set[str] = dataclasses.field(default_factory=set)
    reads: list[_Read] = dataclasses.field(default_factory=list)  # in the order of invocation
    longest: _Read = _Read(0, [])


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    return _History(operations).check()


def _appends(operation: Operation) -> list[tuple[str, str]]:
    if operation.f == "append":
        return [(str(operation.key), str(operation.argument))]
    if operation.f.endswith("-lists"):
        return [(key, element) for f, key, element in operation.argument if f == "append"]
    return []


class _History:
    """A transaction is its position in the operations. A plain call is a transaction too."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._lists: dict[str, _List] = collections.defaultdict(_List)
        # By transaction: the operation that first showed it to have committed.
        self._witnesses = {txn: each for txn, each in enumerate(operations) if each.happened}

    def check(self) -> Iterator[Finding]:
        if ambiguous := list(self._collect_appends()):
            yield from ambiguous
            return
        yield from self._collect_reads()
        for key, each in self._lists.items():
            yield from self._check_elements(key, each)
            yield from self._check_reads(key, each)
        for key, each in self._lists.items():
            yield from self._check_missing(key, each)
        edges = itertools.chain(*itertools.starmap(self._dependencies, self._lists.items()),
                                self._real_time())
        yield from map(self._explain, Graph(edges).cycles())

    def _collect_appends(self) -> Iterator[Finding]:
        for txn, operation in enumerate(self._operations):
            last: dict[str, str] = {}
            for key, element in _appends(operation):
                if element in self._lists[key].writers:
                    yield found("txn-append", key, f"{element!r} was sent more than once, so the "
                                "history cannot be judged", operation, verdict="unknown")
                self._lists[key].writers[element] = txn
                if key in last:
                    self._lists[key].intermediate.add(last[key])
                last[key] = element

    def _collect_reads(self) -> Iterator[Finding]:
        keys = sorted(self._lists)
        for txn, operation in enumerate(self._operations):
            if not operation.happened:
                continue
            own: dict[str, list[str]] = collections.defaultdict(list)
            for f, key, value in _steps(operation, keys):
                if f == "append":
                    own[key].append(value)
                    continue
                others = value[:max(0, len(value) - len(own[key]))]
                if others + own[key] != value:
                    yield self._found(key, f"internal: {self._name(txn)} appended {own[key]}, and "
                                      f"then read a list that ends with {value[-3:]}", txn)
                    continue
                each = self._lists[key]
                if any(each.writers.get(element) == txn for element in others):
                    yield self._found(key, f"internal: {self._name(txn)} read an element of its "
                                      "own too early, or twice", txn)
                    continue
                each.reads.append(_Read(txn, others))
                if len(others) > len(each.longest.elements):
                    each.longest = each.reads[-1]

    def _check_elements(self, key: str, each: _List) -> Iterator[Finding]:
        reader = each.longest.txn
        for element, times in collections.Counter(each.longest.elements).items():
            writer = each.writers.get(element)
            if writer is None:
                yield self._found(key, f"invented: nobody appended {element!r}", reader)
                continue
            if not self._operations[writer].may_have_happened:
                yield self._found(key, f"G1a: {element!r} was read, though {self._name(writer)} "
                                  f"had failed ({self._operations[writer].error})", writer, reader)
            if times > 1:
                yield self._found(key, f"repeated: {element!r} is in the list {times} times",
                                  writer, reader)

    def _check_reads(self, key: str, each: _List) -> Iterator[Finding]:
        """Keeps only the reads that are a prefix of the longest, and notes what they witness."""
        order, reads, each.reads = each.longest.elements, each.reads, []
        for read in reads:
            if order[:len(read.elements)] != read.elements:
                place = next(i for i, element in enumerate(read.elements) if element != order[i])
                yield self._found(key, f"order: two reads disagree about element {place + 1}: "
                                  f"{read.elements[place]!r} and {order[place]!r}",
                                  read.txn, each.longest.txn)
                continue
            each.reads.append(read)
            if read.elements and (last := read.elements[-1]) in each.intermediate:
                yield self._found(key, f"G1b: {self._name(read.txn)} read {last!r} without the "
                                  "next element of the same transaction",
                                  each.writers[last], read.txn)
        seen = 0
        for read in sorted(each.reads, key=lambda read: ended_as(self._operations[read.txn])):
            for element in read.elements[seen:]:
                self._note_witness(each.writers.get(element), self._operations[read.txn])
            seen = max(seen, len(read.elements))

    def _note_witness(self, writer: int | None, reader: Operation) -> None:
        if writer is None or not self._operations[writer].may_have_happened:
            return
        known = self._witnesses.get(writer)
        if ended_as(reader) < (NEVER if known is None else ended_as(known)):
            self._witnesses[writer] = reader

    def _unread(self, each: _List) -> list[tuple[str, int]]:
        """The elements of committed transactions that no read has, with their writers."""
        read = set(each.longest.elements)
        return [(element, writer) for element, writer in each.writers.items()
                if element not in read and writer in self._witnesses]

    def _check_missing(self, key: str, each: _List) -> Iterator[Finding]:
        for element, writer in self._unread(each) if each.reads else ():
            witness, last = self._witnesses[writer], self._operations[each.reads[-1].txn]
            if last.invoked_as < ended_as(witness):
                continue
            applied = [other for other, its in _appends(self._operations[writer])
                       if its in self._lists[other].longest.elements]
            reason = (f"torn: {self._name(writer)} appended to {applied[0]}, but" if applied
                      else f"lost: {self._name(writer)} was acknowledged, but")
            yield found("txn-append", key, f"{reason} its {element!r} is missing in a later read "
                        f"of {key}", self._operations[writer], witness, last)

    def _dependencies(self, key: str, each: _List) -> Iterator[Edge]:
        order = [(element, each.writers.get(element)) for element in each.longest.elements]
        unread = self._unread(each)

        def to_next(source: int, kind: Kind, length: int) -> Iterator[Edge]:
            # The order of the unread elements is unknown, but all follow those that were read.
            for element, writer in order[length:length + 1] or unread:
                if writer is not None:
                    yield Edge(source, writer, kind, key, element)

        for length, (_, writer) in enumerate(order, start=1):
            if writer is not None:
                yield from to_next(writer, Kind.WW, length)
        for txn, elements in each.reads:
            if elements and (writer := each.writers.get(elements[-1])) is not None:
                yield Edge(writer, txn, Kind.WR, key, elements[-1])
            yield from to_next(txn, Kind.RW, len(elements))

    def _real_time(self) -> Iterator[Edge]:
        committed = sorted(self._witnesses)
        for edge in real_time_edges([self._operations[txn] for txn in committed]):
            yield Edge(committed[edge.source], committed[edge.target], edge.kind)

    def _explain(self, cycle: Sequence[Edge]) -> Finding:
        texts = {Kind.WW: "{a} appended to {key} before {b} appended {element!r}",
                 Kind.WR: "{a} appended {element!r} to {key}, which {b} read",
                 Kind.RW: "{a} read {key} without {element!r}, which {b} appended",
                 Kind.REAL_TIME: "{a} ended before {b} began"}
        cycle = self._with_shortcut(cycle)
        reasons = [texts[edge.kind].format(a=self._name(edge.source), b=self._name(edge.target),
                                           key=edge.key, element=edge.element)
                   for edge in cycle[:_EDGES_SHOWN_MAX]]
        if len(cycle) > _EDGES_SHOWN_MAX:
            reasons.append(f"and {len(cycle) - _EDGES_SHOWN_MAX} more")
        return self._found(cycle[0].key, f"{class_of(cycle)}: each of {len(cycle)} transactions "
                           f"must precede the next, in a cycle: {'; '.join(reasons)}",
                           *(edge.source for edge in cycle))

    def _with_shortcut(self, cycle: Sequence[Edge]) -> Sequence[Edge]:
        """Where the cycle needs real time anyway, one such edge may replace all but the first."""
        first = cycle[0]
        is_later = (self._operations[first.source].invoked_as
                    > ended_as(self._operations[first.target]))
        if is_later and any(edge.kind == Kind.REAL_TIME for edge in cycle):
            return [first, Edge(first.target, first.source, Kind.REAL_TIME)]
        return cycle

    def _name(self, txn: int) -> str:
        """After the index of its invocation in the history."""
        return f"T{self._operations[txn].invoked_as}"

    def _found(self, key: str, reason: str, *txns: int) -> Finding:
        return found("txn-append", key, reason, *(self._operations[txn] for txn in txns))


def _steps(operation: Operation, keys: Sequence[str]) -> list[tuple[str, str, Any]]:
    """The appends and reads of an operation that succeeded. `keys` are all lists, sorted."""
    if operation.f == "read-list":
        return [("read", str(operation.key), operation.value)]
    if operation.f.endswith("-lists"):
        steps = zip(operation.argument, operation.value, strict=True)
        return [(f, key, element if f == "append" else told[2])
                for (f, key, element), told in steps]
    if operation.f == "snapshot-get":
        return [("read", key, elements_of(operation.value[key])) for key in operation.argument]
    if operation.f == "snapshot-scan":
        # A scan also reads that the other lists of its range are empty.
        begin, end = (bisect.bisect_left(keys, operation.argument[side]) for side in ("from", "to"))
        return [("read", key, elements_of(operation.value.get(key)))
                for key in sorted({*keys[begin:end], *operation.value})]
    return []

"""Transactions that insert a row into a range only if it has fewer than a limit of rows.

A row's value is the number of rows that its transaction saw. In a serial order, the values of a
range are therefore 0, 1, 2 and so on, and two equal values prove a phantom.
"""

from __future__ import annotations

import bisect
import collections
from collections.abc import Iterator, Mapping, Sequence

from chaos.checkers.finding import Finding, found
from chaos.checkers.order import moments
from chaos.history import Operation

Rows = Mapping[str, str]


def has_inserted(operation: Operation) -> bool:
    return (operation.f.endswith("-insert") and operation.happened
            and len(operation.value) < operation.argument["limit"])


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    ranges: dict[tuple[str, str], list[tuple[Operation, Rows]]] = collections.defaultdict(list)
    for each in operations:
        if each.f.endswith("-insert"):
            rows = dict(each.value) if each.happened else {}
            if has_inserted(each):
                rows[each.key] = str(len(rows))
            ranges[each.argument["from"], each.argument["to"]].append((each, rows))
    bounds = sorted(ranges)
    for scan in (each for each in operations if each.f == "snapshot-scan" and each.happened):
        keys, asked = sorted(scan.value), scan.argument
        first, last = (bisect.bisect_left(bounds, (asked[side],)) for side in ("from", "to"))
        for begin, end in (each for each in bounds[first:last] if each[1] <= asked["to"]):
            inside = keys[bisect.bisect_left(keys, begin):bisect.bisect_left(keys, end)]
            ranges[begin, end].append((scan, {key: scan.value[key] for key in inside}))
    for (begin, _), calls in ranges.items():
        yield from _check_range(begin, calls)


def _check_range(name: str, calls: Sequence[tuple[Operation, Rows]]) -> Iterator[Finding]:
    """Each call comes with the rows that the range had right after it. The first is an insert."""
    limit = calls[0][0].argument["limit"]
    inserts = {operation.key: operation for operation, _ in calls if operation.key is not None}
    states = [(operation, rows) for operation, rows in calls if operation.happened]
    by_value: dict[str, tuple[str, Operation]] = {}
    for operation, rows in states:
        if len(rows) > limit:
            yield found("phantom", name, f"limit: the range has {len(rows)} rows, and may have "
                        f"{limit}", operation, *map(inserts.get, rows))
        for key, value in rows.items():
            insert = inserts.get(key)
            if insert is None or not (has_inserted(insert) or insert.type == "info"):
                yield found("phantom", name, f"aborted: {key} was read, and no transaction has "
                            "inserted it", operation, insert)
            other, witness = by_value.setdefault(value, (key, operation))
            if other != key:
                yield found("phantom", name, f"phantom: {other} and {key} were both inserted into "
                            f"a range of {value} rows", inserts.get(other), insert, witness,
                            operation)
                return
        if set(rows.values()) != set(map(str, range(len(rows)))):
            yield found("phantom", name, "gap: the range never had just the rows with the values "
                        f"{sorted(rows.values())}", operation)
    yield from _check_time(name, states)


def _check_time(name: str, states: Sequence[tuple[Operation, Rows]]) -> Iterator[Finding]:
    """Rows are never deleted, so a call sees all those of the calls that ended before it."""
    fullest: tuple[Operation | None, Rows] = (None, {})
    needed = {}
    for position, begins in moments([operation for operation, _ in states]):
        operation, rows = states[position]
        if begins:
            needed[position] = fullest
            continue
        earlier, its_rows = needed.pop(position)
        if missing := sorted(its_rows.keys() - rows.keys()):
            yield found("phantom", name, f"lost: {missing[0]} is missing in a later read", earlier,
                        operation)
        if len(rows) > len(fullest[1]):
            fullest = operation, rows

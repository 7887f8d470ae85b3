"""Keys with a time to live: they last that long, stay gone once they were seen gone, and do go.

All times are the recorder's. A deadline is at least the time to live behind the invocation that set
it. Faults may delay it at will, so only `read-settled` can prove a key late. Values are unique.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from chaos.checkers.finding import Finding, found
from chaos.checkers.order import by_key, ended_as
from chaos.history import Operation

# A whole cluster may be this late, which leaves room for an election on a busy machine.
LATE_MS_MAX = 2000
_MILLISECOND = 1_000_000
_WRITES = ("write", "write-expiring")
_LOOKS = ("read", "read-settled", "expire")


def check(operations: Iterable[Operation]) -> Iterator[Finding]:
    for key, own in by_key(operations).items():
        strangers = [each for each in own if each.f not in _WRITES + _LOOKS or each.read]
        if strangers:
            yield found("expiry", key, f"there is no rule for this {strangers[0].f}", strangers[0],
                        verdict="unknown")
        else:
            yield from _Key(key, own).findings()


def _ttl_ms(change: Operation) -> float:
    if change.f == "write":
        return float("inf")
    return float(change.argument if change.f == "expire" else change.argument[1])


def _value(write: Operation) -> object:
    return write.argument if write.f == "write" else write.argument[0]


def _is_miss(look: Operation) -> bool:
    return look.happened and look.value is (False if look.f == "expire" else None)


def _end(operation: Operation) -> int:
    assert operation.end is not None
    return operation.end


class _Key:
    """A change sets or clears the deadline, and a look tells whether the key is there."""

    def __init__(self, key: str, operations: Sequence[Operation]) -> None:
        self._key = key
        possible = [each for each in operations if each.may_have_happened]
        self._writes = [each for each in possible if each.f in _WRITES]
        self._expires = [each for each in possible if each.f == "expire" and not _is_miss(each)]
        self._changes = self._writes + self._expires
        self._looks = [each for each in possible if each.f in _LOOKS and each.happened]
        self._misses = list(filter(_is_miss, self._looks))
        # By invocation: the first answer that shows that an operation has taken effect.
        self._proofs = {each.invoked_as: each for each in possible}
        for write in self._writes:
            reads = [look for look in self._looks if look.value == _value(write)]
            self._proofs[write.invoked_as] = min([write, *reads], key=ended_as)

    def findings(self) -> Iterator[Finding]:
        for look in self._looks:
            yield from self._check_miss(look) if _is_miss(look) else self._check_hit(look)
        if self._writes and not any(look.f == "read-settled" for look in self._looks):
            yield found("expiry", self._key, "nobody read the key in the end", self._writes[-1],
                        verdict="unknown")

    def _check_miss(self, look: Operation) -> Iterator[Finding]:
        if not any(self._is_before(change, look) for change in self._changes):
            return
        current = self._current(self._changes, look)
        first = min(current, key=lambda each: each.begin + _ttl_ms(each) * _MILLISECOND,
                    default=None)
        if first is None:
            return  # Only reads of future writes lead here, and they are findings themselves.
        age_ms = (_end(look) - first.begin) / _MILLISECOND
        if first.f == "write":
            yield self._found("lost: the key was gone, and it had no time to live", first, look)
        elif age_ms < _ttl_ms(first):
            yield self._found(f"early: the key was gone {age_ms:.1f} ms after it was given "
                              f"{_ttl_ms(first):.0f} ms to live", first, look)

    def _check_hit(self, look: Operation) -> Iterator[Finding]:
        what = "the key" if look.f == "expire" else repr(look.value)
        sources = [write for write in self._writes if write.invoked_as < ended_as(look)
                   and (look.f == "expire" or look.value == _value(write))]
        ends = [self._between(write, self._misses + self._writes, look) for write in sources]
        if not sources:
            yield self._found(f"unwritten: {what} was there, and nobody had written it", look)
        elif all(ends):
            reason = (f"revived: {what} was there after it had been seen gone"
                      if ends[-1] in self._misses else f"old: {what} had been overwritten")
            yield self._found(reason, sources[-1], ends[-1], look)
        elif look.f == "read-settled":
            current = self._current(sources + self._expires, look)
            if all(self._is_overdue(change, look) for change in current):
                yield self._found(f"late: {what} was still there over {LATE_MS_MAX} ms after its "
                                  "deadline, in a whole cluster", *current, look)

    def _is_overdue(self, change: Operation, look: Operation) -> bool:
        if not self._is_before(change, look):
            return False
        age_ms = (look.begin - _end(self._proofs[change.invoked_as])) / _MILLISECOND
        return min(age_ms, float(look.argument)) >= _ttl_ms(change) + LATE_MS_MAX

    def _current(self, changes: Iterable[Operation], look: Operation) -> list[Operation]:
        """Those that may have been the last change before the look."""
        return [change for change in changes if change.invoked_as < ended_as(look)
                and not self._between(change, self._changes, look)]

    def _between(self, first: Operation, others: Iterable[Operation], last: Operation
                 ) -> Operation | None:
        return next((other for other in others
                     if self._is_before(first, other) and self._is_before(other, last)), None)

    def _is_before(self, first: Operation, second: Operation) -> bool:
        return ended_as(self._proofs[first.invoked_as]) < second.invoked_as

    def _found(self, reason: str, *operations: Operation | None) -> Finding:
        proofs = [self._proofs[each.invoked_as] for each in operations if each]
        return found("expiry", self._key, reason, *operations, *proofs)

"""Locks and their leases: tokens rise, fences hold, and a lease ends neither early nor never.

Each holder has one lease and tries for one lock, whose value is the holder's name. A lock and the
keys that it guards share a hash tag, so tokens and the versions of those keys have one order. All
times are the recorder's.
"""

from __future__ import annotations

import collections
import itertools
from collections.abc import Iterator, Sequence

from chaos.calls import tag_of
from chaos.checkers.expiry import LATE_MS_MAX
from chaos.checkers.finding import Finding, found
from chaos.checkers.order import ended_as
from chaos.history import Operation

_MILLISECOND = 1_000_000
_READS = ("read", "read-settled")
_GIVING_UP = ("revoke", "release")
# The library gives a lock up after this share of the TTL without a renewal.
_LIBRARY_SHARE = 0.9


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    by_tag: dict[str, list[Operation]] = collections.defaultdict(list)
    for operation in operations:
        by_tag[tag_of(operation.key or "")].append(operation)
    for own in by_tag.values():
        acquisitions = list(filter(is_acquisition, own))
        reads = [each for each in own if each.f in _READS and each.happened]
        by_holder: dict[str, list[Operation]] = collections.defaultdict(list)
        for operation in own:
            if operation.f not in _READS:
                by_holder[_holder(operation)].append(operation)
        yield from _check_tokens(acquisitions)
        for calls in by_holder.values():
            yield from _Holder(calls, acquisitions, reads).findings()


def check_coverage(operations: Sequence[Operation]) -> Iterator[Finding]:
    """Fencing is not tested unless a lock changes hands and a former holder tries to write."""
    for happened, what in ((count_handovers(operations), "no lock changed hands"),
                           (any(map(is_refused, operations)), "no fenced write was refused")):
        if operations and not happened:
            yield found("lock", None, what, operations[0], operations[-1], verdict="void")


def is_acquisition(operation: Operation) -> bool:
    return operation.f in ("lock", "acquire") and operation.happened and bool(operation.value)


def is_refused(operation: Operation) -> bool:
    return operation.f == "fenced-write" and operation.error == "MISMATCH"


def count_handovers(operations: Sequence[Operation]) -> int:
    holders = {(each.key, _holder(each)) for each in operations if is_acquisition(each)}
    return len(holders) - len({key for key, _ in holders})


def _holder(operation: Operation) -> str:
    return str(operation.argument["holder"])


def _check_tokens(acquisitions: Sequence[Operation]) -> Iterator[Finding]:
    for first, second in itertools.combinations(acquisitions, 2):
        told = (f"token: {_holder(first)} got {first.value}, and {_holder(second)} got "
                f"{second.value}")
        if (_holder(first) == _holder(second)) != (first.value == second.value):
            yield found("lock", first.key, told, first, second)
        elif ended_as(first) < second.invoked_as and second.value < first.value:
            yield found("lock", first.key, f"{told} afterwards", first, second)


class _Holder:
    """Compares the answers that show a lease alive with the first one that shows it ended."""

    def __init__(self, calls: Sequence[Operation], acquisitions: Sequence[Operation],
                 reads: Sequence[Operation]) -> None:
        self._calls, self._reads = calls, reads
        self._name, self._key = _holder(calls[0]), calls[0].key
        self._acquired = next(filter(is_acquisition, calls), None)
        self._successors = [each for each in acquisitions if self._acquired
                            and _holder(each) != self._name and each.value > self._acquired.value]
        self._start = next((each for each in calls if each.f in ("grant", "acquire")), None)
        lock_reads = [read for read in reads if read.key == self._key]
        self._alive = [*filter(_shows_life, calls),
                       *(read for read in lock_reads if read.value == self._name)]
        ends = [*filter(_shows_end, calls), *self._successors,
                *(read for read in lock_reads if read.value != self._name and self._acquired
                  and ended_as(self._acquired) < read.invoked_as)]
        self._end = min(ends, key=ended_as, default=None)

    def findings(self) -> Iterator[Finding]:
        for write in self._calls:
            if write.f == "fenced-write":
                yield from self._check_write(write)
        for alive in self._alive:
            if alive.f != "fenced-write" and self._is_after_end(alive):
                kind, what = (("unaware", "the library said that it held the lock")
                              if alive.f == "is-held" else ("revived", f"a {alive.f} succeeded"))
                yield self._found(kind, f"{what} after its lease had ended", self._end, alive)
        if self._start is not None:
            yield from self._check_early(self._start)
            yield from self._check_late(self._start)

    def _is_after_end(self, operation: Operation) -> bool:
        return self._end is not None and ended_as(self._end) < operation.invoked_as

    def _check_write(self, write: Operation) -> Iterator[Finding]:
        # A reader may reveal that a write with an unknown outcome was accepted.
        proofs = [write] if write.happened else [
            read for read in self._reads if read.value == write.argument["value"]]
        proof = next(iter(proofs), None)
        if proof is None:
            return
        successor = next((each for each in self._successors
                          if each.value < (proof.version or 0)), None)
        if not write.may_have_happened:
            yield self._found("stale write", "a write took effect although it had failed", write,
                              proof)
        elif successor is not None:
            yield self._found("stale write", f"a write was accepted at version {proof.version}, "
                              f"after {_holder(successor)} got the token {successor.value}",
                              successor, write, proof)
        elif self._is_after_end(write):
            yield self._found("stale write", "a write was accepted after its lease had ended",
                              self._end, write, proof)

    def _check_early(self, start: Operation) -> Iterator[Finding]:
        end = self._end
        if end is None or end.end is None or any(
                each.f in _GIVING_UP and each.may_have_happened and each.invoked_as < ended_as(end)
                for each in self._calls):
            return
        renewed = [start, *(each for each in self._calls if each.f == "renew" and each.happened
                            and not self._is_after_end(each))][-1]
        ttl_ms = start.argument["ttl_ms"]
        age_ms = (end.end - renewed.begin) / _MILLISECOND
        if age_ms < ttl_ms * (_LIBRARY_SHARE if start.f == "acquire" else 1):
            yield self._found("early", f"the lease had ended {age_ms:.1f} ms after it was given "
                              f"{ttl_ms} ms to live", renewed, end)

    def _check_late(self, start: Operation) -> Iterator[Finding]:
        """Faults may delay the end at will, so only the final reads can prove it late."""
        if start.f == "acquire" and start.may_have_happened and not any(
                each.f in ("release", "abandon") for each in self._calls):
            return  # The library still renews the lease.
        last = [each for each in self._calls
                if each.f in (start.f, "renew", "release", "abandon")][-1]
        for look in self._alive:
            if look.f in ("read-settled", "lease-settled"):
                settled_ms = float(look.argument["settled_ms"] if look.f == "lease-settled"
                                   else look.argument)
                age_ms = min(settled_ms, (look.begin - (last.end or last.begin)) / _MILLISECOND)
                if age_ms >= start.argument["ttl_ms"] + LATE_MS_MAX:
                    yield self._found("late", f"the lease or its key was there over {LATE_MS_MAX} "
                                      "ms after its deadline, in a healthy cluster", last, look)

    def _found(self, kind: str, what: str, *proofs: Operation | None) -> Finding:
        return found("lock", self._key, f"{kind}: for {self._name}, {what}", *proofs)


def _shows_life(call: Operation) -> bool:
    if call.f in ("is-held", "lease-settled", "lock", "acquire"):
        return call.happened and bool(call.value)
    return call.happened and call.f in ("renew", "fenced-write")


def _shows_end(call: Operation) -> bool:
    if call.happened:
        return call.f in _GIVING_UP or (call.f == "lease-settled" and not call.value)
    # The library may have used up several leases while it waited for the lock.
    return call.type == "fail" and call.f != "acquire" and (
        is_refused(call) or "LEASE_NOT_FOUND" in (call.error or ""))

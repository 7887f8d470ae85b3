"""Transactions as functions: what an attempt has read becomes the conditions of its commit."""

import contextlib
import random
import re
from collections.abc import Iterable, Iterator

from . import _multi_key
from ._calls import Core
from ._errors import ConditionFailed, Conflict, FlotillaError, InvalidRequest, Outcome, is_transient
from ._timing import Duration, now, seconds
from ._values import Condition, Data, Entry, KeyRange, Op, expect, integer, to_keys

_READ_KEYS_MAX = 4096
_REPLACING = ("put", "delete")
# The longest pause after each conflict, as a multiple of the attempt's duration. It falls again, or
# the callers that have lost most often would try least often.
_PAUSES = (1, 4, 16, 32, 32, 16, 16, 8, 8, 4)


def _after(op: Op, entry: Entry | None) -> Entry | None:
    """Predicts what a write makes of an entry."""
    key, value = op._fields["key"], op._fields.get("value", b"")
    if op._name in _REPLACING:
        return Entry(key, value) if op._name == "put" else None
    if entry and entry.is_hash and op._name != "set_value":
        raise InvalidRequest(f"{key!r} holds a Redis {entry.value_type}")
    if op._name == "append" and entry:
        value = entry.value + value
    if op._name == "increment":
        text = entry.value if entry else b"0"
        if not re.fullmatch(rb"0|-?[1-9][0-9]{0,18}", text):
            raise FlotillaError(f"the value of {key!r} is not an integer", "NOT_A_NUMBER")
        number = int(text) + op._fields["delta"]
        if not -2**63 <= number < 2**63:
            raise FlotillaError(f"the value of {key!r} would overflow", "NUMBER_OVERFLOW")
        value = b"%d" % number
    return Entry(key, value, is_leased=entry is not None and entry.is_leased)


class Buffer:
    def __init__(self) -> None:
        self.writes: dict[bytes, list[Op]] = {}
        self.required: list[Condition] = []
        self.is_open = True

    def check_open(self) -> None:
        if not self.is_open:
            raise RuntimeError("a transaction can be used only until its function returns")

    def add(self, op: Op) -> None:
        self.check_open()
        of_key = self.writes.setdefault(op._fields["key"], [])
        if op._name in _REPLACING:
            of_key.clear()
        of_key.append(op)


class TxWrites:
    """Writes are buffered until the commit. They read nothing, and so cause no conflict."""

    def __init__(self, buffer: Buffer) -> None:
        self._buffer = buffer

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None) -> None:
        self._buffer.add(Op.put(key, value, ttl=ttl))

    def set_value(self, key: Data, value: Data) -> None:
        """A put that keeps the key's TTL and lease."""
        self._buffer.add(Op.set_value(key, value))

    def delete(self, key: Data) -> None:
        self._buffer.add(Op.delete(key))

    def increment(self, key: Data, delta: int = 1) -> None:
        self._buffer.add(Op.increment(key, delta))

    def append(self, key: Data, value: Data) -> None:
        self._buffer.add(Op.append(key, value))

    def require(self, condition: Condition) -> None:
        """Raises ConditionFailed at the commit unless the condition holds before the writes."""
        self._buffer.check_open()
        self._buffer.required.append(expect(Condition, condition))


class AsyncTx(TxWrites):
    """One attempt of a transaction. Its reads are repeatable, and see its own writes."""

    def __init__(self, core: Core) -> None:
        super().__init__(Buffer())
        self._core = core
        self._began = now()
        self._rows: dict[bytes, Entry | None] = {}
        # Disjoint. A key that is in one of these and not in _rows was read as absent.
        self._ranges: list[KeyRange] = []
        self._failure: FlotillaError | None = None

    async def get(self, key: Data) -> Entry | None:
        return (await self.get_many([key]))[0]

    async def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        wanted, writes = to_keys(keys), self._buffer.writes
        with self._reading():
            missing = [key for key in dict.fromkeys(wanted) if not self._has_read(key)
                       and not (key in writes and writes[key][0]._name in _REPLACING)]
            self._record(zip(missing, await _multi_key.get_many(self._core, missing, None)))
            return [self._view(key) for key in wanted]

    async def scan(self, prefix: Data | None = None, *, start: Data | None = None,
                   end: Data | None = None, limit: int | None = None,
                   reverse: bool = False) -> list[Entry]:
        """The commit checks the whole range, or up to the last entry if `limit` was reached."""
        bounds = KeyRange.of(prefix, start, end)
        most = _READ_KEYS_MAX + 1 if limit is None else min(integer("limit", limit),
                                                            _READ_KEYS_MAX + 1)
        if most == 0 or not bounds.has(bounds.start_key):
            return []
        with self._reading():
            fetched: dict[bytes, Entry] = {}
            scan = _multi_key.Scan(self._core, {**bounds._asdict(), "reverse": reverse},
                                   page_size=most + len(self._buffer.writes))
            while scan._left and sum(map(self._is_visible, fetched)) < most:
                fetched.update((entry.key, entry) for entry in await scan._next_page())
            keys = sorted((key for key in {*fetched, *self._rows, *self._buffer.writes}
                           if bounds.has(key) and self._is_visible(key)), reverse=reverse)[:most]
            if len(keys) == most:
                bounds = (KeyRange(keys[-1], bounds.end_key) if reverse
                          else KeyRange(bounds.start_key, keys[-1] + b"\0"))
            self._record(item for item in fetched.items() if bounds.has(item[0]))
            self._record_range(bounds)
            return [entry for key in keys if (entry := self._view(key))]

    @contextlib.contextmanager
    def _reading(self) -> Iterator[None]:
        """A failed read fails the transaction, even if the function catches the error."""
        self._buffer.check_open()
        try:
            yield
        except FlotillaError as error:
            self._failure = self._failure or error
            raise

    def _has_read(self, key: bytes) -> bool:
        return key in self._rows or any(bounds.has(key) for bounds in self._ranges)

    def _is_visible(self, key: bytes) -> bool:
        """Takes a key that the attempt has read, written, or just found in the store."""
        if key in self._buffer.writes:
            return self._buffer.writes[key][-1]._name != "delete"
        return self._rows.get(key) is not None or not self._has_read(key)

    def _view(self, key: bytes) -> Entry | None:
        entry = self._rows.get(key)
        for op in self._buffer.writes.get(key, ()):
            entry = _after(op, entry)
        return entry

    def _record(self, rows: Iterable[tuple[bytes, Entry | None]]) -> None:
        # The first read of a key counts, also among reads that ran concurrently.
        new = {key: entry for key, entry in rows if not self._has_read(key)}
        if len(self._rows) + len(new) > _READ_KEYS_MAX:
            raise InvalidRequest(f"a transaction reads at most {_READ_KEYS_MAX} keys, counting "
                                 "those in its ranges")
        self._rows |= new

    def _record_range(self, bounds: KeyRange) -> None:
        merged: list[KeyRange] = []
        for start, end in sorted([*self._ranges, bounds]):
            if merged and (merged[-1].has(start) or merged[-1].end_key == start):
                start, earlier_end = merged.pop()
                end = end and earlier_end and max(end, earlier_end)
            merged.append(KeyRange(start, end))
        self._ranges = merged

    def _conditions(self) -> list[Condition]:
        present = [key for key, entry in self._rows.items() if entry]
        return [*(Condition.version(key, "==", entry.version if entry else 0)
                  for key, entry in self._rows.items()),
                *(Condition.range_count(sum(map(bounds.has, present)), start=bounds.start_key,
                                        end=bounds.end_key) for bounds in self._ranges)]

    async def _txn(self, conditions: list[Condition], writes: Iterable[Op] = ()) -> bool:
        return (await _multi_key.txn(self._core, conditions, writes, (), None)).succeeded

    async def _reads_are_current(self, failure: FlotillaError | None) -> bool:
        # A single linearizable read is of one moment by itself. Checking the required conditions
        # is one more read.
        reads = len(self._rows) + isinstance(failure, ConditionFailed)
        return reads <= 1 and not self._ranges or await self._txn(self._conditions())

    async def _finish(self, commit: bool) -> bool:
        """Returns False after a conflict."""
        self._buffer.is_open = False
        required, failure = self._buffer.required, self._failure
        writes = [op for of_key in self._buffer.writes.values() for op in of_key]
        if commit and not failure and (writes or required):
            try:
                if await self._txn(self._conditions() + required, writes):
                    return True
                # The response does not say which condition is false.
                if await self._txn(required):
                    return False
                failure = ConditionFailed("a condition that the transaction requires is false")
            except InvalidRequest as error:
                if error.outcome is not Outcome.NOT_APPLIED:
                    raise
                failure = error
        # A result or an error that follows from reads of different moments must not get out.
        if not (failure and is_transient(failure)) and not await self._reads_are_current(failure):
            return False
        if failure:
            raise failure
        return True


class Attempts:
    """The attempts of one call of `transact`."""

    def __init__(self, timeout: Duration, max_attempts: int | None) -> None:
        self._deadline = now() + seconds("timeout", timeout)
        self._most = None if max_attempts is None else integer("max_attempts", max_attempts, 1)
        self._count = 0

    async def finish(self, tx: AsyncTx, *, commit: bool) -> bool:
        """Returns False when it is time to run the function again."""
        with contextlib.suppress(Conflict):
            if await tx._finish(commit):
                return True
        longest = _PAUSES[min(self._count, len(_PAUSES) - 1)] * min(now() - tx._began, 0.1)
        self._count += 1
        if self._count == self._most or now() >= self._deadline:
            raise Conflict("other writers changed what the transaction read during each of "
                           f"{self._count} attempts")
        await tx._core.sleep(random.uniform(0, min(longest, self._deadline - now())))
        return False

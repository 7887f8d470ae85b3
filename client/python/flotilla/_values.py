"""The arguments and results of calls."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import Any, Literal, NamedTuple, TypeVar

from ._codec import Fields
from ._errors import InvalidRequest
from ._schema import COLLECTION_TYPES, RELATIONS
from ._timing import Duration, ttl_ms

# A key or a value. Text is stored as UTF-8.
Data = str | bytes | bytearray | memoryview
Relation = Literal["<", "<=", "==", "!=", ">=", ">"]
T = TypeVar("T")


def to_bytes(data: Data) -> bytes:
    if not isinstance(data, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"keys and values must be str or bytes, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else bytes(data)


def to_keys(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("expected a list of keys, not one key")
    return [to_bytes(key) for key in keys]


def expect(kind: type[T], value: T) -> T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {type(value).__name__}")
    return value


def integer(name: str, number: int, least: int = 0) -> int:
    """Checks that the number fits 64 bits, which have a sign if `least` is negative."""
    most = 2**63 - 1 if least < 0 else 2**64 - 1
    if not least <= expect(int, number) <= most:
        raise InvalidRequest(f"{name} must be between {least} and {most}, not {number}")
    return number


class KeyRange(NamedTuple):
    start_key: bytes
    end_key: bytes  # exclusive; empty: unbounded

    @staticmethod
    def of(prefix: Data | None, start: Data | None, end: Data | None) -> KeyRange:
        if prefix is None:
            first, last = (b"" if bound is None else to_bytes(bound) for bound in (start, end))
            if last and last < first:
                raise InvalidRequest("the range ends before it starts")
            return KeyRange(first, last)
        if start is not None or end is not None:
            raise InvalidRequest("give either a prefix, or start and end")
        stem = to_bytes(prefix).rstrip(b"\xff")
        return KeyRange(to_bytes(prefix), stem and stem[:-1] + bytes([stem[-1] + 1]))

    def has(self, key: bytes) -> bool:
        return self.start_key <= key and (not self.end_key or key < self.end_key)


@dataclasses.dataclass(frozen=True)
class Entry:
    """A stored key."""

    key: bytes
    value: bytes = b""
    version: int = 0
    created_version: int = 0
    expire_time_ms: int = 0  # since 1970; 0: the key has no TTL
    is_hash: bool = False  # a Redis collection of any type, whose value is empty
    is_leased: bool = False
    value_type: str = "string"  # or "hash", "list", "set", "zset" or "stream"


def decode_entry(row: Any) -> Entry:
    name = COLLECTION_TYPES.get(row.value_type, "unknown") if row.is_hash else "string"
    fields: dict[str, Any] = {**vars(row), "value_type": name}
    return Entry(**fields)


def entry_of(row: Any) -> Entry | None:
    return None if row is None else decode_entry(row)


@dataclasses.dataclass(frozen=True)
class Condition:
    """A test that must hold for a write to happen. Make one with the methods below."""

    _fields: Fields

    @staticmethod
    def absent(key: Data) -> Condition:
        return Condition({"key": to_bytes(key), "absent": True})

    @staticmethod
    def exists(key: Data) -> Condition:
        return Condition({"key": to_bytes(key), "exists": True})

    @staticmethod
    def version(key: Data, relation: Relation, version: int) -> Condition:
        """An absent key has version 0."""
        return _compare(key, relation, version=integer("a version", version))

    @staticmethod
    def value(key: Data, relation: Relation, value: Data) -> Condition:
        """Compares in byte order. It is false for an absent key."""
        return _compare(key, relation, value=to_bytes(value))

    @staticmethod
    def number(key: Data, relation: Relation, number: int) -> Condition:
        """Compares the value as a decimal integer. An absent key counts as 0."""
        return _compare(key, relation, number=integer("a number", number, -2**63))

    @staticmethod
    def created_version(key: Data, version: int) -> Condition:
        """The key exists and was created at this version, such as a lock's fencing token."""
        return Condition({"key": to_bytes(key), "created_version": integer("a version", version)})

    @staticmethod
    def range_count(count: int, *, prefix: Data | None = None, start: Data | None = None,
                    end: Data | None = None) -> Condition:
        """The range has exactly `count` keys. Only transactions take this condition."""
        bounds = KeyRange.of(prefix, start, end)._asdict()
        return Condition({"range_count": {**bounds, "count": integer("count", count)}})


def _compare(key: Data, relation: Relation, **operand: int | bytes) -> Condition:
    if relation not in RELATIONS:
        raise InvalidRequest(f"a relation is one of {' '.join(RELATIONS)}, not {relation!r}")
    if relation == "==" and "number" not in operand:
        return Condition({"key": to_bytes(key), **operand})
    return Condition({"key": to_bytes(key),
                      "compare": {"relation": RELATIONS[relation], **operand}})


@dataclasses.dataclass(frozen=True)
class Op:
    """One operation of a batch or transaction. Each acts like the client's method of its name."""

    _name: str
    _fields: Fields

    @staticmethod
    def get(key: Data) -> Op:
        return Op("get", {"key": to_bytes(key)})

    @staticmethod
    def put(key: Data, value: Data, *, ttl: Duration | None = None) -> Op:
        return Op("put", {"key": to_bytes(key), "value": to_bytes(value), "ttl_ms": ttl_ms(ttl)})

    @staticmethod
    def set_value(key: Data, value: Data) -> Op:
        """A put that keeps the key's TTL and lease."""
        return Op("set_value", {"key": to_bytes(key), "value": to_bytes(value)})

    @staticmethod
    def delete(key: Data) -> Op:
        return Op("delete", {"key": to_bytes(key)})

    @staticmethod
    def increment(key: Data, delta: int = 1) -> Op:
        return Op("increment", {"key": to_bytes(key), "delta": integer("delta", delta, -2**63)})

    @staticmethod
    def append(key: Data, value: Data) -> Op:
        return Op("append", {"key": to_bytes(key), "value": to_bytes(value)})

    @staticmethod
    def expire(key: Data, ttl: Duration | None) -> Op:
        return Op("expire", {"key": to_bytes(key), "ttl_ms": ttl_ms(ttl)})


@dataclasses.dataclass(frozen=True)
class OpResult:
    version: int  # of the write, the deletion or the entry that was read
    found: bool  # false for a get, delete or expire of an absent key
    number: int  # after an increment
    entry: Entry | None  # of a get


@dataclasses.dataclass(frozen=True)
class TxnResult:
    """Is true if the conditions held. `results` are those of the branch that ran."""

    succeeded: bool
    results: list[OpResult]

    def __bool__(self) -> bool:
        return self.succeeded


@dataclasses.dataclass(frozen=True)
class SwapResult:
    """Is true if the condition held. Otherwise it has the key's current version and value."""

    succeeded: bool
    version: int
    current_value: bytes | None

    def __bool__(self) -> bool:
        return self.succeeded

"""What the ageing data set must contain, and how a copy of it differs from that.

The keys are divided into groups, each in one hash slot. A single writer visits the groups in turn,
and changes each atomically. All keys and values follow from its *position*, the number of writes so
far, so the model is exact and stores nothing. One write to every group is a *pass*.
"""

from __future__ import annotations

import dataclasses
import hashlib
import itertools
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence

from chaos.calls import SLOTS, slot_of

PREFIX = "aged/"
TTL_MS = 2000
SHARDS = 4  # of a new cluster
GROUPS_PER_MB = 16  # of live keys and values

# Keys and values, both abridged.
Rows = dict[str, str]
Words = list[str]

# What happens to a key, pass by pass. It stays absent for longer than a round, so that a check sees
# every deletion, and compactions can drop the tombstone before the key is written again.
_LIFE = ("put", "put", "delete", "rest", "rest", "put", "expire", "rest", "rest")
# Every fourth key takes this many passes for each step, and so sinks to the deepest level.
_SLOW_PASSES = 8


def abridge(text: str) -> str:
    return text if len(text) <= 48 else f"{text[:32]}...{zlib.crc32(text.encode()):08x}"


def hash_text(fields: Iterable[Sequence[str]]) -> str:
    return ",".join(sorted(map("=".join, fields)))


def collection_text(kind: str, words: Sequence[str]) -> str:
    """`words` are all strings in the collection, in the order of an export or of its read."""
    if kind == "hash":
        return hash_text(zip(words[::2], words[1::2]))
    return f"{kind} {','.join(sorted(words) if kind == 'set' else words)}"


def _noise(seed: str, size: int) -> str:
    return hashlib.shake_128(seed.encode()).hexdigest(size // 2)


@dataclasses.dataclass(frozen=True)
class String:
    """A kind of key. Its value is made from a `seed`, which names the write."""

    key_bytes: int
    value_bytes: int

    def text(self, seed: str) -> str:
        return f"{seed} {_noise(seed, self.value_bytes)}"

    def put(self, key: str, seed: str) -> list[Words]:
        return [["SET", key, self.text(seed)]]


class Hash(String):
    """Each write has other fields, so those of a replaced hash would show."""

    def text(self, seed: str) -> str:
        return hash_text(self._fields(seed))

    def put(self, key: str, seed: str) -> list[Words]:
        return [["DEL", key], ["HSET", key, *itertools.chain(*self._fields(seed))]]

    def _fields(self, seed: str) -> list[Words]:
        return [[seed + name, _noise(seed + name, self.value_bytes)] for name in "abcd"]


@dataclasses.dataclass(frozen=True)
class Tree(String):
    """A list, set, sorted set or stream of several pages. Each write removes its first elements."""

    kind: str
    _ADDED, _REMOVED = 16, 7

    def text(self, seed: str) -> str:
        kept = self._elements(seed)[self._REMOVED:]
        return collection_text(self.kind, [*itertools.chain(*kept)])

    def put(self, key: str, seed: str) -> list[Words]:
        elements, removed = self._elements(seed), self._REMOVED
        words = [word for element in elements for word in reversed(element)]
        return [["DEL", key], *{
            "list": [["RPUSH", key, *words], ["LTRIM", key, str(removed), "-1"]],
            "set": [["SADD", key, *words], ["SREM", key, *words[:removed]]],
            "zset": [["ZADD", key, *words], ["ZREMRANGEBYRANK", key, "0", str(removed - 1)]],
            "stream": [["XADD", key, "MAXLEN", str(self._ADDED - removed), *element]
                       for element in elements]}[self.kind]]

    def _elements(self, seed: str) -> list[Words]:
        texts = (_noise(f"{seed}/{place}", self.value_bytes) for place in range(self._ADDED))
        return [{"zset": [text, str(place)], "stream": [f"1-{place}", seed, text]}.get(
            self.kind, [text]) for place, text in enumerate(texts)]


# The keys of a group. With a long key and a short value, a tombstone is most of a key's bytes, so
# many tables end between a tombstone and the value that it hides.
_KINDS = [String(2000, 0)] * 80 + [String(0, 500)] * 36 + [Hash(0, 100)] * 12
_KINDS += [Tree(0, 250, kind) for kind in ("list", "list", "set", "zset", "stream")]


@dataclasses.dataclass
class Expected:
    rows: Rows
    # These have a TTL that may have ended.
    optional: Rows


@dataclasses.dataclass(frozen=True)
class Difference:
    kind: str  # lost, revived or diverged
    key: str
    detail: str


class Model:
    def __init__(self, groups: int, trees_from: int | None = None) -> None:
        self.groups = groups
        # The first pass that writes trees, which need cluster version 4.
        self.trees_from = trees_from
        # Most data is in the first shard, because the depth of LevelDB depends on one shard's size.
        tags = map(str, itertools.count())
        self._tags = [next(tag for tag in tags if group % 4 == 0 or slot_of(tag) < SLOTS // SHARDS)
                      for group in range(groups)]

    def counter(self, group: int) -> str:
        """The key that counts the writes of a group."""
        return f"{PREFIX}writes/{{{self._tags[group]}}}"

    def writes(self, group: int, position: int) -> int:
        return (position - group + self.groups - 1) // self.groups

    def commands(self, position: int) -> list[Words]:
        """The Redis commands that lead from this position to the next."""
        done, group = divmod(position, self.groups)
        commands = [["SET", self.counter(group), str(done + 1)]]
        for index, kind in enumerate(_KINDS):
            step = _step(group, index, done + 1)
            action = _LIFE[step % len(_LIFE)]
            age = self._age(kind, done)
            if age < 0 or action == "rest" or (age > 0 and step == _step(group, index, done)):
                continue
            key = self._key(group, index)
            if action == "put":
                commands += kind.put(key, f"{group}.{index}.{step}")
            elif age > 0:
                commands.append(["DEL", key] if action == "delete"
                                else ["PEXPIRE", key, str(TTL_MS)])
        return commands

    def at(self, position: int, settled: int, slots: range = range(SLOTS)) -> Expected:
        """All TTLs that were set before the position `settled` are known to have ended."""
        return self._expected({group: self.writes(group, position) for group in range(self.groups)
                               if slot_of(self._tags[group]) in slots}, settled)

    def of_snapshot(self, rows: Rows, first: int, last: int, settled: int) -> Expected:
        """A snapshot shows all groups at one position, from `first` to `last`."""
        position = sum(int(rows.get(self.counter(group), 0)) for group in range(self.groups))
        return self.at(min(max(position, first), last), settled)

    def of_backup(self, rows: Rows, first: int, last: int, settled: int) -> Expected:
        """In a backup, each group may be at a position of its own."""
        return self._expected({
            group: min(max(int(rows.get(self.counter(group), 0)), self.writes(group, first)),
                       self.writes(group, last)) for group in range(self.groups)}, settled)

    def _expected(self, writes: Mapping[int, int], settled: int) -> Expected:
        expected = Expected({}, {})
        for group, done in writes.items():
            if done == 0:
                continue
            expected.rows[self.counter(group)] = str(done)
            for index, kind in enumerate(_KINDS):
                step, rows = _step(group, index, done), expected.rows
                while _LIFE[step % len(_LIFE)] == "rest":
                    step -= 1
                if (_LIFE[step % len(_LIFE)] == "expire"
                        and step > _step(group, index, self.writes(group, settled))):
                    step, rows = step - 1, expected.optional
                if _LIFE[step % len(_LIFE)] == "put" and self._age(kind, done) > 0:
                    rows[abridge(self._key(group, index))] = abridge(
                        kind.text(f"{group}.{index}.{step}"))
        return expected

    def _age(self, kind: String, done: int) -> int:
        """How many of a group's writes have covered this kind; negative if the next will not."""
        if not isinstance(kind, Tree):
            return done
        return -1 if self.trees_from is None else done - self.trees_from

    def _key(self, group: int, index: int) -> str:
        """The groups are interleaved in key order, so that every write touches many tables."""
        name = f"{{{self._tags[group]}}}{index}/"
        noise = _noise(name, 6 + _KINDS[index].key_bytes)
        return f"{PREFIX}{noise[:6]}{name}{noise[6:]}"


def _step(group: int, index: int, writes: int) -> int:
    """How far a key is in its life. The keys are staggered, so that all passes are alike."""
    return group + index + (writes if index % 4 else (writes + group) // _SLOW_PASSES)


def compare(expected: Expected, copies: Mapping[str, Rows]) -> Iterator[Difference]:
    """Compares each copy with the model, and the copies with each other."""
    for key in sorted(set(expected.rows).union(*copies.values())):
        found = {name: rows.get(key) for name, rows in copies.items()}
        values, wanted = set(found.values()), expected.rows.get(key)
        if values <= {wanted, expected.optional.get(key, wanted)}:
            continue
        detail = ", ".join(f"{name} has {'nothing' if value is None else repr(value)}"
                           for name, value in {"the model": wanted, **found}.items())
        yield Difference("revived" if wanted is None else "lost", key, detail)
        if len(values) > 1:
            yield Difference("diverged", key, detail)

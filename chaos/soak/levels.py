"""Reads from LevelDB's MANIFEST how many bytes each level holds."""

from __future__ import annotations

import io
import itertools
import pathlib
import struct
from collections.abc import Iterator, Sequence

from chaos.clusters.live_files import inspect_files

_LEVELS = 7
_LEVEL_1_BYTES = 10 << 20
_BLOCK_BYTES = 32 << 10
_HEADER = struct.Struct("<IHB")  # checksum, length, type
_WHOLE, _LAST = 1, 4
_REMOVED, _ADDED = 6, 7
# The fields after each tag of an edit: numbers and strings.
_FIELDS = {1: "s", 2: "n", 3: "n", 4: "n", 5: "ns", _REMOVED: "nn", _ADDED: "nnnss", 9: "n"}


def of_replicas(data: pathlib.Path) -> list[list[int]]:
    """The node may be running."""
    return list(inspect_files(data, "shards/*/*/MANIFEST-*",
                              lambda file: level_bytes(file.read_bytes())).values())


def depth(levels: Sequence[int]) -> int:
    """The levels in use. The first flushes of a tiny database go straight to levels 2 and 1, so
    the deeper levels count only once they hold more than fits into level 1."""
    return sum(map(bool, levels if sum(levels[2:]) > _LEVEL_1_BYTES else levels[:2]))


def level_bytes(manifest: bytes) -> list[int]:
    tables: list[dict[int, int]] = [{} for _ in range(_LEVELS)]
    for record in _records(manifest):
        edit = io.BytesIO(record)
        while edit.tell() < len(record):
            tag = _varint(edit)
            fields = [_varint(edit) if field == "n" else len(edit.read(_varint(edit)))
                      for field in _FIELDS[tag]]
            if tag == _ADDED:
                tables[fields[0]][fields[1]] = fields[2]
            elif tag == _REMOVED:
                tables[fields[0]].pop(fields[1], None)
    return [sum(level.values()) for level in tables]


def _records(manifest: bytes) -> Iterator[bytes]:
    """Leaves out a last record that is still being written."""
    record = b""
    for start in range(0, len(manifest), _BLOCK_BYTES):
        block = io.BytesIO(manifest[start:start + _BLOCK_BYTES])
        while len(header := block.read(_HEADER.size)) == _HEADER.size:
            _, size, kind = _HEADER.unpack(header)
            if len(part := block.read(size)) < size:
                return
            record += part
            if kind in (_WHOLE, _LAST):
                yield record
                record = b""


def _varint(edit: io.BytesIO) -> int:
    value = 0
    for shift in itertools.count(0, 7):
        byte, = edit.read(1)
        value |= (byte & 0x7f) << shift
        if byte < 0x80:
            break
    return value

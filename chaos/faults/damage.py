"""Damage to the files of a node that is down, of the kinds that it must notice."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import random
import struct
from collections.abc import Iterator

_BLOCK = 4096
_BITS = 0xFF
# docs/formats.md: kind, bytes of the items, LSN, salt, durable LSN.
_BATCH = struct.Struct("<B7xI4xQQQ")
_BATCH_HEADER_BYTES = 64
_KIND_ITEMS, _KIND_FOOTER = 0x31, 0x32
_SALT = struct.Struct("<24xQ")


@dataclasses.dataclass(frozen=True)
class _Batch:
    path: pathlib.Path
    offset: int
    item_bytes: int
    lsn: int
    durable_lsn: int


def _batches(segment: pathlib.Path) -> Iterator[_Batch]:
    with segment.open("rb") as file:
        salt, = _SALT.unpack(file.read(_SALT.size))
        offset = _BLOCK
        while True:
            file.seek(offset)
            header = file.read(_BATCH.size)
            if len(header) < _BATCH.size:
                return
            kind, item_bytes, lsn, its_salt, durable_lsn = _BATCH.unpack(header)
            if kind not in (_KIND_ITEMS, _KIND_FOOTER) or its_salt != salt:
                return
            yield _Batch(segment, offset, item_bytes, lsn, durable_lsn)
            offset += -(-(_BATCH_HEADER_BYTES + item_bytes) // _BLOCK) * _BLOCK


def _flip(path: pathlib.Path, offset: int, bits: int = _BITS) -> str:
    with path.open("r+b") as file:
        file.seek(offset)
        byte, = file.read(1)
        file.seek(offset)
        file.write(bytes([byte ^ bits]))
    return f"byte {offset} of {path.name} is another one"


def _cut(path: pathlib.Path, size: int) -> str:
    os.truncate(path, size)
    return f"{path.name} ends at byte {size}"


def _place_in_log(data: pathlib.Path, chance: random.Random) -> tuple[pathlib.Path, int] | None:
    """A byte that a later batch vouches for. Damage behind that looks like a torn write."""
    batches = [batch for segment in sorted((data / "log").glob("segment-*"))
               for batch in _batches(segment)]
    vouched = max((batch.durable_lsn for batch in batches), default=0)
    whole = [batch for batch in batches if batch.item_bytes and batch.lsn <= vouched]
    if not whole:
        return None
    batch = chance.choice(whole)
    offset = _BATCH_HEADER_BYTES + chance.randrange(batch.item_bytes)
    return batch.path, batch.offset + offset


def _flip_log(data: pathlib.Path, chance: random.Random) -> str | None:
    place = _place_in_log(data, chance)
    return _flip(*place) if place else None


def _cut_log(data: pathlib.Path, chance: random.Random) -> str | None:
    place = _place_in_log(data, chance)
    return _cut(*place) if place else None


def _any_of(data: pathlib.Path, pattern: str, chance: random.Random) -> pathlib.Path | None:
    found = [path for path in sorted((data / "shards").glob(f"*/*/{pattern}"))
             if path.stat().st_size]
    return chance.choice(found) if found else None


def _flip_table(data: pathlib.Path, chance: random.Random) -> str | None:
    table = _any_of(data, "*.ldb", chance)
    return _flip(table, chance.randrange(table.stat().st_size)) if table else None


def _cut_table(data: pathlib.Path, chance: random.Random) -> str | None:
    table = _any_of(data, "*.ldb", chance)
    return _cut(table, chance.randrange(table.stat().st_size)) if table else None


def _flip_manifest(data: pathlib.Path, chance: random.Random) -> str | None:
    manifest = _any_of(data, "MANIFEST-*", chance)
    return _flip(manifest, chance.randrange(manifest.stat().st_size)) if manifest else None


def flip_in_tables(data: pathlib.Path, shard: int, chance: random.Random) -> list[str]:
    """Flips a bit in each table of one replica, because some may no longer be in use. The rows are
    at the start of a table, and a damaged filter would go unnoticed."""
    tables = [path for path in sorted((data / "shards" / str(shard)).glob("*/*.ldb"))
              if path.stat().st_size]
    return [_flip(table, chance.randrange(table.stat().st_size // 4 + 1), 1 << chance.randrange(8))
            for table in tables]


def damage(data: pathlib.Path, chance: random.Random) -> str | None:
    """Changes one file of a data folder and says how; None when there is nothing yet to damage."""
    kinds = [_flip_log, _cut_log, _flip_table, _cut_table, _flip_manifest]
    chance.shuffle(kinds)
    return next((done for kind in kinds if (done := kind(data, chance))), None)

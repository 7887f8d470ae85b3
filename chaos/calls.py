"""What clients ask of the store and what they are told, in the words of docs/history-format.md."""

from __future__ import annotations

import binascii
import dataclasses
from typing import Any, Literal

Type = Literal["ok", "fail", "info"]
SLOTS = 16384


@dataclasses.dataclass(frozen=True)
class Call:
    """One operation, before anybody has carried it out."""

    workload: str
    f: str
    key: str | None = None
    value: Any = None
    read: str | None = None  # the consistency, where it is not linearizable


@dataclasses.dataclass(frozen=True)
class Reply:
    """What became of a call: it happened, certainly did not, or nobody knows."""

    type: Type
    value: Any = None
    version: int | None = None
    # Where a call is of several keys at one moment: of each, in the order asked.
    versions: list[int | None] | None = None
    error: str | None = None
    node: str | None = None
    staleness_ms: int | None = None
    session: str | None = None
    seq: int | None = None

    @staticmethod
    def mismatch(**more: Any) -> Reply:
        """The store did nothing, because of what was there."""
        return Reply("fail", error="MISMATCH", **more)


def tag_of(key: str) -> str:
    """What decides the hash slot: what stands in the first braces, or the whole key."""
    begin = key.find("{")
    end = key.find("}", begin + 1) if begin >= 0 else -1
    return key[begin + 1:end] if end > begin + 1 else key


def slot_of(key: str) -> int:
    """CRC16-XMODEM of the hash tag."""
    return binascii.crc_hqx(tag_of(key).encode(), 0) % SLOTS

"""What may be damaged, and when: a store is only to be blamed for what it can notice."""

import pathlib
import random
import struct
from unittest import mock

from chaos.clusters.cluster import Cluster
from chaos.faults import KINDS
from chaos.faults.damage import damage
from chaos.faults.scene import Scene
from chaos.history import Recorder
from chaos.schedule import Episode, Schedule

BLOCK = 4096


def batch(lsn: int, durable: int, items: int, salt: int = 7) -> bytes:
    header = struct.pack("<B3xIIIQQQ", 0x31, 0, items, 1, lsn, salt, durable)
    size = -(-(64 + items) // BLOCK) * BLOCK
    return header.ljust(size, b"\0")


def test_what_nobody_vouches_for_stays_whole(tmp_path: pathlib.Path) -> None:
    segment = tmp_path / "log" / "segment-0000000000000001.wal"
    segment.parent.mkdir()
    (tmp_path / "shards").mkdir()
    head = struct.pack("<24xQ", 7).ljust(BLOCK, b"\0")
    whole = head + batch(1, 0, 5000) + batch(2, 1, 100) + batch(3, 1, 100) + batch(4, 3, 1, salt=6)
    was_cut = set()
    for seed in range(50):
        segment.write_bytes(whole)
        assert damage(tmp_path, random.Random(seed))
        left = segment.read_bytes()
        changed = [i for i, (a, b) in enumerate(zip(whole, left)) if a != b] or [len(left)]
        was_cut.add(len(left) < len(whole))
        assert len(changed) == 1
        assert BLOCK + 64 <= changed[0] < BLOCK + 64 + 5000
    assert was_cut == {True, False}
    segment.write_bytes(head + batch(1, 0, 100))
    assert damage(tmp_path, random.Random(1)) is None


def test_one_disk_at_a_time_loses_what_it_had(tmp_path: pathlib.Path) -> None:
    scene = Scene(mock.Mock(spec=Cluster), 1)
    schedule = Schedule(scene, Recorder(tmp_path / "history.jsonl", {}), (), print)
    kinds = [KINDS[name] for name in ("disk: lost", "kill", "replace", "disk: damaged")]
    assert schedule._survivable(kinds) == kinds[:2]
    schedule.episodes.append(Episode(["kill"], 0, healed=False))
    assert schedule._survivable(kinds) == [KINDS["kill"]]

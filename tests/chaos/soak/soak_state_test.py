"""What a soak must show to be valid, and what it keeps for the next run."""

import json
import pathlib
import struct

import pytest

from chaos.soak import levels, page
from chaos.soak.model import Difference
from chaos.soak.state import Sample, State


def soaked(minutes: int, growing: str = "") -> State:
    state = State(seed=1, groups=1, level_bytes=[1 << 20, 9 << 20, 50 << 20])
    for at in range(1, minutes + 1):
        sample = Sample(60 * at, 400, 100, 80, 900, cpu_seconds=at, requests=1000 * at)
        state.add_sample(sample._replace(**{growing: at * at}) if growing else sample)
    return state


def test_the_last_line_of_a_steady_soak() -> None:
    assert json.dumps(soaked(120).last_line(), separators=(",", ":")) == (
        '{"minutes":120,"verdict":"valid","ok":0,"faults":0,"lost":0,"revived":0,"diverged":0,'
        '"crashes":0,"rss_growth":1.0,"disk_growth":1.0,"cpu_growth":1.0}')


@pytest.mark.parametrize("growing", ["rss", "spared_rss", "disk", "cpu_seconds"])
def test_growth_fails_a_soak_that_is_long_enough(growing: str) -> None:
    assert soaked(79, growing).last_line()["verdict"] == "valid"
    assert soaked(80, growing).last_line()["verdict"] == "invalid"


def test_caches_that_fill_in_the_first_half_hour_are_no_growth() -> None:
    state = soaked(80)
    state.samples = [each._replace(rss=1) if each.seconds < 30 * 60 else each
                     for each in state.samples]
    assert state.last_line()["verdict"] == "valid"


def test_an_activity_that_mostly_fails_makes_the_soak_void() -> None:
    state = soaked(10)
    for completed, verdict in ((True, "valid"), (False, "valid"), (False, "void")):
        state.add_attempt("backup", completed)
        assert state.last_line()["verdict"] == verdict


@pytest.mark.parametrize("level_bytes", [[], [0, 9 << 20, 50 << 20], [4096, 4096, 4096]])
def test_a_shallow_database_makes_the_soak_void(level_bytes: list[int]) -> None:
    assert State(1, 1, level_bytes=level_bytes).last_line()["verdict"] == "void"


def test_a_manifest_is_read_up_to_its_last_whole_edit() -> None:
    def record(kind: int, *edit: int) -> bytes:
        return struct.pack("<IHB", 0, len(edit), kind) + bytes(edit)

    add_two = record(1, 7, 0, 5, 100, 1, 97, 1, 98, 7, 1, 6, 0x80, 1, 0, 0)
    move_one = record(2, 6, 1, 6, 7, 2) + record(4, 6, 0x80, 1, 0, 0)
    assert levels.level_bytes(add_two + move_one)[:3] == [100, 0, 128]
    assert levels.level_bytes(add_two + move_one[:-1])[:3] == [100, 128, 0]


def test_the_state_stays_small_and_survives_a_run(tmp_path: pathlib.Path) -> None:
    state = soaked(10_000)
    state.add_differences(Difference("revived", f"key{n}", "") for n in range(1000))
    assert len(state.samples) <= 4000 and len(state.findings) == 10
    state.save(tmp_path)
    loaded = State.load(tmp_path)
    assert loaded == state
    assert loaded.last_line().items() >= {"verdict": "invalid", "revived": 1000}.items()
    assert "revived: key0" in page.write_report(tmp_path, loaded).read_text()

"""The demo's figures are counted in its history and in the restored rows."""

import pathlib

import pytest

from chaos import history
from chaos.calls import Call, Reply
from chaos.demos import bank_demo


@pytest.fixture(name="operations")
def fixture_operations(tmp_path: pathlib.Path) -> list[history.Operation]:
    recorder = history.Recorder(tmp_path / "history.jsonl", {})
    for f, value, reply in (
            ("open-accounts", {"a": 10, "b": 10}, Reply("ok")),
            ("transact-transfer", ["a", "b", 1, "r1"], Reply("ok", {"attempts": 3})),
            ("txn-transfer", ["a", "b", 2, "r2"], Reply("ok", {"attempts": 1})),
            ("txn-transfer", ["a", "b", 4, "r3"], Reply.mismatch()),
            ("snapshot-get", ["a", "b"], Reply("ok", {"a": "7", "b": "10"})),
            ("snapshot-scan", {"from": "a", "to": "z"},
             Reply("ok", {"a": "8", "b": "12", "r1": "2"}))):
        call = Call("txn-bank", f, None, value)
        recorder.invoke(1, call)
        recorder.complete(1, call, reply)
    recorder.close()
    return history.pair(history.read_events(tmp_path / "history.jsonl"))


def test_each_violation_shows_in_the_last_line(operations: list[history.Operation]) -> None:
    line, problems = bank_demo.judge(operations, {"a": "9", "b": "11", "r1": "1"}, ["r1"], 2)
    assert line == {"transfers": 2, "conflicts": 3, "snapshots": 2, "wrong_totals": 1, "lost": 1,
                    "repeated": 1, "restored_total_right": True, "locks_left": 2}
    assert "2 locks or records are left" in problems


@pytest.mark.parametrize("restored", [
    {}, {"a": "10", "b": "10"}, {"a": "9", "b": "10", "r1": "1"},
    {"a": "10", "b": "10", "r1": "1"}])
def test_an_empty_or_torn_restore_is_wrong(
        operations: list[history.Operation], restored: dict[str, str]) -> None:
    assert bank_demo.judge(operations, restored, ["r1"], 0)[0]["restored_total_right"] is False

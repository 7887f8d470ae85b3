"""A workload that only waits for the end of a fault is no pass."""

from typing import Any

import pytest

from chaos.checkers import progress
from chaos.checkers.traffic import Period
from chaos.history import Operation

SECOND = 10**9
TWO_SLOTS = [["append", "a", "e1"], ["append", "b", "e2"]]


def call(f: str, at: int, outcome: str = "ok", takes: int = 0, value: Any = None) -> Operation:
    return Operation(1, "w", f, None, TWO_SLOTS, outcome, value, None, None, at * SECOND,
                     None if outcome == "info" else (at + takes) * SECOND, 0, 1)


def reasons(*operations: Operation) -> list[str]:
    found = list(progress.check("w", operations, [Period("then", 10 * SECOND, 20 * SECOND)]))
    assert all(finding.verdict == "invalid" for finding in found)
    return [finding.reason for finding in found]


def test_only_answers_during_the_fault_count() -> None:
    assert reasons(call("read", 9), call("read", 19, takes=2)) == ["no operation succeeded then"]
    assert reasons(call("read", 9, takes=2)) == []


@pytest.mark.parametrize("outcome", ["fail", "info"])
def test_reads_do_not_hide_a_kind_of_call_that_is_stuck(outcome: str) -> None:
    calls = [call("read", 11), call("scan", 11, outcome, 5), call("scan", 16, outcome, 5)]
    assert reasons(*calls) == ["2 operations scan got no answer and none succeeded then"]
    assert reasons(*calls, call("scan", 12)) == []


def test_a_prompt_refusal_is_an_answer() -> None:
    assert reasons(call("read", 11), call("cas", 12, "fail"), call("cas", 13, "fail")) == []


def test_transactions_must_commit() -> None:
    calls = [call("txn-lists", 1), call("read", 11), call("txn-lists", 12, "fail")]
    assert reasons(*calls) == ["no transaction across slots committed then"]
    assert reasons(*calls, call("txn-lists", 13)) == []


@pytest.mark.parametrize("f, empty, full, reason", [
    ("lock", None, 7, "no lock was acquired then"),
    ("watch", {"responses": [{"events": []}]}, {"responses": [{"events": [["put"]]}]},
     "no watch delivered an event then")])
def test_an_empty_answer_is_no_progress(f: str, empty: Any, full: Any, reason: str) -> None:
    assert reasons(call(f, 1, value=full), call(f, 11, value=empty)) == [reason]
    assert reasons(call(f, 11, value=full)) == []

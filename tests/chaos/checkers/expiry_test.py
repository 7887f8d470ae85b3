"""Each way in which a key can expire wrongly, beside the nearest history that is right."""

import dataclasses

import pytest
from notation import history

from chaos import checkers

SHORT = 'A write-expiring k ["a",1] | ok'
LONG = 'A write-expiring k ["a",60000] | ok'
UNKNOWN = 'U write-expiring k ["a",1] | info'
THERE = 'B read k | ok "a"'
GONE = "B read k | ok"
STILL_THERE = 'B read-settled k 5000 | ok "a"'


def violations(*lines: str) -> list[str]:
    """Each event takes ten seconds here."""
    operations = [dataclasses.replace(each, begin=each.begin * 10_000,
                                      end=each.end and each.end * 10_000)
                  for each in history("\n".join(lines))]
    return [finding.reason.partition(":")[0] for finding in checkers.check("expiry", operations)
            if finding.verdict == "invalid"]


def test_a_key_lives_from_the_sending_of_its_write_to_the_answer_of_the_read() -> None:
    assert violations('A write-expiring k ["a",30000] | ok', GONE) == []
    assert violations('A write-expiring k ["a",30001] | ok', GONE) == ["early"]


@pytest.mark.parametrize("kind,lines", [
    ("early", [LONG, "A expire k 1 | ok false"]),
    ("early", [SHORT, "A expire k 60000 | ok true", GONE]),
    ("early", [SHORT, 'A write-expiring k ["b",60000] | ok', GONE]),
    ("early", [LONG, "A expire k 1 | fail", GONE]),
    ("early", ['U write-expiring k ["a",60000] | info', THERE, GONE]),
    ("lost", [SHORT, "A write k b | ok", GONE]),
    ("revived", [SHORT, GONE, THERE]),
    ("revived", [SHORT, GONE, "A expire k 1 | ok true"]),
    ("revived", [SHORT, "A expire k 1 | ok false", THERE]),
    ("revived", [UNKNOWN, THERE, GONE, THERE]),
    ("late", [SHORT, STILL_THERE]),
    ("late", [UNKNOWN, THERE, STILL_THERE]),
    ("late", [LONG, "A expire k 3000 | ok true", STILL_THERE]),
    ("old", [LONG, "A write k b | ok", THERE]),
    ("unwritten", ['A write-expiring k ["a",1] | fail', THERE]),
    ("unwritten", [THERE, SHORT, GONE]),
])
def test_a_violation_is_found(kind: str, lines: list[str]) -> None:
    assert violations(*lines) == [kind]


@pytest.mark.parametrize("lines", [
    [GONE, SHORT, THERE, THERE, GONE],
    [UNKNOWN, GONE, THERE],
    [UNKNOWN, STILL_THERE],
    [UNKNOWN, "A write k b | ok", GONE],
    [LONG, "U expire k 1 | info", GONE],
    [SHORT, "U expire k 60000 | info", GONE],
    [SHORT, "U expire k 60000 | info", STILL_THERE],
    [SHORT, "A expire k 3001 | ok true", STILL_THERE],
    [SHORT, "C read k |", GONE, 'C | ok "a"'],
    [SHORT, GONE, "A write k b | ok", "A expire k 1 | ok true"],
    ["A write k a |", GONE, "A | ok", STILL_THERE],
])
def test_what_delays_and_unknown_outcomes_explain_is_valid(lines: list[str]) -> None:
    assert violations(*lines) == []


@pytest.mark.parametrize("rest", [GONE, "A delete k | ok\nB read-settled k 5000 | ok"])
def test_a_key_without_a_last_read_or_with_a_strange_call_is_unknown(rest: str) -> None:
    finding, = checkers.check("expiry", history(f"{SHORT}\n{rest}"))
    assert finding.verdict == "unknown"

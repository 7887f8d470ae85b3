"""Each way in which a watch can go wrong, beside the nearest history that is right."""

import dataclasses
import json
import re

import pytest
from notation import history

from chaos import checkers
from chaos.checkers.watch import RETENTION_MS
from chaos.history import Operation

A1, A2, A3 = (f"A write {{s}}a a{version} | ok @{version}" for version in (1, 2, 3))
B2 = "B write {s}b b2 | ok @2"
OTHER_SLOT = "B write {t}a a2 | ok @2"
EXPIRING = 'A write-expiring {s}a ["a1",1] | ok @1'
BATCH = 'A batch s [["write","{s}a","a1"],["write","{s}b","b2"]] | ok'
ACROSS = 'A batch s [["write","{s}a","a2"],["write","{t}a","a1"]] | ok'
GONE = "R read {s}a | ok"
UNKNOWN_DELETE = "U delete {s}a | info"


def poll(*responses: str, f: str = "watch", who: str = "W", error: str = "", lag_ms: int = -1,
         **opening: object) -> str:
    """A response lists its events: a1 puts "a1" into {s}a at version 1, -a2 deletes and !a2 expires
    that key, and t:a1 is in another slot. The words "reset" and "unsynced" set its flags."""
    request = {"from": "{", "to": "", **opening} if opening else None
    told = {"responses": list(map(_response, responses)), "lag_ms": lag_ms if lag_ms >= 0 else None}
    return (f"{who} {f} - {json.dumps({'watcher': who, 'open': request})} | "
            + (f"fail {error}" if error else f"ok {json.dumps(told)}"))


def _response(text: str) -> dict[str, object]:
    events = [[{"": "PUT", "-": "DELETE", "!": "EXPIRE"}[sign], f"{{{tag or 's'}}}{name}",
               None if sign else name + version, int(at or version)]
              for sign, tag, name, version, at in re.findall(r"([-!]?)(?:(\w):)?(\w)(\d)@?(\d?)",
                                                             text)]
    return {"events": events, "synced": "unsynced" not in text, "reset": "reset" in text}


def settled(*responses: str, **more: object) -> str:
    return poll(*responses, f="watch-settled", **more)


def listing(*responses: str) -> str:
    return poll(*responses, initial_state=True)


def resumed(*responses: str, **more: object) -> str:
    return poll(*responses, cursor="c", **more)


START = poll("", initial_state=False)


def kinds(operations: list[Operation]) -> set[str]:
    findings = checkers.check("watch", operations)
    assert all(finding.events and finding.begin <= finding.end for finding in findings)
    return {finding.reason.partition(":")[0] for finding in findings
            if finding.verdict == "invalid"}


def violations(*lines: str) -> set[str]:
    return kinds(history("\n".join(lines)))


@pytest.mark.parametrize("kind,before,wrong,right", [
    ("missed", [START, A1, A2, A3], poll("a1 a3"), poll("a1 a2 a3")),
    ("missed", [START, A1, B2], poll("b2"), poll("a1")),
    ("missed", [START, A1, B2, poll("a1"), A3], resumed("a3"), resumed("b2 a3")),
    ("missed", [START, A1, OTHER_SLOT], settled("a1"), settled("t:a2 a1")),
    ("missed", [START, "A delete {s}a | ok @1", B2], poll("b2"), poll("-a1 b2")),
    ("missed", [A1, A2, A3, START], poll("a1 a3"), poll("a2 a3")),
    ("missed", [START, "U write {s}a a1 | info", 'R read {s}a | ok "a1" @1'], settled(),
     settled("a1")),
    ("missed", [START, poll("", who="V", initial_state=False), EXPIRING, poll("a1 !a2", who="V")],
     settled("a1"), settled("a1 !a2")),
    ("missed", [START, EXPIRING, GONE, A3], poll("a1 a3"), poll("a1 !a2 a3")),
    ("missed", [START, A1, UNKNOWN_DELETE, GONE], settled("a1"), settled("a1 -a2")),
    ("missed", [EXPIRING, listing("reset a1"), GONE], settled(), settled("!a2")),
    ("repeated", [START, A1, poll("a1"), A2], resumed("a1 a2"), resumed("a2")),
    ("repeated", [A1, listing("reset a1")], poll("a1"), poll("")),
    ("reordered", [START, A1, B2], poll("b2 a1"), poll("a1 b2")),
    ("reordered", [START, B2, "U write {s}a a1 | info"], poll("a1 b2"), poll("b2 a1@3")),
    ("invented", [START, A1], poll("a1 a2"), poll("a1")),
    ("invented", [START, A1], poll("a1@2"), poll("a1")),
    ("invented", [START, "A write {s}a a1 | fail"], poll("a1"), poll("")),
    ("invented", [START, "U write {s}a a1 | info"], poll("a1 a1@2"), poll("a1@2")),
    ("invented", [START, A1], poll("a1 -a2"), poll("a1")),
    ("invented", [START, A1, UNKNOWN_DELETE, A3], poll("a1 -a2 a3 -a4"), poll("a1 a3 -a4")),
    ("invented", [START, A1], poll("a1 !a2"), poll("a1")),
    ("invented", [START, EXPIRING, A2], poll("a1 a2 !a3"), poll("a1 a2")),
    ("invented", [poll("", to="{t"), A1, OTHER_SLOT], poll("a1 t:a2"), poll("a1")),
    ("invented", [A1], listing("reset a1 b2"), listing("reset a1")),
    ("version", [START, EXPIRING, ACROSS], poll("a1 !a3 a2"), poll("a1 !a2 a2@3")),
    ("version", [A1, A2], listing("reset a2 a1"), listing("reset a1 a2")),
    ("reordered", [START, ACROSS, "B write {s}b b3 | ok @3"], poll("b3 a2"), poll("a2 b3")),
    ("absent", [START, EXPIRING], poll("a1 !a2 !a3"), poll("a1 !a2")),
    ("torn", [START, BATCH], poll("a1", "b2"), poll("a1 b2")),
    ("torn", [START, OTHER_SLOT, BATCH], poll("a1 t:a2 b2"), poll("t:a2 a1 b2")),
    ("lag", [START, A1, GONE.replace("{s}", "{t}"), B2], poll("", lag_ms=3), poll("a1", lag_ms=3)),
    ("compacted", [START], resumed(error="OUT_OF_RANGE COMPACTED"), resumed(error="UNAVAILABLE")),
    ("compacted", [A1, listing("reset a1")], poll("reset a1"), poll("")),
    ("stuck", [START], settled(error="UNAVAILABLE"), settled()),
    ("stuck", [listing("reset unsynced")], settled(), settled("")),
])
def test_a_violation_is_found(kind: str, before: list[str], wrong: str, right: str) -> None:
    assert violations(*before, wrong) == {kind}
    assert violations(*before, right) == set()


@pytest.mark.parametrize("before,wrong,right,after", [
    ([A1, B2], "reset a1", "reset a1 b2", [A3, poll("a3")]),
    ([A1, A2], "reset a1", "reset a2", [A3, poll("a3")]),
    ([A1, "A delete {s}a | ok @2"], "reset a1", "reset", [A3, poll("a3")]),
    ([EXPIRING], "reset", "reset a1", ['R read {s}a | ok "a1" @1', settled()]),
])
def test_the_initial_state_must_be_true(before: list[str], wrong: str, right: str,
                                        after: list[str]) -> None:
    assert violations(*before, listing(wrong), *after) == {"state"}
    assert violations(*before, listing(right), *after) == set()


def test_a_deletion_across_slots_explains_a_key_that_is_not_listed() -> None:
    deletion = 'A batch s [["delete","{s}a",null],["delete","{t}a",null]] | ok'
    rest = ['A write-expiring {s}b ["b3",1] | ok @3', listing("reset b3"), settled("!b4")]
    operations = history("\n".join([A1, deletion, *rest]))
    operations[1] = dataclasses.replace(operations[1], versions=[2, None])
    assert kinds(operations) == set()
    assert violations(A1, *rest) == {"state"}


@pytest.mark.parametrize("lines", [
    [A1, START, A2, settled("a2")],
    [START, ACROSS, settled("t:a1", "a2")],
    [START, 'A write-expiring {s}b ["b1",1] | ok @1', ACROSS, settled("b1 !b3 a2 t:a1")],
    ["A write {s}a a1 |", START, "A | ok @1", settled()],
    [START, "U write {s}a a1 | info", B2, settled("b2")],
    [START, "U write {s}a a1 | info", B2, settled("b2 a1@3")],
    [START, A1, poll("", lag_ms=50), settled("a1")],
    [START, A1, poll(error="UNAVAILABLE"), listing("reset a1"), settled()],
    [A1, A2, listing("reset unsynced a1", "a2"), settled()],
    [A1, "A delete {s}a | ok @2", listing("reset unsynced", "-a2"), settled()],
    [A1, listing("reset unsynced a1"), "A delete {s}a | ok @2", poll("reset"), GONE, settled()],
    [EXPIRING, listing("reset"), A3, settled("a3")],
    [A1, UNKNOWN_DELETE, listing("reset"), A3, settled("a3")],
    [START, 'A write-expiring {s}b ["b0",1] | info', BATCH, settled("b0@1 a1@2 !b3 b2@4")],
])
def test_what_timing_and_unknown_outcomes_explain_is_valid(lines: list[str]) -> None:
    assert checkers.check("watch", history("\n".join(lines))) == []


@pytest.mark.parametrize("received,expected", [("a1 t:a2", {"compacted"}), ("a1", set())])
def test_a_cursor_may_be_compacted_once_one_of_its_slots_is_older_than_the_retention(
        received: str, expected: set[str]) -> None:
    start, *rest = history("\n".join([START, A1, OTHER_SLOT, poll(received),
                                      resumed(error="OUT_OF_RANGE COMPACTED")]))
    start = dataclasses.replace(start, begin=-RETENTION_MS * 1_000_000)
    assert kinds([start, *rest]) == expected


@pytest.mark.parametrize("last,expected", [
    (poll("a1 -t:a2", lag_ms=0), set()), (poll("a1", lag_ms=0), {"lag"}),
    (poll("a1 -t:a4"), {"invented"})])
def test_each_part_of_a_transaction_is_owed_with_the_version_of_its_answer(
        last: str, expected: set[str]) -> None:
    start, batch, *rest = history("\n".join([
        START, 'A batch s [["write","{s}a","a1"],["delete","{t}a",null]] | ok', poll(""), last]))
    assert kinds([start, dataclasses.replace(batch, versions=[1, 2]), *rest]) == expected


def test_a_watcher_that_nobody_waited_for_is_unknown() -> None:
    finding, = checkers.check("watch", history(f"{START}\n{A1}"))
    assert finding.verdict == "unknown"

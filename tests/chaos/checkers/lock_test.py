"""Each way in which a lock or lease can go wrong, beside the nearest history that is right."""

import dataclasses
import json

import pytest
from notation import history

from chaos.checkers import lock
from chaos.history import Operation

ENDED = "fail NOT_FOUND LEASE_NOT_FOUND"
REFUSED = "fail MISMATCH"
LONG = 600_000


def call(who: str, f: str, answer: str = "ok", **arguments: object) -> str:
    return f"{who} {f} {{j}}lock {json.dumps({'holder': who, **arguments})} | {answer}"


def holds(who: str, token: int, ttl_ms: int = 1000) -> str:
    return call(who, "grant", ttl_ms=ttl_ms) + "\n" + call(who, "lock", f"ok {token}")


def acquires(who: str, token: int, ttl_ms: int = 1000) -> str:
    return call(who, "acquire", f"ok {token}", ttl_ms=ttl_ms)


def writes(who: str, answer: str) -> str:
    return call(who, "fenced-write", answer, value="v")


def reads(holder: str = "", f: str = "read") -> str:
    return f"R {f} {{j}}lock 5000 | ok {holder}"


def operations(*lines: str) -> list[Operation]:
    """Each event takes ten seconds here."""
    return [dataclasses.replace(each, begin=each.begin * 10_000, end=each.end and each.end * 10_000)
            for each in history("\n".join(lines))]


def violations(*lines: str) -> set[str]:
    findings = list(lock.check(operations(*lines)))
    assert all(finding.verdict == "invalid" and finding.events for finding in findings)
    return {finding.reason.partition(":")[0] for finding in findings}


A, B = holds("A", 3), holds("B", 7)


@pytest.mark.parametrize("kind,before,wrong,right", [
    ("token", [A], holds("B", 3), B),
    ("token", [A], call("A", "lock", "ok 4"), call("A", "lock", "ok 3")),
    ("stale write", [A, B], writes("A", "ok @5"), writes("A", REFUSED)),
    ("stale write", [acquires("A", 3), B], writes("A", "ok @8"), writes("A", REFUSED)),
    ("stale write", [A, writes("A", ""), B], "A | ok @8", "A | ok @6"),
    ("stale write", [A, writes("A", "info"), B], "R read {j}data | ok v @8",
     "R read {j}data | ok v @6"),
    ("stale write", [A, writes("A", REFUSED)], "R read {j}data | ok v @4", "R read {j}data | ok"),
    ("stale write", [A, call("A", "revoke")], writes("A", "ok @4"), writes("A", REFUSED)),
    ("revived", [A, B], call("A", "renew"), call("A", "renew", ENDED)),
    ("revived", [A, reads()], call("A", "renew"), call("A", "renew", ENDED)),
    ("revived", [A, call("A", "revoke")], reads("A"), reads()),
    ("revived", [call("A", "grant", ttl_ms=1000), call("A", "renew", ENDED)],
     call("A", "lock", "ok 3"), call("A", "lock", ENDED)),
    ("unaware", [acquires("A", 3), B], call("A", "is-held", "ok true"),
     call("A", "is-held", "ok false")),
    ("early", [holds("A", 3, LONG)], B, call("B", "lock", "ok null")),
    ("early", [acquires("A", 3, LONG)], B, call("A", "release", "info") + "\n" + B),
    ("early", [acquires("A", 3, LONG), call("A", "abandon")], reads(), reads("A")),
    ("early", [holds("A", 3, LONG)], writes("A", REFUSED), writes("A", "ok @4")),
    ("early", [holds("A", 3, LONG)], call("A", "renew", ENDED),
     call("A", "renew", "fail UNAVAILABLE")),
    ("early", [holds("A", 3, LONG), call("A", "revoke", "fail UNAVAILABLE")], reads(), reads("A")),
    ("late", [A], reads("A", "read-settled"), reads("", "read-settled")),
    ("late", [A], call("A", "lease-settled", "ok true", settled_ms=5000),
     call("A", "lease-settled", "ok false", settled_ms=5000)),
    ("late", [acquires("A", 3)], call("A", "abandon") + "\n" + reads("A", "read-settled"),
     reads("A", "read-settled")),
    ("late", [call("A", "acquire", "fail UNAVAILABLE", ttl_ms=1000)], reads("A", "read-settled"),
     reads("A")),
])
def test_a_violation_is_found(kind: str, before: list[str], wrong: str, right: str) -> None:
    assert violations(*before, wrong) == {kind}
    assert violations(*before, right) == set()


def test_a_later_holder_must_get_a_higher_token() -> None:
    assert "token" in violations(B, A)
    assert violations(call("A", "lock", ""), B, "A | ok 3") == set()


def test_a_lease_lasts_from_the_sending_of_its_last_successful_renewal() -> None:
    assert violations(holds("A", 3, 30_000), call("A", "renew"), reads()) == set()
    assert violations(holds("A", 3, 30_001), call("A", "renew"), reads()) == {"early"}
    assert violations(holds("A", 3, 30_001), call("A", "renew", "info"), reads()) == set()


def test_the_library_may_give_up_after_nine_tenths_of_the_ttl() -> None:
    assert violations(acquires("A", 3, 33_333), reads()) == set()
    assert violations(acquires("A", 3, 33_334), reads()) == {"early"}


def test_a_lease_is_late_only_after_its_ttl_and_two_seconds_without_faults() -> None:
    assert violations(holds("A", 3, 3001), reads("A", "read-settled")) == set()
    assert violations(holds("A", 3, 3000), reads("A", "read-settled")) == {"late"}


def test_a_run_without_a_handover_or_a_refusal_is_void() -> None:
    def verdicts(*lines: str) -> list[str]:
        return [finding.verdict for finding in lock.check_coverage(operations(*lines))]

    assert verdicts(A, B) == verdicts(A, writes("A", REFUSED)) == ["void"]
    assert verdicts(A, B, writes("A", REFUSED)) == []

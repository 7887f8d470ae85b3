"""The arithmetic of the benchmark of watches, leases and locks."""

import json

from bench.suite import coordination


def round_with(ours: float, theirs: float) -> coordination.Round:
    return {name + store: {"per_s": per_s, "p50_ms": 1000 / per_s}
            for name in coordination.CASES for store, per_s in (("", ours), (" etcd", theirs))}


def test_each_ratio_is_the_median_of_the_rounds_and_above_one_if_flotilla_is_better() -> None:
    line = coordination.last_line([round_with(100, 50), round_with(200, 400), round_with(900, 300)])
    assert json.loads(line) == {"events_per_s_ratio": 2, "event_p50_ratio": 2, "renewals_ratio": 2,
                                "fanout_1000_ratio": 2, "lock_handovers_ratio": 2}


def test_idle_watches_must_meet_both_limits() -> None:
    assert "within" in coordination.idle_line("keys", 0.049, 99)
    assert "ABOVE" in coordination.idle_line("keys", 0.051, 99)
    assert "ABOVE" in coordination.idle_line("keys", 0.049, 101)

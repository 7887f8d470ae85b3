"""The arithmetic of the benchmark of transactions."""

import json

from bench.suite import txn


def rates(ours: float, *theirs: float) -> txn.Round:
    return {name: {"per_s": per_s}
            for name, per_s in zip(["txn2", *txn.ETCD_RATES], [ours, *theirs], strict=True)}


def test_the_ratio_is_to_the_best_connection_count_of_each_round() -> None:
    rounds = [rates(100, 50, 20, 10), rates(100, 10, 400, 20), rates(900, 10, 20, 300)]
    assert json.loads(txn.last_line(rounds)) == {"txn2_ratio": 2}


def whole_round(starved: int = 0) -> txn.Round:
    report = {"per_s": 500, "p50_ms": 3, "max_ms": 9, "slowest_share": 0.5, "attempts": 4,
              "baseline_p50_ms": 1, "starved_callers": starved}
    return {name: report for cases in txn.PARTS.values() for name in cases}


def test_a_starved_caller_counts_in_any_round() -> None:
    assert txn.most_starved([whole_round(), whole_round(1), whole_round()]) == 1
    assert txn.most_starved([whole_round(), rates(1, 1, 1, 1)]) == 0


def test_a_whole_run_ends_with_the_four_figures() -> None:
    assert txn.last_line([whole_round()]) == (
        '{"txn2_ratio":1.0,"txn2_p50_ms":3.0,"hot_per_s":500,"snapshot_pause_ms":3.0}')

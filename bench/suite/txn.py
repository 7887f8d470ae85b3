"""Transactions across shards beside etcd's, and snapshot reads. Usage: make bench-txn

ONLY=rate,rate-etcd,latency,hot,snapshot picks parts, and the last line then has only their figures.
LOAD_S= lengthens each load, for example for a profiler.

The last line is JSON, with medians of the rounds. docs/performance.md explains the figures.
"""

import dataclasses
import json
from collections.abc import Sequence

from bench.suite import machine, targets
from bench.suite.case import Case, Report
from bench.suite.measure import is_disturbed, measure, progress_line
from bench.suite.rounds import chosen, medians, print_spread, setting
from chaos.clusters import processes

QUIET_SECONDS_MAX = 10
PAIRS = Case(workload="txn2")
ONE_CALLER = dataclasses.replace(PAIRS, callers=1, connections=1, warm_up=0.5, seconds=2)
ETCD_RATES = {f"txn2 etcd, {count} conn.": dataclasses.replace(PAIRS.on_etcd(), connections=count)
              for count in (1, 4, 16)}
PARTS = {
    "rate": {"txn2": PAIRS},
    "rate-etcd": ETCD_RATES,
    "latency": {"one caller": ONE_CALLER, "one caller etcd": ONE_CALLER.on_etcd()},
    "hot": {"hot": Case(coordination="transfers", keys=10, seconds=10)},
    "snapshot": {"snapshot": Case(coordination="snapshots", seconds=5)},
}
# By figure: the case, and the field of its report.
FIGURES = {
    "txn2_per_s": ("txn2", "per_s"),
    "txn2_p50_ms": ("one caller", "p50_ms"),
    "txn2_p50_ms etcd": ("one caller etcd", "p50_ms"),
    "hot_per_s": ("hot", "per_s"),
    "hot_starved_callers": ("hot", "starved_callers"),
    "hot_slowest_share": ("hot", "slowest_share"),
    "hot_attempts": ("hot", "attempts"),
    "snapshot_pause_ms": ("snapshot", "p50_ms"),
    "snapshot_pause_ms worst": ("snapshot", "max_ms"),
    "snapshot_pause_ms baseline": ("snapshot", "baseline_p50_ms"),
}
LAST_LINE = ("txn2_ratio", "txn2_p50_ms", "hot_per_s", "snapshot_pause_ms")

Round = dict[str, Report]


def figures_of(reports: Round) -> dict[str, float]:
    figures = {name: reports[case][field] for name, (case, field) in FIGURES.items()
               if case in reports}
    if theirs := [reports[name]["per_s"] for name in ETCD_RATES if name in reports]:
        figures["txn2_per_s etcd"] = max(theirs)
        if "txn2_per_s" in figures:
            figures["txn2_ratio"] = figures["txn2_per_s"] / max(theirs)
    return figures


def last_line(rounds: Sequence[Round]) -> str:
    figures = medians([figures_of(reports) for reports in rounds])
    return json.dumps({name: figures[name] for name in LAST_LINE if name in figures},
                      separators=(",", ":"))


def most_starved(rounds: Sequence[Round]) -> int:
    """The most callers of the hot accounts that committed nothing, in any round."""
    return int(max(figures_of(reports).get("hot_starved_callers", 0) for reports in rounds))


def main() -> int:
    count, seconds_min = setting("ROUNDS", 3), setting("LOAD_S", 1)
    cases = {name: dataclasses.replace(case, seconds=max(case.seconds, seconds_min))
             for part in chosen(PARTS) for name, case in PARTS[part].items()}
    has_etcd = any(case.store == "etcd" for case in cases.values())
    beside = f" beside {targets.anchor_name()}" if has_etcd else ""
    print(f"Flotilla{beside} on {machine.describe()}. CPU: servers + client.", flush=True)
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    rounds: list[Round] = [{} for _ in range(count)]
    for number, reports in enumerate(rounds, start=1):
        for name, case in cases.items():
            reports[name] = measure(case)
            print(f"{number}/{count}", progress_line(name, reports[name]), flush=True)
    print_spread([figures_of(reports) for reports in rounds],
                 [is_disturbed(report) for reports in rounds for report in reports.values()])
    if starved := most_starved(rounds):
        print(f"FAILED: {starved} callers of the hot accounts committed nothing in a round.")
    print(last_line(rounds))
    return 1 if starved else 0


if __name__ == "__main__":
    processes.run_main(main)

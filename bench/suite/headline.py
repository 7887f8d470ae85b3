"""The figures of docs/performance.md, beside etcd in interleaved rounds. Usage: make bench

The last line is JSON. Each figure is the median of the rounds, and each ratio the median of the
rounds' own ratios. A ratio above 1 means that Flotilla is better.
"""

import dataclasses
import json
from collections.abc import Sequence

from bench.suite import machine, targets
from bench.suite.case import Case, Report, beside_etcd
from bench.suite.measure import is_disturbed, measure, progress_line
from bench.suite.rounds import medians, print_spread, setting
from chaos.clusters import processes

SHARDS_AS_IT_COMES = 16
QUIET_SECONDS_MAX = 60
PUT256 = Case(seconds=5)
PUT1024 = Case(callers=1024)
# etcd runs each of these right after Flotilla.
COMPARED = {
    "put1": Case(callers=1, seconds=2),
    "put5k": Case(rate=5000, seconds=4),
    "txn16": Case(workload="batch"),
    "get1": Case(workload="get", callers=1, filled=True, keys=10_000, seconds=2),
    "get256": Case(workload="get", filled=True),
    "ycsb_a": Case(workload="ycsb-a", filled=True),
    "failover": Case(callers=16, seconds=5, events=("kill",), may_fail=True),
    "put1024": PUT1024,
    "put256": PUT256,
}
ALONE = {
    "unary256": dataclasses.replace(PUT256, store="unary"),
    "threads256": dataclasses.replace(PUT256, style="threads"),
    "put256 1 shard": PUT256.with_shards(1),
    "put256 64 shards": PUT256.with_shards(64),
    "put1024 1 shard": PUT1024.with_shards(1),
    "put1024 64 shards": PUT1024.with_shards(64),
}

Round = dict[str, Report]


def cases() -> dict[str, Case]:
    return beside_etcd(COMPARED, " etcd") | ALONE


def _faster(reports: Round, name: str, than: str = "") -> float:
    return float(reports[name]["per_s"] / reports[than or f"{name} etcd"]["per_s"])


def _lower(reports: Round, name: str, figure: str) -> float:
    return float(reports[f"{name} etcd"][figure] / reports[name][figure])


def main_figures(reports: Round) -> dict[str, float]:
    put, get = reports["put256"], reports["get256"]
    return {
        "put256_per_s": put["per_s"],
        "put256_ratio": _faster(reports, "put256"),
        "put256_p99_ms": put["p99_ms"],
        "put256_p99_ratio": _lower(reports, "put256", "p99_ms"),
        "put5k_p99_ms": reports["put5k"]["p99_ms"],
        "put1_p50_ms": reports["put1"]["p50_ms"],
        "put1_p50_ratio": _lower(reports, "put1", "p50_ms"),
        "txn16_keys_ratio": _faster(reports, "txn16"),
        "get256_per_s": get["per_s"],
        "get256_ratio": _faster(reports, "get256"),
        "get256_p99_ratio": _lower(reports, "get256", "p99_ms"),
        "get1_p50_ms": reports["get1"]["p50_ms"],
        "unary_put256_ratio": _faster(reports, "unary256", than="put256 etcd"),
        "ycsb_a_ratio": _faster(reports, "ycsb_a"),
        "cpu_us_per_put": put["server_cpu_us"],
        "cpu_us_per_put_etcd": reports["put256 etcd"]["server_cpu_us"],
        "cpu_us_per_get": get["server_cpu_us"],
        "client_cpu_us_per_put": put["generator_cpu_us"],
        "fsyncs_per_put": put["syncs"],
        "bytes_written_per_put": put["bytes_written"],
        "put256_1shard_per_s": reports["put256 1 shard"]["per_s"],
        "put256_64shards_per_s": reports["put256 64 shards"]["per_s"],
        # Other shards answer while one has no leader, so the slowest put counts as a gap too.
        "failover_gap_ms": max(reports["failover"][name] for name in ("max_ms", "longest_gap_ms")),
        "failover_gap_ms_etcd": reports["failover etcd"]["longest_gap_ms"],
    }


def further_figures(reports: Round) -> dict[str, float]:
    return {
        "put1024_per_s": reports["put1024"]["per_s"],
        "put1024_ratio": _faster(reports, "put1024"),
        "put1024_16_shards_to_1": _faster(reports, "put1024", than="put1024 1 shard"),
        "put1024_64_shards_to_1": _faster(reports, "put1024 64 shards", than="put1024 1 shard"),
        "put5k_p99_ratio": _lower(reports, "put5k", "p99_ms"),
        "threads_put256_ratio": _faster(reports, "threads256", than="put256 etcd"),
        "fsyncs_per_put_etcd": reports["put256 etcd"]["syncs"],
        "bytes_written_per_put_etcd": reports["put256 etcd"]["bytes_written"],
    }


def last_line(anchor: str, rounds: Sequence[Round]) -> str:
    figures = medians([main_figures(reports) for reports in rounds])
    return json.dumps({"anchor": anchor, "rounds": len(rounds), "shards": SHARDS_AS_IT_COMES,
                       **figures}, separators=(",", ":"))


def main() -> None:
    count = setting("ROUNDS", 3)
    anchor = targets.anchor_name()
    print(f"Flotilla beside {anchor} on {machine.describe()}. CPU: servers + client.", flush=True)
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    rounds: list[Round] = [{} for _ in range(count)]
    for number, reports in enumerate(rounds, start=1):
        for name, case in cases().items():
            reports[name] = measure(case)
            print(f"{number}/{count}", progress_line(name, reports[name]), flush=True)
    print_spread([main_figures(reports) | further_figures(reports) for reports in rounds],
                 [is_disturbed(report) for reports in rounds for report in reports.values()])
    print(last_line(anchor, rounds))


if __name__ == "__main__":
    processes.run_main(main)

"""Every dimension, one run each. Usage: make bench-full [ONLY=shards,ycsb] [REPORTS=folder]

Each result is saved as it comes, so an interrupted run goes on where it was. A result of other
programs or of another case is measured again.
"""

import hashlib
import json
import os
import pathlib
import statistics

from bench.suite import machine, picture, rounds
from bench.suite.case import Case, Report, beside_etcd
from bench.suite.measure import is_disturbed, measure, progress_line
from chaos.clusters import processes
from chaos.clusters.node import PROGRAMS
from chaos.clusters.python_api import SOURCE

# A node as it comes has 16 MiB of memtables and a block cache of 64 MiB.
CACHE_BYTES = 80 << 20
LARGE_VALUE_BYTES = 1024
PICTURE_FROM_SECONDS = 30
COLUMNS = {"per_s": "calls/s", "p50_ms": "p50 ms", "p99_ms": "p99 ms", "p999_ms": "p99.9 ms",
           "server_cpu_us": "server CPU us", "generator_cpu_us": "client CPU us",
           "failures": "failed", "memory_mib": "MiB a node"}
GROUPS = {
    "callers": beside_etcd({str(4**n): Case(callers=4**n) for n in range(7)}),
    "values": beside_etcd({str(16**n): Case(value_bytes=16**n) for n in range(1, 5)}),
    "shards": {str(4**n): Case(callers=1024).with_shards(4**n) for n in range(5)},
    "nodes": beside_etcd({str(n): Case(nodes=n) for n in (3, 5, 7)}),
    "ycsb": beside_etcd({mix: Case(workload=f"ycsb-{mix}", filled=True) for mix in "abcdef"}),
    "scans": beside_etcd({str(n): Case(workload="scan", callers=n, filled=True) for n in (1, 64)}),
    "overload": {f"{rate}-{mib}MiB": Case(rate=rate, pending_bytes=mib << 20, warm_up=2, seconds=6,
                                          may_fail=True)
                 for mib in (256, 4) for rate in (50_000, 100_000, 200_000, 400_000)},
    "growth": {"reshard": Case(nodes=4, keys=2_000_000, seconds=60,
                               events=("split", "move", "split", "move"))},
    "large": {"ycsb-a": Case(workload="ycsb-a", filled=True, value_bytes=LARGE_VALUE_BYTES,
                             keys=10 * CACHE_BYTES // LARGE_VALUE_BYTES, seconds=600)},
}


class Results:
    """A folder with one JSON file for each case."""

    def __init__(self, folder: pathlib.Path, build: str) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._folder, self._build = folder, build

    def find(self, name: str, case: Case) -> Report | None:
        try:
            saved: Report = json.loads((self._folder / f"{name}.json").read_bytes())
        except (FileNotFoundError, ValueError):
            return None
        return saved if saved.get("measured") == [self._build, repr(case)] else None

    def save(self, name: str, case: Case, report: Report) -> None:
        text = json.dumps({**report, "measured": [self._build, repr(case)]})
        (self._folder / f"{name}.json").write_text(text, encoding="utf-8")


def slowest_second(report: Report) -> float:
    """The slowest second's throughput, as a share of the median second's."""
    rates: list[float] = [second["per_s"] for second in report["seconds"]]
    return min(rates) / max(1.0, statistics.median(rates))


def _table(reports: dict[str, Report]) -> str:
    rows = [["case", *COLUMNS.values(), "slowest second", "quiet"], ["---"] * (len(COLUMNS) + 3)]
    for name, report in reports.items():
        rows.append([name, *(f"{report[column]:,.1f}" for column in COLUMNS),
                     f"{slowest_second(report):.0%}", "no" if is_disturbed(report) else "yes"])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _write_page(folder: pathlib.Path, reports: dict[str, Report]) -> None:
    parts = [f"# Flotilla on {machine.describe()}", _table(reports)]
    for name, report in reports.items():
        if len(report["seconds"]) >= PICTURE_FROM_SECONDS:
            (folder / f"{name}.svg").write_text(picture.over_time(name, report), encoding="utf-8")
            parts.append(f"![{name}: throughput and p99 over time]({name}.svg)")
    (folder / "README.md").write_text("\n\n".join(parts) + "\n", encoding="utf-8")


def main() -> None:
    chosen = rounds.chosen(GROUPS)
    folder = pathlib.Path(os.environ.get("REPORTS") or SOURCE / "build" / "bench-full")
    programs = b"".join((PROGRAMS / name).read_bytes() for name in ("flotillad", "load_generator"))
    results = Results(folder, hashlib.sha256(programs).hexdigest())
    reports = {}
    for group, cases in GROUPS.items():
        for label, case in cases.items():
            name = f"{group}-{label}"
            report = results.find(name, case)
            if report is None and group in chosen:
                if case.seconds >= PICTURE_FROM_SECONDS:
                    print(f"{name} runs for {case.seconds:.0f} s", flush=True)
                report = measure(case)
                results.save(name, case, report)
            if report is not None:
                reports[name] = report
                print(progress_line(name, report), flush=True)
    _write_page(folder, reports)
    print(f"The table and the pictures: {folder / 'README.md'}")


if __name__ == "__main__":
    processes.run_main(main)

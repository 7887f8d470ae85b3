"""What the runs of `make bench-real` amount to: its table, its picture and its last line.

A ratio is the median of the rounds' own ratios, and above 1 when Flotilla is better.
"""

import json
import operator
import statistics
from collections.abc import Callable, Iterator

from bench.suite import picture
from bench.suite.case import Report
from bench.suite.full import slowest_second
from bench.suite.rounds import medians

# The reports of each load in the order of their runs. Those of etcd are under "NAME etcd".
Runs = dict[str, list[Report]]

NODES = 3
KEY_BYTES = 16
# Of four minutes, these are the first 10 seconds and the last 30.
FIRST_PART, LAST_PART = 24, 8
LAST_LINE = ("ttl_present_share", "put_ttl_share", "get_3m_ratio", "put_16k_ratio",
             "put_16callers_ratio", "put5k_cores", "put5k_p99_ratio", "scan1_ratio", "sustained_gb",
             "sustained_last_share", "sustained_slowest_second", "write_amplification",
             "large_shard_slowest_second", "put_256shards_share", "scan_128shards_ratio",
             "idle_256shards_percent", "queue_aged_cost", "multi_hot_share", "script_hot_share",
             "put_16procs_ratio", "get_32procs_ratio", "get_32procs_echo_share", "go_put_ratio",
             "overload_share", "overload_recovery_s", "overload_locks_lost",
             "cold_reads_in_flight", "cold_writes_in_flight", "cached_beside_cold",
             "scaleout_put", "scaleout_get", "grown_share", "growth_failures")
# The loads whose rates are compared, with their labels in the picture.
RATES = {
    "put256": "puts, 256 callers",
    "unary256": "puts, 256 callers, unary gRPC",
    "go_put": "puts, 256 goroutines",
    "put_16callers": "puts, 16 callers",
    "put_json": "puts of 1 KiB of JSON, 256 callers",
    "put_16k": "puts of 16 KiB, 64 callers",
    "scan1": "scans, one caller",
    "scan_128shards": "YCSB E on 128 shards, 16 callers",
    "put_256shards": "puts on 256 shards, 256 callers",
    "put_16procs": "puts, 16 processes of 16 callers",
    "get_32procs": "gets, 32 processes of one caller",
    "get_32procs_sync": "gets, 32 processes of one blocking thread",
    "put_3m": "puts on {keys:,} keys, 256 callers",
    "get_3m": "gets on {keys:,} keys, 256 callers",
}
# etcd has only unary calls, so one run of it serves both of Flotilla's clients.
SHARED_ANCHORS = {"unary256": "put256", "get_32procs_sync": "get_32procs"}
# By figure: a load, and the one whose rate it is a share of.
SHARES = {
    "put_256shards_share": ("put_256shards", "put_16shards"),
    "multi_hot_share": ("multi_hot", "multi_hot one slot"),
    "script_hot_share": ("script_hot", "script_hot one slot"),
    "get_32procs_echo_share": ("get_32procs", "get_32procs echo"),
    "scaleout_put": ("put on 12 nodes", "put on 3 nodes"),
    "scaleout_get": ("get on 12 nodes", "get on 3 nodes"),
    "grown_share": ("put on 3 + 9 nodes", "put on 12 nodes"),
}


def cores(report: Report) -> float:
    return float(report["server_cpu_us"] * report["per_s"] / 1e6)


COLUMNS: dict[str, Callable[[Report], float]] = {
    "calls/s": operator.itemgetter("per_s"),
    "p50 ms": operator.itemgetter("p50_ms"),
    "p99 ms": operator.itemgetter("p99_ms"),
    "max ms": operator.itemgetter("max_ms"),
    "server us": operator.itemgetter("server_cpu_us"),
    "client us": operator.itemgetter("generator_cpu_us"),
    "cores": cores,
    "written B": operator.itemgetter("bytes_written"),
    "peak MiB": operator.itemgetter("memory_mib"),
}


def figures(runs: Runs) -> dict[str, float]:
    """Only those whose loads were run."""
    found = {f"{name}_ratio": _ratio(runs[name], runs[f"{SHARED_ANCHORS.get(name, name)} etcd"])
             for name in RATES if name in runs}
    if "put5k" in runs:
        found["put5k_cores"] = statistics.median(map(cores, runs["put5k"]))
        found["put5k_p99_ratio"] = _ratio(runs["put5k etcd"], runs["put5k"], "p99_ms")
    if "no_ttl" in runs:
        # A compaction slows a different run on each cluster, and a median would drop those runs.
        rates = {name: statistics.fmean(report["per_s"] for report in runs[name])
                 for name in ("no_ttl", "ttl_present", "put_ttl")}
        found["ttl_present_share"] = rates["ttl_present"] / rates["no_ttl"]
        found["put_ttl_share"] = rates["put_ttl"] / rates["no_ttl"]
    if "sustained" in runs:
        found |= _sustained(runs["sustained"][0])
    found |= {figure: _ratio(runs[part], runs[whole])
              for figure, (part, whole) in SHARES.items() if part in runs}
    for report in runs.get("idle_256shards", ()):
        found["idle_256shards_percent"] = report["percent"]
    for report in runs.get("queue", ()):
        found["queue_aged_cost"] = report["last_us"] / report["first_us"]
    for report in runs.get("overload", ()):
        found |= {f"overload_{name}": report[name]
                  for name in ("share", "recovery_s", "locks_lost")}
    if grown := runs.get("put on 3 + 9 nodes"):
        found["growth_failures"] = sum(report["growth_failures"] for report in grown)
    if "cold" in runs:
        found |= {name: statistics.median(report[name] for report in runs["cold"]) for name in (
            "cold_reads_in_flight", "cold_writes_in_flight", "cached_beside_cold")}
    for report in runs.get("large_shard", ()):
        slowest = min(second["per_s"] for second in report["seconds"] or [report])
        found["large_shard_slowest_second"] = slowest / report["per_s"]
    return medians([found])


def last_line(anchor: str, runs: Runs) -> str:
    """A figure whose load was left out is null."""
    found = figures(runs)
    return json.dumps({"anchor": anchor, **{name: found.get(name) for name in LAST_LINE}},
                      separators=(",", ":"))


def table(runs: Runs) -> Iterator[str]:
    yield ("Medians of the runs. CPU (us) and bytes written are per call. Server CPU, cores and "
           "bytes\nare of all nodes together, and memory is of the largest node.\n")
    yield f"{'':20}" + "".join(f"{title:>10}" for title in COLUMNS)
    for name, reports in runs.items():
        # The load generator has not measured the others.
        if "generator_cpu_us" not in reports[0]:
            continue
        row = medians([{title: column(report) for title, column in COLUMNS.items()}
                       for report in reports])
        yield f"{name:20}" + "".join(f"{value:>10,}" for value in row.values())
    yield ""
    for name, value in figures(runs).items():
        yield f"{name:30}{value:>10,}"


def beside_etcd(anchor: str, machine: str, runs: Runs) -> str | None:
    """The picture, unless no load was compared."""
    found = figures(runs)
    bars = {label.format(**runs[name][0]["case"]): found[f"{name}_ratio"]
            for name, label in RATES.items() if name in runs}
    if "put5k" in runs:
        bars["p99 latency at 5,000 puts a second"] = found["put5k_p99_ratio"]
    if not bars:
        return None
    return picture.factors(f"Flotilla's speed as a multiple of {anchor}'s",
                           f"Three nodes with fsync and default settings on {machine}",
                           "etcd", bars)


def scale_out(machine: str, runs: Runs) -> str | None:
    """The picture of throughput over nodes, unless those loads were left out."""
    bars = {f"{load}s on {nodes} nodes": _ratio(runs[name], runs[f"{load} on 3 nodes"])
            for load in ("put", "get") for nodes in ("6", "12", "3 + 9")
            if (name := f"{load} on {nodes} nodes") in runs}
    if not bars:
        return None
    return picture.factors("Throughput as a multiple of three nodes'",
                           f"Each node has a tenth of a core of {machine}", "3 nodes", bars)


def _ratio(above: list[Report], below: list[Report], figure: str = "per_s") -> float:
    return float(statistics.median(one[figure] / other[figure]
                                   for one, other in zip(above, below, strict=True)))


def _sustained(report: Report) -> dict[str, float]:
    rates = [second["per_s"] for second in report["seconds"]]
    first = statistics.fmean(rates[:max(1, len(rates) // FIRST_PART)])
    last = statistics.fmean(rates[-max(1, len(rates) // LAST_PART):])
    row_bytes = KEY_BYTES + report["case"]["value_bytes"]
    return {
        "sustained_gb": report["started"] * row_bytes / 1e9,
        "sustained_first_per_s": first,
        "sustained_last_per_s": last,
        "sustained_last_share": last / max(1.0, first),
        "sustained_slowest_second": slowest_second(report),
        "write_amplification": report["bytes_written"] / NODES / row_bytes,
    }

"""Watches, leases and locks beside etcd, in interleaved rounds. Usage: make bench-coordination

The last line is JSON. Each ratio is the median of the rounds' own ratios. A ratio above 1 means
that Flotilla is better.
"""

import dataclasses
import json
import time
from collections.abc import Sequence

from bench.suite import machine, targets
from bench.suite.case import Case, Report, beside_etcd
from bench.suite.measure import is_disturbed, measure, measure_on, progress_line
from bench.suite.rounds import medians, print_spread, setting
from chaos.clusters import processes

QUIET_SECONDS_MAX = 10
SHORT = Case(warm_up=0.5, seconds=2)
FAN_OUT = dataclasses.replace(SHORT, coordination="watch", callers=1, keys=1, watchers=1000,
                              connections=1)
RENEWALS = dataclasses.replace(SHORT, coordination="renew", connections=1)
# `connections` is the best for etcd out of 1, 4 and 16.
CASES = {
    "events": dataclasses.replace(SHORT, coordination="watch", share_streams=True),
    "event": dataclasses.replace(SHORT, coordination="watch-each", callers=1, seconds=1,
                                 share_streams=True),
    "fanout_1000": FAN_OUT,
    "fanout_shared": dataclasses.replace(FAN_OUT, share_streams=True, seconds=1),
    "fanout_each": dataclasses.replace(FAN_OUT, coordination="watch-each", seconds=1,
                                       connections=4),
    "fanout_each_shared": dataclasses.replace(FAN_OUT, coordination="watch-each", seconds=1,
                                              share_streams=True, connections=16),
    "renewals": dataclasses.replace(RENEWALS, keys=10_000, callers=10_000),
    "renewals_256": dataclasses.replace(RENEWALS, keys=256, seconds=1),
    "lock_handovers": dataclasses.replace(SHORT, coordination="lock", callers=8),
}
LAST_LINE = ("events_per_s_ratio", "event_p50_ratio", "fanout_1000_ratio", "renewals_ratio",
             "lock_handovers_ratio")
# The measured time spans one progress response of every watch.
IDLE = Case(coordination="idle-keys", watchers=10_000, seconds=10, share_streams=True)
IDLE_CORES_MAX = 0.05
IDLE_MIB_MAX = 100
BASELINE_SECONDS = 3

Round = dict[str, Report]


def figures_of(reports: Round) -> dict[str, float]:
    figures: dict[str, float] = {}
    for name in CASES:
        ours, theirs = reports[name], reports[f"{name} etcd"]
        if name == "event":
            figures |= {"event_p50_ms": ours["p50_ms"], "event_p50_ms etcd": theirs["p50_ms"],
                        "event_p50_ratio": theirs["p50_ms"] / ours["p50_ms"]}
            continue
        ratio = "events_per_s_ratio" if name == "events" else f"{name}_ratio"
        figures |= {f"{name}_per_s": ours["per_s"], f"{name}_per_s etcd": theirs["per_s"],
                    ratio: ours["per_s"] / theirs["per_s"]}
    return figures


def last_line(rounds: Sequence[Round]) -> str:
    figures = medians([figures_of(reports) for reports in rounds])
    return json.dumps({name: figures[name] for name in LAST_LINE}, separators=(",", ":"))


def cost_of_idle_watches(case: Case) -> tuple[float, float]:
    """Returns the cores and MiB that they add to their node. The memory is that of the peak."""
    with targets.fresh(case) as target:
        node, = target.pids = target.pids[:1]
        machine.wait_until_quiet(QUIET_SECONDS_MAX)
        cpu_before = processes.cpu_seconds(node)
        time.sleep(BASELINE_SECONDS)
        cores_before = (processes.cpu_seconds(node) - cpu_before) / BASELINE_SECONDS
        mib_before = processes.memory_bytes(node) / 2**20
        report = measure_on(target, case, 0)
    cores = report["server_cpu_us"] * report["per_s"] / 1e6
    return cores - cores_before, report["memory_mib"] - mib_before


def idle_line(what: str, cores: float, mib: float) -> str:
    verdict = "within" if cores < IDLE_CORES_MAX and mib < IDLE_MIB_MAX else "ABOVE"
    return (f"{IDLE.watchers:,} idle watches of {what} cost their node {cores:.1%} of a core and "
            f"{mib:.0f} MiB: {verdict} the limit of {IDLE_CORES_MAX:.0%} and {IDLE_MIB_MAX} MiB.")


def print_idle_watches() -> None:
    """The limits apply to watches on one stream. A stream for each adds gRPC's own memory."""
    for what in ("keys", "prefixes"):
        case = dataclasses.replace(IDLE, coordination=f"idle-{what}")
        print(idle_line(what, *cost_of_idle_watches(case)), flush=True)
        cores, mib = cost_of_idle_watches(dataclasses.replace(case, share_streams=False))
        print(f"  With a stream for each instead of the C++ client's one: {cores:.1%} of a core "
              f"and {mib:.0f} MiB.", flush=True)


def main() -> None:
    count = setting("ROUNDS", 3)
    print(f"Flotilla beside {targets.anchor_name()} on {machine.describe()}. "
          "CPU: servers + client.", flush=True)
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    rounds: list[Round] = [{} for _ in range(count)]
    for number, reports in enumerate(rounds, start=1):
        for name, case in beside_etcd(CASES, " etcd").items():
            reports[name] = measure(case)
            print(f"{number}/{count}", progress_line(name, reports[name]), flush=True)
    print_spread([figures_of(reports) for reports in rounds],
                 [is_disturbed(report) for reports in rounds for report in reports.values()])
    print_idle_watches()
    print(last_line(rounds))


if __name__ == "__main__":
    processes.run_main(main)

"""Large data, many shards and processes, TTLs and long runs, beside etcd where it can take part.

Usage: make bench-real [ONLY=growth,ttl] [ROUNDS=3] [SCALE=0.05]
The last line is JSON. real_figures.py defines its figures, and docs/performance.md the method.
"""

import contextlib
import dataclasses
import functools
import json
import math
import os
import shutil
import signal
import time
from collections.abc import Callable, Mapping

from bench.suite import (cgroup, cold, go_load, growth, machine, overload, picture, real_figures,
                         scale_out, targets)
from bench.suite.case import Case, Report, beside_etcd
from bench.suite.measure import is_disturbed, measure_on, progress_line
from bench.suite.rounds import chosen, quietness, setting
from chaos.clusters import processes
from chaos.clusters.local_cluster import temporary_parent
from chaos.clusters.python_api import SOURCE

OUT = SOURCE / "out" / "bench-real"
ROUNDS = 3
MINUTES_MAX = 75
SETTLE_SECONDS_MAX = 8
# etcd's limit for a transaction. One key at a time, it needs minutes for the large fill.
ETCD_FILL_BATCH = 128
# It outlasts the benchmark, so that all clusters keep the same keys.
TTL_SECONDS = 24 * 3600

LARGE = Case(keys=3_000_000, seconds=5)
# These lie beyond the keys of LARGE, whose puts would remove their TTLs. They reach every shard.
KEYS_WITH_TTL = Case(first_key=LARGE.keys, keys=1000, ttl=TTL_SECONDS).fill()
SUSTAINED = Case(workload="insert", value_bytes=1024, seconds=240)
ONE_SHARD = ("--shards=1", "--split-size=0", "--split-load=0")
# These are 8 GB.
LARGE_SHARD = Case(flags=ONE_SHARD, workload="insert", value_bytes=2500, operations=3_200_000)
LONE_GETS = Case(workload="get", processes=32, callers=1, filled=True)
IDLE = Case(warm_up=3, seconds=6).with_shards(256)
OVERLOAD = Case(seconds=20)
QUEUED_JOBS = 1_000_000
# Each run of these gets a new cluster.
SHORT = {
    "put256": beside_etcd({"put256": Case()}, " etcd") | {"unary256": Case(store="unary")},
    **{name: beside_etcd({name: case}, " etcd") for name, case in {
        "put_16callers": Case(callers=16),
        "put_json": Case(values="json", value_bytes=1024),
        "put_16k": Case(callers=64, value_bytes=16 << 10, seconds=6),
        "put5k": Case(rate=5000, seconds=5),
        "scan1": Case(workload="scan", callers=1, filled=True, seconds=2),
        "scan_128shards": Case(workload="ycsb-e", callers=16, filled=True).with_shards(128),
        "put_16procs": Case(processes=16, callers=16),
    }.items()},
    "get_32procs": beside_etcd({"get_32procs": LONE_GETS}, " etcd") | {
        "get_32procs echo": dataclasses.replace(LONE_GETS, store="echo", filled=False),
        "get_32procs_sync": dataclasses.replace(LONE_GETS, style="threads")},
    "put_256shards": {"put_16shards": Case(),
                      **beside_etcd({"put_256shards": Case().with_shards(256)}, " etcd")},
}
# Free space that a group needs: the logs of one cluster, and its data at SCALE=1. The long run has
# room for 50,000 puts a second.
LOG_GB = 4
DATA_GB = {"large": 14, "ttl": 16, "sustained": 46, "large_shard": 34}


class Runner:
    """Runs loads at one scale, shows them, and keeps their reports."""

    def __init__(self, rounds: int, scale: float) -> None:
        self.rounds, self._scale = rounds, scale
        self.runs: real_figures.Runs = {}
        self._begun = time.monotonic()

    def say(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self._begun), 60)
        print(f"{minutes:2}:{seconds:02} {text}", flush=True)

    def scaled(self, case: Case) -> Case:
        """A trial still has keys in every shard, and runs for whole seconds."""
        return dataclasses.replace(case, keys=max(1000, round(case.keys * self._scale)),
                                   seconds=math.ceil(case.seconds * self._scale),
                                   operations=math.ceil(case.operations * self._scale))

    def fill(self, target: targets.Target, case: Case) -> None:
        batch = ETCD_FILL_BATCH if case.store == "etcd" else 1
        measure_on(target, dataclasses.replace(self.scaled(case), fill_batch=batch).fill(), 0)

    def filled(self, stack: contextlib.ExitStack,
               cases: Mapping[str, Case]) -> dict[str, targets.Target]:
        """A cluster for each case, which holds its keys and runs until `stack` is closed."""
        clusters = {}
        for name, case in cases.items():
            self.say(f"{name}: writing {self.scaled(case).keys:,} keys")
            clusters[name] = stack.enter_context(targets.fresh(case))
            self.fill(clusters[name], case)
        return clusters

    def run(self, name: str, target: targets.Target, case: Case) -> None:
        reports = self.runs.setdefault(name, [])
        # With the keys of an earlier run, a run would find them in the caches.
        case = dataclasses.replace(self.scaled(case), seed=case.seed + len(reports))
        report = measure_on(target, case, SETTLE_SECONDS_MAX)
        reports.append({**report, "case": dataclasses.asdict(case)})
        self.say(progress_line(f"{name} #{len(reports)}", report))


def _short(cases: Mapping[str, Case], runner: Runner) -> None:
    for _ in range(runner.rounds):
        for name, case in cases.items():
            with targets.fresh(case) as target:
                if case.filled:
                    runner.fill(target, case)
                runner.run(name, target, case)


def _go(runner: Runner) -> None:
    if go_load.build():
        _short(beside_etcd({"go_put": Case(in_go=True)}, " etcd"), runner)
    else:
        runner.say("go: skipped, because Go is not installed")


def _large(runner: Runner) -> None:
    """The gets follow random puts, because a fill in key order leaves tables that never overlap."""
    gets = dataclasses.replace(LARGE, workload="get", seed=runner.rounds)
    with contextlib.ExitStack() as stack:
        clusters = runner.filled(stack, {"flotilla": LARGE, "etcd": LARGE.on_etcd()})
        for _ in range(runner.rounds):
            for name, case in beside_etcd({"put_3m": LARGE, "get_3m": gets}, " etcd").items():
                runner.run(name, clusters[case.store], case)


def _ttl(runner: Runner) -> None:
    """Each load has a cluster of its own, so that it inherits no other's compactions or TTLs.

    Only one cluster runs at a time, because one that waits goes on flushing and compacting.
    """
    plain = dataclasses.replace(LARGE, seconds=4)
    cases = {"no_ttl": plain, "ttl_present": plain,
             "put_ttl": dataclasses.replace(plain, ttl=TTL_SECONDS)}
    for name, case in cases.items():
        with contextlib.ExitStack() as stack:
            cluster = runner.filled(stack, {name: case})[name]
            if name == "ttl_present":
                runner.fill(cluster, KEYS_WITH_TTL)
            for _ in range(2 * runner.rounds):
                runner.run(name, cluster, case)


def _sustained(runner: Runner) -> None:
    runner.say(f"sustained: writing new keys for {runner.scaled(SUSTAINED).seconds} s")
    with targets.fresh(SUSTAINED) as target:
        runner.run("sustained", target, SUSTAINED)


def _large_shard(runner: Runner) -> None:
    runner.say(f"large_shard: writing {runner.scaled(LARGE_SHARD).operations:,} keys")
    with targets.fresh(LARGE_SHARD) as target:
        runner.run("large_shard", target, LARGE_SHARD)


def _idle(runner: Runner) -> None:
    runner.runs["idle_256shards"] = [growth.idle(runner.scaled(IDLE))]


def _busy_keys(runner: Runner) -> None:
    for _ in range(runner.rounds):
        for name, report in growth.busy_keys(runner.scaled(Case(seconds=2)).seconds):
            runner.runs.setdefault(name, []).append(report)
            runner.say(f"{name:24} {report['per_s']:8.0f}/s  CPU {report['server_cpu_us']:6.1f} us")


def _queue(runner: Runner) -> None:
    jobs = runner.scaled(Case(keys=QUEUED_JOBS)).keys
    runner.runs["queue"] = [growth.aged_queue(jobs, runner.say)]


def _overload(runner: Runner) -> None:
    runner.runs["overload"] = [overload.run(runner.scaled(OVERLOAD), runner.say)]


def _cold(runner: Runner) -> None:
    runner.runs["cold"] = cold.run(runner.scaled(cold.DATA), runner.rounds, runner.say)


def _scale_out(runner: Runner) -> None:
    if not cgroup.can_limit_cpu():
        runner.say("scaleout: skipped, because it needs root and the cpu controller of cgroups")
        return
    for _ in range(runner.rounds):
        for name, report in scale_out.run(runner.scaled(scale_out.PUTS), runner.say):
            runner.runs.setdefault(name, []).append(report)
            runner.say(progress_line(name, report))


GROUPS: dict[str, Callable[[Runner], None]] = {
    **{name: functools.partial(_short, cases) for name, cases in SHORT.items()},
    "go": _go, "large": _large, "ttl": _ttl, "sustained": _sustained,
    "idle": _idle, "busy_keys": _busy_keys, "queue": _queue, "large_shard": _large_shard,
    "overload": _overload, "cold": _cold, "scaleout": _scale_out,
}
# ONLY=growth stands for these.
GROWTH = ("scan1", "scan_128shards", "put_16procs", "get_32procs", "put_256shards", "idle",
          "busy_keys", "queue", "large_shard")


def chosen_groups() -> list[str]:
    names = chosen([*GROUPS, "growth"])
    return [name for name in GROUPS if name in names or ("growth" in names and name in GROWTH)]


def scale_setting() -> float:
    text = os.environ.get("SCALE") or "1"
    with contextlib.suppress(ValueError):
        if 0 < float(text) <= 1:
            return float(text)
    raise RuntimeError(f"SCALE must be above 0 and at most 1, not {text!r}")


def require_space(groups: list[str], scale: float) -> None:
    require_free(LOG_GB + scale * max(DATA_GB.get(group, 0) for group in groups),
                 "TMPDIR, ONLY or SCALE")


def require_free(needed: float, settings: str) -> None:
    """`needed` is in GB."""
    free = shutil.disk_usage(temporary_parent()).free / 1e9
    if free < needed:
        raise RuntimeError(f"this run needs {needed:.0f} GB in {temporary_parent()}, which has "
                           f"{free:.0f} GB free. Set {settings}.")


def give_up_after(minutes: int, advice: str) -> None:
    def give_up(*_: object) -> None:
        raise RuntimeError(f"not finished after {minutes} minutes; {advice}")

    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(60 * minutes)


def _save(conditions: Report, runs: real_figures.Runs) -> None:
    """Replaces all files, so that no picture of an earlier run stays beside these results."""
    results = {**conditions, "figures": real_figures.figures(runs), "runs": runs}
    files = {
        "results.json": json.dumps(results, indent=1) + "\n",
        "beside-etcd.svg": real_figures.beside_etcd(conditions["anchor"], conditions["machine"],
                                                    runs),
        "scale-out.svg": real_figures.scale_out(conditions["machine"], runs),
        "sustained.svg": (picture.over_time("new keys of 1 KiB", runs["sustained"][0])
                          if "sustained" in runs else None),
    }
    OUT.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        if text:
            (OUT / name).write_text(text, encoding="utf-8")
        else:
            (OUT / name).unlink(missing_ok=True)


def main() -> None:
    groups, rounds, scale = chosen_groups(), setting("ROUNDS", ROUNDS), scale_setting()
    require_space(groups, scale)
    anchor = targets.anchor_name()
    conditions = {"anchor": anchor, "machine": machine.describe(), "rounds": rounds, "scale": scale}
    print(f"Flotilla beside {anchor} on {machine.describe()}. CPU: servers + client.", flush=True)
    give_up_after(MINUTES_MAX * max(rounds, ROUNDS) // ROUNDS, "ONLY selects fewer loads")
    runner = Runner(rounds, scale)
    for number, group in enumerate(groups, start=1):
        runner.say(f"--- {group}, {number} of {len(groups)}")
        GROUPS[group](runner)
        _save(conditions, runner.runs)
    disturbed = [is_disturbed(report) for reports in runner.runs.values() for report in reports]
    print("", *real_figures.table(runner.runs), "", sep="\n")
    print(quietness(disturbed))
    if scale < 1:
        print(f"This was a trial with SCALE={scale}. Its figures are not comparable to a full run.")
    print(f"The raw results and the pictures are in {OUT}.")
    print(real_figures.last_line(anchor, runner.runs))


if __name__ == "__main__":
    processes.run_main(main)

"""Runs one case once, on a cluster of its own or on one that is given."""

import contextlib
import dataclasses
import json
import os
import subprocess
import time

from bench.suite import go_load, machine, targets
from bench.suite.case import Case, Report
from chaos.clusters import processes
from chaos.clusters.node import PROGRAMS

QUIET_SECONDS_MAX = 3
# A load gets this long beyond its own duration; a fill has only this.
GRACE_SECONDS = 1800
# Loading the program takes this long, while the processes before it keep the cores busy.
PROCESS_START_SECONDS = 0.05


def measure(case: Case) -> Report:
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    others = machine.OtherWork()
    with targets.fresh(case) as target:
        if case.filled:
            run_load(case.fill(), target, [])
        report = (run_load(case, target, []) if "kill" in case.events
                  else _with_costs(case, target))
    return {**report, "other_work": others.share()}


def measure_on(target: targets.Target, case: Case, settle_seconds: float) -> Report:
    """First waits up to `settle_seconds` for the compactions that earlier loads left behind.

    Any failed call raises, in the warm-up too, and so does a server that has ended.
    """
    machine.wait_until_quiet(settle_seconds)
    os.sync()
    # Some machines evict pages that are idle for a minute, even while memory is free.
    if case.workload == "get":
        machine.cache_files(target.data_files())
    others = machine.OtherWork(target.pids)
    report = _with_costs(case, target, flush=True)
    if report["unmeasured_failures"]:
        raise RuntimeError(f"{report['unmeasured_failures']} calls failed outside the measured "
                           f"time ({report['first_failure']}): {case}")
    return {**report, "other_work": others.share()}


def is_disturbed(report: Report) -> bool:
    return bool(report["other_work"] > machine.QUIET_SHARE)


def progress_line(name: str, report: Report) -> str:
    line = (f"{name:24} {report['per_s']:8.0f}/s  p50 {report['p50_ms']:6.2f}  "
            f"p99 {report['p99_ms']:6.2f}  p99.9 {report['p999_ms']:6.2f} ms  "
            f"CPU {report['server_cpu_us']:6.1f} + {report['generator_cpu_us']:5.1f} us")
    return line + noise_note(report)


def noise_note(report: Report) -> str:
    noise = f"  NOT QUIET: other work took {report['other_work']:.0%}"
    return noise if is_disturbed(report) else ""


def _with_costs(case: Case, target: targets.Target, flush: bool = False) -> Report:
    """With `flush`, the bytes written include what the load left dirty in the page cache."""
    def counters() -> dict[str, float]:
        return {"syncs": target.log_syncs(), "bytes_written": machine.bytes_written()}

    before = counters()
    try:
        report = run_load(case, target, [f"--server-pids={','.join(map(str, target.pids))}"])
    finally:
        # Two nodes of three may go on answering. If the load has failed, this is the cause.
        if not all(map(processes.identity, target.pids)):
            raise RuntimeError(f"a server has ended: {case}")
    if flush:
        os.sync()
    for name, after in counters().items():
        report[name] = (after - before[name]) / report["started"]
    report["memory_mib"] = max(map(machine.peak_memory_bytes, target.pids)) / 2**20
    return report


def run_load(case: Case, target: targets.Target, arguments: list[str]) -> Report:
    if case.processes > 1:
        begin = time.time() + case.warm_up + PROCESS_START_SECONDS * case.processes
        arguments = [*arguments, f"--begin-at={begin}"]
    with contextlib.ExitStack() as stack:
        generators = []
        for number in range(case.processes):
            own = dataclasses.replace(case, seed=case.seed * case.processes + number)
            command = (go_load.command(own) if case.in_go
                       else [f"{PROGRAMS}/load_generator", *own.load_arguments()])
            generators.append(stack.enter_context(subprocess.Popen(
                [*command, *target.arguments, *arguments], stdout=subprocess.PIPE, text=True)))
            stack.callback(generators[-1].kill)
        events = _cause_events(case, target)
        outputs = [generator.communicate(timeout=case.warm_up + case.seconds + GRACE_SECONDS)[0]
                   for generator in generators]
    for generator in generators:
        if generator.returncode != 0:
            raise RuntimeError(f"the load generator ended with {generator.returncode}: {case}")
    report = {**combined([json.loads(output) for output in outputs]), "events": events}
    if not report["operations"] or (report["failures"] and not case.may_fail):
        raise RuntimeError(f"{report['failures']} calls failed ({report['first_failure']}): {case}")
    return report


def combined(reports: list[Report]) -> Report:
    """The report of processes that ran together. Its latencies are those of the slowest one."""
    if len(reports) == 1:
        return reports[0]
    whole = {name: sum(report[name] for report in reports) for name in (
        "callers", "operations", "failures", "unmeasured_failures", "per_s", "started")}
    whole |= {name: max(report[name] for report in reports) for name in (
        "first_failure", "p50_ms", "p99_ms", "p999_ms", "max_ms")}
    for name in ("generator_cpu_us", "server_cpu_us"):
        used = sum(report[name] * report["operations"] for report in reports)
        whole[name] = used / max(1, whole["operations"])
    # Every process has measured the same servers.
    whole["server_cpu_us"] /= len(reports)
    return whole


def _cause_events(case: Case, target: targets.Target) -> list[tuple[float, str]]:
    """Returns each event with its second of the measured time."""
    begin = time.monotonic() + case.warm_up
    caused = []
    for number, event in enumerate(case.events):
        due = begin + case.seconds * (number + 0.25) / len(case.events)
        time.sleep(max(0.0, due - time.monotonic()))
        caused.append((time.monotonic() - begin, event))
        target.undergo(event)
    return caused

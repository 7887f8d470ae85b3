"""The verdict on a run, from independent checkers, and its figures."""

from __future__ import annotations

import collections
import dataclasses
import json
import pathlib
import subprocess
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from chaos import checkers, demands, history, told_by_nodes
from chaos.checkers import commits, progress, traffic
from chaos.clusters.node import PROGRAMS
from chaos.options import Options
from chaos.schedule import Schedule
from chaos.service import Service
from chaos.workloads.lock import Lock
from chaos.workloads.redis_port import Expiry
from chaos.workloads.redis_queues import Channel, Queue
from chaos.workloads.redis_transactions import RedisAppend, RedisBank
from chaos.workloads.transactions import OF_TRANSACTIONS
from chaos.workloads.watch import Watch

# The worst counts. Nothing but "valid" is a pass.
VERDICTS = ("valid", "void", "unknown", "invalid")
# Exit codes of check_history that come with a verdict.
CHECKED = (0, 1, 3)
MUST_COMMIT = (*(workload.name for workload in OF_TRANSACTIONS), RedisAppend.name, RedisBank.name)
# check_history has no rules for these workloads.
NOT_SEARCHED = (Expiry.name, Watch.name, Lock.name, Queue.name, Channel.name, *MUST_COMMIT)
# Of each workload, in each period of a run.
SUCCESSES_MIN = 10
# Not told on the last line.
DETAILS = ("episodes", "elections", "shard_operations", "findings", "started", "seconds",
           "flotilla", "steady")


def worst(verdicts: Iterable[str]) -> str:
    return max(verdicts, key=VERDICTS.index, default="void")


def judge_file(path: pathlib.Path, periods: Sequence[traffic.Period] = (),
               during_faults: Sequence[traffic.Period] = ()) -> dict[str, Any]:
    """What all checkers say of a history, whoever wrote it; void where a period has no traffic,
    and invalid where one of `during_faults` has no progress."""
    operations = history.pair(history.read_events(path))
    is_mixed = any(operation.workload in NOT_SEARCHED for operation in operations)
    searched = search_the_rest(path) if is_mixed else search(path)
    findings = searched["findings"]
    by_workload: dict[str, list[history.Operation]] = collections.defaultdict(list)
    for operation in operations:
        by_workload[operation.workload].append(operation)
    for workload, mine in by_workload.items():
        found = checkers.check(workload, mine)
        if periods:
            found += traffic.check(workload, mine, periods, SUCCESSES_MIN)
        if workload in MUST_COMMIT:
            found += commits.check(workload, mine, periods)
        if during_faults:
            found += progress.check(workload, mine, during_faults)
        findings += map(dataclasses.asdict, found)
    verdicts = {workload: worst(["valid", searched["workloads"].get(workload, {}).get(
        "verdict", "valid"), *(finding["verdict"] for finding in findings
                               if finding["workload"] == workload)])
                for workload in sorted(by_workload)}
    counts = collections.Counter(operation.type for operation in operations)
    return {"verdict": worst(verdicts.values()), "operations": len(operations),
            "ok": counts["ok"], "fail": counts["fail"], "info": counts["info"],
            "unknown_keys": searched["unknown_keys"], "workloads": verdicts, "findings": findings}


def search(path: pathlib.Path) -> dict[str, Any]:
    """The order of calls that explains all answers, looked for by the program check_history."""
    result = subprocess.run([PROGRAMS / "check_history", path], stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, check=False)
    if result.returncode not in CHECKED:
        raise history.BadHistory(result.stderr.strip() or f"{path} could not be judged")
    verdict: dict[str, Any] = json.loads(result.stdout.splitlines()[-1])
    return verdict


def search_the_rest(path: pathlib.Path) -> dict[str, Any]:
    """Notes replace the events of the workloads in NOT_SEARCHED, so that the indexes stay."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=f".{path.name}") as copy:
        print(json.dumps(history.read_header(path)), file=copy)
        for event in history.read_events(path):
            if event.get("workload") in NOT_SEARCHED:
                event = {"index": event["index"], "time": event["time"],
                         "process": history.NEMESIS, "type": "info", "f": "left-out"}
            print(json.dumps(event), file=copy)
        copy.flush()
        return search(pathlib.Path(copy.name))


def run_summary(folder: pathlib.Path, options: Options, schedule: Schedule, service: Service,
                steady: dict[str, Any], end: int, unanswered: int, left: Mapping[str, int],
                replicas: str) -> dict[str, Any]:
    """What run.json says. The run took from 0 to `end`."""
    path = folder / "history.jsonl"
    during_faults = demands.progress_periods(schedule.episodes)
    judged = judge_file(path, demands.periods(schedule.episodes, end), during_faults)
    found = list(demands.findings(schedule.episodes, steady, end, unanswered))
    found += demands.leftovers(left, end)
    found += demands.equal_replicas(replicas, end)
    found += demands.steady_progress(during_faults, service.wait_ms)
    judged["findings"] += map(dataclasses.asdict, found)
    judged["workloads"][demands.STEADY] = worst(["valid", *(each.verdict for each in found)])
    gaps = service.recoveries(schedule.episodes)
    told = told_by_nodes.marks(folder / "logs", history.read_header(path)["started"], end)
    return judged | told | {
        "verdict": worst(judged["workloads"].values()),
        "target": options.target, "seed": options.seed, "seconds": options.seconds,
        "faults": schedule.counts(), "steady": steady, "steady_writes": steady["acked"],
        "skipped": [f"{kind}: {why}" for kind, why in schedule.skipped.items()],
        "recovery_ms": {name: percentiles(each) for name, each in gaps.items()},
        "replicas": replicas,
        "availability": service.availability(schedule.episodes),
        "episodes": [{"kind": " + ".join(episode.kinds), "begin": episode.begin,
                      "end": episode.end, "alone": episode.alone,
                      "recovery_ms": service.gap_ms(episode.begin, episode.recovered)}
                     for episode in schedule.episodes]}


def last_line(summary: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in summary.items() if name not in DETAILS}


def percentiles(values: list[float]) -> dict[str, Any]:
    """The smallest value that so many percent do not exceed."""
    ranked = sorted(values)

    def at(percent: int) -> float | None:
        return round(ranked[-(-len(ranked) * percent // 100) - 1]) if ranked else None

    return {"n": len(ranked), "p50": at(50), "p99": at(99), "max": at(100)}

"""Runs the checks of a release that have not yet passed on this tree (docs/testing.md).

STAGE=n runs one stage, and ONLY=name[,name...] only those parts; ONLY=none just prints the results.
AGAIN=1 ignores recorded results. The last line is JSON, and counts all parts of the stage, or of
all stages. The exit code is 0 only if all chosen parts have passed.
"""

import dataclasses
import fcntl
import json
import math
import os
import pathlib
import re
import shutil
import sys
import time
from collections.abc import Mapping, Sequence

from chaos.clusters import processes
from chaos.soak.state import GROWTH_MINUTES_MIN
from tests.suite.job import ROOT, Job, Result
from tests.suite.release_results import Record, Results, Tree
from tests.suite.scheduler import Scheduler

PASSED, FAILED, NOT_RUN = "passed", "FAILED", "not_run"
# The variables that describe the machine. Any other, such as SEEDS or TRY, could shorten a part.
INHERITED = re.compile(r"PATH|HOME|USER|LOGNAME|LANG|TERM|TMPDIR|(?i:\w+_proxy)"
                       r"|(APT_|CCACHE_|DOCKER_|GO|LC_|SSL_|XDG_)\w+")
# A chaos run succeeds even if the machine cannot inject some of its faults.
SKIPPED_FAULTS = re.compile(r'"skipped":([1-9]|\[")')
AS_ROOT = '[ "$(id -u)" = 0 ] || { echo "it needs root"; exit 3; };'
STAGE_MINUTES = 120
# For installing packages, and for the soak's last round, which begins before its time is up.
SPARE_MINUTES = 15
WHOLE_MANUAL = ("",)
FOCUSED_WORLDS = "expiry coordination transactions databases collections users channels"


@dataclasses.dataclass(frozen=True)
class Part:
    # For the shell. $FRESH is a seed derived from the part's inputs, so that repeating a failed
    # part cannot pass by drawing other seeds. $MINUTES_LEFT is what the stage's other parts leave.
    command: str
    # How the paths of the manual's pages that it reads begin.
    pages: Sequence[str] = ()


Stage = Mapping[str, Part]


def targets(names: str, prefix: str = "", pages: Sequence[str] = ()) -> Stage:
    return {name: Part(f"{prefix} scripts/run {name}", pages) for name in names.split()}


# Parts that need the same build share a stage.
STAGES: Sequence[Stage] = [
    {
        "test": Part(f"{AS_ROOT} scripts/test thorough", WHOLE_MANUAL),
        "consumers": Part("ONLY=outside scripts/run test-all"),
        **targets("demo bank-demo coordination-demo reshard-demo upgrade-test"),
        **targets("sim", "FIRST=$FRESH SEEDS=2500"),
        "sim-focused": Part(f"for world in {FOCUSED_WORLDS}; do "
                            "WORLD=$world FIRST=$FRESH SEEDS=360 scripts/sim || exit; done"),
        "sim-cluster": Part("WORLD=cluster FIRST=$FRESH SEEDS=5000 scripts/sim"),
        "sim-worlds": Part("scripts/build release flotilla_simulation_test && "
                           "FLOTILLA_SIM_FIRST=$((FRESH + 5000)) FLOTILLA_SIM_SEEDS=1000 "
                           "build/release/tests/simulation/flotilla_simulation_test "
                           "--gtest_filter='WorldSweep.*:-*/store:*/cluster'"),
    },
    {
        **targets("lint"),
        "standalone": Part("/usr/bin/python3 -B -m tests.suite.each_file --all"),
        **targets("test-asan test-tsan", pages=["docs/cli-reference.md"]),
        **targets("fuzz", "SEED=$FRESH PRESET=asan"),
    },
    {
        **targets("clients-test chaos chaos-controls chaos-matrix", "SEED=$FRESH"),
        **targets("mutants"),
    },
    {
        **targets("backup-test security-test redis-apps-test"),
        **targets("migration-test", "LARGE=etcd,redis,flotilla"),
        **targets("release", AS_ROOT, WHOLE_MANUAL),
        **targets("check-dependencies", "scripts/run sbom &&", WHOLE_MANUAL),
        **targets("compose-test", pages=["docs/docker.md"]),
        **targets("kubernetes-test", pages=["docs/kubernetes.md"]),
        **targets("recovery", AS_ROOT),
        **targets("bench-smoke scale-test sim-large"),
    },
    {
        "soak-control": Part("CONTROL=1 scripts/run soak"),
        # A shorter soak would not judge the growth of memory, disk and CPU.
        **targets("soak", f"MINUTES=$((MINUTES_LEFT > {GROWTH_MINUTES_MIN} ? MINUTES_LEFT : "
                          f"{GROWTH_MINUTES_MIN}))"),
    },
]


class ReleaseCheck:
    """Records each part's result as it ends. Logs and reports go to `directory`, by inputs."""

    def __init__(self, stages: Mapping[int, Stage], directory: pathlib.Path) -> None:
        self._stages = stages
        self._parts = {name: part for stage in stages.values() for name, part in stage.items()}
        self._directory = directory
        self._results = Results(directory)
        # The parts whose recorded results do not count.
        self._ignored: set[str] = set()
        self._last_lines: dict[str, str] = {}

    def run(self, chosen: Sequence[str], again: bool, label: Mapping[str, object]) -> int:
        """`label` begins the last line."""
        self._ignored = set(chosen if again else ())
        try:
            for stage in self._stages.values():
                for name in stage:
                    if name in chosen:
                        self._run_part(name, stage)
        finally:
            states = self._report(label)
        return int(any(states[name] != PASSED for name in chosen or states))

    def _state(self, name: str, tree: Tree) -> tuple[str, str]:
        """The state of a part, and the details for its row."""
        inputs = tree.inputs(self._parts[name].pages)
        record = self._results.find(name, inputs)
        details = f"{record.commit} {record.seconds / 60:7.1f}" if record else f"{'-':16}"
        if inputs is None:
            return NOT_RUN, f"{details}  its inputs have uncommitted changes"
        if record is None or name in self._ignored:
            return NOT_RUN, details
        if record.inputs != inputs:
            return NOT_RUN, f"{details}  {record.state.replace('_', ' ')} on other inputs"
        return record.state, f"{details}  {self._last_lines.get(name, ''):.48}"

    def _run_part(self, name: str, stage: Stage) -> None:
        tree = Tree()
        inputs = tree.inputs(stage[name].pages)
        if inputs is None or self._state(name, tree)[0] == PASSED:
            return
        # Some parts resume from their reports, which must therefore be of these inputs alone.
        reports = self._directory / inputs / name
        if name in self._ignored and reports.exists():
            shutil.rmtree(reports)
        reports.mkdir(parents=True, exist_ok=True)
        print(f"=== {name}: logs and reports go to {reports}", flush=True)
        others = (self._results.find(other, inputs) for other in stage if other != name)
        used = math.ceil(sum(record.seconds for record in others if record) / 60)
        job = Job(name, name, ["sh", "-c", stage[name].command], Result.ONE_TEST, may_skip=True,
                  environment={"REPORTS": str(reports), "FRESH": str(int(inputs[:7], 16)),
                               "MINUTES_LEFT": str(STAGE_MINUTES - SPARE_MINUTES - used)})
        try:
            outcome = Scheduler([job], reports).run()[job]
        finally:
            if is_void := Tree().inputs(stage[name].pages) != inputs:
                shutil.rmtree(reports)
        if is_void:
            return
        self._last_lines[name] = last = outcome.output.strip().rpartition("\n")[2]
        is_complete = outcome.counts.passed and not SKIPPED_FAULTS.search(last)
        state = FAILED if outcome.counts.failed else PASSED if is_complete else NOT_RUN
        ended = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime())
        self._results.put(name, Record(state, inputs, tree.commit, ended,
                                       round(outcome.ended - outcome.began)))
        self._ignored.discard(name)

    def _report(self, label: Mapping[str, object]) -> dict[str, str]:
        tree = Tree()
        states = {}
        print(f"\nstage {'part':18} {'result':8} commit   minutes")
        for number, stage in self._stages.items():
            for name in stage:
                states[name], details = self._state(name, tree)
                print(f"{number:<5} {name:18} {states[name].replace('_', ' '):8} "
                      f"{details}".rstrip())
        counted = list(states.values())
        totals = {"parts": len(counted), "failed": counted.count(FAILED),
                  "not_run": counted.count(NOT_RUN)}
        print(json.dumps(dict(label) | totals, separators=(",", ":")))
        return states


def check(all_stages: Sequence[Stage], settings: Mapping[str, str], directory: pathlib.Path) -> int:
    stages = dict(enumerate(all_stages, start=1))
    label: Mapping[str, object] = {"commit": Tree().commit}
    if number := settings.get("STAGE"):
        if number not in map(str, stages):
            sys.exit(f"release-check: STAGE takes a number from 1 to {len(stages)}")
        stages, label = {int(number): stages[int(number)]}, {"stage": int(number)}
    names = [name for stage in stages.values() for name in stage]
    only = (settings.get("ONLY") or ",".join(names)).split(",")
    if not set(only) <= {*names, "none"}:
        sys.exit(f"release-check: ONLY takes none, or some of {','.join(names)}")
    if settings.get("AGAIN", "") not in ("", "0", "1"):
        sys.exit("release-check: AGAIN takes 0 or 1")
    chosen = [name for name in names if name in only]
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / "lock").open("w") as lock:
        if chosen:
            fcntl.flock(lock, fcntl.LOCK_EX)
        return ReleaseCheck(stages, directory).run(chosen, settings.get("AGAIN") == "1", label)


def main() -> int:
    settings = dict(os.environ)
    for name in settings:
        if not INHERITED.fullmatch(name):
            del os.environ[name]
    return check(STAGES, settings, ROOT / "build" / "release-check")


if __name__ == "__main__":
    processes.run_main(main, isolated=False)

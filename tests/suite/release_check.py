"""Runs every check that has not yet passed on this commit, one at a time (docs/testing.md).

ONLY=name[,name...] runs only those parts, and ONLY=none just prints the results. The last line is
JSON, and always counts all parts. The exit code is 0 only if all chosen parts have passed.
"""

import dataclasses
import fcntl
import json
import os
import pathlib
import re
import shutil
import sys
from collections.abc import Sequence

from chaos.clusters import processes
from tests.suite import sources
from tests.suite.job import ROOT, Job, Result
from tests.suite.scheduler import Scheduler

PASSED, FAILED, NOT_RUN = "passed", "FAILED", "not run"
# The variables that describe the machine. Any other, such as SEEDS or TRY, could shorten a part.
INHERITED = re.compile(r"PATH|HOME|USER|LOGNAME|LANG|TERM|TMPDIR|(?i:\w+_proxy)"
                       r"|(APT_|CCACHE_|DOCKER_|GO|LC_|SSL_|XDG_)\w+")
# A chaos run succeeds even if the machine cannot inject some of its faults.
SKIPPED_FAULTS = re.compile(r'"skipped":([1-9]|\[")')
AS_ROOT = '[ "$(id -u)" = 0 ] || { echo "it needs root"; exit 3; };'


def targets(names: str, prefix: str = "") -> dict[str, str]:
    return {name: f"{prefix} scripts/run {name}" for name in names.split()}


# Shell commands, with the longest last. $FRESH is a seed derived from the commit, so that repeating
# a failed part cannot pass by drawing other seeds.
PARTS = {
    **targets("test", AS_ROOT),
    **targets("lint test-asan test-tsan docs-test"),
    "standalone": "/usr/bin/python3 -B -m tests.suite.each_file --all",
    "consumers": "ONLY=outside scripts/run test-all",
    **targets("upgrade-test backup-test security-test redis-apps-test"),
    **targets("migration-test", "LARGE=etcd,redis,flotilla"),
    **targets("demo bank-demo coordination-demo reshard-demo bench-smoke"),
    **targets("release recovery", AS_ROOT),
    **targets("compose-test kubernetes-test"),
    **targets("check-dependencies", "scripts/run sbom &&"),
    **targets("fuzz", "SEED=$FRESH PRESET=asan"),
    **targets("sim", "FIRST=$FRESH SEEDS=5000"),
    "sim-cluster": "WORLD=cluster FIRST=$FRESH SEEDS=5000 scripts/sim",
    "sim-worlds": "FLOTILLA_SIM_FIRST=$((FRESH + 5000)) ONLY=simulation scripts/run test",
    **targets("sim-large sim-coverage scale-test"),
    **targets("clients-test chaos chaos-controls chaos-matrix", "SEED=$FRESH"),
    "soak-control": "CONTROL=1 scripts/run soak",
    **targets("soak", "MINUTES=120"),
    **targets("mutants"),
}


@dataclasses.dataclass(frozen=True)
class Record:
    state: str = NOT_RUN
    commit: str = "-"
    note: str = ""


class ReleaseCheck:
    """Keeps the latest result of each part in `directory`, and its logs and reports by commit."""

    def __init__(self, parts: dict[str, str], directory: pathlib.Path) -> None:
        self._parts = parts
        self._directory = directory
        self._commit = "".join(sources.git("rev-parse", "HEAD"))

    def run(self, chosen: Sequence[str]) -> int:
        try:
            for name in chosen:
                if self._is_clean() and self._result(name).state != PASSED:
                    self._run_part(name)
        finally:
            self._report()
        return int(any(self._result(name).state != PASSED for name in chosen or self._parts))

    def _is_clean(self) -> bool:
        status = sources.git("status", "--porcelain=v2", "--branch", "--untracked-files=normal")
        return f"# branch.oid {self._commit}" in status and all(line[0] == "#" for line in status)

    def _result(self, name: str) -> Record:
        file = self._directory / f"{name}.json"
        record = Record(**json.loads(file.read_text())) if file.exists() else Record()
        if not self._is_clean():
            return Record(NOT_RUN, record.commit, "the tree is not a clean checkout of the commit")
        if file.exists() and record.commit != self._commit:
            return Record(NOT_RUN, record.commit, f"{record.state} on that other commit")
        return record

    def _run_part(self, name: str) -> None:
        # Some parts resume from their reports, which must therefore be of this commit alone.
        reports = self._directory / self._commit / name
        reports.mkdir(parents=True, exist_ok=True)
        print(f"=== {name}: logs and reports go to {reports}", flush=True)
        job = Job(name, name, ["sh", "-c", self._parts[name]], Result.ONE_TEST, may_skip=True,
                  environment={"REPORTS": str(reports), "FRESH": str(int(self._commit[:7], 16))})
        try:
            outcome = Scheduler([job], reports).run()[job]
        finally:
            if is_void := not self._is_clean():
                shutil.rmtree(reports)
        if is_void:
            return
        last = outcome.output.strip().rpartition("\n")[2]
        is_complete = outcome.counts.passed and not SKIPPED_FAULTS.search(last)
        state = FAILED if outcome.counts.failed else PASSED if is_complete else NOT_RUN
        record = Record(state, self._commit, f"{outcome.ended - outcome.began:5.0f} s  {last}")
        draft = reports / "result.new"
        draft.write_text(json.dumps(dataclasses.asdict(record)))
        draft.replace(self._directory / f"{name}.json")

    def _report(self) -> None:
        states = []
        print(f"\n{'part':18} {'result':8} commit")
        for name in self._parts:
            record = self._result(name)
            states.append(record.state)
            print(f"{name:18} {record.state:8} {record.commit:9.8} {record.note:.62}".rstrip())
        totals = {"commit": self._commit, "parts": len(states), "failed": states.count(FAILED),
                  "not_run": states.count(NOT_RUN)}
        print(json.dumps(totals, separators=(",", ":")))


def main() -> int:
    only = (os.environ.get("ONLY") or ",".join(PARTS)).split(",")
    if not set(only) <= {*PARTS, "none"}:
        sys.exit(f"release-check: ONLY takes none, or some of {','.join(PARTS)}")
    for name in [name for name in os.environ if not INHERITED.fullmatch(name)]:
        del os.environ[name]
    directory = ROOT / "build" / "release-check"
    directory.mkdir(parents=True, exist_ok=True)
    chosen = [name for name in PARTS if name in only]
    with (directory / "lock").open("w") as lock:
        if chosen:
            fcntl.flock(lock, fcntl.LOCK_EX)
        return ReleaseCheck(PARTS, directory).run(chosen)


if __name__ == "__main__":
    processes.run_main(main, isolated=False)

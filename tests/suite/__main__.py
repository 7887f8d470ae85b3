"""Runs a suite, and prints the wall time, the CPU time and the counts of each part.

The last line is "N passed, N failed, N skipped". The exit code is 0 only if something passed and
nothing failed. ONLY=text[,text...] runs the jobs whose part or name contains one of the texts.
"""

import argparse
import os
import pathlib
import signal
import sys
import tempfile
from collections.abc import Mapping, Sequence

from tests.suite.catalogue import Catalogue
from tests.suite.counts import Counts
from tests.suite.job import Job, Outcome
from tests.suite.scheduler import Scheduler

SUITES = {"test": Catalogue.test, "thorough": Catalogue.thorough, "rest": Catalogue.rest,
          "asan": Catalogue.asan, "tsan": Catalogue.tsan, "ci": Catalogue.ci}


def select(jobs: Sequence[Job], texts: Sequence[str]) -> list[Job]:
    wanted: set[Job] = set()
    for job in reversed(jobs):
        if job in wanted or any(text in job.part or text in job.name for text in texts):
            wanted.update([job, *job.needs])
    return [job for job in jobs if job in wanted]


def row(name: str, outcomes: Sequence[Outcome]) -> str:
    if not outcomes:
        return f"{name:20} not run: the build failed"
    wall = max(outcome.ended for outcome in outcomes) - min(outcome.began for outcome in outcomes)
    cpu = sum(outcome.cpu_seconds for outcome in outcomes)
    counts = sum((outcome.counts for outcome in outcomes), Counts())
    return f"{name:20} {wall:6.0f} s {cpu:6.0f} s   {counts if counts != Counts() else ''}"


def print_table(jobs: Sequence[Job], outcomes: Mapping[Job, Outcome]) -> None:
    """Parts overlap, so their wall times add up to more than the total."""
    print(f"\n{'part':20} {'wall':>8} {'CPU':>8}")
    for part in dict.fromkeys(job.part for job in jobs):
        print(row(part, [outcome for job, outcome in outcomes.items() if job.part == part]))
    print(row("total", list(outcomes.values())))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suites", nargs="+", choices=SUITES)
    suites = parser.parse_args().suites
    os.environ.setdefault("FLOTILLA_SIM_FIRST", "1")
    # A shell starts a background job with these signals ignored, and the tests would inherit that.
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    with tempfile.TemporaryDirectory(prefix="flotilla-suite.") as scratch:
        catalogue = Catalogue(pathlib.Path(scratch), os.environ.get("FLOTILLA_SIM_SEEDS"),
                              is_picked=bool(os.environ.get("ONLY")))
        jobs = list(dict.fromkeys(job for suite in suites for job in SUITES[suite](catalogue)))
        jobs = select(jobs, os.environ.get("ONLY", "").split(","))
        if not jobs:
            parser.error(f"ONLY={os.environ['ONLY']} matches no part and no job")
        outcomes = Scheduler(jobs, pathlib.Path(scratch)).run()

    print_table(jobs, outcomes)
    total = sum((outcome.counts for outcome in outcomes.values()), Counts())
    print(*(f"FAILED: {name}" for name in total.failures), total, sep="\n")
    return 0 if total.passed > 0 and total.failed == 0 else 1


if __name__ == "__main__":
    sys.exit(main())

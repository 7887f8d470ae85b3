"""A suite that hides a failure is worse than none."""

import pathlib
import sys

import pytest

from tests.suite.__main__ import select
from tests.suite.counts import Counts
from tests.suite.job import REPORT, Job, Lane, Outcome, Result
from tests.suite.scheduler import Scheduler

SLOTS = {Lane.FOREGROUND: 2, Lane.BACKGROUND: 1}


def shell(script: str, result: Result = Result.ONE_TEST, **options: object) -> Job:
    return Job("part", "job", ["sh", "-c", script], result, **options)


def run(tmp_path: pathlib.Path, *jobs: Job) -> dict[Job, Outcome]:
    return Scheduler(jobs, tmp_path, SLOTS).run()


def junit(cases: str) -> str:
    return f"echo '<testsuite>{cases}</testsuite>' >{REPORT}"


@pytest.mark.parametrize("job, expected", [
    (shell("true"), (1, 0, 0)),
    (shell("false"), (0, 1, 0)),
    (shell("exit 3"), (0, 1, 0)),
    (shell("exit 3", may_skip=True), (0, 0, 1)),
    (shell("true", Result.BUILD), (0, 0, 0)),
    (shell("false", Result.BUILD), (0, 1, 0)),
    (shell("echo 5 passed, 2 failed, 1 skipped; false", Result.LAST_LINE), (5, 2, 1)),
    (shell("echo 5 passed, 0 failed; false", Result.LAST_LINE), (5, 1, 0)),
    (shell("echo no counts", Result.LAST_LINE), (0, 1, 0)),
    (shell("true", Result.JUNIT), (0, 1, 0)),
    (shell(junit("<testcase/>") + "; kill -SEGV $$", Result.JUNIT), (1, 1, 0)),
    (shell(junit("<testcase/><testcase><error/></testcase><testcase><skipped/></testcase>"),
           Result.JUNIT), (1, 1, 1)),
    (shell("exec tail -f /dev/null", seconds_max=0.1), (0, 1, 0)),
])
def test_a_job_counts_as_what_it_did(tmp_path: pathlib.Path, job: Job,
                                     expected: tuple[int, int, int]) -> None:
    counts = run(tmp_path, job)[job].counts
    assert (counts.passed, counts.failed, counts.skipped) == expected


@pytest.mark.parametrize("script, reason", [
    ("echo SUMMARY: a lost write; echo figures", "SUMMARY: a lost write"),
    ("echo progress; echo no leader", "job: no leader")])
def test_a_failure_names_its_reason(tmp_path: pathlib.Path, script: str, reason: str) -> None:
    job = shell(f"{script}; false")
    assert run(tmp_path, job)[job].counts.failures == ("job ended with exit code 1", reason)


def test_a_job_runs_only_after_what_it_needs_has_passed(tmp_path: pathlib.Path) -> None:
    good = shell(f"touch {tmp_path}/built", Result.BUILD, lane=Lane.BACKGROUND)
    bad = shell("false", Result.BUILD, lane=Lane.BACKGROUND)
    after_good = shell(f"test -e {tmp_path}/built", needs=[good])
    after_bad = shell("true", needs=[good, bad])
    outcomes = run(tmp_path, good, bad, after_good, after_bad)
    assert outcomes[after_good].counts == Counts(passed=1)
    assert after_bad not in outcomes


def test_a_waiting_job_runs_beside_a_computing_one(tmp_path: pathlib.Path) -> None:
    pipe = tmp_path / "pipe"
    made = shell(f"mkfifo {pipe}")
    reader = shell(f"cat {pipe}", needs=[made], seconds_max=120)
    writer = shell(f"chrt -p $$ >{pipe}", needs=[made], lane=Lane.BACKGROUND, seconds_max=120)
    assert "SCHED_IDLE" in run(tmp_path, made, reader, writer)[reader].output


def test_a_full_lane_starts_nothing_more(tmp_path: pathlib.Path) -> None:
    first, second = shell("true", slots=2), shell("true")
    outcomes = run(tmp_path, first, second)
    assert outcomes[second].began >= outcomes[first].ended


def test_the_cpu_time_includes_that_of_children(tmp_path: pathlib.Path) -> None:
    job = shell(f"{sys.executable} -c 'import time\nwhile time.process_time() < 0.2: pass'; true")
    assert run(tmp_path, job)[job].cpu_seconds >= 0.19


def test_a_selected_job_brings_what_it_needs() -> None:
    build = Job("build", "programs", [], Result.BUILD)
    redis, other = (Job("integration", name, [], Result.JUNIT, needs=[build])
                    for name in ("test_redis.py", "test_cli.py"))
    assert select([build, redis, other], ["redis"]) == [build, redis]

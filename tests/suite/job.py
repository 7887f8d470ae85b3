"""One command of a suite: how it is run, timed and counted."""

import contextlib
import dataclasses
import enum
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence

from tests.suite import counts
from tests.suite.counts import Counts

ROOT = pathlib.Path(__file__).resolve().parents[2]
CORES = len(os.sched_getaffinity(0))
# Stands in a command for the path of its JUnit report.
REPORT = "{report}"
# Linux shares the cores among process sessions first, so the session needs the lowest weight too.
AT_IDLE_PRIORITY = ["sh", "-c", '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; '
                    'exec chrt --idle 0 "$@"', "-"]
STOP_SECONDS = 10


class Lane(enum.Enum):
    # Real threads, processes and timeouts. These jobs mostly wait, and need a core when they wake.
    FOREGROUND = enum.auto()
    # Compilers and the simulator. They have no deadlines, and take what the others leave.
    BACKGROUND = enum.auto()


class Result(enum.Enum):
    """Where a job's counts come from."""

    BUILD = enum.auto()  # no test; only a failure counts
    ONE_TEST = enum.auto()
    JUNIT = enum.auto()
    LAST_LINE = enum.auto()


@dataclasses.dataclass(frozen=True, eq=False)
class Job:
    # The row of the final table.
    part: str
    name: str
    command: Sequence[str | pathlib.Path]
    result: Result
    lane: Lane = Lane.FOREGROUND
    # How much of its lane it takes.
    slots: int = 1
    needs: Sequence["Job"] = ()
    environment: Mapping[str, str] = dataclasses.field(default_factory=dict)
    folder: pathlib.Path = ROOT
    seconds_max: float | None = None
    # Whether exit code 3 means that this machine cannot run it.
    may_skip: bool = False


@dataclasses.dataclass(frozen=True)
class Outcome:
    counts: Counts
    output: str = ""
    began: float = 0
    ended: float = 0
    cpu_seconds: float = 0


class Process:
    """A job that runs, in a session of its own so that all its children can be stopped with it."""

    def __init__(self, job: Job, scratch: pathlib.Path) -> None:
        self._job = job
        folder = pathlib.Path(tempfile.mkdtemp(dir=scratch))
        self._report, self._log = folder / "report.xml", folder / "output"
        self._timed_out = False
        self._began = time.monotonic()
        prefix = AT_IDLE_PRIORITY if job.lane is Lane.BACKGROUND else ["env"]
        command = [str(word).replace(REPORT, str(self._report)) for word in job.command]
        with self._log.open("w") as log:
            self._process = subprocess.Popen(
                prefix + command, cwd=job.folder, env={**os.environ, **job.environment},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def output(self) -> str:
        return self._log.read_text(errors="replace")

    def stop(self) -> None:
        """Interrupts first, so that a test can stop the nodes that it has started."""
        self._signal(signal.SIGINT)
        kill = threading.Timer(STOP_SECONDS, self._signal, [signal.SIGKILL])
        kill.daemon = True
        kill.start()

    def wait(self) -> Outcome:
        limit = threading.Timer(self._job.seconds_max or threading.TIMEOUT_MAX, self._time_out)
        limit.start()
        _, status, usage = os.wait4(self._process.pid, 0)
        self._process.returncode = os.waitstatus_to_exitcode(status)
        limit.cancel()
        output = self.output()
        return Outcome(self._count(self._process.returncode, output), output, self._began,
                       time.monotonic(), usage.ru_utime + usage.ru_stime)

    def _time_out(self) -> None:
        self._timed_out = True
        self.stop()

    def _signal(self, number: int) -> None:
        if self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, number)

    def _count(self, code: int, output: str) -> Counts:
        job = self._job
        if job.may_skip and code == counts.NOT_HERE:
            return Counts(skipped=1)
        found: Counts | None
        match job.result:
            case Result.BUILD:
                found = Counts()
            case Result.ONE_TEST:
                found = Counts(passed=int(code == 0))
            case Result.JUNIT:
                found = counts.from_junit(self._report) if self._report.exists() else None
            case Result.LAST_LINE:
                found = counts.from_last_line(output)
        if self._timed_out:
            why = f"did not end within {job.seconds_max} s"
        elif found is not None and (code == 0 or found.failed > 0):
            return found
        else:
            why = f"ended with exit code {code}" + (" and no report" if found is None else "")
        # No test is named, so the summary needs the reason: what a sanitizer or a chaos run has
        # found, or else the command's last line.
        verdicts = (re.findall(r"^SUMMARY: .*", output, re.MULTILINE)
                    or [f"{job.name}: {line:.300}" for line in output.strip().splitlines()[-1:]])
        return (found or Counts()) + Counts(failed=1, failures=(f"{job.name} {why}", *verdicts))

"""Runs jobs side by side: those that wait in the foreground, those that compute behind them."""

import concurrent.futures
import pathlib
import time
from collections.abc import Mapping, Sequence

from tests.suite.counts import Counts
from tests.suite.job import CORES, Job, Lane, Outcome, Process, Result

SLOTS = {Lane.FOREGROUND: CORES + 1, Lane.BACKGROUND: CORES}
PROGRESS_SECONDS = 30
FAILURE_CHARACTERS_MAX = 12_000


class Scheduler:
    """Starts each job once those that it needs have passed and its lane has a free slot.

    Jobs are considered in the order given, which lists each job after those that it needs.
    """

    def __init__(self, jobs: Sequence[Job], scratch: pathlib.Path,
                 slots: Mapping[Lane, int] = SLOTS) -> None:
        assert all(need in jobs[:i] for i, job in enumerate(jobs) for need in job.needs)
        self._jobs = jobs
        self._scratch = scratch
        self._slots = slots
        self._waiting = list(jobs)
        self._running: dict[concurrent.futures.Future[Outcome], tuple[Job, Process]] = {}
        self._outcomes: dict[Job, Outcome] = {}
        self._began = time.monotonic()

    def run(self) -> dict[Job, Outcome]:
        """Returns the outcomes. A job whose build has failed does not run, and has none."""
        with concurrent.futures.ThreadPoolExecutor(sum(self._slots.values())) as pool:
            try:
                while self._start_ready(pool):
                    self._wait_for_one()
            finally:
                for _, process in self._running.values():
                    process.stop()
        return self._outcomes

    def _start_ready(self, pool: concurrent.futures.Executor) -> bool:
        for job in list(self._waiting):
            used = sum(other.slots for other, _ in self._running.values() if other.lane is job.lane)
            if used < self._slots[job.lane] and all(map(self._has_passed, job.needs)):
                self._waiting.remove(job)
                process = Process(job, self._scratch)
                self._running[pool.submit(process.wait)] = (job, process)
        return bool(self._running)

    def _has_passed(self, job: Job) -> bool:
        return job in self._outcomes and self._outcomes[job].counts.failed == 0

    def _wait_for_one(self) -> None:
        done, _ = concurrent.futures.wait(self._running, PROGRESS_SECONDS,
                                          concurrent.futures.FIRST_COMPLETED)
        for future in done:
            job, _ = self._running.pop(future)
            self._outcomes[job] = future.result()
            self._report(job, self._outcomes[job])
        if not done:
            for job, process in self._running.values():
                self._say(f"{job.name} ... {process.output().strip().rpartition(chr(10))[2][:60]}")

    def _report(self, job: Job, outcome: Outcome) -> None:
        if outcome.counts.failed > 0:
            print(f"\n+ {' '.join(map(str, job.command))}\n"
                  f"{outcome.output[-FAILURE_CHARACTERS_MAX:]}")
        else:
            # Sweeps and drills end with their figures.
            print(*(line + "\n" for line in outcome.output.splitlines() if line.startswith('{"')),
                  sep="", end="")
        is_built = job.result is Result.BUILD and outcome.counts == Counts()
        self._say(f"{job.name}: {'done' if is_built else outcome.counts} "
                  f"({outcome.ended - outcome.began:.0f} s, CPU {outcome.cpu_seconds:.0f} s)")

    def _say(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self._began), 60)
        print(f"[{minutes:2}:{seconds:02}, {len(self._outcomes)}/{len(self._jobs)}] {text}",
              flush=True)

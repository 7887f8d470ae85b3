"""Job queues with their default settings, and their own worker programs."""

import abc
import contextlib
import gc
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Sequence
from typing import Any, Self

import celery
import redis
import rq

from chaos.clusters import processes
from chaos.drills.redis_apps import jobs
from chaos.drills.redis_apps.uses import expect
from chaos.drills.stage import require

SECONDS_MAX = 60
_HERE = pathlib.Path(__file__).resolve().parent


class JobQueue(abc.ABC):
    """Jobs are distinct numbers. A context manager that leaves no process running."""

    name: str

    def __init__(self, url: str, folder: pathlib.Path, workers_url: str = "") -> None:
        self._url, self._workers_url = url, workers_url or url
        self.log = folder / f"{self.name}.log"
        self._ledger = folder / f"{self.name}.ledger"
        self._ledger.write_text("")
        self._cleanup = contextlib.ExitStack()
        self._results: dict[int, Any] = {}
        self.enqueued: set[int] = set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # Celery unsubscribes when a result is freed, and needs the server for that.
        self._results.clear()
        gc.collect()
        self._cleanup.close()

    def start_workers(self) -> None:
        self._workers = self._start(self._worker_command(), self._workers_url)

    def stop_workers(self) -> None:
        require(processes.stop(self._workers) == 0, processes.tail(self.log))

    @abc.abstractmethod
    def enqueue(self, numbers: Sequence[int]) -> None:
        """Adds each job to `enqueued` once the library has accepted it."""

    def collect_results(self) -> None:
        """Waits until all jobs have run, and checks that each has run once."""
        while self._results:
            number, handle = self._results.popitem()
            expect("the result", self._result_of(handle), number * number)
        processes.wait_until(lambda: not self.lost(), "all jobs run", SECONDS_MAX)
        expect("the number of runs", len(self._runs()), len(self.enqueued))

    def lost(self) -> set[int]:
        return self.enqueued.difference(self._runs())

    def _runs(self) -> list[int]:
        return [int(line) for line in self._ledger.read_text().split("\n")[:-1]]

    @abc.abstractmethod
    def _worker_command(self) -> list[object]:
        """The program also finds the workers' URL in REDIS_URL."""

    def _result_of(self, handle: Any) -> object:
        raise NotImplementedError

    def _start(self, command: list[object], url: str, **options: object) -> Any:
        # The caller's settings could point a library at another server.
        variables = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "REDIS_URL": url}
        process = processes.start(command, self.log, cwd=_HERE.parents[2], env=variables, **options)

        def kill_with_children() -> None:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()

        self._cleanup.callback(kill_with_children)
        return process


class CeleryQueue(JobQueue):
    name = "Celery"
    worker_module = "celery_worker"

    def __enter__(self) -> Self:
        # These variables would override the arguments.
        for name in [name for name in os.environ if name.startswith("CELERY_")]:
            del os.environ[name]
        self._app = self._cleanup.enter_context(celery.Celery(broker=self._url, backend=self._url))
        return self

    def enqueue(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            self._results[number] = self._app.send_task("square", (number, str(self._ledger)))
            self.enqueued.add(number)

    def _result_of(self, handle: Any) -> object:
        # For a result that has arrived during an earlier wait, get() idles for a second.
        return handle.result if handle.ready() else handle.get(timeout=SECONDS_MAX)

    def _worker_command(self) -> list[object]:
        return [sys.executable, "-B", "-m", "celery",
                "--app", f"{__package__}.{self.worker_module}",
                "--broker", self._workers_url, "--result-backend", self._workers_url,
                "worker", "--concurrency=2"]


class TaggedCeleryQueue(CeleryQueue):
    """Only workers use the keys that the settings name."""

    worker_module = "celery_worker:tagged_app"


class RqQueue(JobQueue):
    name = "RQ"

    def __enter__(self) -> Self:
        self._queue = rq.Queue(connection=redis.Redis.from_url(self._url))
        return self

    def enqueue(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            self._results[number] = self._queue.enqueue(jobs.square, number, str(self._ledger))
            self.enqueued.add(number)

    def _result_of(self, handle: Any) -> object:
        return processes.wait_until(handle.latest_result, "a result", SECONDS_MAX).return_value

    def _worker_command(self) -> list[object]:
        return [sys.executable, "-B", "/usr/bin/rq", "worker", "--url", self._workers_url]


class SidekiqQueue(JobQueue):
    name = "Sidekiq"

    def __enter__(self) -> Self:
        self._producer = self._start(["ruby", _HERE / "sidekiq_jobs.rb", self._ledger], self._url,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        return self

    def enqueue(self, numbers: Sequence[int]) -> None:
        print(*numbers, file=self._producer.stdin, flush=True)
        require(self._producer.stdout.readline() == "enqueued\n", "the producer has failed")
        self.enqueued.update(numbers)

    def _worker_command(self) -> list[object]:
        return ["sidekiq", "--require", _HERE / "sidekiq_jobs.rb"]

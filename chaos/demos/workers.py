"""The clients of make coordination-demo.

Each is a process with the C++ library (chaos_client), which holds the lock, renews the lease or
runs the watch. A thread here tells it what to do next, and records the answers.
"""

from __future__ import annotations

import abc
import contextlib
import itertools
import queue
import signal
import threading
from collections.abc import Iterator
from typing import Any

from chaos.callers import ask
from chaos.calls import Call, Reply, tag_of
from chaos.clients.library import Library
from chaos.history import Recorder
from chaos.workloads.lock import Lock, lock_key
from chaos.workloads.watch import PREFIXES, Watch, Watcher

REPORT_KEY = PREFIXES[0] + "report"
LOCK_KEY = lock_key(tag_of(REPORT_KEY))
TTL_MS = 2000
_WRITES_PER_TURN = 3
_PAUSE_SECONDS = 0.01
_TURN_SECONDS_MAX = 60


class Job:
    """What the workers share. Thread-safe."""

    def __init__(self, recorder: Recorder) -> None:
        self.recorder = recorder
        self.data = Watch(seed=1)
        self.acquisitions = 0
        self.newest_token = 0

    def note_acquisition(self, token: int) -> None:
        with self.data.lock:
            self.acquisitions += 1
            self.newest_token = max(self.newest_token, token)

    def next_call(self) -> Call:
        """Without TTLs, so that nothing changes once the workers have stopped."""
        with self.data.lock:
            return next(call for call in iter(self.data.next, None) if call.f != "write-expiring")


class Turn:
    """One attempt at the lock. `token` is 0 if it has failed."""

    def __init__(self, job: Job, program: Library, holder: str) -> None:
        self._job, self._program, self._holder = job, program, holder
        self.token: int = self._ask("acquire", ttl_ms=TTL_MS, wait_ms=2 * TTL_MS).value or 0

    def write(self) -> Reply:
        return self._ask("fenced-write", token=self.token, key=REPORT_KEY,
                         value=self._job.data.mark())

    def write_with_known_outcome(self) -> Reply | None:
        """None unless the store has judged the fence."""
        reply = self.write()
        return reply if reply.type == "ok" or reply.error == "MISMATCH" else None

    def is_held(self) -> bool:
        return bool(self._ask("is-held").value)

    def release(self) -> None:
        self._ask("release")

    def _ask(self, f: str, **arguments: Any) -> Reply:
        call = Call(Lock.name, f, LOCK_KEY, {"holder": self._holder, **arguments})
        return ask(self._job.recorder, self._program, call)


class _Loop(abc.ABC):
    """Repeats a step in a thread, from `start` until `stop`."""

    def __init__(self, job: Job, program: Library) -> None:
        self._job, self.program = job, program
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        self._stopping.clear()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stopping.set()
        if self._thread is not None:
            self._thread.join()

    def _run(self) -> None:
        while not self._stopping.wait(_PAUSE_SECONDS):
            self._step()

    @abc.abstractmethod
    def _step(self) -> None:
        """Makes a few calls."""

    def _ask(self, call: Call) -> Reply:
        return ask(self._job.recorder, self.program, call)


class Worker(_Loop):
    """Takes the lock, writes a report under its fence and other keys without, and unlocks."""

    def __init__(self, job: Job, program: Library, number: int) -> None:
        super().__init__(job, program)
        self._holders = (f"worker{number}.{turn}" for turn in itertools.count(1))
        self._is_wanted = threading.Event()
        self._interrupted: queue.SimpleQueue[Turn] = queue.SimpleQueue()

    @contextlib.contextmanager
    def interrupted(self) -> Iterator[Turn]:
        """Stops the worker in the middle of its next turn, and leaves the rest to the caller."""
        self._is_wanted.set()
        try:
            turn = self._interrupted.get(timeout=_TURN_SECONDS_MAX)
        except queue.Empty:
            raise TimeoutError(f"a worker got no lock within {_TURN_SECONDS_MAX} s") from None
        self.stop()
        self._is_wanted.clear()
        yield turn
        turn.release()
        self.start()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.program.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.program.send_signal(signal.SIGCONT)

    def _step(self) -> None:
        turn = Turn(self._job, self.program, next(self._holders))
        if not turn.token:
            return
        self._job.note_acquisition(turn.token)
        for _ in range(_WRITES_PER_TURN):
            turn.write()
            self._ask(self._job.next_call())
        if self._is_wanted.is_set():
            self._stopping.set()
            self._interrupted.put(turn)
        else:
            turn.release()


class Follower(_Loop):
    """Watches all that the workers write. Each `start` resumes from the cursor."""

    def __init__(self, job: Job, program: Library) -> None:
        super().__init__(job, program)
        self.watcher = Watcher(job.data, "the watcher")

    def start(self) -> None:
        self.watcher.hang_up()
        super().start()

    def catch_up(self) -> None:
        """After all have stopped: reads every key, and waits for the remaining events."""
        data = self._job.data
        for call in itertools.chain(data.last(), [data.call("read", REPORT_KEY)],
                                    self.watcher.finish()):
            self.watcher.learn(call, self._ask(call))

    def _step(self) -> None:
        call = self.watcher.next()
        self.watcher.learn(call, self._ask(call))

"""Threads that ask what the workloads want to know, and write down what they were told."""

from __future__ import annotations

import dataclasses
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable

from chaos.calls import Call, Reply
from chaos.clients.client import Client
from chaos.history import Recorder
from chaos.workloads.workload import Script, Workload

_TRIES_MAX = 60
# Callers that are in step start within the time of a few commits, to meet at each of their stages.
_STEP_SECONDS = 0.015


@dataclasses.dataclass(frozen=True, eq=False)
class Caller:
    """One at a time: who asks what."""

    workload: Workload
    client: Client
    uses_library: bool = False


class Callers:
    """A context manager: they ask from `begin` on, until it ends."""

    def __init__(self, callers: Iterable[Caller], recorder: Recorder, per_second: float) -> None:
        self._callers = list(callers)
        self._scripts: dict[Caller, Script] = {
            caller: caller.workload.script(caller.uses_library) for caller in self._callers}
        self._recorder = recorder
        # Of each; they all draw their pauses around it.
        self._pause = len(self._callers) / per_second
        self._answered: set[Caller] = set()
        self._successes: Counter[Workload] = Counter()
        self._news = threading.Condition()
        self._over = threading.Event()
        self._threads = [threading.Thread(target=self._work, args=(caller,), daemon=True)
                         for caller in self._callers]

    def __enter__(self) -> Callers:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()
        for caller in self._callers:
            caller.client.close()

    def begin(self) -> None:
        """What the workloads need first is there before anything else is asked."""
        self._ask_all(lambda workload: workload.first())
        for thread in self._threads:
            thread.start()

    def await_traffic(self, successes: int, seconds_min: float, seconds_max: float) -> None:
        """Waits until each workload has had so many more successes."""
        with self._news:
            self._successes.clear()
        time.sleep(seconds_min)
        with self._news:
            self._news.wait_for(lambda: all(self._successes[caller.workload] >= successes
                                            for caller in self._callers), seconds_max - seconds_min)

    def left_unanswered(self, seconds: float) -> int:
        """Waits until each caller has had one more success; returns how many still lack it."""
        with self._news:
            self._answered.clear()
            self._news.wait_for(lambda: self._answered.issuperset(self._callers), seconds)
            return len(set(self._callers) - self._answered)

    def end(self) -> None:
        """Nothing is under way afterwards."""
        self._over.set()
        for thread in self._threads:
            if thread.ident is not None:
                thread.join()

    def ask_last(self) -> None:
        """Reads all that was written, while nobody writes."""
        time.sleep(max(caller.workload.rest_seconds for caller in self._callers))
        self._ask_all(lambda workload: workload.last())
        for caller, script in self._scripts.items():
            for call in script.finish():
                script.learn(call, ask(self._recorder, caller.client, call))

    def _ask_all(self, calls: Callable[[Workload], list[Call]]) -> None:
        """Each call until it succeeds, by the callers of its workload in turn."""
        by_workload: dict[Workload, list[Client]] = {}
        for caller in self._callers:
            by_workload.setdefault(caller.workload, []).append(caller.client)
        threads = [threading.Thread(target=self._insist, args=(calls(workload), clients))
                   for workload, clients in by_workload.items()]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def _insist(self, calls: list[Call], clients: list[Client]) -> None:
        process = self._recorder.new_process()
        for place, call in enumerate(calls):
            for attempt in range(_TRIES_MAX):
                reply = ask(self._recorder, clients[(place + attempt) % len(clients)], call,
                            process)
                if reply.type == "ok":
                    break
                if reply.type == "info":
                    process = self._recorder.new_process()
                time.sleep(0.1)

    def _draw_pause(self, workload: Workload, chance: random.Random) -> float:
        if not workload.in_step:
            return chance.uniform(0, 2 * self._pause)
        return self._pause - time.monotonic() % self._pause + chance.uniform(0, _STEP_SECONDS)

    def _work(self, caller: Caller) -> None:
        process = self._recorder.new_process()
        chance = random.Random(process)
        script = self._scripts[caller]
        while not self._over.wait(self._draw_pause(caller.workload, chance)):
            with caller.workload.lock:
                call = script.next()
            reply = ask(self._recorder, caller.client, call, process)
            with caller.workload.lock:
                script.learn(call, reply)
            if reply.type == "ok":
                with self._news:
                    self._answered.add(caller)
                    self._successes[caller.workload] += 1
                    self._news.notify()
            if reply.type == "info":
                # Nobody knows when it happens: it runs beside what this caller does next.
                process = self._recorder.new_process()


def ask(recorder: Recorder, client: Client, call: Call, process: int | None = None) -> Reply:
    """Carries out a call and records it. Without `process`, it is the only call of a new one."""
    process = process or recorder.new_process()
    recorder.invoke(process, call)
    try:
        reply = client.perform(call)
    except Exception as error:  # noqa: B902 - whatever goes wrong here, the call may be done
        reply = Reply("info", error=f"{type(error).__name__}: {error}")
    recorder.complete(process, call, reply)
    return reply

"""The last line is JSON. A use is working if it never failed, and wrong if it gave a wrong result.

The plain clients repeat their uses through one node, while the faults hit the shards behind it. A
scan of all masters may miss a shard whose leader changes, so it runs between the faults.
"""

import concurrent.futures
import threading
from collections.abc import Callable

from chaos.clusters import processes
from chaos.drills.redis_apps.uses import Uses, Wrong
from chaos.drills.stage import Stage, last_line, scratch

# The shards are few, so that each fault hits most uses. Without the balancer, the leaders stay
# where the drill puts them.
LEADERS = {1: 3, 2: 3, 3: 2, 4: 1}
FLAGS = (f"--shards={len(LEADERS)}", "--balance=false")
VICTIM = 3


class Trial:
    """Repeats one use until it fails."""

    def __init__(self, name: str, use: Callable[[], None]) -> None:
        self.name, self._use = name, use
        self.rounds = 0
        self.error: Exception | None = None

    def run(self) -> None:
        if self.error is None:
            try:
                self._use()
                self.rounds += 1
            except Exception as error:  # noqa: B902 - each library has its own exceptions
                self.error = error

    def run_until(self, stop: threading.Event) -> None:
        while self.error is None and not stop.is_set():
            self.run()


def run_beside(fault: Callable[[], object], trials: list[Trial]) -> None:
    """Each use succeeds before the fault, runs during it, and starts anew after it."""
    def await_rounds(count: int) -> None:
        goals = {trial: trial.rounds + count for trial in trials}
        processes.wait_until(lambda: all(trial.error or trial.rounds >= goal
                                         for trial, goal in goals.items()), "all uses go on")

    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(trials)) as pool:
        try:
            for trial in trials:
                pool.submit(trial.run_until, stop)
            await_rounds(1)
            fault()
            await_rounds(2)
        finally:
            stop.set()


def main() -> int:
    with scratch() as folder, Stage(folder) as stage:
        stage.start_all(*FLAGS)
        for shard, node in LEADERS.items():
            stage.run("shard", "transfer", shard, node)
        uses = Uses(stage.host, stage.nodes[1].redis_port)
        plain = [Trial(name, use) for name, use in uses.of_plain_clients().items()]
        scan = Trial("redis-py cluster scan", uses.cluster_scan)
        faults: dict[str, Callable[[], object]] = {
            "shard 1 is split": lambda: stage.run("shard", "split", 1),
            f"node {VICTIM}, which leads the most shards, is killed": lambda: stage.kill(VICTIM)}
        for what, fault in faults.items():
            print(what, flush=True)
            run_beside(fault, plain)
            scan.run()
    trials = [*plain, scan]
    for trial in trials:
        print(f"{trial.name:26} {trial.rounds:3} times right"
              + (f", then {trial.error!r}" if trial.error else ""))
    working = sum(trial.error is None for trial in trials)
    last_line(uses=len(trials), working=working,
              wrong=sum(isinstance(trial.error, Wrong) for trial in trials))
    return 0 if working == len(trials) else 1


processes.run_main(main)

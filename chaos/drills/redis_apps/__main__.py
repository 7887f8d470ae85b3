"""The last line is JSON. A use is working if it never failed, and wrong if it gave a wrong result.
A job is lost if its library accepted it and no worker ran it.

The plain clients and the workers use node 1, and the producers use node 2, while the faults hit the
shards and the link between them. A scan of all masters may miss a shard whose leader changes, so it
runs between the faults. The operations on many jobs at once run before them, through node 2. The
nodes have networks of their own, which needs root.
"""

import concurrent.futures
import contextlib
import os
import sys
import threading
from collections.abc import Callable, Iterator, Sequence

from chaos.clusters import network_cluster, processes
from chaos.clusters.node import events_in
from chaos.clusters.wires import Wires
from chaos.drills.redis_apps import bulk
from chaos.drills.redis_apps.queues import CeleryQueue, JobQueue, RqQueue, SidekiqQueue
from chaos.drills.redis_apps.uses import Uses, Wrong, expect
from chaos.drills.stage import last_line, scratch

# The shards are few, so that each fault hits most uses. Without the balancer, the leaders stay
# where the drill puts them.
LEADERS = {1: 3, 2: 3, 3: 2, 4: 1}
FLAGS = (f"--shards={len(LEADERS)}", "--balance=false")
VICTIM = 3
JOBS = int(os.environ.get("JOBS") or 10_000)
# RQ forks for each job, so it gets fewer.
JOBS_IN_ROUND = {"Celery": 50, "RQ": 10, "Sidekiq": 50}
ROUNDS_IN_OUTAGE = 5
BULK_DATABASE = 2
NO_ROOT = 3


class WithClusterPorts(network_cluster.NetworkCluster):
    def launch(self, node_id: int, flags: list[str], outlive: bool = False) -> None:
        port = f"--listen-redis-cluster={self.nodes[node_id].host}:6174"
        super().launch(node_id, [*flags, port], outlive)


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


class QueueTrial(Trial):
    def __init__(self, queue: JobQueue) -> None:
        super().__init__(queue.name, self._round)
        self.queue = queue

    def enqueue(self, rounds: int) -> None:
        first = len(self.queue.enqueued)
        self.queue.enqueue(range(first, first + rounds * JOBS_IN_ROUND[self.name]))

    def _round(self) -> None:
        self.enqueue(1)
        self.queue.collect_results()


class BulkTrial(Trial):
    def __init__(self, library: str, url: str) -> None:
        super().__init__(f"{library} in bulk", self._operate)
        self._library, self._url = library, url
        self.lost = 0

    def _operate(self) -> None:
        operations = bulk.run(self._library, self._url, JOBS)
        self.lost = max(0, *(one.wanted - one.found for one in operations))
        print(f"{self._library}, {JOBS} jobs at once:",
              ", ".join(f"{one.name} {one.seconds:.1f} s" for one in operations), flush=True)
        for one in operations:
            expect(f"the jobs after '{one.name}'", one.found, one.wanted)


@contextlib.contextmanager
def repeating(trials: Sequence[Trial]) -> Iterator[None]:
    """Each use succeeds before the block, runs during it, and starts anew after it."""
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
            yield
            await_rounds(2)
        finally:
            stop.set()


class Drill:
    def __init__(self, cluster: network_cluster.NetworkCluster, uses: Uses,
                 queues: list[JobQueue]) -> None:
        self._cluster = cluster
        self._wires = Wires(lambda node: ["nsenter", f"--net={cluster.network_of(node)}"],
                            lambda node: str(cluster.nodes[node].host))
        self._plain = [Trial(name, use) for name, use in uses.of_plain_clients().items()]
        self._scan = Trial("redis-py cluster scan", uses.cluster_scan)
        self._queues = [QueueTrial(queue) for queue in queues]
        # Another database keeps their jobs from the workers, and their keys from the scan.
        url = f"redis://{cluster.nodes[2].redis}/{BULK_DATABASE}"
        self._bulk = [BulkTrial(library, url) for library in bulk.PROGRAMS]

    def run(self) -> None:
        faults: dict[str, Callable[[], object]] = {
            "shard 1 is split": lambda: self._cluster.client.run("shard", "split", 1),
            "the link between nodes 1 and 2 is cut": self._cut_link,
            f"node {VICTIM}, which leads the most shards, is killed":
                lambda: self._cluster.kill(VICTIM)}
        for operations in self._bulk:
            operations.run()
        for trial in self._queues:
            trial.queue.start_workers()
        for step, (what, fault) in enumerate(faults.items(), 1):
            for shard, node in LEADERS.items():
                self._cluster.client.run("shard", "transfer", shard, node)
            print(what, flush=True)
            with repeating(self._queues):
                with repeating(self._plain):
                    fault()
                self._await_jobs(JOBS * step // len(faults))
                self._wires.mend(self)
                self._await_link("peer_connected")
            self._scan.run()
        print("all nodes are killed with jobs queued", flush=True)
        self._kill_all([trial for trial in self._queues if trial.error is None])

    def report(self) -> bool:
        trials = [*self._plain, self._scan, *self._queues, *self._bulk]
        for trial in trials:
            print(f"{trial.name:26} {trial.rounds:3} times right"
                  + (f", then {trial.error!r}" if trial.error else ""))
        for each in self._queues:
            print(f"{each.name}: {len(each.queue.enqueued)} jobs")
            if each.error:
                print(processes.tail(each.queue.log))
        working = sum(trial.error is None for trial in trials)
        lost = sum(len(trial.queue.lost()) for trial in self._queues)
        lost += sum(trial.lost for trial in self._bulk)
        last_line(uses=len(trials), working=working,
                  wrong=sum(isinstance(trial.error, Wrong) for trial in trials),
                  jobs=self._jobs(), jobs_at_once=JOBS, jobs_lost=lost)
        return working == len(trials) and lost == 0

    def _jobs(self) -> int:
        return sum(len(trial.queue.enqueued) for trial in self._queues)

    def _await_jobs(self, count: int) -> None:
        processes.wait_until(
            lambda: self._jobs() >= count or any(trial.error for trial in self._queues),
            f"{count} jobs run", 300)

    def _cut_link(self) -> None:
        self._wires.cut(self, [1], 2)
        self._wires.cut(self, [2], 1)
        self._await_link("peer_relayed")

    def _await_link(self, state: str) -> None:
        def last_event(node: int, peer: int) -> object:
            return [event["event"] for event in events_in(self._cluster.nodes[node].log)
                    if event["event"] in ("peer_connected", "peer_relayed")
                    and event["peer"] == peer][-1]

        processes.wait_until(lambda: last_event(1, 2) == last_event(2, 1) == state,
                             f"nodes 1 and 2 log {state}", pause=0.2)

    def _kill_all(self, trials: list[QueueTrial]) -> None:
        """The workers stop first, because a job on its way to one would die with the node."""
        for trial in trials:
            trial.queue.stop_workers()
        for trial in trials:
            trial.enqueue(ROUNDS_IN_OUTAGE)
        for node in self._cluster.running:
            self._cluster.kill(node)
        self._cluster.start_all()
        self._cluster.wait_ready()
        for trial in trials:
            trial.queue.start_workers()
        for trial in trials:
            trial.run()


def main() -> int:
    try:
        network_cluster.enter_new_network()
    except PermissionError as error:
        print(f"redis-apps-test: {error}; it needs root", file=sys.stderr)
        return NO_ROOT
    with scratch() as folder, contextlib.ExitStack() as stack:
        cluster = stack.enter_context(WithClusterPorts(network_cluster.plan(folder), FLAGS))
        first, second = (f"redis://{cluster.nodes[node].redis}" for node in (1, 2))
        queues = [CeleryQueue(second, folder, first), RqQueue(second, folder, first),
                  SidekiqQueue(second, folder, first)]
        drill = Drill(cluster, Uses(first, second), [stack.enter_context(one) for one in queues])
        drill.run()
        has_passed = drill.report()
    return 0 if has_passed else 1


processes.run_main(main)

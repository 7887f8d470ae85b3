"""A lock and a watch under faults. Usage: make coordination-demo

Three worker processes compete for a lock and write under its fence, and a fourth process watches
all that they write. One worker is paused past its lease, a leader is killed, a shard splits, and
the watcher is restarted from its cursor. The chaos suite's checkers judge the recorded history.
The last line is JSON:

  events                          what the watcher received
  missed, repeated, out_of_order  events, compared with the writes
  handovers                       how often the lock got a new holder
  stale_writes_refused            fenced writes of a holder that had lost the lock
  stale_writes_accepted           such writes that took effect
"""

from __future__ import annotations

import collections
import contextlib
import json
import pathlib
import signal
from collections.abc import Callable, Sequence
from typing import Any

from chaos import history
from chaos.calls import slot_of
from chaos.checkers import feeds, lock, watch
from chaos.checkers.finding import Finding
from chaos.clients.library import Library
from chaos.clusters import placement, processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, plan
from chaos.demos import scratch
from chaos.demos.demo import say
from chaos.demos.workers import LOCK_KEY, TTL_MS, Follower, Job, Worker
from chaos.workloads.lock import Lock

WORKERS = 3
# Between two faults.
HANDOVERS_MIN = 30
WAIT_SECONDS_MAX = 60


class Demo:
    """The cluster and its clients. `stack` ends them."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self._folder, self._stack = folder, stack
        say("starting three nodes")
        self._cluster = stack.enter_context(LocalCluster(plan(folder)))
        self._cluster.client.leader()
        recorder = history.Recorder(folder / "history.jsonl", {})
        stack.callback(recorder.close)
        self._job = Job(recorder)
        self._follower = Follower(self._job, self._start_program("watcher"))
        self._workers = [Worker(self._job, self._start_program(f"worker{number}"), number)
                         for number in range(1, WORKERS + 1)]
        for each in (self._follower, *self._workers):
            stack.callback(each.stop)

    def start(self) -> None:
        self._follower.start()
        _wait(lambda: self._follower.watcher.cursor, "the watcher gets its first cursor")
        say(f"{WORKERS} workers compete for a lock with a TTL of {TTL_MS} ms, and a watcher "
            "follows their writes")
        for worker in self._workers:
            worker.start()
        self._let_work()

    def pause_holder(self) -> None:
        worker = self._workers[0]
        with worker.interrupted() as turn:
            with worker.paused():
                say(f"paused worker 1 (SIGSTOP) while it holds the lock with token {turn.token}")
                _wait(lambda: self._job.newest_token > turn.token, "another worker gets the lock")
                say(f"  its lease has run out, and another worker has token "
                    f"{self._job.newest_token}")
            reply = _wait(turn.write_with_known_outcome, "the stale write is answered")
            say(f"  worker 1 wakes up and writes under token {turn.token}: "
                + ("ACCEPTED" if reply.type == "ok" else "refused"))
            if not turn.is_held():
                say("  its library also reports that the lock is lost")
        self._let_work()

    def kill_leader(self) -> None:
        victim = _wait(lambda: self._shard_of_lock()["leader_node_id"], "the lock has a leader")
        self._cluster.kill(victim)
        say(f"killed node {victim}, which led the lock's shard")
        self._let_work()
        self._cluster.start(victim)
        self._cluster.wait_ready()
        self._cluster.client.wait_until_caught_up(victim)
        say(f"restarted node {victim}")

    def split_behind_watcher(self) -> None:
        """The watcher's cursor is older than the new shard."""
        self._follower.stop()
        self._follower.program.send_signal(signal.SIGKILL)
        say("killed the watcher; only its cursor is left")
        parent = self._shard_of_lock()["shard_id"]
        self._cluster.client.run("shard", "split", parent, "--at", slot_of(LOCK_KEY))
        say(f"split shard {parent}; the lock is now in shard {self._shard_of_lock()['shard_id']}")
        self._let_work()
        self._follower.program = self._start_program("watcher")
        self._follower.start()
        say("restarted the watcher from its cursor")
        self._let_work()

    def finish(self) -> None:
        for each in (*self._workers, self._follower):
            each.stop()
        self._follower.catch_up()

    def _let_work(self) -> None:
        goal = self._job.acquisitions + HANDOVERS_MIN
        _wait(lambda: self._job.acquisitions >= goal, "the lock keeps changing hands")
        say(f"  {self._job.acquisitions} acquisitions and {self._follower.watcher.events} events "
            "so far")

    def _shard_of_lock(self) -> Any:
        return next(shard for shard in placement.shards_of(self._cluster).values()
                    if shard["first_slot"] <= slot_of(LOCK_KEY) <= shard["last_slot"])

    def _start_program(self, name: str) -> Library:
        return self._stack.enter_context(Library(
            [PROGRAMS / "chaos_client"], self._cluster.endpoints, self._folder / f"{name}.log"))


def _wait(condition: Callable[[], object], what: str) -> Any:
    return processes.wait_until(condition, what, WAIT_SECONDS_MAX)


def judge(operations: Sequence[history.Operation]) -> tuple[dict[str, int], list[Finding]]:
    """Returns the last line, and all that is wrong."""
    of_lock = [each for each in operations if each.workload == Lock.name]
    findings = [*watch.check(operations), *lock.check(of_lock), *lock.check_coverage(of_lock)]
    kinds = collections.Counter(finding.reason.partition(":")[0] for finding in findings)
    events = sum(len(feed.listing) + len(feed.events) for feed in feeds.read_feeds(operations))
    return {"events": events, "missed": kinds["missed"], "repeated": kinds["repeated"],
            "out_of_order": kinds["reordered"], "handovers": lock.count_handovers(of_lock),
            "stale_writes_refused": sum(map(lock.is_refused, of_lock)),
            "stale_writes_accepted": kinds["stale write"]}, findings


def show(folder: pathlib.Path) -> tuple[dict[str, int], list[Finding]]:
    with contextlib.ExitStack() as stack:
        demo = Demo(folder, stack)
        demo.start()
        demo.pause_holder()
        demo.kill_leader()
        demo.split_behind_watcher()
        demo.finish()
    say("comparing the events and the tokens with the writes")
    return judge(history.pair(history.read_events(folder / "history.jsonl")))


def main() -> int:
    line, findings = scratch.run("coordination-demo", show)
    for finding in findings:
        say(f"{finding.verdict}: {finding.reason}")
    print(json.dumps(line, separators=(",", ":")))
    return 1 if findings else 0


if __name__ == "__main__":
    processes.run_main(main)

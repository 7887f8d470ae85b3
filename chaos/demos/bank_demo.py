"""Transfers between accounts on all shards under faults. Usage: make bank-demo

Callers of the C++ library move money and read snapshots, while nodes are killed and shards split
and move. A backup is taken under that load, and restored into a new cluster at the end. The chaos
suite's checker judges the recorded history. The last line is JSON:

  transfers             acknowledged transfers
  conflicts             attempts that failed because another transfer had changed an account
  snapshots             snapshot reads of all accounts
  wrong_totals          those whose total was wrong
  lost, repeated        transfers, counted by the receipt that each one increments
  restored_total_right  whether the restored accounts have the total and match their receipts,
                        which include all that were acknowledged before the backup
  locks_left            locks and records of transactions in both clusters, after the load
"""

from __future__ import annotations

import contextlib
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any

from chaos import history, leftovers
from chaos.callers import Caller, Callers
from chaos.calls import Call, Reply
from chaos.checkers import txn_bank
from chaos.clients.library import Library
from chaos.clusters import addresses, placement, processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, plan
from chaos.demos import scratch
from chaos.demos.demo import say
from chaos.workloads.transactions import TxnBank

# One more than a shard has replicas, so that a replica can move.
NODES = 4
CALLERS = 8
CALLS_PER_SECOND = 400
# Between two faults.
TRANSFERS_MIN = 150
SNAPSHOTS_MIN = 20
WAIT_SECONDS_MAX = 60


class CountingBank(TxnBank):
    """Keeps track of its successes."""

    in_step = False

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.receipts: list[str] = []  # of the acknowledged transfers
        self.snapshots = 0

    @property
    def transfers(self) -> int:
        return len(self.receipts)

    def learn(self, call: Call, reply: Reply) -> None:
        if reply.type == "ok" and call.f.endswith("-transfer"):
            self.receipts.append(call.value[3])
        elif reply.type == "ok":
            self.snapshots += 1


class Demo:
    """What happens to a cluster while the bank's callers run."""

    def __init__(self, cluster: LocalCluster, bank: CountingBank) -> None:
        self._cluster, self._bank = cluster, bank

    def let_work(self) -> None:
        bank = self._bank
        transfers, snapshots = bank.transfers + TRANSFERS_MIN, bank.snapshots + SNAPSHOTS_MIN
        processes.wait_until(lambda: bank.transfers >= transfers and bank.snapshots >= snapshots,
                             "transfers and snapshot reads go on", WAIT_SECONDS_MAX)
        say(f"  {bank.transfers} transfers and {bank.snapshots} snapshots so far")

    def kill_leader_of(self, slot: int) -> None:
        victim = processes.wait_until(lambda: self._shard_of(slot)["leader_node_id"],
                                      f"slot {slot} has a leader", WAIT_SECONDS_MAX)
        self._cluster.kill(victim)
        say(f"killed node {victim}, which led the shard of slot {slot}")
        self.let_work()
        self._cluster.start(victim)
        self._cluster.wait_ready()
        say(f"restarted node {victim}")
        self.let_work()

    def split(self, slot: int) -> None:
        shard = self._shard_of(slot)["shard_id"]
        self._cluster.client.run("shard", "split", shard)
        say(f"split shard {shard}")
        self.let_work()

    def move(self, slot: int) -> None:
        processes.wait_until(lambda: placement.steps_under_way(self._cluster) == [],
                             "the balancer rests", WAIT_SECONDS_MAX, pause=0.1)
        shard = self._shard_of(slot)
        holders = {replica["node_id"] for replica in shard["replicas"]}
        source = shard["leader_node_id"] or min(holders)
        target = min(self._cluster.nodes.keys() - holders)
        self._cluster.client.run("shard", "move", shard["shard_id"], source, target)
        say(f"moved shard {shard['shard_id']} from node {source} to node {target}")
        self.let_work()

    def back_up(self, folder: pathlib.Path) -> list[str]:
        """Returns the receipts that the backup must have."""
        due = list(self._bank.receipts)
        self._cluster.client.run("backup", "create", folder)
        say(f"took a backup, during transfers {len(due)} to {self._bank.transfers}")
        self.let_work()
        return due

    def _shard_of(self, slot: int) -> Any:
        return processes.wait_until(
            lambda: next((shard for shard in placement.shards_of(self._cluster).values()
                          if shard["first_slot"] <= slot <= shard["last_slot"]), None),
            f"slot {slot} has a shard", WAIT_SECONDS_MAX)


@contextlib.contextmanager
def load(cluster: LocalCluster, bank: TxnBank, folder: pathlib.Path) -> Iterator[None]:
    """Records into history.jsonl, and ends with a snapshot of all accounts and receipts."""
    with (contextlib.closing(history.Recorder(folder / "history.jsonl", {})) as recorder,
          Library([PROGRAMS / "chaos_client"], cluster.endpoints, folder / "client.log") as library,
          Callers([Caller(bank, library, uses_library=True) for _ in range(CALLERS)], recorder,
                  CALLS_PER_SECOND) as callers):
        callers.begin()
        yield
        callers.end()
        callers.ask_last()


def locks_left(cluster: LocalCluster) -> int:
    left = leftovers.wait_for_none(lambda: {
        f"node {number}": addresses.http_get(node.http, "/metrics")
        for number, node in cluster.nodes.items()})
    for name, number in left.items():
        say(f"{name}: {number}")
    return sum(left.values())


def _conflicts(transfer: history.Operation) -> int:
    if transfer.happened:
        return int(transfer.value["attempts"]) - 1
    return int(str(transfer.error).endswith(("MISMATCH", "CONFLICT")))


def judge(operations: Sequence[history.Operation], restored: txn_bank.Rows, due: Sequence[str],
          locks: int) -> tuple[dict[str, Any], list[str]]:
    """Returns the last line, and all that is wrong. The first operation opens the accounts."""
    first = operations[0].argument
    transfers = list(filter(txn_bank.is_transfer, operations))
    problems = [finding.reason for finding in txn_bank.check(operations)]
    kinds = [problem.partition(":")[0] for problem in problems]
    of_restore = [*filter(None, [txn_bank.wrong_total(first, restored)]),
                  *txn_bank.wrong_balances(first, transfers, restored)]
    if missing := set(due) - restored.keys():
        of_restore.append(f"{len(missing)} transfers from before the backup are missing")
    problems += [f"the restored bank: {problem}" for problem in of_restore]
    if locks:
        problems.append(f"{locks} locks or records are left")
    return {"transfers": sum(each.happened for each in transfers),
            "conflicts": sum(map(_conflicts, transfers)),
            "snapshots": sum(map(txn_bank.is_snapshot, operations)),
            "wrong_totals": kinds.count("total"), "lost": kinds.count("lost"),
            "repeated": kinds.count("repeated"), "restored_total_right": not of_restore,
            "locks_left": locks}, problems


def show(folder: pathlib.Path) -> tuple[dict[str, Any], list[str]]:
    bank = CountingBank(seed=1)
    say(f"starting {NODES} nodes")
    with LocalCluster(plan(folder / "first", NODES)) as cluster:
        cluster.client.leader()
        with load(cluster, bank, folder):
            say(f"{CALLERS} callers move {sum(bank.balances.values()):,} coins between "
                f"{len(bank.balances)} accounts on all shards, and read the total from snapshots")
            demo = Demo(cluster, bank)
            demo.let_work()
            # Low slots coordinate most transactions, and slot 0 opens all snapshots.
            demo.kill_leader_of(0)
            demo.split(0)
            demo.move(0)
            due = demo.back_up(folder / "backup")
            demo.split(8192)
            demo.kill_leader_of(8192)
        locks = locks_left(cluster)
    say("restoring the backup into three new nodes")
    with LocalCluster(plan(folder / "second")) as cluster:
        cluster.client.leader()
        cluster.client.run("backup", "restore", folder / "backup")
        restored = cluster.client.rows(f"{bank.name}/")
        locks += locks_left(cluster)
    say(f"  it has {len(restored.keys() - bank.balances.keys())} transfers")
    say("comparing the snapshots and the receipts with the transfers")
    return judge(history.pair(history.read_events(folder / "history.jsonl")), restored, due, locks)


def main() -> int:
    line, problems = scratch.run("bank-demo", show)
    for problem in problems:
        say(problem)
    print(json.dumps(line, separators=(",", ":")))
    return 1 if problems else 0


if __name__ == "__main__":
    processes.run_main(main)

"""Disks that lose, or change, what was synced to them. Some node always keeps a sound copy."""

from __future__ import annotations

import shutil
from typing import Any

from chaos.clusters.hardware import FAILS_READ
from chaos.faults.damage import damage, flip_in_tables
from chaos.faults.fault import Fault
from chaos.faults.placement import Order

_NOTICE_SECONDS = 10.0


class _Loss(Order):
    """Has one node for itself. All that it has is replaced in the end, whether it has noticed what
    is wrong or not: else the next loss could meet the last good copy of something."""

    needs = "disks of its own"
    loses_data = True

    def begin(self) -> Any:
        self._node, = self.scene.take(1) or [0]
        if not self._node:
            return None
        return {"node": self.cluster.machines[self._node].name, "done": self.harm()}

    def harm(self) -> Any:
        raise NotImplementedError

    def is_beyond_repair(self) -> bool:
        """Nodes end by themselves when they cannot say what they promised."""
        return self._node not in self.cluster.running()

    def recover(self) -> None:
        if not self._node:
            return
        if self.is_beyond_repair():
            self.cluster.kill(self._node)
            self.replace(self._node)
        else:
            self.order("node", "drain", self._node, "--wait")
            emptied = self._done
            self.order("node", "serve", self._node)
            self._done = emptied and self._done
        self.scene.give_back([self._node])

    def is_mended(self) -> bool:
        return self._done or not self._node


class Damaged(_Loss):
    """A byte of the log, of a table or of its MANIFEST has changed, or a file was cut short."""

    kind = "disk: damaged"

    def harm(self) -> Any:
        self.cluster.kill(self._node)
        done = damage(self.cluster.data(self._node), self.scene.random)
        self.cluster.start(self._node)
        self._done = done is not None
        return done


class Unreadable(_Loss):
    """Whatever a node wants to read from its disk, it gets an error. Started again, for until then
    it has most in memory, it cannot know what it promised."""

    kind = "disk: unreadable"

    def harm(self) -> Any:
        self.cluster.kill(self._node)
        self.cluster.hardware(self._node).fails = FAILS_READ
        self.cluster.start(self._node)

    def holds(self) -> bool:
        return bool(self._node) and self.scene.wait(
            lambda: self.cluster.hardware(self._node).failed > 0, _NOTICE_SECONDS)

    def end(self) -> None:
        if self._node:
            self.cluster.hardware(self._node).fails = 0


class Lost(_Loss):
    """A node comes back with an empty disk. It must not take part as if nothing had happened; a new
    one takes its place."""

    kind = "disk: lost"

    def harm(self) -> Any:
        self.cluster.kill(self._node)
        shutil.rmtree(self.cluster.data(self._node))
        self.cluster.start(self._node)

    def holds(self) -> bool:
        return bool(self._node) and not self.cluster.is_ready(self._node)

    def is_beyond_repair(self) -> bool:
        return True


class TwoDamaged(Fault):
    """The tables of two replicas of one shard change at once. The cluster must repair both."""

    kind = "disk: two replicas damaged"
    needs = "disks of its own"
    loses_data = True

    def begin(self) -> Any:
        self._flips: dict[str, list[str]] = {}
        nodes = self.scene.take(len(self.scene.numbers))
        choices = []
        for shard in self.scene.shards():
            voters = [replica["node_id"] for replica in shard["replicas"]
                      if replica["state"] == "ok" and replica["role"] != "learner"]
            pair = [node for node in nodes if node in voters][:2]
            if len(voters) > 2 and len(pair) == 2:
                choices.append((shard["shard_id"], pair))
        shard_id, pair = self.scene.random.choice(choices or [(0, [])])
        # A running node would go on reading the blocks from its cache.
        for node in pair:
            self.cluster.kill(node)
        for node in pair:
            self._flips[self.cluster.machines[node].name] = flip_in_tables(
                self.cluster.data(node), shard_id, self.scene.random)
            self.cluster.start(node)
        self.scene.give_back(nodes)
        return {"shard": shard_id, "done": self._flips}

    def holds(self) -> bool:
        return len(self._flips) == 2 and all(self._flips.values())

    def end(self) -> None:
        """The damage stays until the cluster has repaired it."""

    def is_mended(self) -> bool:
        """A scrub finds what no client has read, also in shards that share the tables."""
        return not self._flips or self.scene.wait(lambda: self.scene.scrub() == "equal")


LOSSES: tuple[type[Fault], ...] = (Damaged, TwoDamaged, Unreadable, Lost)

"""Faults that leave every shard its majority, and last until the cluster has had to work around
them. Waiting for their end is not enough: every workload must make progress meanwhile."""

from __future__ import annotations

from typing import Any

from chaos.faults.fault import Fault
from chaos.faults.partitions import Partition
from chaos.faults.scene import Scene

_HANG_SECONDS = 5.0


class BrokenLink(Partition):
    """Two nodes that lead shards cannot hear each other. All other links work."""

    kind = "lasting: broken link"
    is_lasting = True

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        leaders = {shard["leader_node_id"] for shard in self.scene.shards()}
        one, other, *_ = sorted(self._shuffled(), key=lambda node: node not in leaders)
        return self._between([one], [other])


class _LeadersDisk(Fault):
    """Of the node that leads most shards."""

    needs = "disks of its own"
    is_lasting = True

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._node = scene.leader() or scene.random.choice(scene.numbers)
        self._disk = self.cluster.hardware(self._node)


class SlowDisk(_LeadersDisk):
    """Syncs are slow, but too fast for Raft to replace the leader."""

    kind = "lasting: slow disk"

    def begin(self) -> Any:
        sync_ms = self.scene.random.choice((100, 200))
        self._disk.sync_delay_us = 1000 * sync_ms
        return {"sync_ms": sync_ms, "nodes": self.cluster.names([self._node])}

    def holds(self) -> bool:
        return self.scene.is_felt([self._node], "delayed")

    def end(self) -> None:
        self._disk.sync_delay_us = 0


class HungDisk(_LeadersDisk):
    """No write or sync returns, while the node keeps running."""

    kind = "lasting: hung disk"

    def begin(self) -> Any:
        self._disk.hung = 0
        self._disk.hangs = 1
        self.scene.lost.add(self._node)
        return {"nodes": self.cluster.names([self._node])}

    def holds(self) -> bool:
        return self.scene.wait(lambda: self._disk.hung > 0, _HANG_SECONDS)

    def end(self) -> None:
        self._disk.hangs = 0
        self.scene.lost.discard(self._node)


LASTING_FAULTS: tuple[type[Fault], ...] = (BrokenLink, SlowDisk, HungDisk)

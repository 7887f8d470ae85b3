"""Nodes whose processes die, stand still or are restarted, or that lose their network."""

from __future__ import annotations

from typing import Any

from chaos.faults.fault import Fault
from chaos.faults.scene import Scene


class OfNodes(Fault):
    """Has the processes of some nodes for itself, or of the only one that is named."""

    def __init__(self, scene: Scene, only: int | None = None) -> None:
        super().__init__(scene)
        self._only = only
        self.nodes: list[int] = []

    def choose(self) -> list[int]:
        return self.scene.take(self.scene.random.randint(1, self.scene.minority()))

    def begin(self) -> Any:
        self.nodes = self.scene.take(1, wanted=self._only) if self._only else self.choose()
        for node in self.nodes:
            self.harm(node)
        return self.cluster.names(self.nodes)

    def end(self) -> None:
        for node in self.nodes:
            self.mend(node)
        self.scene.give_back(self.nodes)

    def harm(self, node: int) -> None:
        raise NotImplementedError

    def mend(self, node: int) -> None:
        raise NotImplementedError


class Kill(OfNodes):
    """A minority ends without a word, and comes back with what its disks have."""

    kind = "kill"

    def harm(self, node: int) -> None:
        self.cluster.kill(node)

    def holds(self) -> bool:
        return self.cluster.running().isdisjoint(self.nodes)

    def mend(self, node: int) -> None:
        self.cluster.start(node)

    def is_mended(self) -> bool:
        return self.cluster.running().issuperset(self.nodes)


class KillLeader(Kill):
    """The node that leads most shards."""

    kind = "kill: leader"

    def choose(self) -> list[int]:
        return self.scene.take(1, wanted=self.scene.leader())


class KillAll(Kill):
    """Only what was synced is left of anything."""

    kind = "kill: all"

    def choose(self) -> list[int]:
        return self.scene.take(len(self.scene.numbers))


class Pause(OfNodes):
    """Processes stand still, as in a swapping or overbooked machine."""

    kind = "pause"

    def choose(self) -> list[int]:
        return self.scene.take(self.scene.random.randint(1, self.scene.minority()),
                               wanted=self.scene.leader())

    def harm(self, node: int) -> None:
        self.cluster.pause(node)
        self.scene.lost.add(node)

    def holds(self) -> bool:
        return not any(self.cluster.is_ready(node) for node in self.nodes)

    def mend(self, node: int) -> None:
        self.cluster.resume(node)
        self.scene.lost.discard(node)


class Unplug(OfNodes):
    """Nodes lose their network altogether. They may get another address with the next one."""

    kind = "unplug"

    def harm(self, node: int) -> None:
        self.cluster.unplug(node)
        self.scene.lost.add(node)

    def holds(self) -> bool:
        return not any(self.cluster.is_ready(node) for node in self.nodes)

    def mend(self, node: int) -> None:
        self.cluster.plug_in(node)
        self.scene.lost.discard(node)


class RollingRestart(OfNodes):
    """Each node is stopped in order and started again, as for a new version."""

    kind = "rolling restart"
    # Another fault may keep a node from getting ready for as long as this one waits.
    _PATIENCE_SECONDS = 5.0

    def choose(self) -> list[int]:
        return self.scene.take(len(self.scene.numbers))

    def harm(self, node: int) -> None:
        self.cluster.stop(node)
        self.cluster.start(node)
        self.scene.wait(lambda: self.cluster.is_ready(node), self._PATIENCE_SECONDS)

    def holds(self) -> bool:
        return bool(self.nodes)

    def mend(self, node: int) -> None:
        """It runs again."""


PROCESS_FAULTS: tuple[type[Fault], ...] = (
    Kill, KillLeader, KillAll, Pause, Unplug, RollingRestart)

"""Disks that are slow, full or failing, but have what was written to them."""

from __future__ import annotations

from typing import Any

from chaos.clusters.hardware import FAILS_SYNC, FAILS_WRITE
from chaos.faults.fault import Fault
from chaos.faults.scene import Scene

_NOTICE_SECONDS = 5.0
_MIB = 1 << 20


class _Disks(Fault):
    """Of a minority."""

    needs = "disks of its own"

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._nodes = scene.random.sample(scene.numbers, scene.random.randint(1, scene.minority()))

    def _hit(self) -> list[int]:
        """Those of which the process can be asked: no other fault has it."""
        return [node for node in self._nodes if self.scene.run([node])]


class Slow(_Disks):
    """Each sync takes long, and so does each write now and then."""

    kind = "disk: slow"

    def begin(self) -> Any:
        sync_ms = self.scene.random.choice((20, 100, 500))
        write_ms = self.scene.random.choice((0, 5))
        for node in self._nodes:
            disk = self.cluster.hardware(node)
            disk.sync_delay_us, disk.write_delay_us = 1000 * sync_ms, 1000 * write_ms
        return {"sync_ms": sync_ms, "write_ms": write_ms, "nodes": self.cluster.names(self._nodes)}

    def holds(self) -> bool:
        return self.scene.is_felt(self._nodes, "delayed")

    def end(self) -> None:
        for node in self._nodes:
            disk = self.cluster.hardware(node)
            disk.sync_delay_us = disk.write_delay_us = 0


class Full(_Disks):
    """Little or nothing is free; what the node itself removes it may use again."""

    kind = "disk: full"

    def begin(self) -> Any:
        free_mib = self.scene.random.choice((0, 1, 32))
        for node in self._nodes:
            disk = self.cluster.hardware(node)
            disk.free_bytes = free_mib * _MIB
            disk.is_short_of_space = 1
        return {"free_mib": free_mib, "nodes": self.cluster.names(self._nodes)}

    def holds(self) -> bool:
        """They say so themselves."""
        return self.scene.wait(lambda: not any(self.cluster.is_ready(node) for node in self._hit()),
                               _NOTICE_SECONDS)

    def end(self) -> None:
        for node in self._nodes:
            self.cluster.hardware(node).is_short_of_space = 0


class AllFull(Full):
    """The same program fills every machine, so no node can take over from another."""

    kind = "disk: all full"

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._nodes = scene.numbers


class Failing(_Disks):
    """Syncs, or writes, end with an error: a node must not go on. It is started again on a disk
    that works."""

    kind = "disk: failing"

    def begin(self) -> Any:
        self._nodes = self.scene.take(len(self._nodes))
        call = self.scene.random.choice(("sync", "write"))
        for node in self._nodes:
            self.cluster.hardware(node).fails = FAILS_SYNC if call == "sync" else FAILS_WRITE
        return {"call": call, "nodes": self.cluster.names(self._nodes)}

    def holds(self) -> bool:
        return bool(self._nodes) and self.scene.wait(
            lambda: self.cluster.running().isdisjoint(self._nodes), _NOTICE_SECONDS)

    def end(self) -> None:
        for node in self._nodes:
            # Whoever has noticed nothing until now could be about to end.
            self.cluster.kill(node)
            self.cluster.hardware(node).fails = 0
            self.cluster.start(node)
        self.scene.give_back(self._nodes)

    def is_mended(self) -> bool:
        return self.cluster.running().issuperset(self._nodes)


DISK_FAULTS: tuple[type[Fault], ...] = (Slow, Full, AllFull, Failing)

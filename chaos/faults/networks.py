"""Networks that lose packets, are slow, or far away."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from chaos.clusters import detours
from chaos.clusters.round_trip import round_trips_ms
from chaos.faults.fault import Fault
from chaos.faults.scene import Scene


class Loss(Fault):
    """Some of the packets to some nodes vanish."""

    kind = "loss"
    _NOTICE_SECONDS = 2.0

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._percent = scene.random.choice((5, 10, 20))
        count = scene.random.randint(1, len(scene.numbers))
        self._nodes = scene.random.sample(scene.numbers, count)

    def begin(self) -> Any:
        for node in self._nodes:
            self.cluster.wires.lose(self, self._percent, node)
        return {"percent": self._percent, "nodes": self.cluster.names(self._nodes)}

    def holds(self) -> bool:
        hit = [node for node in self._nodes if self.scene.run([node])]
        return self.scene.wait(lambda: all(map(self.cluster.wires.packets_lost, hit)),
                               self._NOTICE_SECONDS)

    def end(self) -> None:
        self.cluster.wires.mend(self)


class SlowLink(Fault):
    """The line of one node takes ten megabits a second."""

    kind = "slow link"
    _RATE = "10mbit"

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._node = scene.random.choice(scene.numbers)

    def begin(self) -> Any:
        self.cluster.wires.shape(self._node, self._RATE)
        return {"rate": self._RATE, "node": self.cluster.machines[self._node].name}

    def holds(self) -> bool:
        return self.cluster.wires.is_shaped(self._node)

    def end(self) -> None:
        self.cluster.wires.unshape(self._node)

    def is_mended(self) -> bool:
        return not self.cluster.wires.is_shaped(self._node)


class Delay(Fault):
    """Some nodes are far away: all that goes there or comes from there is late, now more, now
    less."""

    kind = "delay"
    needs = detours.ABILITY

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        count = scene.random.randint(1, len(scene.numbers))
        nodes = scene.random.sample(scene.numbers, count)
        # Between two of them there are two such lines.
        self._ms = scene.random.randint(20, 150) // min(count, 2)
        self._jitter_ms = scene.random.randint(0, self._ms)
        # A node may be replaced meanwhile.
        self._addresses = {node: self.cluster.machines[node].address for node in nodes}

    def begin(self) -> Any:
        for node in self._addresses:
            self.cluster.detours.open(node, self._ms, self._jitter_ms)
        return {"ms": self._ms, "jitter_ms": self._jitter_ms,
                "nodes": self.cluster.names(self._addresses)}

    def holds(self) -> bool:
        # There and back, each takes as long as was asked for on average.
        return all(max(trips, default=0) >= self._ms for trips in self._round_trips())

    def end(self) -> None:
        for node in self._addresses:
            self.cluster.detours.close(node)

    def is_mended(self) -> bool:
        return all(min(trips, default=self._ms) < self._ms for trips in self._round_trips())

    def _round_trips(self) -> Iterator[list[float]]:
        return map(round_trips_ms, self._addresses.values())


NETWORK_FAULTS: tuple[type[Fault], ...] = (Loss, SlowLink, Delay)

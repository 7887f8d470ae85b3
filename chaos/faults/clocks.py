"""Wall clocks that are wrong. The monotonic clock stays true, as on a real machine."""

from __future__ import annotations

import time
from typing import Any

from chaos.faults.fault import Fault
from chaos.faults.scene import Scene

_HOUR_NS = 3600 * 10**9


class _Clocks(Fault):
    """Of some nodes, or of all: nothing that the store promises rests on them."""

    needs = "clocks of its own"

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        count = scene.random.randint(1, len(scene.numbers))
        self._nodes = scene.random.sample(scene.numbers, count)

    def begin(self) -> Any:
        return {self.cluster.machines[node].name: self.harm(node) for node in self._nodes}

    def harm(self, node: int) -> Any:
        raise NotImplementedError

    def holds(self) -> bool:
        return self.scene.is_felt(self._nodes, "wrong_times")

    def end(self) -> None:
        for node in self._nodes:
            clock = self.cluster.hardware(node)
            clock.clock_gains_ppm = 0
            clock.clock_ahead_ns = 0


class Jump(_Clocks):
    """By hours, in either direction, and back again."""

    kind = "clock: jump"

    def harm(self, node: int) -> Any:
        hours = self.scene.random.choice((-1, 1)) * self.scene.random.randint(1, 48)
        self.cluster.hardware(node).clock_ahead_ns = hours * _HOUR_NS
        return f"{hours:+d} h"


class Drift(_Clocks):
    """Clocks that gain or lose up to half a second in each."""

    kind = "clock: drift"

    def harm(self, node: int) -> Any:
        percent = self.scene.random.choice((-50, -10, -1, 1, 10, 50))
        clock = self.cluster.hardware(node)
        clock.clock_since_ns = time.monotonic_ns()
        clock.clock_gains_ppm = 10_000 * percent
        return f"{percent:+d} %"


CLOCK_FAULTS: tuple[type[Fault], ...] = (Jump, Drift)

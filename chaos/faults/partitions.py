"""Networks that come apart. Whoever is cut off hears nothing, and nobody tells it."""

from __future__ import annotations

import itertools
import threading
from typing import Any, ClassVar

from chaos.faults.fault import Fault
from chaos.faults.scene import Scene

# How many of the cuts are tried with real packets.
_PROBES = 2
_MEND_SECONDS = 5.0


class Partition(Fault):
    """A set of pairs (source, target): the target no longer hears the source."""

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._pairs: set[tuple[int, int]] = set()

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        """The pairs, and what the history says of them."""
        raise NotImplementedError

    def begin(self) -> Any:
        self._pairs, told = self.choose()
        self._cut()
        return told

    def holds(self) -> bool:
        return all(not self._reaches(*pair) for pair in self._some())

    def end(self) -> None:
        self.cluster.wires.mend(self)

    def is_mended(self) -> bool:
        # A node that another fault had killed needs a moment to listen again.
        pairs = self._some()
        return self.scene.wait(lambda: all(self._reaches(*pair) for pair in pairs), _MEND_SECONDS)

    def _cut(self) -> None:
        for target in {target for _, target in self._pairs}:
            sources = {source for source, other in self._pairs if other == target}
            self.cluster.wires.cut(self, sources, target)

    def _some(self) -> list[tuple[int, int]]:
        # Of a node that another fault has stopped or replaced, packets tell nothing.
        pairs = [pair for pair in sorted(self._pairs)
                 if self.scene.run(pair) and {*pair} <= {0, *self.cluster.machines}]
        return self.scene.random.sample(pairs, min(_PROBES, len(pairs)))

    def _reaches(self, source: int, target: int) -> bool:
        port = self.cluster.machines[target].peer_port
        return self.cluster.wires.reaches(source, target, port)

    def _between(self, *sides: list[int]) -> tuple[set[tuple[int, int]], Any]:
        """Nothing goes from one side to another."""
        pairs = {(a, b) for one, other in itertools.permutations(sides, 2)
                 for a in one for b in other}
        return pairs, [self.cluster.names(side) for side in sides]

    def _shuffled(self) -> list[int]:
        return self.scene.random.sample(self.scene.numbers, len(self.scene.numbers))


class Halves(Partition):
    """A majority and a minority, drawn by chance."""

    kind = "partition: halves"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        nodes = self._shuffled()
        cut = self.scene.minority()
        return self._between(nodes[:cut], nodes[cut:])


class One(Partition):
    """One node is alone."""

    kind = "partition: one node"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        nodes = self._shuffled()
        return self._between(nodes[:1], nodes[1:])


class Leader(Partition):
    """The node that leads most shards is alone."""

    kind = "partition: leader"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        leader = self.scene.leader() or self._shuffled()[0]
        return self._between([leader], [node for node in self.scene.numbers if node != leader])


class Ring(Partition):
    """Each node hears a majority, and no two the same one."""

    kind = "partition: majorities ring"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        ring = self._shuffled()
        reach = (len(ring) // 2 + 1) // 2  # to each side
        pairs = set()
        for (i, a), (j, b) in itertools.permutations(enumerate(ring), 2):
            if min((i - j) % len(ring), (j - i) % len(ring)) > reach:
                pairs.add((a, b))
        if not pairs:  # a ring of three is whole: one line less is the nearest
            pairs = {(ring[0], ring[1]), (ring[1], ring[0])}
        return pairs, self.cluster.names(ring)


class Bridge(Partition):
    """Two halves that only one node connects."""

    kind = "partition: bridge"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        bridge, *nodes = self._shuffled()
        half = len(nodes) // 2
        pairs, told = self._between(nodes[:half], nodes[half:])
        return pairs, {"sides": told, "bridge": self.cluster.machines[bridge].name}


class OneWay(Partition):
    """Some nodes are heard and hear nothing, or the other way round."""

    kind = "partition: one way"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        first = self.scene.leader() if self.scene.random.random() < 0.5 else None
        nodes = self._shuffled()
        chosen = first or nodes[0]
        others = [node for node in nodes if node != chosen]
        deaf = self.scene.random.random() < 0.5
        pairs = {(other, chosen) if deaf else (chosen, other) for other in others}
        return pairs, {"deaf" if deaf else "mute": self.cluster.machines[chosen].name}


class Clients(Partition):
    """Callers do not reach some nodes, which hear each other well."""

    kind = "partition: clients"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        nodes = self._shuffled()[:self.scene.minority()]
        return {(0, node) for node in nodes}, self.cluster.names(nodes)

    def _cut(self) -> None:
        for _, target in self._pairs:
            self.cluster.wires.cut_addresses(self, {self.cluster.callers_address}, target)

    def _reaches(self, source: int, target: int) -> bool:
        return self.cluster.is_ready(target)


class Responses(Clients):
    """All nodes get the callers' requests, but no response arrives. Only clients-test uses it."""

    kind = "partition: responses"

    def choose(self) -> tuple[set[tuple[int, int]], Any]:
        return {(0, node) for node in self.scene.numbers}, self.cluster.names(self.scene.numbers)

    def holds(self) -> bool:
        # Each probe lasts until its timeout, and the callers should still be retrying afterwards.
        return not self._reaches(*min(self._pairs))

    def _cut(self) -> None:
        for _, node in self._pairs:
            self.cluster.wires.mute(self, node, self.cluster.callers_address)


class Flapping(One):
    """A node that is cut off and connected again every second."""

    kind = "partition: flapping"
    _SECONDS: ClassVar[float] = 1.0

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._over = threading.Event()
        self._flaps = threading.Thread(target=self._flap)

    def holds(self) -> bool:
        held = super().holds()
        self._flaps.start()
        return held

    def end(self) -> None:
        self._over.set()
        if self._flaps.ident is not None:
            self._flaps.join()
        super().end()

    def _flap(self) -> None:
        connected = False
        while not self._over.wait(self._SECONDS):
            if connected:
                self._cut()
            else:
                self.cluster.wires.mend(self)
            connected = not connected


PARTITIONS: tuple[type[Fault], ...] = (Halves, One, Leader, Ring, Bridge, OneWay, Clients, Flapping)

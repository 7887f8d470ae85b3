"""Name servers that fail while nodes begin, which have to ask them where the others are."""

from __future__ import annotations

from typing import Any

from chaos.clusters.name_service import Manner
from chaos.faults.fault import Fault
from chaos.faults.processes import Kill
from chaos.faults.scene import Scene


class NameServerFails(Kill):
    """It tells names late or not at all; a minority is killed, and begins again at once."""

    kind = "name server"
    needs = "name server of its own"

    def __init__(self, scene: Scene) -> None:
        super().__init__(scene)
        self._manner = scene.random.choice([manner for manner in Manner
                                            if manner is not Manner.WELL])
        self._name = self.cluster.machines[scene.numbers[0]].name

    def begin(self) -> Any:
        self.cluster.name_server.manner = self._manner
        told = {"name server": self._manner.value, "restarted": super().begin()}
        if self._manner is not Manner.DEAF_TO_IPV6:  # the nodes have IPv4
            self.scene.lost.update(self.nodes)
        return told

    def harm(self, node: int) -> None:
        self.cluster.kill(node)
        self.cluster.start(node)

    def holds(self) -> bool:
        return not self.cluster.name_server.is_well(self._name)

    def end(self) -> None:
        self.cluster.name_server.manner = Manner.WELL
        self.scene.lost.difference_update(self.nodes)
        super().end()

    def mend(self, node: int) -> None:
        """It runs already."""

    def is_mended(self) -> bool:
        return self.cluster.name_server.is_well(self._name) and super().is_mended()


NAME_FAULTS: tuple[type[Fault], ...] = (NameServerFails,)

"""One fault, from when it is made to when the cluster has got over it."""

from __future__ import annotations

import abc
from typing import Any, ClassVar

from chaos.faults.scene import Scene


class Fault(abc.ABC):
    """begin, holds, end, and then the cluster recovers. Made anew for each time."""

    kind: ClassVar[str]
    # What a cluster must be able to do; Cluster.why_not tells.
    needs: ClassVar[str | None] = None
    # Whether a node loses what it had synced. Only one may at a time: the others have the copies.
    loses_data: ClassVar[bool] = False
    # Whether it comes alone and for long, and the workloads must make progress meanwhile.
    is_lasting: ClassVar[bool] = False

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.cluster = scene.cluster

    @abc.abstractmethod
    def begin(self) -> Any:
        """Breaks something, and says what."""

    @abc.abstractmethod
    def holds(self) -> bool:
        """Whether it is really broken, seen from outside."""

    @abc.abstractmethod
    def end(self) -> None:
        """Mends what was broken."""

    def recover(self) -> None:
        """What an operator has to do, as soon as nothing is broken any more."""

    def is_mended(self) -> bool:
        """Whether that worked; the cluster may need longer to get over it."""
        return True

"""What faults may do to a cluster, whatever it is made of."""

from __future__ import annotations

import abc
import dataclasses
import pathlib
from collections.abc import Iterable

from chaos.clusters.client import Client
from chaos.clusters.detours import Detours
from chaos.clusters.hardware import Hardware
from chaos.clusters.login import Login
from chaos.clusters.name_service import NameServer
from chaos.clusters.wires import Wires


# What faults may need, for Cluster.why_not. Else there is nowhere to move a replica to.
SPARE_NODES = "more nodes than replicas"


@dataclasses.dataclass(frozen=True)
class Machine:
    """Where one node lives."""

    number: int
    client: str   # host:port, as callers of this process reach it
    redis: str    # the same of its Redis port
    address: str  # its IP address among the nodes
    peer_port: int

    @property
    def name(self) -> str:
        return f"node{self.number}"


class Cluster(abc.ABC):
    """A context manager: nodes run inside, and nothing of them is left behind it."""

    target: str
    wires: Wires
    callers_address: str  # where callers of this process come from, as the nodes see it
    client: Client  # the command-line client, beside the nodes
    login: Login | None = None  # of the workloads; without one they use plain text
    # Only where `why_not` has nothing against them.
    detours: Detours
    name_server: NameServer  # by which the nodes find each other

    @property
    @abc.abstractmethod
    def machines(self) -> dict[int, Machine]:
        """All that belong to the cluster, whether they run or not, by node id. Thread-safe."""

    @abc.abstractmethod
    def running(self) -> set[int]:
        """Those with a process, which may stand still; not those that have ended by themselves."""

    @abc.abstractmethod
    def start(self, number: int) -> None:
        """With what its disk has."""

    @abc.abstractmethod
    def kill(self, number: int) -> None:
        """SIGKILL, and the process is gone."""

    @abc.abstractmethod
    def stop(self, number: int) -> None:
        """In order, as an operator would."""

    @abc.abstractmethod
    def pause(self, number: int) -> None:
        """The process stands still, its connections stay open."""

    @abc.abstractmethod
    def resume(self, number: int) -> None:
        """It goes on where it was."""

    @abc.abstractmethod
    def unplug(self, number: int) -> None:
        """Takes the node's network away; nobody is told."""

    @abc.abstractmethod
    def plug_in(self, number: int) -> None:
        """Gives it back."""

    def add(self, number: int) -> None:
        """One more node joins, with an empty disk."""
        raise NotImplementedError

    def forget(self, number: int) -> None:
        """The cluster has removed this node, which is down: it does not come back."""
        raise NotImplementedError

    def hardware(self, number: int) -> Hardware:
        """The clock and the disk of a node, to be broken."""
        raise NotImplementedError

    def data(self, number: int) -> pathlib.Path:
        """Its data folder, to be changed while it is down."""
        raise NotImplementedError

    @abc.abstractmethod
    def is_ready(self, number: int) -> bool:
        """Whether the node says that it serves."""

    @abc.abstractmethod
    def metrics(self, number: int) -> str:
        """The node's page of metrics; empty if it does not answer."""

    @abc.abstractmethod
    def beside(self, program: str) -> list[str]:
        """How to run one of our programs where it reaches the nodes by the names they use."""

    @abc.abstractmethod
    def endpoints(self) -> list[str]:
        """Of all nodes, for such a program."""

    @abc.abstractmethod
    def collect_logs(self, folder: pathlib.Path) -> None:
        """What each node has said so far, as nodeN.jsonl."""

    def why_not(self, ability: str) -> str | None:
        """What this kind of cluster, or this machine, lacks for a fault; None when nothing."""
        return None

    def version(self) -> str:
        """What the nodes run."""
        return str(self.client.run("--version")).strip()

    def names(self, numbers: Iterable[int]) -> list[str]:
        return [self.machines[number].name for number in sorted(numbers)]

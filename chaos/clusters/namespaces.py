"""Nodes as processes, each in a network namespace of its own; quick to start and to break."""

from __future__ import annotations

import pathlib
import shutil
import signal
from collections.abc import Callable, Iterable
from typing import cast

from chaos.clusters import addresses, detours, hardware, network_cluster, processes
from chaos.clusters.client import Client
from chaos.clusters.cluster import SPARE_NODES, Cluster, Machine
from chaos.clusters.hardware import Hardware
from chaos.clusters.named_cluster import NamedCluster
from chaos.clusters.node import PROGRAMS
from chaos.clusters.wires import Wires


_REPLICAS = 3
# So that minutes are enough for tables, compactions, and logs that no longer reach back.
_SMALL = {"FLOTILLA_ENGINE_MEMTABLE": "64KiB", "FLOTILLA_LOG_FLUSH_AFTER": "64KiB"}


class _Nodes(NamedCluster):
    """A NamedCluster whose processes have hardware that can fail."""

    def __init__(self, folder: pathlib.Path, count: int, flags: Iterable[str]) -> None:
        super().__init__(folder, network_cluster.plan(folder, count), flags)
        self._library = hardware.build(folder)
        self._hardware: dict[int, Hardware] = {}
        self.has_power_cuts: Callable[[int], bool] = lambda node_id: node_id % 2 == 1

    def hardware(self, node_id: int) -> Hardware:
        if node_id not in self._hardware:
            self._hardware[node_id] = Hardware.at(self._orders(node_id))
        return self._hardware[node_id]

    def _orders(self, node_id: int) -> pathlib.Path:
        return cast(pathlib.Path, self.nodes[node_id].folder / "hardware")

    def _wrapper(self, node_id: int) -> list[str]:
        self.hardware(node_id)
        variables = {"LD_PRELOAD": self._library, "CHAOS_HARDWARE": self._orders(node_id),
                     "CHAOS_DATA": self.nodes[node_id].data, **_SMALL}
        # Each kill is a power cut for half of the nodes; the others keep what the kernel has. No
        # flag, for that may be among those of all nodes, and none may be given twice.
        if self.has_power_cuts(node_id):
            variables["FLOTILLA_TEST_LOSE_UNSYNCED"] = "true"
        return ["env", *(f"{name}={value}" for name, value in variables.items()),
                *super()._wrapper(node_id)]


class NamespaceCluster(Cluster):
    """To be made after network_cluster.enter_new_network."""

    target = "netns"
    callers_address = network_cluster.OWN_HOST

    def __init__(self, folder: pathlib.Path, count: int, flags: Iterable[str] = ()) -> None:
        self._folder = folder
        self._nodes = _Nodes(folder, count, flags)
        self.wires = Wires(lambda number: ["nsenter", f"--net={self._nodes.network_of(number)}"],
                           lambda number: str(self._nodes.nodes[number].host))
        self.detours = detours.Detours(folder)
        self.name_server = self._nodes.name_server

    def __enter__(self) -> NamespaceCluster:
        self._nodes.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self.detours.close_all()
        self._nodes.kill_all()

    @property
    def client(self) -> Client:  # type: ignore[override]
        return cast(Client, self._nodes.client)

    @property
    def machines(self) -> dict[int, Machine]:
        return {number: Machine(number, node.client, node.redis, node.host, node.peer_port)
                for number, node in list(self._nodes.nodes.items())}

    def running(self) -> set[int]:
        return set(self._nodes.running)

    def start(self, number: int) -> None:
        self._nodes.start(number)

    def add_flags(self, flags: Iterable[str]) -> None:
        """They apply from each node's next start on."""
        self._nodes.add_flags(list(flags))

    def kill(self, number: int) -> None:
        self._nodes.kill(number)

    def stop(self, number: int) -> None:
        processes.stop(self._nodes.nodes[number].process)

    def pause(self, number: int) -> None:
        self._nodes.nodes[number].process.send_signal(signal.SIGSTOP)

    def resume(self, number: int) -> None:
        self._nodes.nodes[number].process.send_signal(signal.SIGCONT)

    def unplug(self, number: int) -> None:
        self._nodes.cut(number)

    def plug_in(self, number: int) -> None:
        self._nodes.mend(number)

    def is_ready(self, number: int) -> bool:
        return bool(addresses.http_get(self._nodes.nodes[number].http, "/readyz"))

    def metrics(self, number: int) -> str:
        return str(addresses.http_get(self._nodes.nodes[number].http, "/metrics"))

    def beside(self, program: str) -> list[str]:
        return [str(PROGRAMS / program)]

    def endpoints(self) -> list[str]:
        return list(self._nodes.endpoints)

    def collect_logs(self, folder: pathlib.Path) -> None:
        # Also of nodes that the cluster has forgotten.
        for log in self._folder.glob("node*/log.jsonl"):
            shutil.copyfile(log, folder / f"{log.parent.name}.jsonl")

    def add(self, number: int) -> None:
        self._nodes.join(network_cluster.plan(self._folder, number)[-1])

    def hardware(self, number: int) -> Hardware:
        return self._nodes.hardware(number)

    def data(self, number: int) -> pathlib.Path:
        return cast(pathlib.Path, self._nodes.nodes[number].data)

    def forget(self, number: int) -> None:
        shutil.rmtree(self._nodes.nodes.pop(number).data)

    def why_not(self, ability: str) -> str | None:
        if ability == SPARE_NODES and len(self._nodes.nodes) <= _REPLICAS:
            return "each node has a replica of every shard"
        return detours.why_not() if ability == detours.ABILITY else None

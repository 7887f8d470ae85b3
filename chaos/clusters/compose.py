"""The nodes of docker-compose.yml: what a user runs, with the same rules for their networks."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
from typing import Any, cast

from chaos.clusters import addresses
from chaos.clusters.client import Client
from chaos.clusters.cluster import Cluster, Machine
from chaos.clusters.compose_cluster import NODES, ComposeCluster, compose_program, docker
from chaos.clusters.wires import Wires

_PEER_PORT = 6171
PROGRAMS = ("chaos_client", "reshard_load")


class DockerCluster(Cluster):
    """A project of its own, with free ports: several can run at once."""

    target = "compose"

    def __init__(self) -> None:
        compose = compose_program()
        if not compose:
            raise OSError("Docker does not answer, or docker-compose is not installed")
        self._nodes = ComposeCluster(compose, f"flotilla-chaos-{os.getpid()}", PROGRAMS)
        self._machines: dict[int, Machine] = {}
        # Asking Docker for each rule would stretch the making of a partition over a second.
        self._processes: dict[int, int] = {}
        self.wires = Wires(self._enter, lambda number: self._machines[number].address)

    def __enter__(self) -> DockerCluster:
        self._nodes.__enter__()
        for number in NODES:
            self._find(number)
        return self

    def __exit__(self, *_: object) -> None:
        self._nodes.__exit__()

    @property
    def client(self) -> Client:  # type: ignore[override]
        return cast(Client, self._nodes.client)

    @property
    def machines(self) -> dict[int, Machine]:
        return dict(self._machines)

    def running(self) -> set[int]:
        return {number for number in NODES if self._inspect(number)["State"]["Running"]}

    def start(self, number: int) -> None:
        self._nodes.start(number)
        self._meet(number)

    def kill(self, number: int) -> None:
        with self.wires.lock:
            del self._processes[number]
        self._nodes.kill(number)

    def stop(self, number: int) -> None:
        with self.wires.lock:
            del self._processes[number]
        docker("stop", self._nodes.container(number))

    def pause(self, number: int) -> None:
        docker("pause", self._nodes.container(number))

    def resume(self, number: int) -> None:
        docker("unpause", self._nodes.container(number))

    def unplug(self, number: int) -> None:
        self._nodes.cut(number)

    def plug_in(self, number: int) -> None:
        self._nodes.mend(number)
        self._meet(number)

    def is_ready(self, number: int) -> bool:
        return bool(addresses.http_get(self._nodes.published[number][1], "/readyz"))

    def beside(self, program: str) -> list[str]:
        return list(self._nodes.command(program))

    def endpoints(self) -> list[str]:
        return list(self._nodes.endpoints)

    def collect_logs(self, folder: pathlib.Path) -> None:
        for number in NODES:
            with (folder / f"node{number}.jsonl").open("wb") as log:
                subprocess.run(["docker", "logs", self._nodes.container(number)], stdout=log,
                               stderr=subprocess.STDOUT, check=True)

    def why_not(self, ability: str) -> str | None:
        return f"docker-compose.yml has no {ability}"

    def _enter(self, number: int) -> list[str] | None:
        process = self._processes.get(number)
        return ["nsenter", "--net", f"--target={process}"] if process else None

    def _meet(self, number: int) -> None:
        """It has a new network: perhaps with another address, and without rules."""
        self._find(number)
        for other in NODES:
            self.wires.apply(other)

    def _find(self, number: int) -> None:
        found = self._inspect(number)
        self._processes[number] = found["State"]["Pid"]
        network, = found["NetworkSettings"]["Networks"].values()
        self.callers_address = network["Gateway"]
        client, _, redis = self._nodes.published[number]
        self._machines[number] = Machine(number, client, redis, network["IPAddress"], _PEER_PORT)

    def _inspect(self, number: int) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(docker("inspect", self._nodes.container(number)))[0]
        return found

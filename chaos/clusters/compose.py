"""The nodes of docker-compose.yml: what a user runs, with the same rules for their networks."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import subprocess
from typing import Any

from chaos.clusters import addresses, processes
from chaos.clusters.client import Client
from chaos.clusters.cluster import Cluster, Machine
from chaos.clusters.node import PROGRAMS
from chaos.clusters.python_api import SOURCE
from chaos.clusters.wires import Wires

NODES = {1: "node1", 2: "node2", 3: "node3"}
_CLIENT_PORT, _PEER_PORT = 6170, 6171
_BESIDE_THE_NODES = ("chaos_client", "reshard_load")
_PROJECT_LABEL = "com.docker.compose.project"
_SERVICE_LABEL = "com.docker.compose.service"
_HEALTHY_SECONDS_MAX = 120


def compose_program() -> list[str] | None:
    """Compose v2, else 1.29; None when there is neither, or no Docker that answers."""
    for program in (["docker", "compose"], ["docker-compose"]):
        if all(shutil.which(name) for name in ("docker", program[0])):
            checks = ([*program, "version"], ["docker", "info"])
            if all(subprocess.run(check, capture_output=True, check=False).returncode == 0
                   for check in checks):
                return program
    return None


def _docker(*arguments: str) -> str:
    return subprocess.run(["docker", *arguments], check=True, text=True,
                          stdout=subprocess.PIPE).stdout.strip()


class DockerCluster(Cluster):
    """A project of its own, with free ports: several can run at once. Its volumes go with it.

    The client and the load run in a container beside the nodes, which know each other by names that
    mean nothing outside.
    """

    target = "compose"

    def __init__(self) -> None:
        compose = compose_program()
        if not compose:
            raise OSError("Docker does not answer, or docker-compose is not installed")
        self._project = f"flotilla-chaos-{os.getpid()}"
        self._compose = [*compose, "--project-name", self._project]
        # The variables of docker-compose.yml that say where a port is published.
        self._ports = {f"NODE{number}_{kind}_PORT": str(*addresses.free_ports(1))
                       for number in NODES for kind in ("CLIENT", "HTTP", "REDIS")}
        self._network = self._bystander = ""
        self._containers: dict[int, str] = {}
        self._machines: dict[int, Machine] = {}
        # Asking Docker for each rule would stretch the making of a partition over a second.
        self._processes: dict[int, int] = {}
        self.wires = Wires(self._enter, lambda number: self._machines[number].address)

    def __enter__(self) -> DockerCluster:
        try:
            self._run_compose("up", "--detach", "--no-build")
            # Both versions of Compose set these labels; the names of their containers differ.
            ours = f"--filter=label={_PROJECT_LABEL}={self._project}"
            self._network, = _docker("network", "ls", "--quiet", ours).split()
            for number, name in NODES.items():
                self._containers[number] = _docker("ps", "--all", "--quiet", "--no-trunc", ours,
                                                   f"--filter=label={_SERVICE_LABEL}={name}")
            self._start_bystander()
            for number in NODES:
                self._wait_healthy(number)
                self._find(number)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._bystander:
            _docker("rm", "--force", self._bystander)
        self._run_compose("down", "--volumes", "--remove-orphans")

    @property
    def client(self) -> Client:  # type: ignore[override]
        return Client(self.beside("flotilla"), self.endpoints())

    @property
    def machines(self) -> dict[int, Machine]:
        return dict(self._machines)

    def running(self) -> set[int]:
        return {number for number in NODES if self._inspect(number)["State"]["Running"]}

    def start(self, number: int) -> None:
        _docker("start", self._containers[number])
        self._meet(number)

    def kill(self, number: int) -> None:
        with self.wires.lock:
            del self._processes[number]
        _docker("kill", "--signal", "KILL", self._containers[number])

    def stop(self, number: int) -> None:
        with self.wires.lock:
            del self._processes[number]
        _docker("stop", self._containers[number])

    def pause(self, number: int) -> None:
        _docker("pause", self._containers[number])

    def resume(self, number: int) -> None:
        _docker("unpause", self._containers[number])

    def unplug(self, number: int) -> None:
        _docker("network", "disconnect", self._network, self._containers[number])

    def plug_in(self, number: int) -> None:
        _docker("network", "connect", "--alias", NODES[number], self._network,
                self._containers[number])
        self._meet(number)

    def is_ready(self, number: int) -> bool:
        return bool(addresses.http_get(self._published(number, "HTTP"), "/readyz"))

    def metrics(self, number: int) -> str:
        return str(addresses.http_get(self._published(number, "HTTP"), "/metrics"))

    def beside(self, program: str) -> list[str]:
        return ["docker", "exec", "--interactive", self._bystander, program]

    def endpoints(self) -> list[str]:
        return [f"{name}:{_CLIENT_PORT}" for name in NODES.values()]

    def collect_logs(self, folder: pathlib.Path) -> None:
        for number in NODES:
            with (folder / f"node{number}.jsonl").open("wb") as log:
                subprocess.run(["docker", "logs", self._containers[number]], stdout=log,
                               stderr=subprocess.STDOUT, check=True)

    def why_not(self, ability: str) -> str | None:
        return f"docker-compose.yml has no {ability}"

    def _run_compose(self, *arguments: str) -> None:
        # The callers on this machine use plain text, and those beside the nodes TLS.
        environment = {**os.environ, **self._ports, "TLS": "peers", "INSECURE": "true"}
        subprocess.run([*self._compose, *arguments], check=True, cwd=SOURCE, env=environment,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def _start_bystander(self) -> None:
        self._bystander = _docker(
            "run", "--detach", "--label", f"{_PROJECT_LABEL}={self._project}",
            "--volume", f"{self._project}_certs:/certs:ro",
            "--env", "FLOTILLA_CERTS=/certs", "--env", "FLOTILLA_USER=root",
            "--network", self._network, "--entrypoint", "sleep",
            self._inspect(1)["Config"]["Image"], "infinity")
        for program in _BESIDE_THE_NODES:
            _docker("cp", str(PROGRAMS / program), f"{self._bystander}:/usr/local/bin/")

    def _wait_healthy(self, number: int) -> None:
        def is_healthy() -> bool:
            state = self._inspect(number)["State"]
            return bool(state["Running"] and state["Health"]["Status"] == "healthy")

        try:
            processes.wait_until(is_healthy, f"node {number} gets healthy", _HEALTHY_SECONDS_MAX,
                                 0.2)
        except TimeoutError:
            print(_docker("logs", "--tail", "20", self._containers[number]))
            raise

    def _published(self, number: int, kind: str) -> str:
        return f"{addresses.LOOPBACK}:{self._ports[f'NODE{number}_{kind}_PORT']}"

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
        self._machines[number] = Machine(number, self._published(number, "CLIENT"),
                                         self._published(number, "REDIS"), network["IPAddress"],
                                         _PEER_PORT)

    def _inspect(self, number: int) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(_docker("inspect", self._containers[number]))[0]
        return found

"""A cluster on loopback whose nodes can change their flags and their program."""

from __future__ import annotations

import contextlib
import json
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any, Self

from chaos.clusters import environment, processes
from chaos.clusters.local_cluster import LocalCluster, temporary_parent
from chaos.clusters.node import PROGRAMS, events_in, plan, with_redis_ports
from chaos.clusters.reshard_load import ReshardLoad

# Certificates name 127.0.0.1 by default. This address works only if a drill has asked for it.
HOST = "127.0.0.2"


def require(condition: object, complaint: object) -> None:
    if not condition:
        raise RuntimeError(str(complaint))


def last_line(**figures: object) -> None:
    print(json.dumps(figures, separators=(",", ":")))


@contextlib.contextmanager
def scratch() -> Iterator[pathlib.Path]:
    """Makes a folder, and keeps the caller's own proxy and credentials out of the drill."""
    environment.isolate()
    with tempfile.TemporaryDirectory(prefix="flotilla-drill.", dir=temporary_parent()) as folder:
        yield pathlib.Path(folder)


class Stage(LocalCluster):
    """The drill starts the nodes itself, with the flags and programs of each step."""

    def __init__(self, folder: pathlib.Path, size: int = 3, redis: bool = True) -> None:
        folder.mkdir(exist_ok=True)
        nodes = plan(folder, size, HOST)
        if redis:
            nodes = with_redis_ports(nodes)
        super().__init__(nodes)
        self.folder = folder
        self.host = HOST
        self.cli_endpoints = ",".join(self.endpoints)
        # The variables with which the tool and the loads run.
        self.credentials: dict[str, str] = {}

    def __enter__(self) -> Self:
        return self

    def start(self, number: int, *flags: str, programs: pathlib.Path = PROGRAMS) -> None:
        self.nodes[number].program = programs / "flotillad"
        self.launch(number, [f"--initial-nodes={len(self.nodes)}", *flags])

    def start_all(self, *flags: str, programs: pathlib.Path = PROGRAMS) -> None:
        for number in self.nodes:
            self.start(number, *flags, programs=programs)
        self.wait_healthy()

    def restart(self, number: int, *flags: str, programs: pathlib.Path = PROGRAMS) -> None:
        require(self.nodes[number].terminate() == 0, self.last_words(number))
        self.start(number, *flags, programs=programs)
        self.wait_healthy()

    def last_words(self, number: int) -> str:
        return f"node {number}:\n{processes.tail(self.nodes[number].log)}"

    def wait_healthy(self) -> None:
        def is_healthy() -> bool:
            for node in self.nodes.values():
                node.require_no_crash()
            return self.attempt("cluster", "health").returncode == 0

        try:
            processes.wait_until(is_healthy, "the cluster gets healthy", 60, 0.1)
        except TimeoutError:
            self.run("cluster", "health")

    def command(self, program: str, **credentials: str) -> list[str]:
        variables = (credentials or self.credentials).items()
        return ["env", *(f"FLOTILLA_{name.upper()}={value}" for name, value in variables),
                str(PROGRAMS / program)]

    def attempt(self, *words: object, stdin: str = "",
                **credentials: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.command("flotilla", **credentials), "--endpoints", self.cli_endpoints,
             *map(str, words)], input=stdin, text=True, capture_output=True, timeout=600,
            check=False)

    def run(self, *words: object, stdin: str = "", **credentials: str) -> str:
        done = self.attempt(*words, stdin=stdin, **credentials)
        require(done.returncode == 0, f"flotilla {words}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def checked_load(self, callers: int = 8) -> ReshardLoad:
        """Writes until it is finished, and then reads all of it back."""
        return ReshardLoad([self.cli_endpoints], self.folder / "load.log", ["--callers", callers],
                           self.command("reshard_load"))

    def generator(self, seconds: float, **credentials: str) -> list[str]:
        return [*self.command("load_generator", **credentials), "--store=flotilla",
                f"--endpoints={self.cli_endpoints}", "--style=events", "--callers=256",
                "--key-bytes=16", "--value-bytes=256", "--warm-up=1", f"--seconds={seconds}"]

    def puts_per_second(self, seconds: float) -> float:
        report = json.loads(subprocess.check_output(self.generator(seconds), timeout=120))
        require(not report["failures"], report)
        return float(report["per_s"])

    def events(self, number: int, file: str = "log.jsonl") -> list[dict[str, Any]]:
        return events_in(self.nodes[number].folder / file)

"""Runs redis-benchmark, and starts the servers that it measures."""

import contextlib
import csv
import dataclasses
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

from bench.suite import machine, targets
from bench.suite.case import Report
from chaos.clusters import processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import plan, with_redis_ports
from chaos.clusters.redis_server import RedisServer

CLIENTS = 256
KEYS = 100_000
RUN_SECONDS_MAX = 300


@dataclasses.dataclass(frozen=True)
class Server:
    host: str
    ports: list[int]  # the tools connect to the first
    pids: list[int]
    options: tuple[str, ...] = ()  # of redis-benchmark

    def command(self, tool: str) -> list[str]:
        return [_program(tool), "-h", self.host, "-p", str(self.ports[0])]

    def each_port(self) -> list["Server"]:
        return [dataclasses.replace(self, ports=[port]) for port in self.ports]

    def ask(self, *words: str) -> str:
        return _run([*self.command("redis-cli"), *words]).stdout.strip()

    def cpu_seconds(self) -> float:
        return float(sum(map(processes.cpu_seconds, self.pids)))


@contextlib.contextmanager
def flotilla(folder: pathlib.Path) -> Iterator[Server]:
    """Three nodes with default settings."""
    nodes = with_redis_ports(plan(folder))
    with LocalCluster(nodes) as cluster:
        yield Server(nodes[0].host, [node.redis_port for node in nodes],
                     targets.Flotilla(cluster, folder).pids)


@contextlib.contextmanager
def redis(folder: pathlib.Path) -> Iterator[Server]:
    """One Redis that syncs before it answers, and takes no snapshots."""
    with RedisServer(folder, "--appendonly", "yes", "--appendfsync", "always") as server:
        yield Server(server.host, [server.port], [server.process.pid])


def redis_version() -> str:
    return _run([_program("redis-cli"), "--version"]).stdout.split()[1]


def load(server: Server, test: str, pipeline: int, requests: int) -> Report:
    """Raises RuntimeError if any reply is an error."""
    return benchmark(server, requests, "-t", test, "-P", str(pipeline))


def benchmark(server: Server, requests: int, *arguments: str) -> Report:
    """`arguments` are further options, which override the usual ones, and then any command."""
    others, before = machine.OtherWork(server.pids), server.cpu_seconds()
    result = _run([*server.command("redis-benchmark"), *server.options, "--csv",
                   "-c", str(CLIENTS), "-r", str(KEYS), "-n", str(requests), *arguments])
    return {**report_of(result), "other_work": others.share(),
            "server_cpu_us": 1e6 * (server.cpu_seconds() - before) / requests}


def report_of(result: subprocess.CompletedProcess[str]) -> Report:
    rows = list(csv.DictReader(line for line in result.stdout.splitlines() if line.startswith('"')))
    # With --cluster it prints some error replies, counts them as served, and exits with 0.
    if result.returncode != 0 or "Error" in result.stdout or len(rows) != 1:
        raise RuntimeError(f"{' '.join(result.args)} failed:\n{result.stdout[-2000:]}")
    return {"per_s": float(rows[0]["rps"]), "p50_ms": float(rows[0]["p50_latency_ms"]),
            "p99_ms": float(rows[0]["p99_latency_ms"])}


def _run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=RUN_SECONDS_MAX, check=False)


def _program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise RuntimeError(f"{name} is missing: `make setup` installs it, with redis-tools")
    return path

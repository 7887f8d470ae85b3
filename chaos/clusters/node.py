"""One flotillad process. Every cluster outside of Docker consists of these."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import subprocess
from collections.abc import Collection
from typing import Any

from chaos.clusters import addresses, processes
from chaos.clusters.python_api import SOURCE, api

PROGRAMS = pathlib.Path(os.environ.get("FLOTILLA_BUILD_DIR", SOURCE / "build" / "release")) / "bin"
READY_SECONDS_MAX = 60


@dataclasses.dataclass
class Node:
    """A change to a field takes effect at the next start. The node's owner kills it."""

    number: int
    host: str
    client_port: int
    peer_port: int
    http_port: int
    folder: pathlib.Path  # holds the data folder and the log
    name: str = ""  # the host name that it advertises; empty: it advertises its address
    redis_port: int = 0  # 0 leaves it to the default of flotillad

    def __post_init__(self) -> None:
        self.program = PROGRAMS / "flotillad"
        self.join = [self.advertised_peer]
        # These override the flags that follow from the fields. Of two equal names the last counts.
        self.flags: list[str] = []
        # A command that runs the program, such as nsenter.
        self.wrapper: list[str] = []
        self.log = self.folder / "log.jsonl"
        # None before the start and after `kill` or `terminate`. It stays if the node ends itself.
        self.process: subprocess.Popen[bytes] | None = None
        self._channel: Any = None

    @property
    def client(self) -> str:
        return f"{self.host}:{self.client_port}"

    @property
    def peer(self) -> str:
        return f"{self.host}:{self.peer_port}"

    @property
    def advertised_peer(self) -> str:
        return f"{self.name or self.host}:{self.peer_port}"

    @property
    def http(self) -> str:
        return f"{self.host}:{self.http_port}"

    @property
    def redis(self) -> str:
        return f"{self.host}:{self.redis_port}"

    @property
    def data(self) -> pathlib.Path:
        return self.folder / "data"

    @property
    def command(self) -> list[str]:
        """The same line serves the first start, a restart and joining."""
        words = [f"--node-id={self.number}", f"--data-dir={self.data}",
                 f"--join={','.join(self.join)}", f"--listen-client={self.client}",
                 f"--listen-peer={self.peer}", f"--listen-http={self.http}"]
        if self.redis_port:
            words.append(f"--listen-redis={self.redis}")
        if self.name:
            words += [f"--advertise-client={self.name}:{self.client_port}",
                      f"--advertise-peer={self.advertised_peer}"]
        # flotillad refuses a flag that is given twice.
        by_name = {word.partition("=")[0] if word.startswith("--") else place: word
                   for place, word in enumerate([*words, *self.flags])}
        return [*self.wrapper, str(self.program), *by_name.values()]

    def start(self, **options: Any) -> Node:
        """`options` are those of processes.start."""
        self._close_channel()
        self.folder.mkdir(parents=True, exist_ok=True)
        self.process = processes.start(self.command, self.log, **options)
        return self

    def kill(self) -> None:
        """Sends SIGKILL if the node runs, and waits for its end."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def terminate(self, seconds: float = 30) -> int:
        """Sends SIGTERM and returns the exit code. Raises TimeoutExpired if the node stays."""
        assert self.process is not None
        self.process.terminate()
        code = self.process.wait(seconds)
        self.process = None
        return code

    @property
    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def require_no_crash(self) -> None:
        """Raises RuntimeError if the node has ended by itself."""
        if self.process is not None and self.process.poll() is not None:
            raise RuntimeError(f"node {self.number} ended with {self.process.returncode}:\n"
                               f"{processes.tail(self.log)}")

    def get_page(self, path: str, authority: pathlib.Path | None = None) -> tuple[int, str]:
        return addresses.http_page(self.http, path, 5, authority)

    def is_ready(self, authority: pathlib.Path | None = None) -> bool:
        return self.get_page("/readyz", authority)[0] == 200

    def log_events(self) -> list[dict[str, Any]]:
        return events_in(self.log)

    def has_logged(self, event: str) -> bool:
        return any(line["event"] == event for line in self.log_events())

    @property
    def channel(self) -> Any:
        """A plain-text gRPC channel. The stubs below also need python_api.generate."""
        # The demos run where gRPC for Python is not installed.
        import grpc
        if self._channel is None:
            self._channel = grpc.insecure_channel(self.client, options=[
                ("grpc.max_reconnect_backoff_ms", 200),
                ("grpc.max_receive_message_length", 16 << 20)])
        return self._channel

    @property
    def kv(self) -> Any:
        return api.kv_service.KvServiceStub(self.channel)

    @property
    def admin(self) -> Any:
        return api.cluster_service.ClusterServiceStub(self.channel)

    def status(self) -> Any:
        return self.admin.GetClusterStatus(api.cluster.GetClusterStatusRequest(), timeout=5)

    def _close_channel(self) -> None:
        if self._channel is not None:
            self._channel.close()
            self._channel = None


def events_in(log: pathlib.Path) -> list[dict[str, Any]]:
    """Parses the JSON lines of a log. It leaves out lines that are unfinished or cut short."""
    lines = log.read_text(errors="replace").split("\n")[:-1] if log.exists() else []
    return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("}")]


def loopback_node(folder: pathlib.Path, number: int, host: str = addresses.LOOPBACK) -> Node:
    """Returns a node with ports of its own, in a sub-folder of `folder`."""
    client, peer, http = addresses.free_ports(3)
    return Node(number, host, client, peer, http, pathlib.Path(folder, f"node{number}"))


def plan(folder: pathlib.Path, count: int = 3, host: str = addresses.LOOPBACK) -> list[Node]:
    return [loopback_node(folder, number, host) for number in range(1, count + 1)]


def with_redis_ports(nodes: list[Node]) -> list[Node]:
    return [dataclasses.replace(node, redis_port=port)
            for node, port in zip(nodes, addresses.free_ports(len(nodes)))]


def wait_until_ready(nodes: Collection[Node], seconds: float = READY_SECONDS_MAX,
                     authority: pathlib.Path | None = None) -> None:
    """Waits for those that were started. Raises RuntimeError as soon as one has ended."""
    def all_ready() -> bool:
        for node in nodes:
            node.require_no_crash()
        return all(node.is_ready(authority) for node in nodes if node.process is not None)

    processes.wait_until(all_ready, "all nodes get ready", seconds)

"""Four nodes, each of which runs the release or this build."""

import json
import pathlib
import socket
import time
from typing import Any

import grpc

from chaos.clusters import processes
from chaos.clusters.node import PROGRAMS, with_redis_ports
from chaos.clusters.python_api import api
from chaos.drills.stage import Stage
from chaos.drills.upgrade.release import Release

SHARDS = 4
# Each shard leaves one node out, which must forward. The small log is recycled many times.
FLAGS = (f"--shards={SHARDS}", "--balance=false", "--log.segment-size=1MiB",
         "--log.flush-after=1MiB", "--log.budget=4MiB")


class Fleet(Stage):
    def __init__(self, folder: pathlib.Path, released: Release) -> None:
        super().__init__(folder, size=4, redis=False)
        self.released = released
        # These nodes run this build.
        self.upgraded: set[int] = set()
        self.redis_ports = {node.number: node.redis_port
                            for node in with_redis_ports(list(self.nodes.values()))}
        self._began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:5.1f} s  {text}", flush=True)

    def switch(self, number: int, new: bool) -> None:
        """Restarts a node as an operator does, and waits until the cluster is healthy."""
        flags, programs = self._choose(number, new)
        self.restart(number, *flags, programs=programs)
        self.say(f"node {number} runs {'this build' if new else self.released.name}")

    def crash_all_into(self, new: bool) -> None:
        for number in self.nodes:
            self.kill(number)
        for number in self.nodes:
            self.start_build(number, new)
        self.wait_healthy()
        self.say(f"all nodes run {'this build' if new else self.released.name}")

    def start_build(self, number: int, new: bool) -> None:
        flags, programs = self._choose(number, new)
        self.start(number, *flags, programs=programs)

    def _choose(self, number: int, new: bool) -> tuple[tuple[str, ...], pathlib.Path]:
        # Release 0.1.0 lacks these flags. The drill moves and splits the shard that has the users,
        # and by default a node stops serving keys after a second without that shard.
        flags = (*FLAGS, f"--listen-redis={self.host}:{self.redis_ports[number]}",
                 "--scrub.interval=3s", "--access.max-age=30s")
        if not new:
            self.upgraded.discard(number)
            return flags if self.released.version >= 2 else FLAGS, self.released.programs
        self.upgraded.add(number)
        return flags, PROGRAMS

    def holders(self) -> dict[int, set[int]]:
        """Returns the nodes of each shard."""
        holders: dict[int, set[int]] = {}
        for node in json.loads(self.run("cluster", "status", "--json"))["nodes"]:
            for replica in node["replicas"]:
                holders.setdefault(replica["shard_id"], set()).add(node["node_id"])
        return holders

    def call(self, number: int, method: str, **fields: object) -> Any:
        """Calls one node without the library, so that the node itself must find the shard."""
        request = getattr(api.kv, f"{method}Request")(**fields)

        def attempt() -> Any:
            with grpc.insecure_channel(self.nodes[number].client) as channel:
                stub = api.kv_service.KvServiceStub(channel)
                try:
                    answer = getattr(stub, method)(request, timeout=20)
                    return [list(answer) if method == "Scan" else answer]
                except grpc.RpcError as error:
                    # The release leaves it to the caller to wait until a node knows the leaders.
                    if number in self.upgraded or error.code() != grpc.StatusCode.UNAVAILABLE:
                        raise
                    return None

        return processes.wait_until(attempt, f"node {number} serves {method}", 20, 0.1)[0]

    def redis(self, number: int, command: str) -> str:
        """Returns the whole reply."""
        with socket.create_connection((self.host, self.redis_ports[number]), timeout=20) as port:
            port.sendall(f"{command}\r\nQUIT\r\n".encode())
            return port.makefile(newline="").read().removesuffix("+OK\r\n")

    def count(self, number: int, event: str) -> int:
        return sum(line["event"] == event for line in self.events(number))

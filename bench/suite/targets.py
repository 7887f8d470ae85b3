"""Fresh clusters of either store, behind one interface."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterable, Iterator

from bench.suite.case import Case
from chaos.clusters import addresses, etcd, placement, processes
from chaos.clusters.local_cluster import LocalCluster, temporary_parent
from chaos.clusters.node import PROGRAMS, READY_SECONDS_MAX, plan


class Flotilla:
    def __init__(self, cluster: LocalCluster, folder: pathlib.Path, replicas: int = 3) -> None:
        self._cluster = cluster
        self._folder = folder
        processes.wait_until(lambda: not placement.unsettled(cluster, cluster.nodes, replicas),
                             "the shards settle", READY_SECONDS_MAX, pause=0.1)
        self.pids: list[int] = cluster.pids
        self.arguments = [f"--endpoints={','.join(cluster.endpoints)}"]

    def log_syncs(self) -> float:
        return _sum_of("flotilla_log_syncs_total",
                       (node.http for node in self._cluster.running.values()))

    def data_files(self) -> Iterable[pathlib.Path]:
        return self._folder.rglob("*.ldb")

    def undergo(self, event: str) -> None:
        client = self._cluster.client
        if event == "kill":
            self._cluster.kill(client.leader())
            return
        shard = max(placement.shards_of(self._cluster).values(),
                    key=lambda each: int(each["last_slot"] - each["first_slot"]))
        if event == "split":
            client.run("shard", "split", shard["shard_id"])
            return
        spare = self._cluster.nodes.keys() - {replica["node_id"] for replica in shard["replicas"]}
        client.run("shard", "move", shard["shard_id"], shard["leader_node_id"], min(spare))


class Etcd:
    """etcd as it is served best: all calls go to its leader, unless that will be killed."""

    def __init__(self, cluster: etcd.EtcdCluster, case: Case, folder: pathlib.Path) -> None:
        self._folder = folder
        self._endpoints: list[str] = cluster.endpoints
        self._leader: str = cluster.leader_endpoint()
        self.pids: list[int] = cluster.pids
        self.arguments = [f"--endpoints={self._leader}"]
        if "kill" in case.events:
            followers = ",".join(each for each in self._endpoints if each != self._leader)
            # A call that was forwarded to the dead leader would wait for seconds.
            self.arguments = [f"--endpoints={followers}", "--timeout=0.1"]

    def log_syncs(self) -> float:
        return _sum_of("etcd_disk_wal_fsync_duration_seconds_count", self._endpoints)

    def data_files(self) -> Iterable[pathlib.Path]:
        return self._folder.rglob("snap/db")

    def undergo(self, event: str) -> None:
        if event != "kill":
            raise RuntimeError(f"etcd has no {event}")
        os.kill(self.pids[self._endpoints.index(self._leader)], signal.SIGKILL)


class Echo:
    """Servers that return each message of a gRPC stream, and run until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, count: int, folder: pathlib.Path) -> None:
        self.pids: list[int] = []
        endpoints = [f"{addresses.LOOPBACK}:{port}" for port in addresses.free_ports(count)]
        self.arguments = [f"--endpoints={','.join(endpoints)}"]
        for endpoint in endpoints:
            server = processes.start(
                [PROGRAMS / "load_generator", "--serve-echo", f"--endpoints={endpoint}"],
                folder / "echo.log", stdout=subprocess.PIPE)
            stack.callback(processes.stop, server)
            if not server.stdout.readline():
                raise RuntimeError(f"an echo server failed:\n{processes.tail(folder / 'echo.log')}")
            self.pids.append(server.pid)

    def log_syncs(self) -> float:
        return 0

    def data_files(self) -> Iterable[pathlib.Path]:
        return ()

    def undergo(self, event: str) -> None:
        raise RuntimeError(f"an echo server has no {event}")


Target = Flotilla | Etcd | Echo


@contextlib.contextmanager
def data_folder() -> Iterator[pathlib.Path]:
    """A temporary directory on a real disk."""
    with tempfile.TemporaryDirectory(prefix="flotilla-bench.", dir=temporary_parent()) as name:
        yield pathlib.Path(name)


@contextlib.contextmanager
def fresh(case: Case) -> Iterator[Target]:
    with data_folder() as folder:
        if case.store == "etcd":
            with etcd.EtcdCluster(etcd.program(), folder, case.nodes) as anchor:
                yield Etcd(anchor, case, folder)
        elif case.store == "echo":
            with contextlib.ExitStack() as stack:
                yield Echo(stack, case.nodes, folder)
        else:
            with LocalCluster(plan(folder, case.nodes), case.flags) as cluster:
                yield Flotilla(cluster, folder)


def anchor_name() -> str:
    return f"etcd {etcd.version(etcd.program())}"


def _sum_of(metric: str, hosts: Iterable[str]) -> float:
    pages = "".join(addresses.http_get(host, "/metrics") for host in hosts)
    return sum(map(float, re.findall(rf"^{metric} (\S+)$", pages, re.MULTILINE)))

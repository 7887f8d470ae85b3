"""One run: a cluster, callers, faults, a verdict and a report. Usage: make chaos

The last line is JSON; docs/chaos.md explains it. Exits with 0 when the verdict is valid, 1 when it
is not, 2 on bad options, and 3 where the target cannot run on this machine.
"""

from __future__ import annotations

import atexit
import contextlib
import json
import pathlib
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from chaos import judge, leftovers, report
from chaos.callers import Caller, Callers
from chaos.clients.client import Client
from chaos.clients.leases import LeaseClient
from chaos.clients.library import Library
from chaos.clients.plain import PlainClient
from chaos.clients.redis_port import BothPorts, RedisClient
from chaos.clients.redis_queues import QueueClient
from chaos.clients.redis_transactions import BesideLibrary, RedisTxnClient
from chaos.clients.sessions import SessionClient
from chaos.clients.transactions import TxnClient
from chaos.clients.watches import WatchClient
from chaos.clusters import network_cluster, processes, python_api
from chaos.clusters.cluster import Cluster
from chaos.clusters.compose import DockerCluster, compose_program
from chaos.clusters.local_cluster import temporary_parent
from chaos.clusters.namespaces import NamespaceCluster
from chaos.faults.scene import Scene
from chaos.history import Recorder
from chaos.options import BadOption, Options
from chaos.schedule import Schedule
from chaos.service import Service
from chaos.workloads.collections import ExactlyOnce
from chaos.workloads.lock import Lock
from chaos.workloads.redis_port import OF_REDIS_PORT
from chaos.workloads.redis_queues import OF_REDIS_QUEUES, Queue
from chaos.workloads.redis_transactions import OF_REDIS_TRANSACTIONS, RedisHotKey
from chaos.workloads.transactions import OF_TRANSACTIONS
from chaos.workloads.watch import Watch, WatchWithinSlots
from chaos.workloads.workload import Workload

# Before and after the faults, each workload runs until it has enough successes for a verdict. Only
# some of them are the commits that the judge also demands.
CALM_SUCCESSES = 2 * judge.SUCCESSES_MIN
CALM_SECONDS_MIN = 5.0
CALM_SECONDS_MAX = 20.0
RECONNECT_SECONDS_MAX = 30.0
# Of all writes, those whose only aim is to show when a part of the ring does not answer.
STEADY_SHARE = 0.5
NO_TARGET = 3
FINDINGS_PRINTED = 5
# The workloads that need more than a PlainClient.
_GRPC_CLIENTS: dict[type[Workload], type[PlainClient]] = {
    ExactlyOnce: SessionClient, Watch: WatchClient, WatchWithinSlots: WatchClient,
    Lock: LeaseClient, **dict.fromkeys(OF_TRANSACTIONS, TxnClient)}


def say(text: str) -> None:
    print(text, flush=True)


class Run:
    """Everything of one run in its folder: the history, the nodes' logs, the report."""

    def __init__(self, options: Options, folder: pathlib.Path) -> None:
        self._options = options
        self.folder = folder
        self._random = random.Random(options.seed)

    def carry_out(self, cluster: Cluster, faults: Callable[[Schedule], None]) -> dict[str, Any]:
        """Returns what run.json says."""
        options = self._options
        recorder = Recorder(self.folder / "history.jsonl", {
            "seed": options.seed, "target": options.target, "flotilla": cluster.version(),
            "nodes": cluster.names(cluster.machines)})
        scene = Scene(cluster, options.seed)
        schedule = Schedule(scene, recorder, options.faults, say)
        logs = self.folder / "logs"
        logs.mkdir()
        with contextlib.ExitStack() as stack:
            # A run that ends without a verdict needs them most.
            stack.callback(cluster.collect_logs, logs)
            each_caller = self._callers(cluster, stack)
            service = stack.enter_context(Service(
                cluster.beside("reshard_load"), cluster.endpoints(), self.folder / "steady.log",
                recorder, STEADY_SHARE * options.rate))
            callers = stack.enter_context(Callers(each_caller, recorder,
                                                  (1 - STEADY_SHARE) * options.rate))
            callers.begin()
            callers.await_traffic(CALM_SUCCESSES, CALM_SECONDS_MIN, CALM_SECONDS_MAX)
            faults(schedule)
            callers.await_traffic(CALM_SUCCESSES, CALM_SECONDS_MIN, CALM_SECONDS_MAX)
            unanswered = callers.left_unanswered(RECONNECT_SECONDS_MAX)
            callers.end()
            end = recorder.now()
            # Before the last reads, which must not be what clears a lock.
            left = leftovers.wait_for_none(lambda: {
                machine.name: cluster.metrics(number)
                for number, machine in cluster.machines.items()})
            say("all is mended; everything is read once more")
            callers.ask_last()
            steady = service.finish()
            replicas = scene.compare_replicas()
        recorder.close()
        return judge.run_summary(self.folder, options, schedule, service, steady, end, unanswered,
                                 left, replicas)

    def _callers(self, cluster: Cluster, stack: contextlib.ExitStack) -> list[Caller]:
        """For each workload one that stays with a node, one that roams, and one of our library."""
        library = stack.enter_context(Library(cluster.beside("chaos_client"), cluster.endpoints(),
                                              self.folder / "client.log"))

        def nodes() -> dict[str, str]:
            return {machine.name: machine.client for machine in cluster.machines.values()}

        def redis_ports() -> dict[str, str]:
            return {machine.name: machine.redis for machine in cluster.machines.values()}

        def client(kind: type[Workload], home: str | None) -> Client:
            seed = self._random.getrandbits(32)
            if kind in OF_REDIS_PORT:
                return RedisClient(redis_ports, home, seed, cluster.login)
            if kind in OF_REDIS_TRANSACTIONS:
                return BesideLibrary(RedisTxnClient(redis_ports, home, seed, cluster.login),
                                     library)
            if kind in OF_REDIS_QUEUES:
                return QueueClient(redis_ports, home, seed, cluster.login)
            return _GRPC_CLIENTS.get(kind, PlainClient)(nodes, home, seed, cluster.login)

        names = cluster.names(cluster.machines)
        callers = []
        for place, kind in enumerate(self._options.workloads):
            workload = kind(self._options.seed)
            home = names[place % len(names)]
            clients: list[Client] = [client(kind, home), client(kind, None), library]
            if kind in OF_REDIS_PORT:
                clients[-1] = BothPorts(writer=client(kind, None), reader=library)
            if kind in OF_REDIS_TRANSACTIONS + OF_REDIS_QUEUES:
                clients[-1] = client(kind, None)
            if kind is Queue:
                # Three consumers, two of which wait on one node, and two producers.
                clients += [client(kind, None), client(kind, home)]
            if kind is RedisHotKey:
                # Scripts share a commit only if several wait on one node.
                clients += [client(kind, home) for _ in range(3)]
            callers += [Caller(workload, each, each is library) for each in clients]
        return callers


def read_options() -> Options:
    """Ends the program when they make no sense."""
    try:
        return Options.read()
    except BadOption as error:
        print(f"{pathlib.Path(sys.argv[0]).stem}: {error}", file=sys.stderr)
        sys.exit(2)


def prepare(options: Options) -> None:
    """What this process needs once, however many clusters it breaks. Ends it when that fails."""
    modules = tempfile.mkdtemp(prefix="flotilla-api.")
    atexit.register(shutil.rmtree, modules)
    python_api.generate(pathlib.Path(modules))
    if options.target == "compose" and not compose_program():
        print("chaos: Docker does not answer, or docker-compose is not installed", file=sys.stderr)
        sys.exit(NO_TARGET)
    if options.target == "netns":
        try:
            network_cluster.enter_new_network()
        except PermissionError as error:
            print(f"chaos: {error}; it takes root", file=sys.stderr)
            sys.exit(NO_TARGET)


@contextlib.contextmanager
def cluster_of(options: Options) -> Iterator[Cluster]:
    """The cluster that the options ask for, ready to serve."""
    if options.target == "compose":
        with DockerCluster() as containers:
            yield containers
        return
    with tempfile.TemporaryDirectory(prefix="flotilla-chaos.", dir=temporary_parent()) as data:
        with NamespaceCluster(pathlib.Path(data), options.nodes, options.node_flags()) as cluster:
            cluster.add_flags(options.flags_after_restart)
            yield cluster


def in_folder(options: Options, folder: pathlib.Path, faults: Callable[[Schedule], None]
              ) -> dict[str, Any]:
    with cluster_of(options) as cluster:
        say(f"{len(cluster.machines)} nodes serve")
        return Run(options, folder).carry_out(cluster, faults)


def write_down(folder: pathlib.Path, summary: dict[str, Any]) -> dict[str, Any]:
    (folder / "run.json").write_text(json.dumps(summary))
    report.write_report(folder)
    return summary


def main() -> int:
    options = read_options()
    prepare(options)
    name = time.strftime("%Y-%m-%d-%H%M%S") + f"-{options.target}-{options.seed}"
    folder = options.folder / name
    folder.mkdir(parents=True)
    say(f"seed {options.seed}; everything goes to {folder}")
    summary = write_down(folder, in_folder(options, folder, lambda schedule: schedule.run(
        time.monotonic() + options.seconds)))
    report.write_index(options.folder)
    for finding in summary["findings"][:FINDINGS_PRINTED]:
        say("SUMMARY: {workload} is {verdict}: {reason:.300}".format_map(finding))
    line = judge.last_line(summary) | {"history": str(folder / "history.jsonl"),
                                       "report": str(folder / "report.html")}
    print(json.dumps(line, separators=(",", ":")))
    return 0 if summary["verdict"] == "valid" else 1


if __name__ == "__main__":
    processes.run_main(main)

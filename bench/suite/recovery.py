"""How long clients wait when a leader is killed, cut off the network, and connected again.

Usage: make recovery. ROUNDS= says how often each is done (10), QUIET_SECONDS= for how long
nothing is done, once at rest and once with every core busy (30). Needs root, for the networks of
the nodes (network_cluster.py). Steady puts go to every part of the ring; a gap is the longest
time in which one of 32 parts got no acknowledgement, without the time in which the machine itself
stood still (chaos/programs/machine_halts.h). The last line is JSON:

  kill_ms_median, kill_ms_max     the node that leads most shards is killed
  cut_ms_median, cut_ms_max       its packets vanish, and its connections stay open
  heal_ms_median, heal_ms_max     they come through again, five seconds later
  campaigns_at_rest, campaigns_when_busy   while nothing was done: false alarms
  elections_at_rest, elections_when_busy   those of them that ended in another leader
"""

import contextlib
import datetime
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Callable, Iterator

from chaos.clusters import network_cluster, placement, processes
from chaos.clusters.local_cluster import temporary_parent
from chaos.clusters.network_cluster import NetworkCluster
from chaos.clusters.node import Node
from chaos.clusters.reshard_load import ReshardLoad

ROUNDS = int(os.environ.get("ROUNDS", "10"))
QUIET_SECONDS = float(os.environ.get("QUIET_SECONDS", "30"))
# Long enough for whatever a fault causes, and for the nodes to notice that a connection is dead.
WATCH_SECONDS = 5
SETTLE_SECONDS_MAX = 60
NO_ROOT = 3
# A balancer would move leaders at moments of its own.
FLAGS = ["--balance=false", "--log.segment-size=16MiB"]
CAMPAIGNS = ("pre-candidate", "candidate")


def say(text: str) -> None:
    print(text, flush=True)


def gap_after(load: ReshardLoad, fault: Callable[[], None]) -> float:
    """The longest gap in milliseconds that has to do with the fault."""
    begin = time.monotonic()
    fault()
    time.sleep(WATCH_SECONDS)
    return load.longest_gap_ms(begin, time.monotonic())


def break_one(cluster: NetworkCluster, load: ReshardLoad) -> dict[str, float]:
    """Each fault once, to the node that leads most shards then; gaps by fault."""
    gaps = {}
    victim = cluster.client.leader()
    gaps["kill"] = gap_after(load, lambda: cluster.kill(victim))
    cluster.start(victim)
    settle(cluster, victim)
    victim = cluster.client.leader()
    gaps["cut"] = gap_after(load, lambda: cluster.cut(victim))
    gaps["heal"] = gap_after(load, lambda: cluster.mend(victim))
    settle(cluster, victim)
    return gaps


def settle(cluster: NetworkCluster, node_id: int) -> None:
    cluster.wait_ready()
    cluster.client.wait_until_caught_up(node_id)


def role_changes(nodes: list[Node], begin: float, end: float) -> list[str]:
    """The roles that replicas took between two moments of time.time()."""
    roles = []
    for node in nodes:
        for event in node.log_events():
            if event["event"] != "role_changed":
                continue
            at = datetime.datetime.fromisoformat(event["ts"].replace("Z", "+00:00")).timestamp()
            if begin <= at <= end:
                roles.append(event["role"])
    return roles


@contextlib.contextmanager
def busy_cores(folder: pathlib.Path) -> Iterator[None]:
    """Two programs for every core that do nothing but compute."""
    command = [sys.executable, "-c", "while True: pass"]
    spinners = [processes.start(command, folder / "spinner.log")
                for _ in range(2 * (os.cpu_count() or 1))]
    try:
        yield
    finally:
        for spinner in spinners:
            spinner.kill()
            spinner.wait()


def false_alarms(cluster: NetworkCluster, name: str) -> dict[str, int]:
    """What the nodes took for a fault while there was none."""
    begin = time.time()
    time.sleep(QUIET_SECONDS)
    roles = role_changes(list(cluster.nodes.values()), begin, time.time())
    return {f"campaigns_{name}": sum(role in CAMPAIGNS for role in roles),
            f"elections_{name}": roles.count("leader")}


def measure(folder: pathlib.Path) -> dict[str, float]:
    """The last line."""
    line: dict[str, float] = {"rounds": ROUNDS}
    with NetworkCluster(network_cluster.plan(folder), FLAGS) as cluster:
        cluster.client.leader()
        say(f"three nodes, {len(placement.shards_of(cluster))} shards")
        with ReshardLoad(cluster.endpoints, folder / "load.log", ["--callers=0"]) as load:
            load.wait_until_begun()
            quiet = false_alarms(cluster, "at_rest")
            with busy_cores(folder):
                quiet |= false_alarms(cluster, "when_busy")
            say(f"without a fault: {quiet}")
            gaps: dict[str, list[float]] = {}
            for number in range(1, ROUNDS + 1):
                for fault, gap in break_one(cluster, load).items():
                    gaps.setdefault(fault, []).append(gap)
                say(f"round {number}: " + ", ".join(f"{fault} {each[-1]:.0f} ms"
                                                    for fault, each in gaps.items()))
            verdict = load.finish()
    for fault, each in gaps.items():
        line[f"{fault}_ms_median"] = round(statistics.median(each))
        line[f"{fault}_ms_max"] = round(max(each))
    return line | quiet | {name: verdict[name] for name in ("acked", "lost", "repeated")}


def main() -> int:
    try:
        network_cluster.enter_new_network()
    except PermissionError as error:
        print(f"recovery: {error}; it takes root", file=sys.stderr)
        return NO_ROOT
    with tempfile.TemporaryDirectory(prefix="flotilla-recovery.",
                                     dir=temporary_parent()) as folder:
        line = measure(pathlib.Path(folder))
    print(json.dumps(line, separators=(",", ":")))
    return 0 if line["lost"] + line["repeated"] == 0 else 1


if __name__ == "__main__":
    processes.run_main(main)

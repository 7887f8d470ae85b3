"""Three nodes in three zones, with a round trip of 30 ms between any two.

Usage: make bench-zones. Needs root, for the networks of the nodes (network_cluster.py).
The last line is JSON, and the exit code is 1 if a figure misses its bound. docs/performance.md
defines the figures.
"""

import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from bench.suite import machine
from bench.suite.case import Case, Report
from bench.suite.measure import noise_note
from bench.suite.recovery import CAMPAIGNS, NO_ROOT, role_changes
from bench.suite.rounds import conclude
from chaos.clusters import detours, network_cluster, placement, processes, round_trip
from chaos.clusters.local_cluster import temporary_parent
from chaos.clusters.network_cluster import NetworkCluster
from chaos.clusters.node import PROGRAMS

ROUND_TRIP_MS = 30
# The node whose zone has the leaders, and one in another zone.
HOME, AWAY = 1, 2
ONE = Case(callers=1, keys=1000, seconds=4)
GETS = Case(workload="get", callers=1, keys=1000, seconds=2)
SOME = Case(callers=64, seconds=4)
MANY = Case(callers=4096, warm_up=3, seconds=10)
IDLE_SECONDS = 20
SETTLE_SECONDS_MAX = 120
MINIMA = {"throughput_ratio": 0.7}
MAXIMA = {"write_round_trips": 1.3, "elections": 0, "stale_read_ms": ROUND_TRIP_MS / 10}


def zone_of(node_id: int) -> str:
    return f"zone{node_id}"


class ZonedCluster(NetworkCluster):
    """Each node is in a zone of its own."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(network_cluster.plan(folder))
        self.lines = detours.Detours(folder)

    def kill_all(self) -> None:
        try:
            self.lines.close_all()
        finally:
            super().kill_all()

    def _wrapper(self, node_id: int) -> list[str]:
        return ["env", f"FLOTILLA_ZONE={zone_of(node_id)}", *super()._wrapper(node_id)]


def load(cluster: ZonedCluster, name: str, beside: int, case: Case, *arguments: str) -> Report:
    """The client runs in the network of the node `beside`, so only the other two are far away."""
    others = machine.OtherWork([*cluster.pids, *cluster.lines.pids])
    output = subprocess.run(
        ["nsenter", f"--net={cluster.network_of(beside)}", PROGRAMS / "load_generator",
         f"--endpoints={cluster.nodes[beside].client}", *case.load_arguments(), *arguments],
        stdout=subprocess.PIPE, text=True, check=True, timeout=case.seconds + 60).stdout
    report: Report = {**json.loads(output), "other_work": others.share()}
    if report["failures"] or report["unmeasured_failures"] or not report["operations"]:
        raise RuntimeError(f"{name}: calls failed ({report['first_failure']})")
    print(f"{name:46}{report['per_s']:8.0f}/s  p50 {report['p50_ms']:6.2f}  "
          f"p99 {report['p99_ms']:6.2f} ms{noise_note(report)}", flush=True)
    return report


def gather_leaders(cluster: ZonedCluster) -> None:
    cluster.client.run("cluster", "settings", "--leader-zone", zone_of(HOME))
    processes.wait_until(
        lambda: all(shard["leader_node_id"] == HOME
                    for shard in placement.shards_of(cluster).values())
        # The metadata shard is not in that list, and its transfer would count as an election.
        and placement.directory_leader(cluster) == HOME
        and not placement.unsettled(cluster, cluster.nodes),
        "the leaders move to their zone", SETTLE_SECONDS_MAX, pause=0.5)


def set_delay(cluster: ZonedCluster, round_trip_ms: float) -> float:
    """Returns the measured round trip. It passes the lines of two nodes, each of them twice."""
    cluster.lines.close_all()
    for node_id in cluster.nodes:
        cluster.lines.open(node_id, round_trip_ms / 4, 0)
    measured = sum(statistics.median(round_trip.round_trips_ms(cluster.nodes[node_id].host, 15))
                   for node_id in (HOME, AWAY))
    print(f"--- a round trip between two zones takes {measured:.1f} ms", flush=True)
    return measured


def measure(cluster: ZonedCluster) -> dict[str, float]:
    trip_ms = set_delay(cluster, ROUND_TRIP_MS)
    spread = load(cluster, "puts, one caller, leaders in all zones", HOME, ONE)
    gather_leaders(cluster)
    begin = time.time()
    one = load(cluster, "puts, one caller", HOME, ONE)
    some = load(cluster, f"puts, {SOME.callers} callers", HOME, SOME)
    many = load(cluster, f"puts, {MANY.callers} callers", HOME, MANY)
    far = load(cluster, "stale gets from another zone, without --zone", AWAY, GETS, "--stale")
    near = load(cluster, "the same with --zone", AWAY, GETS, "--stale", f"--zone={zone_of(AWAY)}")
    print(f"idle for {IDLE_SECONDS} s", flush=True)
    time.sleep(IDLE_SECONDS)
    roles = role_changes(list(cluster.nodes.values()), begin, time.time())
    if roles:
        print("replicas took these roles meanwhile:", ", ".join(roles), flush=True)
    # The detours stay, because they take much of the two cores whatever their delay.
    set_delay(cluster, 0)
    undelayed = load(cluster, f"puts, {MANY.callers} callers", HOME, MANY)
    return {"round_trip_ms": round(trip_ms, 1),
            "write_round_trips": round(one["p50_ms"] / trip_ms, 2),
            "write_round_trips_64_callers": round(some["p50_ms"] / trip_ms, 2),
            "write_round_trips_spread_leaders": round(spread["p50_ms"] / trip_ms, 2),
            "puts_per_s": round(many["per_s"]), "puts_per_s_no_delay": round(undelayed["per_s"]),
            "throughput_ratio": round(many["per_s"] / undelayed["per_s"], 2),
            "elections": sum(role in CAMPAIGNS for role in roles),
            "stale_read_ms": round(near["p50_ms"], 2),
            "stale_read_ms_no_zone": round(far["p50_ms"], 2)}


def main() -> int:
    if lack := detours.why_not():
        raise RuntimeError(f"packets cannot be delayed here: {lack}")
    try:
        network_cluster.enter_new_network()
    except PermissionError as error:
        print(f"zones: {error}; it takes root", file=sys.stderr)
        return NO_ROOT
    with tempfile.TemporaryDirectory(prefix="flotilla-zones.", dir=temporary_parent()) as name:
        cluster = ZonedCluster(pathlib.Path(name))
        with cluster:
            figures = measure(cluster)
    return conclude(figures, MINIMA, MAXIMA)


if __name__ == "__main__":
    processes.run_main(main)

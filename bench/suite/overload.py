"""The load of `make bench-real ONLY=overload`: three times the puts that a cluster can take.

The disks are slowed, because the load generator shares the processors with the nodes. At full speed
its own work would take most of them.
"""

import contextlib
import dataclasses
import http.client
import json
import pathlib
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

from bench.suite import machine, targets
from bench.suite.case import Case, Report
from bench.suite.measure import measure_on
from chaos.clusters import processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, plan

CAPACITY_CALLERS = (256, 1024, 4096)
OFFERED_TIMES = 3
# The share counts the last quarter of the load.
LAST_PART = 4
IDLE_PUTS = 21
# A bystander's latency is normal once the median of so many puts is.
NORMAL_PUTS = 5
RECOVERY_SECONDS_MAX = 60


class SlowCluster(LocalCluster):
    """Its disks are slow from `slow_down` on."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(plan(folder, Case().nodes), ["--http.keys"])
        self._library, self._flag = folder / "slow_disk.so", folder / "slow"
        source = pathlib.Path(__file__).with_name("slow_disk.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self._library, source], check=True)

    def slow_down(self) -> None:
        # The log first fills its next segment with zeros, which would take half a minute.
        machine.wait_until_quiet(RECOVERY_SECONDS_MAX / 10)
        self._flag.touch()

    def _wrapper(self, node_id: int) -> list[str]:
        return ["env", f"LD_PRELOAD={self._library}", f"SLOW_DISK={self._flag}"]


def _timed_put(cluster: LocalCluster) -> float:
    """A put that fails counts as slow."""
    began = time.monotonic()
    with contextlib.closing(http.client.HTTPConnection(cluster.nodes[1].http)) as connection:
        connection.request("PUT", "/v1/keys/bystander", b"value")
        is_stored = connection.getresponse().status == http.HTTPStatus.OK
    return time.monotonic() - began if is_stored else RECOVERY_SECONDS_MAX


def _seconds_until_normal(cluster: LocalCluster, normal: float) -> float:
    """Until the first of the puts that are normal has been answered."""
    began = time.monotonic()
    puts: list[tuple[float, float]] = []
    while time.monotonic() - began < RECOVERY_SECONDS_MAX:
        puts = [*puts[1 - NORMAL_PUTS:], (_timed_put(cluster), time.monotonic() - began)]
        if len(puts) == NORMAL_PUTS and statistics.median(took for took, _ in puts) <= normal:
            return next(at for took, at in puts if took <= normal)
    return RECOVERY_SECONDS_MAX


@contextlib.contextmanager
def _held_lock(cluster: LocalCluster, folder: pathlib.Path) -> Iterator[Callable[[], bool]]:
    """Another program holds a lock. Yields a function that tells whether it has lost it."""
    holder = processes.start([PROGRAMS / "flotilla", f"--endpoints={','.join(cluster.endpoints)}",
                              "lock", "other"], folder / "holder.log", stdout=subprocess.PIPE)
    try:
        if not holder.stdout.readline():
            raise RuntimeError(f"no lock was granted:\n{processes.tail(folder / 'holder.log')}")
        yield lambda: holder.poll() is not None
    finally:
        processes.stop(holder)


def run(case: Case, say: Callable[[str], None]) -> Report:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(targets.data_folder())
        cluster = stack.enter_context(SlowCluster(folder))
        target = targets.Flotilla(cluster, folder)
        cluster.slow_down()
        others = machine.OtherWork(target.pids)
        capacity = max(measure_on(target, Case(callers=callers, seconds=2), 0)["per_s"]
                       for callers in CAPACITY_CALLERS)
        idle = statistics.median(_timed_put(cluster) for _ in range(IDLE_PUTS))
        if idle >= RECOVERY_SECONDS_MAX:
            raise RuntimeError("the bystander's puts fail although the cluster is idle")
        say(f"overload: the capacity is {capacity:,.0f} puts a second, and a lone put takes "
            f"{idle * 1000:.1f} ms")
        has_lost_lock = stack.enter_context(_held_lock(cluster, folder))
        load = dataclasses.replace(case, rate=round(OFFERED_TIMES * capacity), warm_up=0)
        report = json.loads(subprocess.check_output(
            [PROGRAMS / "load_generator", *load.load_arguments(), *target.arguments,
             "--hold-lock=loader"]))
        recovery = _seconds_until_normal(cluster, 2 * idle)
        rates = [second["per_s"] for second in report["seconds"]]
        say(f"overload: successes in each second: {rates}")
        other_work = others.share()
        locks_lost = report["locks_lost"] + has_lost_lock()
    return {"share": statistics.fmean(rates[-max(1, len(rates) // LAST_PART):]) / capacity,
            "recovery_s": recovery, "locks_lost": locks_lost, "capacity": capacity,
            "other_work": other_work}

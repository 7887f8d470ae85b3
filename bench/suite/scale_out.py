"""The loads of `make bench-real ONLY=scaleout`: 3, 6 and 12 nodes with a tenth of a core each.

The limit lets twelve nodes and their callers share two cores without competing for them.
"""

import concurrent.futures
import contextlib
import dataclasses
import pathlib
import time
from collections.abc import Callable, Iterator

from bench.suite import cgroup, machine, targets
from bench.suite.case import Case, Report
from bench.suite.measure import measure_on, run_load
from chaos.clusters import placement, processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import loopback_node, plan

PUTS = Case(keys=20_000, warm_up=2, seconds=6)
SIZES = (3, 6, 12)
CORES_PER_NODE = 0.1
CALLERS_PER_NODE = 128
WARM_UP_PUTS_PER_NODE = 10_000
SETTLE_SECONDS_MAX = 8
GROWTH_SECONDS_MAX = 600


@dataclasses.dataclass
class LimitedCluster:
    nodes: LocalCluster
    folder: pathlib.Path
    limits: contextlib.ExitStack

    def limit(self, pid: int) -> None:
        self.limits.enter_context(cgroup.cpu_limit(pid, CORES_PER_NODE))

    def measure(self, case: Case) -> Report:
        case = dataclasses.replace(case, callers=CALLERS_PER_NODE * len(self.nodes.nodes))
        return measure_on(targets.Flotilla(self.nodes, self.folder), case, 0)

    def grow(self, size: int) -> None:
        """Returns when the replicas are spread evenly."""
        for number in range(len(self.nodes.nodes) + 1, size + 1):
            self.nodes.join(loopback_node(self.folder, number))
            self.limit(self.nodes.pids[-1])
        processes.wait_until(lambda: not placement.unsettled(self.nodes, self.nodes.nodes),
                             "the replicas spread", GROWTH_SECONDS_MAX, pause=2)


def run(puts: Case, say: Callable[[str], None]) -> Iterator[tuple[str, Report]]:
    """One round. It yields each load's name and report."""
    for size in SIZES:
        with _filled_cluster(size, puts) as cluster:
            yield f"get on {size} nodes", cluster.measure(dataclasses.replace(puts, workload="get"))
            yield f"put on {size} nodes", cluster.measure(puts)
    with _filled_cluster(SIZES[0], puts) as cluster:
        began = time.monotonic()
        failures = _grow_under_load(cluster, puts)
        say(f"scaleout: the cluster has grown in {time.monotonic() - began:.0f} s, during which "
            f"{failures} puts failed")
        yield (f"put on {SIZES[0]} + {SIZES[-1] - SIZES[0]} nodes",
               {**cluster.measure(puts), "growth_failures": failures})


@contextlib.contextmanager
def _filled_cluster(size: int, puts: Case) -> Iterator[LimitedCluster]:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(targets.data_folder())
        nodes = stack.enter_context(LocalCluster(plan(folder, size)))
        target = targets.Flotilla(nodes, folder)
        run_load(puts.fill(), target, [])
        # After its first writes, a new node fills a segment of its log with zeros. Under the limit
        # that would take longer than the measurement.
        run_load(dataclasses.replace(puts, operations=WARM_UP_PUTS_PER_NODE * size), target, [])
        machine.wait_until_quiet(SETTLE_SECONDS_MAX)
        cluster = LimitedCluster(nodes, folder, stack)
        for pid in nodes.pids:
            cluster.limit(pid)
        yield cluster


def _grow_under_load(cluster: LimitedCluster, puts: Case) -> int:
    """Returns the number of puts that have failed."""
    target = targets.Flotilla(cluster.nodes, cluster.folder)
    load = dataclasses.replace(puts, callers=CALLERS_PER_NODE * SIZES[0], may_fail=True)
    failures = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        growing = pool.submit(cluster.grow, SIZES[-1])
        while not growing.done():
            report = run_load(load, target, [])
            failures += report["failures"] + report["unmeasured_failures"]
        growing.result()
    return failures

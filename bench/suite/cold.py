"""The loads of `make bench-real ONLY=cold`: one node whose data is ten times its caches."""

import concurrent.futures
import dataclasses
import pathlib
import struct
import subprocess
import time
from collections.abc import Callable

from bench.suite import machine, targets
from bench.suite.case import Case, Report
from bench.suite.measure import run_load
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import plan

# With this budget, the node has 8 MiB of cache and 16 MiB of memtables.
DATA = Case(flags=("--replicas=1", "--memory=256MiB"), keys=250_000, value_bytes=1000, seconds=4)
READ_SECONDS = 0.005
CACHED_KEYS = 8
SETTLE_SECONDS_MAX = 8


class SlowReadsCluster(LocalCluster):
    """One node, whose reads of files are slow from `slow_down` on."""

    def __init__(self, folder: pathlib.Path, flags: tuple[str, ...]) -> None:
        super().__init__(plan(folder, 1), flags)
        self._library, self._shared = folder / "slow_reads.so", folder / "slow_reads"
        self._shared.write_bytes(bytes(16))
        source = pathlib.Path(__file__).with_name("slow_reads.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self._library, source], check=True)

    def slow_down(self) -> None:
        with self._shared.open("r+b") as file:
            file.write(struct.pack("=Q", round(READ_SECONDS * 1e6)))

    def seconds_in_reads(self) -> float:
        """Summed over all threads."""
        return float(struct.unpack("=QQ", self._shared.read_bytes())[1] * READ_SECONDS)

    def _wrapper(self, node_id: int) -> list[str]:
        return ["env", f"LD_PRELOAD={self._library}", f"SLOW_READS={self._shared}"]


def run(data: Case, rounds: int, say: Callable[[str], None]) -> list[Report]:
    with targets.data_folder() as folder, SlowReadsCluster(folder, data.flags) as cluster:
        target = targets.Flotilla(cluster, folder, replicas=1)
        say(f"cold: writing {data.keys:,} keys")
        run_load(data.fill(), target, [])
        machine.wait_until_quiet(SETTLE_SECONDS_MAX)
        cluster.slow_down()
        return [_round(cluster, target, dataclasses.replace(data, seed=number), say)
                for number in range(rounds)]


def _round(cluster: SlowReadsCluster, target: targets.Flotilla, data: Case,
           say: Callable[[str], None]) -> Report:
    others = machine.OtherWork(target.pids)
    gets = dataclasses.replace(data, workload="get")
    get_rate, reads_in_flight = _rate_and_reads_in_flight(cluster, target, gets)
    beside_cold = _cached_ms_beside(target, gets)
    beside_cached = _cached_ms_beside(
        target, dataclasses.replace(gets, keys=CACHED_KEYS, rate=round(get_rate)))
    write_rate, writes_in_flight = _rate_and_reads_in_flight(
        cluster, target, dataclasses.replace(data, workload="replace", seed=data.seed + 1000))
    say(f"cold: {get_rate:,.0f} gets/s with {reads_in_flight:.1f} reads in flight, "
        f"{write_rate:,.0f} conditional writes/s with {writes_in_flight:.1f}; a cached key takes "
        f"{beside_cold:.2f} ms beside cold gets, and {beside_cached:.2f} ms beside cached ones")
    return {"cold_reads_in_flight": reads_in_flight, "cold_writes_in_flight": writes_in_flight,
            "cached_beside_cold": beside_cold / beside_cached, "gets_per_s": get_rate,
            "writes_per_s": write_rate, "other_work": others.share()}


def _rate_and_reads_in_flight(cluster: SlowReadsCluster, target: targets.Flotilla,
                              case: Case) -> tuple[float, float]:
    began, before = time.monotonic(), cluster.seconds_in_reads()
    report = run_load(case, target, [])
    return report["per_s"], (cluster.seconds_in_reads() - before) / (time.monotonic() - began)


def _cached_ms_beside(target: targets.Flotilla, load: Case) -> float:
    """The mean latency of one more caller."""
    probe = dataclasses.replace(load, keys=CACHED_KEYS, callers=1, rate=0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        _, report = pool.map(lambda case: run_load(case, target, []), (load, probe))
    return float(1000 / report["per_s"])

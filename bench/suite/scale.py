"""Fills real nodes with a large data set, and takes it through what an operator does to a cluster.

Usage: make scale-test [SIZE_GB=5] [ONE_SHARD=1]
The last line is JSON, and the exit code is 1 if a figure misses its bound. docs/performance.md
defines the figures.
"""

import contextlib
import json
import math
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.suite import machine
from bench.suite.bench_shards import Probe
from bench.suite.real import ONE_SHARD, give_up_after, require_free
from bench.suite.rounds import conclude
from chaos.clusters import placement, processes
from chaos.clusters.local_cluster import LocalCluster, temporary_parent
from chaos.clusters.node import PROGRAMS, Node, plan

SIZE_GB = 5
# A smaller fill can end within its first second.
SIZE_GB_MIN = 0.1
ROW_BYTES = 1000
MINUTES_MAX = 30
# The limit on the whole run is usually reached first.
WAIT_SECONDS_MAX = 3600
# A shard that is above the limit stays so if nothing has been split or shrunk for this long.
SPLIT_PATIENCE_SECONDS = 120
PROGRESS_SECONDS = 10
GETS_MAX = 500_000
PROBES_PER_SECOND = 50
# Three nodes during their splits, the replacement and the backup; and the nodes' logs.
SPACE_PER_GB, LOG_GB = 8, 5
# The deletes leave twice the live rows, and a replica compacts above about 1.5 times. It also keeps
# a little garbage, and a small memtable.
STORED_OVER_LIVE, SHARD_ALLOWANCE_BYTES = 1.75, 1_400_000
MINIMA = {"slowest_second": 0.5}
MAXIMA = {"largest_shard_over_limit": 1.5, "lost": 0, "peak_rss_over_budget": 1, "restart_s": 10}


def slowest_second(seconds: Sequence[int]) -> float:
    """Rounded down, so that rounding meets no bound."""
    if not seconds:
        raise RuntimeError("the fill took less than a second; raise SIZE_GB")
    return math.floor(100 * min(seconds) / max(statistics.median(seconds), 1)) / 100


def tenths(seconds: Sequence[int]) -> list[float]:
    """The means of ten equal parts, or of fewer if there are not ten seconds."""
    parts = (seconds[len(seconds) * i // 10:len(seconds) * (i + 1) // 10] for i in range(10))
    return [statistics.fmean(part) for part in parts if part]


def _rounded_up(value: float) -> float:
    return math.ceil(100 * value) / 100


def _metric(node: Node, name: str) -> float:
    """The sum over all labels."""
    values = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", node.get_page("/metrics")[1], re.MULTILINE)
    if not values:
        raise RuntimeError(f"node {node.number} does not report {name}")
    return sum(map(float, values))


class Run:
    """The phases, on one cluster."""

    def __init__(self, cluster: LocalCluster, folder: pathlib.Path, keys: int) -> None:
        self._cluster, self._folder, self._keys = cluster, folder, keys
        self._begun = self._said_at = time.monotonic()
        self._phase_peak = 0
        self.peak_memory = 0
        self.lost = 0
        self.table = [f"{'phase':14}{'seconds':>9}{'peak MiB':>10}{'longest pause, ms':>19}"]

    def say(self, text: str) -> None:
        self._said_at = time.monotonic()
        minutes, seconds = divmod(int(self._said_at - self._begun), 60)
        print(f"{minutes:2}:{seconds:02} {text}", flush=True)

    @contextlib.contextmanager
    def phase(self, name: str, probed: bool = True) -> Iterator[None]:
        """With `probed`, a few small puts show how long the phase keeps other clients waiting."""
        self.say(f"--- {name}")
        began, others, pause = time.monotonic(), machine.OtherWork(self._cluster.pids), ""
        pids = self._cluster.pids
        with contextlib.ExitStack() as stack:
            if probed:
                probe = stack.enter_context(
                    Probe(self._cluster, self._folder / "probe.log", PROBES_PER_SECOND))
            yield
            if probed:
                pause = f"{max(probe.longest_ms()):.0f}"
        self._note_memory()
        row = f"{name:14}{time.monotonic() - began:9.1f}{self._phase_peak / 2**20:10.0f}{pause:>19}"
        if pids == self._cluster.pids and (share := others.share()) > machine.QUIET_SHARE:
            row += f"  NOT QUIET: other work took {share:.0%}"
        self._phase_peak = 0
        self.table.append(row)
        self.say(" ".join(row.split()))

    def fill(self) -> float:
        seconds = self._load("fill")["seconds"]
        share = slowest_second(seconds)
        self.say(f"{len(self.shards())} shards; mean puts per second in each tenth of the fill: "
                 + " ".join(f"{rate:.0f}" for rate in tenths(seconds)))
        self.say(f"puts in a second: median {statistics.median(seconds):.0f}, most {max(seconds)}, "
                 f"least {min(seconds)} in second {seconds.index(min(seconds)) + 1}")
        return share

    def restart(self) -> float:
        """Kills all nodes. Returns the time until all are ready and every shard has served."""
        self._note_memory()
        self._cluster.kill_all()
        began = time.monotonic()
        self._cluster.start_all()
        self._cluster.wait_ready()
        # A linearizable scan needs a leader of each shard that has applied its whole log.
        self._cluster.client.run("scan", "--prefix=big/0000", "--count", "--timeout=60s",
                                 timeout=WAIT_SECONDS_MAX)
        return time.monotonic() - began

    def read(self) -> None:
        self._check("read", f"--every={math.ceil(self._keys / GETS_MAX)}")

    def split(self) -> None:
        """Waits for the automatic splits, and then splits the largest shard by hand."""
        self._await_balancer()
        largest = max(self.shards(), key=lambda shard: int(shard["bytes"]))
        self._cluster.client.run("shard", "split", largest["shard_id"])
        self._await_balancer()

    def replace(self, old: int, new: Node) -> float:
        """A node dies and another takes its replicas. Returns the megabytes per second."""
        self._note_memory()
        self._cluster.kill(old)
        shutil.rmtree(self._cluster.nodes.pop(old).data)
        began = time.monotonic()
        self._cluster.join(new)
        self._cluster.client.run("node", "remove", old, timeout=WAIT_SECONDS_MAX)
        self._await(self._unsettled)
        seconds = time.monotonic() - began
        self.say(f"node {new.number} has {_metric(new, 'flotilla_storage_bytes') / 1e6:.0f} MB "
                 f"after {seconds:.1f} s")
        return self._keys * ROW_BYTES / 1e6 / seconds

    def scrub(self) -> None:
        self._cluster.client.run("shard", "scrub", timeout=WAIT_SECONDS_MAX)

    def back_up(self) -> None:
        backup = self._folder / "backup"
        self._cluster.client.run("backup", "create", backup, "--rate=0", timeout=WAIT_SECONDS_MAX)
        self.say("verifying the backup")
        keys = json.loads(self._cluster.client.run(
            "backup", "verify", backup, "--prefix=big/", f"--scratch={self._folder}", "-o", "json",
            timeout=WAIT_SECONDS_MAX))["keys"]
        self.lost += abs(self._keys - keys)
        shutil.rmtree(backup)

    def delete_half(self) -> None:
        self._load("delete-half", "--callers=1024")

    def reclaim(self) -> None:
        """Waits until each node has freed a good part of the space of the deleted rows."""
        live = (self._keys - self._keys // 2) * ROW_BYTES
        bound = STORED_OVER_LIVE * live + SHARD_ALLOWANCE_BYTES * len(self.shards())

        def excess() -> str:
            most = max(_metric(node, "flotilla_storage_bytes")
                       for node in self._cluster.nodes.values())
            return "" if most <= bound else f"a node stores {most / live:.2f} times its rows"

        self._await(excess)

    def verify(self, *arguments: str) -> None:
        self._check("verify", *arguments)

    def shards(self) -> list[dict[str, Any]]:
        return list(placement.shards_of(self._cluster).values())

    def split_size(self) -> float:
        """The size in effect, where every node has a replica of every shard."""
        settings = json.loads(self._cluster.client.run("cluster", "settings", "--json"))
        least, most = settings["split_size_bytes"], settings["max_split_size_bytes"]
        grown = least * 4 ** (len(self.shards()) // 32).bit_length()
        return float(max(least, min(grown, most)) or math.inf)

    def _check(self, command: str, *arguments: str) -> None:
        lost = self._load(command, *arguments)["lost"]
        self.say(f"{lost} keys are missing or wrong")
        self.lost += lost

    def _load(self, command: str, *arguments: str) -> dict[str, Any]:
        log = self._folder / "load.log"
        process = processes.start(
            [PROGRAMS / "load_generator", "--scale", command, f"--keys={self._keys}",
             f"--endpoints={','.join(self._cluster.endpoints)}", *arguments],
            log, text=True, stdout=subprocess.PIPE)
        report: dict[str, Any] = {}
        try:
            for report in map(json.loads, process.stdout):
                if "progress" in report:
                    self._progress(f"{min(report['progress'], 1):.0%}")
            if process.wait() != 0:
                raise RuntimeError(f"{command} failed:\n{processes.tail(log)}")
        finally:
            processes.stop(process)
        return report

    def _await_balancer(self) -> None:
        """A size includes garbage, so a shard may stay above the limit and never be split."""
        said, said_since = "", time.monotonic()

        def pending() -> str:
            nonlocal said, said_since
            if text := self._unsettled():
                return text
            shards, limit = self.shards(), self.split_size()
            large = sum(shard["bytes"] > limit for shard in shards)
            if (text := f"{large} of {len(shards)} shards are above the limit") != said:
                said, said_since = text, time.monotonic()
            return text if large and time.monotonic() < said_since + SPLIT_PATIENCE_SECONDS else ""

        self._await(pending)

    def _unsettled(self) -> str:
        return str(placement.unsettled(self._cluster, self._cluster.nodes))

    def _await(self, pending: Callable[[], str]) -> None:
        """`pending` says what is still missing, or returns an empty string."""
        def is_done() -> bool:
            if text := pending():
                self._progress(text)
            return not text

        processes.wait_until(is_done, "the phase ends", WAIT_SECONDS_MAX, pause=0.5)

    def _progress(self, text: str) -> None:
        # Two nodes of three would go on answering.
        for node in self._cluster.nodes.values():
            node.require_no_crash()
        if time.monotonic() >= self._said_at + PROGRESS_SECONDS:
            self.say(text)

    def _note_memory(self) -> None:
        """Reads the kernel's high-water mark of each node, and resets it."""
        for node in self._cluster.nodes.values():
            node.require_no_crash()
        for pid in self._cluster.pids:
            self._phase_peak = max(self._phase_peak, machine.peak_memory_bytes(pid))
            pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5", encoding="ascii")
        self.peak_memory = max(self.peak_memory, self._phase_peak)


def measure(folder: pathlib.Path, size_gb: float, one_shard: bool = False) -> dict[str, float]:
    *founders, newcomer = plan(folder, 4)
    with LocalCluster(founders, (*ONE_SHARD, "--scrub.rate=0") if one_shard else ()) as cluster:
        processes.wait_until(lambda: not placement.unsettled(cluster, cluster.nodes),
                             "the shards settle", pause=0.1)
        run = Run(cluster, folder, round(size_gb * 1e9 / ROW_BYTES))
        shards_before = len(run.shards())
        budget = _metric(founders[0], "flotilla_memory_budget_bytes")
        run.say(f"{size_gb:g} GB on each of three nodes, with {budget / 2**20:.0f} MiB of memory "
                f"each, on {machine.describe()}")
        with run.phase("fill", probed=False):
            slowest = run.fill()
        # Right after the fill, the logs have the most to replay.
        with run.phase("restart", probed=False):
            restart_s = run.restart()
        with run.phase("read"):
            run.read()
        with run.phase("replace"):
            replace_rate = run.replace(founders[-1].number, newcomer)
        with run.phase("back up"):
            run.back_up()
        if one_shard:
            with run.phase("scrub"):
                run.scrub()
        with run.phase("split"):
            run.split()
        largest = max(shard["bytes"] for shard in run.shards())
        with run.phase("verify"):
            run.verify()
        with run.phase("delete half"):
            run.delete_half()
        with run.phase("reclaim"):
            run.reclaim()
        with run.phase("verify again"):
            run.verify("--half-deleted")
        shards = run.shards()
        largest = max(largest, *(shard["bytes"] for shard in shards))
        print("", *run.table, "", sep="\n")
        return {"gb_per_node": size_gb, "shards_before": shards_before, "shards_after": len(shards),
                "largest_shard_over_limit": _rounded_up(largest / run.split_size()),
                "lost": run.lost, "peak_rss_over_budget": _rounded_up(run.peak_memory / budget),
                "restart_s": _rounded_up(restart_s),
                "replace_node_mb_per_s": round(replace_rate, 1), "slowest_second": slowest}


def size_setting() -> float:
    text = os.environ.get("SIZE_GB") or str(SIZE_GB)
    with contextlib.suppress(ValueError):
        if SIZE_GB_MIN <= float(text) < math.inf:
            return float(text)
    raise RuntimeError(f"SIZE_GB must be a number from {SIZE_GB_MIN} on, not {text!r}")


def main() -> int:
    size_gb = size_setting()
    require_free(LOG_GB + SPACE_PER_GB * size_gb, "TMPDIR or SIZE_GB")
    give_up_after(math.ceil(MINUTES_MAX * max(1, size_gb / SIZE_GB)), "lower SIZE_GB")
    with tempfile.TemporaryDirectory(prefix="flotilla-scale.", dir=temporary_parent()) as folder:
        figures = measure(pathlib.Path(folder), size_gb, bool(os.environ.get("ONE_SHARD")))
    return conclude(figures, MINIMA, MAXIMA)


if __name__ == "__main__":
    processes.run_main(main)

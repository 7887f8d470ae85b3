"""One round of a soak: a chaos run while the data ages, and then the checks of all its copies."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from chaos import run
from chaos.clusters import processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, events_in, plan
from chaos.options import Options
from chaos.schedule import FaultKind, Schedule
from chaos.soak import faults, model
from chaos.soak.cluster import (PATIENCE_SECONDS, SPARED_NODE, CommandFailed, SoakCluster,
                                run_command)
from chaos.soak.data import DataSet
from chaos.soak.model import Difference, Rows
from chaos.soak.state import State
from chaos.workloads.redis_queues import OF_REDIS_QUEUES, OTHER_DATABASE
from chaos.workloads.watch import Watch, WatchWithinSlots
from chaos.workloads.workload import Workload

# Of a round's time, for each of its two passes. The operator's work and the checks take the rest.
_PASS_SHARE = 0.33
_EXPORT_ROW_SECONDS = 0.05
_SCRUB_PAUSE_SECONDS = 1
_EXIT_NOT_FOUND = 3
_BEFORE_VERSION_4: dict[type[Workload], type[Workload]] = {Watch: WatchWithinSlots}


@contextlib.contextmanager
def meanwhile(work: Callable[[threading.Event], None]
              ) -> Iterator[concurrent.futures.Future[None]]:
    """Runs `work` in a thread. The end of the block sets its event, waits, and raises its error."""
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(work, stop)
        try:
            yield future
        finally:
            stop.set()
        future.result()


def _text_of(record: dict[str, Any]) -> str:
    for kind in record.keys() & {"hash", "list", "set", "zset", "stream"}:
        return model.collection_text(kind, [
            word for each in record[kind] for word in ([each] if isinstance(each, str) else each)])
    return str(record["value"])


def adopt_version_4(folder: pathlib.Path, cluster: SoakCluster, data: DataSet, state: State
                    ) -> None:
    """Adds trees, queues, channels and a second database, once the cluster has them."""
    if state.trees_from is None and cluster.cluster_version() >= 4:
        cluster.run("role", "grant", cluster.login.user, "--read", "", "--write", "",
                    f"--database={OTHER_DATABASE}")
        # The write at the present position may have taken effect already.
        state.trees_from = data.position // state.groups + 1
        state.save(folder)
    data.model.trees_from = state.trees_from


def check_replicas(cluster: SoakCluster, data: DataSet, state: State) -> None:
    """Deletes the workloads' keys first. They must stay deleted, and the next round reuses them."""
    for keys in (f"--to={model.PREFIX}", f"--from={model.PREFIX}~"):
        run_command(cluster.cli("del", keys), exits=(0, _EXIT_NOT_FOUND))
    if state.trees_from is not None:
        processes.wait_until(lambda: cluster.flush(OTHER_DATABASE), "FLUSHDB succeeds",
                             PATIENCE_SECONDS, pause=1)
    state.add_differences(data.check_replicas())
    state.add_attempt("check of all replicas", True)


class Round:
    """Adds what it does and finds to the state. `options.seconds` is its planned length."""

    def __init__(self, options: Options, cluster: SoakCluster, data: DataSet, state: State,
                 is_first_of_run: bool) -> None:
        state.rounds += 1
        self._has_version_4 = state.trees_from is not None
        workloads = options.workloads if self._has_version_4 else tuple(
            _BEFORE_VERSION_4.get(kind, kind)
            for kind in options.workloads if kind not in OF_REDIS_QUEUES)
        if not workloads:
            raise RuntimeError("the chosen workloads need cluster version 4")
        self._options = dataclasses.replace(options, seed=state.seed + state.rounds,
                                            workloads=workloads)
        self._cluster, self._data, self._state = cluster, data, state
        self._is_first_of_run = is_first_of_run
        self._folder = options.folder / "rounds" / f"{state.rounds:04}"
        self._backup = options.folder / "backup"
        self._settled = data.settled
        # The positions between which the backup was taken, once it is complete.
        self._backed_up: tuple[int, int] | None = None

    def carry_out(self) -> None:
        state, began = self._state, self._data.position
        shutil.rmtree(self._folder, ignore_errors=True)  # of a run that was killed
        self._folder.mkdir(parents=True)
        try:
            with meanwhile(self._scrub):
                is_valid = self._run_workloads()
                state.counts["ok"] += self._data.position - began
                run.say("comparing every replica and the restored backup with the model")
                check_replicas(self._cluster, self._data, state)
                self._check_backup()
        finally:
            self._read_logs()
        if is_valid and not state.is_invalid:
            (self._folder / "history.jsonl").unlink()
            shutil.rmtree(self._folder / "logs")

    def _run_workloads(self) -> bool:
        summary = run.write_down(self._folder, run.Run(self._options, self._folder).carry_out(
            self._cluster, self._age))
        state = self._state
        state.counts.update(ok=summary["ok"] + summary["steady_writes"],
                            faults=sum(summary["faults"].values()), lost=summary["steady"]["lost"])
        for workload, verdict in summary["workloads"].items():
            state.add_attempt(f"workload {workload}", verdict != "void")
            if verdict in ("invalid", "unknown"):
                reasons = (each["reason"] for each in summary["findings"]
                           if (each["workload"], each["verdict"]) == (workload, verdict))
                state.add_finding(verdict, f"workload {workload}: {next(reasons, verdict)}")
        return bool(summary["verdict"] == "valid")

    def _age(self, schedule: Schedule) -> None:
        """The export's snapshot makes compactions keep old values beside their tombstones. Those of
        the second pass then meet these tables, and may drop both."""
        def write_pass(stop: threading.Event) -> None:
            self._data.write(self._state.groups, seconds, stop)

        seconds = _PASS_SHARE * self._options.seconds
        # Release 0.3.0 revives rows that are deleted during an export (docs/upgrades.md).
        exports = self._has_version_4
        run.say("a pass over the data" + (", under a snapshot export" if exports else ""))
        with meanwhile(self._export) if exports else contextlib.nullcontext():
            write_pass(threading.Event())
            if self._is_first_of_run:
                self._upgrade(schedule)
            schedule.scene.take(1, wanted=SPARED_NODE)
            if not self._is_first_of_run:
                self._operate(schedule, faults.RollingUpgrade)
            # Rounds 1, 2, 4, 8 and so on: the number of shards hardly adds to the growths.
            if self._state.rounds.bit_count() == 1:
                self._operate(schedule, faults.Split)
        run.say("a pass over the data, under faults and a backup")
        with meanwhile(write_pass) as writing, meanwhile(lambda _: self._back_up()):
            self._operate(schedule, faults.Move)
            schedule.run(time.monotonic() + 0.7 * seconds, at_once=2)
            # The workloads also get this time to show that they have recovered.
            writing.result()
        if self._backed_up:
            run_command([PROGRAMS / "flotilla", "backup", "prune", self._backup, "--keep-last=1"])

    def _operate(self, schedule: Schedule, kind: FaultKind) -> None:
        self._state.add_attempt(kind.kind, schedule.episode([kind], 0).observed)

    def _upgrade(self, schedule: Schedule) -> None:
        self._operate(schedule, faults.RollingUpgrade)
        self._state.servers.append(f"{self._cluster.version()} from round {self._state.rounds}")
        # This build's CLI can raise the version only to its own.
        if self._cluster.server == PROGRAMS / "flotillad":
            with self._attempt("cluster upgrade"):
                self._cluster.run("cluster", "upgrade")

    @contextlib.contextmanager
    def _attempt(self, name: str) -> Iterator[None]:
        """For commands that a fault may legitimately defeat."""
        try:
            yield
        except CommandFailed as error:
            run.say(f"{name} failed: {error}")
            self._state.add_attempt(name, False)
        else:
            self._state.add_attempt(name, True)

    def _export(self, hurry: threading.Event) -> None:
        with self._attempt("snapshot export"):
            first = last = self._data.position
            rows: Rows = {}
            for key, value in self._exported(self._cluster.cli("export", "--snapshot")):
                if not rows:
                    last = self._data.position + 1
                rows[key] = value
                hurry.wait(_EXPORT_ROW_SECONDS)
            expected = self._data.model.of_snapshot(rows, first, last, self._settled)
            self._state.add_differences(model.compare(expected, {"the export": rows}))

    def _exported(self, command: Sequence[object]) -> Iterator[tuple[str, str]]:
        log = self._folder / "export.log"
        with processes.start([*command, "--no-count", "--prefix", model.PREFIX], log,
                             stdout=subprocess.PIPE) as export:
            for row in map(json.loads, export.stdout):
                yield model.abridge(row["key"]), model.abridge(_text_of(row))
        if export.returncode != 0:
            raise CommandFailed(processes.tail(log, 3))

    def _back_up(self) -> None:
        with self._attempt("backup"):
            first = self._data.position
            self._cluster.run("backup", "create", self._backup)
            self._backed_up = first, self._data.position + 1

    def _check_backup(self) -> None:
        if self._backed_up is None:
            return
        with tempfile.TemporaryDirectory(dir=self._folder) as folder, LocalCluster(
                plan(pathlib.Path(folder), 1), ["--shards=2", "--log.segment-size=4MiB"]) as target:
            cli = [PROGRAMS / "flotilla", f"--endpoints={target.endpoints[0]}",
                   f"--timeout={PATIENCE_SECONDS}s"]
            run_command([*cli, "backup", "restore", self._backup, "--no-users"])
            rows = dict(self._exported([*cli, "export"]))
        expected = self._data.model.of_backup(rows, *self._backed_up, self._settled)
        self._state.add_differences(model.compare(expected, {"the restored backup": rows}))
        self._state.add_attempt("restore", True)

    def _scrub(self, stop: threading.Event) -> None:
        """A replica starts no periodic pass in its first ten minutes, and few live that long."""
        completed = False
        while not stop.wait(_SCRUB_PAUSE_SECONDS):
            # Faults leave passes incomplete. The nodes' logs show the differences.
            with contextlib.suppress(CommandFailed):
                self._cluster.run("shard", "scrub")
                completed = True
        # Release 0.3.0 has no scrub on request.
        if completed or self._has_version_4:
            self._state.add_attempt("scrub", completed)

    def _read_logs(self) -> None:
        """A scrub replaces a replica that differs, possibly before the soak has read it."""
        logs = self._folder / "logs"
        logs.mkdir(exist_ok=True)
        self._cluster.collect_logs(logs)
        self._state.add_differences(
            Difference("diverged", f"shard {event.get('shard')}",
                       f"a scrub found that nodes {event['nodes']} differ after "
                       f"{model.abridge(event['from'])}")
            for log in logs.iterdir() for event in events_in(log)
            if event["event"] == "replica_diverged")

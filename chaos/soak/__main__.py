"""Usage: scripts/soak

The last line is JSON; docs/soak.md explains it. The exit codes are those of scripts/chaos.
"""

from __future__ import annotations

import dataclasses
import fcntl
import json
import math
import os
import pathlib
import subprocess
import sys
import threading
import time

from chaos import report, run
from chaos.clusters import environment, processes
from chaos.clusters.node import PROGRAMS
from chaos.options import ROOT, BadOption, Options, read_number
from chaos.soak import control, faults, model, page
from chaos.soak.cluster import SoakCluster
from chaos.soak.data import DataSet, WrongCounter
from chaos.soak.meter import Meter
from chaos.soak.rounds import Round, adopt_version_4, check_replicas, meanwhile
from chaos.soak.state import FILE, State

_ROUND_SECONDS_MAX = 300
_DEFAULTS = {"MINUTES": "120", "NODES": "4", "RATE": "100", "REPORTS": str(ROOT / "build" / "soak"),
             "FAULTS": ",".join(kind.kind for kind in faults.DEFAULT)}


def read_settings(given: dict[str, str]) -> tuple[Options, State]:
    """Raises BadOption."""
    is_control = "CONTROL" in given
    options = Options.read(_DEFAULTS | ({"MINUTES": "10"} if is_control else {}) | given)
    if options.nodes < 4:
        raise BadOption(f"NODES={options.nodes}: it takes 4 to move a replica")
    for kind in options.faults:
        if kind not in faults.POSSIBLE:
            raise BadOption(f"FAULTS={kind.kind}: a soak cannot inject it (docs/soak.md)")
    if is_control and given.keys() & {"CONTINUE", "SERVER"}:
        raise BadOption("CONTROL= starts a new cluster with its own server")
    if "SERVER" in given and not os.path.isfile(given["SERVER"]):
        raise BadOption(f"SERVER={given['SERVER']}: it is the path of a flotillad")
    if "CONTINUE" in given:
        folder = pathlib.Path(given["CONTINUE"])
        if not (folder / FILE).exists():
            raise BadOption(f"CONTINUE={folder}: it is a directory with a {FILE}")
        state = State.load(folder)
    else:
        folder = options.folder / f"{time.strftime('%Y-%m-%d-%H%M%S')}-{options.seed}"
        size_mb = read_number(given, "SIZE_MB", min(max(options.seconds / 30, 32), 64))
        state = State(options.seed, math.ceil(size_mb * model.GROUPS_PER_MB))
    return dataclasses.replace(options, folder=folder.resolve()), state


def run_rounds(options: Options, cluster: SoakCluster, state: State) -> None:
    """Ends at the first wrong result, which leaves the nodes' files as evidence."""
    until = time.monotonic() + options.seconds
    data = DataSet(cluster, state.groups, options.folder / "position")
    adopt_version_4(options.folder, cluster, data, state)
    # Fills a new cluster. In an older one, it completes the write that may have been interrupted.
    data.write(max(state.groups - data.position, 1), 0, threading.Event())
    check_replicas(cluster, data, state)
    each = dataclasses.replace(options, seconds=min(options.seconds, _ROUND_SECONDS_MAX))
    before = state.rounds
    while not state.is_invalid and (state.rounds == before or time.monotonic() < until):
        run.say(f"round {state.rounds + 1}, after {state.seconds / 60:.1f} minutes")
        adopt_version_4(options.folder, cluster, data, state)
        Round(each, cluster, data, state, is_first_of_run=state.rounds == before).carry_out()
        write_down(options.folder, cluster, state)


def write_down(folder: pathlib.Path, cluster: SoakCluster, state: State) -> None:
    for crash in cluster.take_crashes():
        state.counts["crashes"] += 1
        state.add_finding("invalid", crash)
    state.save(folder)
    page.write_report(folder, state)
    report.write_index(folder / "rounds")


def soak(options: Options, state: State, server: pathlib.Path) -> None:
    with SoakCluster(options.folder / "cluster", options.nodes, options.flags, server) as cluster:
        state.save(options.folder)
        try:
            with meanwhile(Meter(cluster, state).run):
                run_rounds(options, cluster, state)
        except WrongCounter as error:
            state.add_differences([model.Difference("lost", "a whole write", str(error))])
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            state.add_finding("unknown", str(error))
        finally:
            write_down(options.folder, cluster, state)


def main() -> int:
    given = {name: value for name, value in os.environ.items() if value}
    try:
        options, state = read_settings(given)
    except BadOption as error:
        print(f"soak: {error}", file=sys.stderr)
        return 2
    environment.isolate()
    run.prepare(options)
    (options.folder / "rounds").mkdir(parents=True, exist_ok=True)
    run.say(f"seed {state.seed}; everything goes to {options.folder}")
    server = pathlib.Path(given.get("SERVER", PROGRAMS / "flotillad"))
    if "CONTROL" in given:
        server = control.link_server(options.folder / "flotillad")
    with (options.folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise RuntimeError(f"another soak is running in {options.folder}") from None
        if not state.is_invalid:
            soak(options, state, server)
    for verdict, reason in state.objections():
        run.say(f"{verdict}: {reason}")
    run.say(f"the report is {options.folder / 'report.html'}")
    line = state.last_line()
    passed = line["verdict"] == "valid"
    if "CONTROL" in given:
        passed = line["revived"] + line["diverged"] > 0
        run.say(f"the broken server was {'caught' if passed else 'MISSED'}")
    print(json.dumps(line, separators=(",", ":")))
    return 0 if passed else 1


if __name__ == "__main__":
    processes.run_main(main)

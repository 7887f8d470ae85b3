"""Stores that are broken on purpose: each must be found out. Usage: make chaos-controls

SEED= and RATE= as for make chaos. The last line is JSON.
"""

from __future__ import annotations

import dataclasses
import json
import shutil
import time

from chaos import report, run
from chaos.clusters import processes
from chaos.faults import KINDS
from chaos.options import Options
from chaos.workloads import WORKLOADS

ROUND_SECONDS = 30.0
ROUNDS_MAX = 3
CONSENT = "--i-want-to-lose-data"


@dataclasses.dataclass(frozen=True)
class Control:
    """A promise that the nodes break, and what brings it to light."""

    name: str
    flags: tuple[str, ...]
    faults: tuple[str, ...]
    workloads: tuple[str, ...]
    flags_after_restart: tuple[str, ...] = ()


CONTROLS = (
    # Nodes that have never synced would come back as a new cluster, which the client refuses.
    Control("no fsync", ("--test.lose-unsynced",), ("kill: all",), ("register", "set", "counter"),
            flags_after_restart=("--test.break=no-fsync",)),
    Control("stale reads", ("--test.break=stale-reads",), ("partition: leader", "pause"),
            ("register", "monotonic")),
    Control("stale reads by Redis clients", ("--test.break=stale-reads",),
            ("partition: leader", "pause"), ("redis-append", "redis-hot-key")),
    Control("no sessions", ("--test.break=no-sessions",), ("kill: leader", "partition: leader"),
            ("exactly-once", "append")),
    Control("a quorum of one", ("--test.break=quorum-of-one",),
            ("kill: leader", "partition: leader"), ("register", "set", "append")),
)


def is_caught(options: Options, control: Control) -> bool:
    """Round after round, until a checker says that something is wrong."""
    for number in range(ROUNDS_MAX):
        folder = options.folder / control.name.replace(" ", "-")
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        mine = dataclasses.replace(
            options, seed=options.seed + number, flags=(*control.flags, CONSENT),
            flags_after_restart=control.flags_after_restart,
            faults=tuple(KINDS[name] for name in control.faults),
            workloads=tuple(WORKLOADS[name] for name in control.workloads))
        summary = run.write_down(folder, run.in_folder(mine, folder, lambda schedule: schedule.run(
            time.monotonic() + ROUND_SECONDS, at_once=1)))
        run.say(f"{control.name}: {summary['verdict']}")
        if summary["verdict"] == "invalid":
            return True
    return False


def main() -> int:
    options = run.read_options()
    options = dataclasses.replace(options, folder=options.folder / "controls")
    run.prepare(options)
    missed = [control.name for control in CONTROLS if not is_caught(options, control)]
    report.write_index(options.folder)
    line = {"controls": len(CONTROLS), "caught": len(CONTROLS) - len(missed), "missed": missed}
    print(json.dumps(line, separators=(",", ":")))
    return 0 if not missed else 1


if __name__ == "__main__":
    processes.run_main(main)

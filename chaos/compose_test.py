"""The containers of docker-compose.yml: each is killed, and each loses its network. Usage:
scripts/compose-test

A fixed short scenario of the suite, for a quick look at what a user runs. The last line is JSON;
without Docker the exit code is 3.
"""

from __future__ import annotations

import dataclasses
import json
import shutil
from collections.abc import Callable
from typing import Any

from chaos import run
from chaos.clusters import processes
from chaos.clusters.compose import NODES
from chaos.faults.processes import Kill, OfNodes, Unplug
from chaos.faults.scene import Scene
from chaos.schedule import Schedule

BROKEN_SECONDS = 3.0


class InTurn:
    """Makes faults of one kind: every node once, whoever leads most shards before others."""

    def __init__(self, kind: Callable[[Scene, int], OfNodes]) -> None:
        self._kind = kind
        self._left = set(NODES)

    def __call__(self, scene: Scene) -> OfNodes:
        leader = scene.leader()
        node = leader if leader in self._left else min(self._left)
        self._left.remove(node)
        return self._kind(scene, node)


def break_everything(schedule: Schedule) -> None:
    for kind in (Kill, Unplug):
        in_turn = InTurn(kind)
        for _ in NODES:
            schedule.episode([in_turn], BROKEN_SECONDS)


def last_line(summary: dict[str, Any]) -> dict[str, Any]:
    steady = summary["steady"]
    return {"nodes": len(NODES), "acked": summary["ok"] + steady["acked"], "lost": steady["lost"],
            "repeated": steady["repeated"], "kills": summary["faults"].get(Kill.kind, 0),
            "cuts": summary["faults"].get(Unplug.kind, 0),
            "recovery_ms_max": round(max(episode["recovery_ms"]
                                         for episode in summary["episodes"])),
            "verdict": summary["verdict"]}


def main() -> int:
    options = dataclasses.replace(run.read_options(), target="compose")
    run.prepare(options)
    folder = options.folder / "compose-test"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    summary = run.write_down(folder, run.in_folder(options, folder, break_everything))
    run.say(f"the report is {folder / 'report.html'}")
    print(json.dumps(last_line(summary), separators=(",", ":")))
    return 0 if summary["verdict"] == "valid" else 1


if __name__ == "__main__":
    processes.run_main(main)

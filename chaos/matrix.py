"""Every workload under every fault, one fault at a time. Usage: make chaos-matrix

CELL_S=20 says for how long; the rest is as for make chaos. A run that was interrupted goes on
where it was; DELETE=1 begins anew. The last line is JSON.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shutil
import time
from collections import Counter
from typing import Any

from chaos import report, run
from chaos.clusters import processes
from chaos.options import Options
from chaos.schedule import FaultKind

CELL_SECONDS = 20.0


def folder_of(parent: pathlib.Path, kind: FaultKind) -> pathlib.Path:
    return parent / "".join(letter if letter.isalnum() else "-" for letter in kind.kind)


def row(options: Options, kind: FaultKind, seconds: float) -> dict[str, Any]:
    """All workloads under one fault, again and again for so long."""
    folder = folder_of(options.folder, kind)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    only = dataclasses.replace(options, faults=(kind,), seconds=seconds)
    summary = run.in_folder(only, folder, lambda schedule: schedule.run(
        time.monotonic() + seconds, at_once=1))
    return run.write_down(folder, summary | {"cell": kind.kind})


def main() -> int:
    options = run.read_options()
    parent = options.folder / "matrix"
    options = dataclasses.replace(options, folder=parent)
    seconds = float(os.environ.get("CELL_S") or CELL_SECONDS)
    if os.environ.get("DELETE"):
        shutil.rmtree(parent, ignore_errors=True)
    run.prepare(options)
    cells: Counter[str] = Counter()
    for kind in options.faults:
        done = folder_of(parent, kind) / "run.json"
        summary = json.loads(done.read_text()) if done.exists() else row(options, kind, seconds)
        verdicts = summary["workloads"]
        if summary["skipped"]:
            verdicts = dict.fromkeys(verdicts, "skipped")
        cells.update(verdicts.values())
        run.say(f"{kind.kind:28} " + " ".join(f"{name}:{verdict}"
                                              for name, verdict in verdicts.items()))
    line = {"cells": cells.total(), **{verdict: cells[verdict] for verdict in
                                       ("valid", "invalid", "unknown", "void", "skipped")},
            "report": str(report.write_index(parent))}
    print(json.dumps(line, separators=(",", ":")))
    return 0 if cells["valid"] + cells["skipped"] == cells.total() else 1


if __name__ == "__main__":
    processes.run_main(main)

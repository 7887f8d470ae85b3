"""Judges a history, whoever wrote it. Usage: FILE=history.jsonl make check-history

Prints what is wrong, and as the last line JSON. Exits with 0 when the history is valid.
"""

from __future__ import annotations

import json
import os
import pathlib
import sys

from chaos import history, judge
from chaos.clusters import processes


def main() -> int:
    path = os.environ.get("FILE")
    if not path:
        print("check-history: FILE= names the history", file=sys.stderr)
        return 2
    try:
        judged = judge.judge_file(pathlib.Path(path))
    except history.BadHistory as error:
        print(f"check-history: {error}", file=sys.stderr)
        return 2
    for finding in judged["findings"]:
        print(f"{finding['verdict']}: {finding['workload']} {finding['key'] or ''}, "
              f"{finding['checker']}: {finding['reason']}")
    line = {name: judged[name] for name in ("verdict", "operations", "unknown_keys")}
    print(json.dumps(line, separators=(",", ":")))
    return 0 if judged["verdict"] == "valid" else 1


if __name__ == "__main__":
    processes.run_main(main)

"""Runs shell commands with `flotilla` on the path, against one node."""

import json
import os
import pathlib
import subprocess

from chaos.clusters.node import Node


class Shell:
    def __init__(self, program: pathlib.Path, node: Node, folder: pathlib.Path) -> None:
        self.node = node
        self.folder = folder
        self.environment = dict(os.environ, PATH=f"{program.parent}:{os.environ['PATH']}",
                                FLOTILLA_ENDPOINTS=f"http://{node.client}/")

    def run(self, command: str, code: int = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(["bash", "-c", command], cwd=self.folder, env=self.environment,
                              stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8",
                              errors="replace", timeout=120, check=False)
        assert done.returncode == code, f"{command}: {done.stderr}"
        return done

    def records(self, command: str = "flotilla scan") -> dict[str, object]:
        rows = map(json.loads, self.run(f"{command} -o json").stdout.splitlines())
        return {row["key"]: row["value"] for row in rows}

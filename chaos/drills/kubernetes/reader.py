"""The reader of docs/kubernetes.md: a shell that has the CLI, and the stand-in for kubectl."""

from __future__ import annotations

import os
import pathlib
import shlex
import sys
import time

from chaos.clusters.node import PROGRAMS
from chaos.clusters.python_api import SOURCE
from chaos.drills.kubernetes.store import Store
from chaos.drills.stage import require
from tests.docs import runner
from tests.docs.page import shell_blocks
from tests.docs.terminal import Terminal

_PAGE = "docs/kubernetes.md"


class Reader:
    """The owner calls `close`."""

    def __init__(self, store: Store, scratch: pathlib.Path, image: str) -> None:
        self.home, programs = scratch / "home", scratch / "bin"
        self.home.mkdir()
        programs.mkdir()
        self._kubectl = programs / "kubectl"
        command = ["env", f"KUBECONFIG={store.directory}", f"PYTHONPATH={SOURCE}", sys.executable,
                   "-B", "-m", "chaos.drills.kubernetes.kubectl"]
        self._kubectl.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        self._kubectl.chmod(0o755)
        self._blocks = shell_blocks((SOURCE / _PAGE).read_text())
        self.unread = {block.section for block in self._blocks}
        self._terminal = Terminal(self.home, {
            **os.environ, "PATH": f"{programs}:{PROGRAMS}:{os.environ['PATH']}", "IMAGE": image,
            "FLOTILLA_SOURCE": str(SOURCE)})

    def close(self) -> None:
        self._terminal.close()

    def kubectl(self, *words: str) -> list[str]:
        return [str(self._kubectl), *words]

    def run(self, command: str) -> None:
        code, output = self._terminal.run(command, runner.COMMAND_SECONDS_MAX)
        require(code == 0, f"{command}: {output}")

    def follow(self, section: str) -> None:
        """Runs the section's commands, and compares their output with the page."""
        blocks = [block for block in self._blocks if block.section == section]
        require(blocks, f'{_PAGE} has no commands under "{section}"')
        began = time.monotonic()
        for failure in runner.failures(_PAGE, blocks, runner.Shells({"": self._terminal})):
            raise RuntimeError(failure)
        self.unread.discard(section)
        print(f"{section}: {time.monotonic() - began:.0f} s", flush=True)

"""Runs `flotilla copy` against a cluster."""

import contextlib
import datetime
import json
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any

from chaos.clusters import processes
from chaos.clusters.node import Node
from chaos.drills.migration.stores import RedisStore
from chaos.drills.stage import require


class Target(RedisStore):
    """The nodes need Redis ports. It can serve as another copy's source too."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        endpoints = ",".join(node.client for node in nodes)
        super().__init__(f"flotilla://{endpoints}", nodes[0].host, nodes[0].redis_port)
        self.nodes = nodes
        self.command = [str(nodes[0].program.with_name("flotilla")), "--endpoints", endpoints]
        self.log = nodes[0].folder / "copier.log"
        self._copier: subprocess.Popen[bytes] | None = None

    def copy(self, *words: object, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([*self.command, "copy", *map(str, words)], capture_output=True,
                              stdin=subprocess.DEVNULL, text=True, errors="replace", timeout=240)
        require(code in (None, done.returncode),
                f"copy {words}: {done.returncode}\n{done.stdout[-2000:]}{done.stderr}")
        return done

    def findings(self, *words: object, code: int = 3) -> dict[str, str]:
        """The reason for each key that the command names."""
        rows = map(json.loads, self.copy(*words, "--json", code=code).stdout.splitlines())
        return {str(row["key"]): row["reason"] for row in rows if "key" in row}

    @contextlib.contextmanager
    def following(self, url: str, *words: object) -> Iterator[subprocess.Popen[bytes]]:
        """Kills the copier at the end."""
        self.log.unlink(missing_ok=True)
        command = [*self.command, "copy", "--follow", "--from", url, *words]
        with processes.start(command, self.log) as copier:
            self._copier = copier
            try:
                yield copier
            finally:
                copier.kill()

    def status(self, *words: object) -> Any:
        return json.loads(self.copy("--status", "--json", *words, code=None).stdout or "{}")

    def complete_until(self, *words: object) -> float:
        text = self.status(*words).get("complete_until")
        return datetime.datetime.fromisoformat(text).timestamp() if text else 0

    def await_copy(self, *words: object) -> None:
        """Waits until the copier claims to have all writes so far."""
        now = time.time()
        processes.wait_until(lambda: self._is_running() and self.complete_until(*words) >= now,
                             "the copy catches up", pause=0.1)

    def await_note(self, text: str, seconds: float = 60) -> None:
        processes.wait_until(lambda: self._is_running() and text in self.notes(), text, seconds)

    def notes(self) -> str:
        return self.log.read_text(errors="replace")

    def _is_running(self) -> bool:
        require(self._copier and self._copier.poll() is None, f"the copier ended:\n{self.notes()}")
        return True

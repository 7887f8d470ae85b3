"""Callers of a client library: one program (chaos_client) that carries out calls for all."""

from __future__ import annotations

import json
import pathlib
import queue
import subprocess
import threading
from collections.abc import Iterable
from typing import Any

from chaos.calls import Call, Reply
from chaos.clients.client import PATIENCE_SECONDS
from chaos.clusters import processes

# The program answers within its own time limit, unless it is gone.
_ANSWER_SECONDS_MAX = 4 * PATIENCE_SECONDS


class Library:
    """Runs the program; a context manager that leaves it ended."""

    def __init__(self, command: Iterable[object], endpoints: Iterable[str],
                 log: pathlib.Path) -> None:
        self._process: subprocess.Popen[str] = processes.start(
            [*command, "--endpoints", ",".join(endpoints),
             "--timeout-ms", round(1000 * PATIENCE_SECONDS)],
            log, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._lock = threading.Lock()
        self._waiting: dict[int, queue.SimpleQueue[Reply]] = {}
        self._last_id = 0
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self) -> Library:
        return self

    def __exit__(self, *_: object) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()
        processes.stop(self._process)
        self._reader.join()

    def send_signal(self, number: int) -> None:
        self._process.send_signal(number)

    def perform(self, call: Call) -> Reply:
        answer: queue.SimpleQueue[Reply] = queue.SimpleQueue()
        question: dict[str, Any] = {"f": call.f, "key": call.key, "value": call.value}
        if call.read is not None:
            question["read"] = call.read
        assert self._process.stdin is not None
        with self._lock:
            self._last_id += 1
            number = self._last_id
            self._waiting[number] = answer
            try:
                self._process.stdin.write(json.dumps({"id": number, **question}) + "\n")
                self._process.stdin.flush()
            except OSError:
                return Reply("info", error="CLIENT_GONE")
        try:
            return answer.get(timeout=_ANSWER_SECONDS_MAX)
        except queue.Empty:
            return Reply("info", error="NO_ANSWER")

    def close(self) -> None:
        """The program is everybody's, and ends with the context."""

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            told = json.loads(line)
            with self._lock:
                answer = self._waiting.pop(told.pop("id"), None)
            if answer is not None:
                answer.put(Reply(**told))

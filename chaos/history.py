"""The record of a run, written as it happens and read by the checkers (docs/history-format.md)."""

from __future__ import annotations

import dataclasses
import datetime
import itertools
import json
import pathlib
import threading
import time
from collections.abc import Iterator
from typing import Any

from chaos.calls import Call, Reply

FORMAT = "flotilla-history/1"
NEMESIS = "nemesis"


class Recorder:
    """Puts events in the order in which it hears of them. Thread-safe."""

    def __init__(self, path: pathlib.Path, header: dict[str, Any]) -> None:
        self._file = path.open("w", encoding="utf-8")
        self._lock = threading.Lock()
        self._began = time.monotonic_ns()
        self._index = 0
        self._last_process = 0
        now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
        self._write({"format": FORMAT, "started": now, **header})

    def close(self) -> None:
        with self._lock:
            self._file.close()

    def now(self) -> int:
        """Nanoseconds since the run began."""
        return time.monotonic_ns() - self._began

    def moment(self, monotonic_seconds: float) -> int:
        """The same of a moment that time.monotonic() told."""
        return int(monotonic_seconds * 1e9) - self._began

    def seconds(self, moment: int) -> float:
        """And back."""
        return (moment + self._began) / 1e9

    def new_process(self) -> int:
        with self._lock:
            self._last_process += 1
            return self._last_process

    def invoke(self, process: int, call: Call) -> None:
        """To be called before the request leaves."""
        self._add(process, "invoke", call, {"value": call.value})

    def complete(self, process: int, call: Call, reply: Reply) -> None:
        told = {name: value for name, value in dataclasses.asdict(reply).items()
                if value is not None and name != "type"}
        if reply.type == "ok":
            told.setdefault("value", None)
        self._add(process, reply.type, call, told)

    def note(self, fault: str, value: Any, observed: bool) -> int:
        """An event of the nemesis; returns its time."""
        with self._lock:
            return self._append({"process": NEMESIS, "type": "info", "f": fault, "value": value,
                                 "observed": observed})

    def _add(self, process: int, kind: str, call: Call, told: dict[str, Any]) -> None:
        event = {"process": process, "type": kind, "workload": call.workload, "f": call.f}
        if call.key is not None:
            event["key"] = call.key
        if call.read is not None:
            event["read"] = call.read
        with self._lock:
            self._append(event | told)

    def _append(self, event: dict[str, Any]) -> int:
        # The time is taken with the lock held, so times grow with the indexes.
        now = self.now()
        self._write({"index": self._index, "time": now, **event})
        self._index += 1
        return now

    def _write(self, line: dict[str, Any]) -> None:
        if not self._file.closed:
            self._file.write(json.dumps(line, ensure_ascii=False, separators=(",", ":")) + "\n")


@dataclasses.dataclass(frozen=True)
class Operation:
    """An invocation with its completion."""

    process: int
    workload: str
    f: str
    key: str | None
    argument: Any
    type: str
    value: Any
    version: int | None
    error: str | None
    begin: int
    end: int | None  # none: never; what may still happen
    invoked_as: int
    completed_as: int | None
    read: str | None = None  # the consistency, where it is not linearizable
    staleness_ms: float | None = None
    versions: tuple[int | None, ...] = ()  # of a call on several keys

    @property
    def happened(self) -> bool:
        return self.type == "ok"

    @property
    def may_have_happened(self) -> bool:
        return self.type != "fail"


class BadHistory(ValueError):
    """The file is no history, or breaks the rules of the format."""


def read_header(path: pathlib.Path) -> dict[str, Any]:
    return next(_read_lines(path))


def read_events(path: pathlib.Path) -> Iterator[dict[str, Any]]:
    """All events, without the header."""
    return itertools.islice(_read_lines(path), 1, None)


def _read_lines(path: pathlib.Path) -> Iterator[dict[str, Any]]:
    number = 0
    with path.open(encoding="utf-8") as lines:
        for number, line in enumerate(lines, start=1):
            try:
                event = json.loads(line)
            except json.JSONDecodeError as error:
                raise BadHistory(f"{path}, line {number} is no JSON: {error}") from None
            if number == 1 and (not isinstance(event, dict) or event.get("format") != FORMAT):
                raise BadHistory(f"{path} is no history: its first line lacks "
                                 f'"format":"{FORMAT}"')
            yield event
    if number == 0:
        raise BadHistory(f"{path} is empty")


def pair(events: Iterator[dict[str, Any]]) -> list[Operation]:
    """The operations of clients, in the order of their invocations."""
    open_calls: dict[int, dict[str, Any]] = {}
    operations = []
    for event in events:
        process = event["process"]
        if process == NEMESIS:
            continue
        if event["type"] == "invoke":
            if process in open_calls:
                raise BadHistory(f"process {process} asks twice at once at index {event['index']}")
            open_calls[process] = event
        elif process not in open_calls:
            raise BadHistory(f"an answer without a question at index {event['index']}")
        else:
            operations.append(_operation(open_calls.pop(process), event))
    # The recorder ended before them.
    operations += [_operation(event, None) for event in open_calls.values()]
    return sorted(operations, key=lambda operation: operation.invoked_as)


def _operation(invoke: dict[str, Any], completion: dict[str, Any] | None) -> Operation:
    told = completion or {"type": "info"}
    return Operation(
        process=invoke["process"], workload=invoke.get("workload", ""), f=invoke["f"],
        key=invoke.get("key"), argument=invoke.get("value"), type=told["type"],
        value=told.get("value"), version=told.get("version"), error=told.get("error"),
        begin=invoke["time"],
        end=told["time"] if completion is not None and told["type"] != "info" else None,
        invoked_as=invoke["index"], completed_as=told.get("index"), read=invoke.get("read"),
        staleness_ms=told.get("staleness_ms"), versions=tuple(told.get("versions") or ()))

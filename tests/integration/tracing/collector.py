"""Runs collector.go, and reads the spans that it has decoded."""

import base64
import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator
from typing import Any, Self

from chaos.clusters import processes
from chaos.clusters.addresses import free_ports
from chaos.clusters.node import events_in


@dataclasses.dataclass
class Span:
    name: str
    trace: str
    id: str
    parent: str
    kind: str
    start: int
    end: int
    status: dict[str, str]
    attributes: dict[str, str]  # with those of its resource
    children: list["Span"] = dataclasses.field(default_factory=list)

    @property
    def outline(self) -> str:
        """The names in its tree, in alphabetical order: "get(queue read read_index)"."""
        inner = " ".join(sorted(child.outline for child in self.children))
        return f"{self.name}({inner})" if inner else self.name

    def child(self, name: str) -> "Span":
        only, = (child for child in self.children if child.name == name)
        return only


def _span(span: dict[str, Any], resource: dict[str, Any]) -> Span:
    trace, own, parent = (base64.b64decode(span.get(name, "")).hex()
                          for name in ("traceId", "spanId", "parentSpanId"))
    assert (len(trace), len(own)) == (32, 16)
    attributes = {each["key"]: next(iter(each["value"].values()))
                  for each in resource["attributes"] + span.get("attributes", [])}
    return Span(span["name"], trace, own, parent, span["kind"], int(span["startTimeUnixNano"]),
                int(span["endTimeUnixNano"]), span.get("status", {}), attributes)


class Collector:
    def __init__(self, program: pathlib.Path, folder: pathlib.Path) -> None:
        self._program = program
        self.port = free_ports(1)[0]
        self.flag = f"--trace.endpoint=http://127.0.0.1:{self.port}"
        self.log = folder / "spans.jsonl"

    @contextlib.contextmanager
    def running(self, *flags: str) -> Iterator[Self]:
        """Forgets the spans of earlier runs."""
        self.log.write_text("")
        process = processes.start([self._program, f"-listen=127.0.0.1:{self.port}", *flags],
                                  self.log)
        try:
            processes.wait_until(lambda: "listening" in self.log.read_text(), "it listens")
            yield self
            assert process.poll() is None, processes.tail(self.log)
        finally:
            process.kill()
            process.wait()

    def spans(self) -> list[Span]:
        spans = [_span(span, node["resource"]) for batch in events_in(self.log)
                 for node in batch["resourceSpans"]
                 for scope in node["scopeSpans"] for span in scope["spans"]]
        by_id = {(span.trace, span.id): span for span in spans}
        assert len(by_id) == len(spans)
        for span in spans:
            if parent := by_id.get((span.trace, span.parent)):
                parent.children.append(span)
        return spans

    def await_tree(self, traceparent: str | None, outline: str) -> Span:
        """Waits for such a child of the caller's span, or without a caller, for such a root."""
        def candidates() -> dict[str, Span]:
            return {span.outline: span for span in self.spans() if traceparent == (
                f"00-{span.trace}-{span.parent}-01" if span.parent else None)}
        with contextlib.suppress(TimeoutError):
            processes.wait_until(lambda: outline in candidates(), outline, 30, pause=0.1)
        assert outline in candidates(), list(candidates())
        return candidates()[outline]

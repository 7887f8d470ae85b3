"""A caller that watches with nothing but the stub of WatchService. It never resumes by itself."""

from __future__ import annotations

import math
import queue
import threading
import time
from typing import Any

import grpc
from chaos.calls import Call, Reply
from chaos.clients import messages
from chaos.clients.plain import Line, PlainClient, refusal
from chaos.clusters.python_api import api

_POLLS = ("watch", "watch-settled")


class _Stream:
    """A thread reads the responses, because the stub cannot wait for one with a time limit."""

    def __init__(self, line: Line, asked: dict[str, Any]) -> None:
        self._line = line
        self._opened_at = time.monotonic()
        self._call = line.watches.Watch(api.watch.WatchRequest(
            start_key=asked["from"].encode(), end_key=asked["to"].encode(),
            cursor=bytes.fromhex(asked["cursor"] or ""), initial_state=asked["initial_state"],
            progress_interval_ms=asked["progress_ms"]))
        # Responses, and then the Reply that tells why the stream has ended.
        self._received: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def close(self) -> None:
        self._call.cancel()
        self._reader.join()

    def poll(self, wait_ms: int) -> Reply:
        """Waits for one response, and takes all that have arrived."""
        try:
            taken = [self._received.get(timeout=wait_ms / 1000)]
        except queue.Empty:
            return Reply("ok", value={"responses": []}, node=self._line.name)
        while not self._received.empty():
            taken.append(self._received.get())
        if isinstance(taken[-1], Reply):
            end: Reply = taken.pop()
            self._received.put(end)
            if not taken:
                return end
        last = taken[-1]
        return Reply("ok", node=self._line.name, value={
            "responses": [_describe(response) for response in taken], "cursor": last.cursor.hex(),
            "lag_ms": self._lag_ms(last)})

    def _lag_ms(self, response: Any) -> int | None:
        """As of now, like the library's: the response may have waited in buffers."""
        if not response.HasField("lag_ms"):
            return None
        waited_ms = math.ceil(1000 * (time.monotonic() - self._opened_at)) - response.elapsed_ms
        return int(response.lag_ms + waited_ms)

    def _read(self) -> None:
        try:
            for response in self._call:
                self._received.put(response)
            self._received.put(Reply("fail", error="ENDED", node=self._line.name))
        except grpc.RpcError as error:
            self._received.put(refusal(self._line, error, writes=False).reply)


class WatchClient(PlainClient):
    """Has one stream at a time."""

    _stream: _Stream | None = None

    def close(self) -> None:
        self._hang_up()
        super().close()

    def perform(self, call: Call) -> Reply:
        if call.f in _POLLS and call.value["open"] is None and self._stream is not None:
            return self._stream.poll(call.value["wait_ms"])
        return super().perform(call)

    def carry_out(self, line: Line, call: Call) -> Reply:
        if call.f not in _POLLS:
            return super().carry_out(line, call)
        self._hang_up()
        self._stream = _Stream(line, call.value["open"])
        return self._stream.poll(call.value["wait_ms"])

    def _hang_up(self) -> None:
        if self._stream is not None:
            self._stream.close()
            self._stream = None


def _describe(response: Any) -> dict[str, Any]:
    events = []
    for event in response.events:
        kind = api.watch.WatchEvent.Type.Name(event.type).removeprefix("TYPE_")
        events.append([kind, event.row.key.decode(),
                       messages.row_text(event.row) if kind == "PUT" else None, event.row.version])
    return {"events": events, "synced": response.synced, "reset": response.reset}

"""One connection to one node, with a stream for all calls and one for all watches.

Threads do gRPC's blocking reads and hand the results to the event loop, which owns all other state.
grpc.aio is of no use here: it misbehaves in a process with several event loops (grpc#25364).
"""

from __future__ import annotations

import asyncio
import contextlib
import copy
import itertools
import math
import os
import queue
import re
import threading
from collections.abc import AsyncGenerator, Callable, Iterator
from typing import Any

import grpc

from ._codec import Fields, decode, encode
from ._errors import (ClientClosed, FlotillaError, InvalidRequest, Outcome, Unavailable, from_grpc,
                      from_node)
from ._login import Identity
from ._timing import now, time_limit

_OPTIONS = [
    ("grpc.max_receive_message_length", 32 << 20),
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.enable_retries", 0),
    # A new connection must not inherit the socket or the backoff of a failed one.
    ("grpc.use_local_subchannel_pool", 1),
    # Proxy variables in the environment are meant for web traffic.
    ("grpc.enable_http_proxy", 0),
]
# No node takes a larger request. One that gRPC refuses would break the stream for all callers.
_REQUEST_BYTES_MAX = 9 << 20
# Only this text of gRPC tells a node's --max-message-size.
_MESSAGE_LIMIT = re.compile(r"Received message larger than max \(\d+ vs\. (\d+)\)")
_BATCH_BYTES, _BATCH_ITEMS = 1 << 20, 1024
_SLOWEST_BYTES_PER_SECOND = 1 << 20
_WATCH_CREDIT = 4

# The process that has opened each connection.
_owners: dict[Connection, int] = {}


def check_process(owner: int) -> None:
    if owner != os.getpid():
        raise ClientClosed("this process was forked while a client was in use, and gRPC does not "
                           "survive that; make the first call after the fork, or start processes "
                           'with the "spawn" or "forkserver" method', "FORKED")


class _Request:
    def __init__(self, method: str, fields: Fields) -> None:
        self.data = encode(f"{method}Request", fields)
        self.size = len(self.data)
        if self.size > _REQUEST_BYTES_MAX:
            raise InvalidRequest(f"a request of {self.size} bytes is too large for any node")


def _batches(outbox: queue.SimpleQueue[_Request | None]) -> Iterator[bytes]:
    """Joins the messages that are waiting, which joins their repeated fields. None ends it."""
    parts, size = [], 0
    while request := outbox.get():
        parts.append(request.data)
        size += len(parts[-1])
        if size >= _BATCH_BYTES or len(parts) == _BATCH_ITEMS or outbox.empty():
            if size:
                yield b"".join(parts)
            parts, size = [], 0


class Connection:
    """It makes single attempts, and is closed for good by the first failure of a stream."""

    def __init__(self, address: str, identity: Identity) -> None:
        for owner in list(_owners.values()):
            check_process(owner)
        self.address, self.identity = address, identity
        self.failure: FlotillaError | None = None
        self.closed = asyncio.Event()  # once gRPC has let go of the channel
        # When the first call began that has been followed by no result for any call.
        self.unserved_since = math.inf
        self._loop = asyncio.get_running_loop()
        self._metadata = [("authorization", text) for text in [identity.authorization] if text]
        target = f"dns:///{address}"
        self._channel = (
            grpc.secure_channel(target, grpc.ssl_channel_credentials(*identity.tls), _OPTIONS)
            if identity.tls else grpc.insecure_channel(target, _OPTIONS))
        self._outboxes: dict[str, queue.SimpleQueue[_Request | None]] = {}
        self._inboxes: dict[int, asyncio.Queue[Any]] = {}
        self._ids = itertools.count(1)
        self._bytes_under_way = 0
        self._is_retired = False
        _owners[self] = os.getpid()

    async def call(self, name: str, request: Fields, patience: float) -> Any:
        """Sends an operation of a Pipeline. Large requests extend `patience`, in seconds."""
        self.unserved_since = min(self.unserved_since, now())
        if name == "scan":  # A Pipeline scans only one shard.
            return await self._first_response("KvService", "Scan", request, patience)
        with self._inbox() as number:
            sent = _Request("Pipeline", {"operations": [{"id": number, name: request}]})
            self._outbox("KvService", "Pipeline", "id").put(sent)
            self._bytes_under_way += sent.size
            try:
                transfer = self._bytes_under_way / _SLOWEST_BYTES_PER_SECOND
                return getattr(await self._receive(number, patience + transfer, sent.size), name)
            finally:
                self._bytes_under_way -= sent.size
                # Requests that nobody waits for would pile up while a node is slow or paused.
                sent.data = b""

    async def shard_map(self, patience: float) -> Any:
        return await self._first_response("ClusterService", "GetShardMap", {}, patience)

    def open_pipeline(self) -> None:
        """Without a stream to fail, gRPC would reconnect unnoticed, perhaps to another cluster."""
        if not self.failure:
            self._outbox("KvService", "Pipeline", "id")

    async def _first_response(self, service: str, method: str, request: Fields,
                              patience: float) -> Any:
        with self._inbox() as number:
            sent = _Request(method, request)
            call = self._channel.unary_stream(f"/flotilla.v1.{service}/{method}")(
                sent.data, metadata=self._metadata)
            deliver = self._inboxes[number].put_nowait
            try:
                self._start_reader(call, method, deliver, deliver)
                return await self._receive(number, patience, sent.size)
            finally:
                call.cancel()

    async def watch(self, request: Fields, patience: float) -> AsyncGenerator[Any, None]:
        """Yields the responses of a watch until it fails."""
        with self._inbox() as number:
            def command(**action: object) -> int:
                sent = _Request("WatchMany", {"commands": [{"watch_id": number, **action}]})
                self._outbox("WatchService", "WatchMany", "watch_id").put(sent)
                return sent.size

            size = command(create={"request": request, "credit": _WATCH_CREDIT})
            try:
                yield (await self._receive(number, patience, size)).response
                patience += request["progress_interval_ms"] / 1000
                while True:
                    command(credit=1)
                    yield (await self._receive(number, patience)).response
            finally:
                command(cancel={})

    def retire(self) -> None:
        """Closes the connection once its calls and watches have ended."""
        self._is_retired = True
        if not self._inboxes:
            self.close(Unavailable(f"the connection to {self.address} was replaced"))

    def close(self, why: FlotillaError) -> None:
        if self.failure:
            return
        self.failure = why
        for inbox in self._inboxes.values():
            inbox.put_nowait(why)
        for outbox in self._outboxes.values():
            outbox.put(None)
        # gRPC waits for a message that is partly sent, which a paused node does not take.
        try:
            threading.Thread(target=self._close_channel, name="flotilla close", daemon=True).start()
        except RuntimeError:  # Python 3.12 starts no threads at exit.
            self._close_channel()

    def _close_channel(self) -> None:
        self._channel.close()
        del self._channel, _owners[self]
        with contextlib.suppress(RuntimeError):  # The event loop is closed.
            self._loop.call_soon_threadsafe(self.closed.set)

    @contextlib.contextmanager
    def _inbox(self) -> Iterator[int]:
        if self.failure:
            error = copy.copy(self.failure)
            error.outcome = Outcome.NOT_APPLIED
            raise error
        number = next(self._ids)
        self._inboxes[number] = asyncio.Queue()
        try:
            yield number
        finally:
            del self._inboxes[number]
            if self._is_retired:
                self.retire()

    async def _receive(self, number: int, patience: float, request_bytes: int = 0) -> Any:
        try:
            with time_limit(patience):
                result = await self._inboxes[number].get()
        except TimeoutError:
            result = Unavailable(f"{self.address} does not answer", "DEADLINE_EXCEEDED")
        if isinstance(result, FlotillaError):
            if (limit := _MESSAGE_LIMIT.search(result.message)) and request_bytes > int(limit[1]):
                raise InvalidRequest(f"a request of {request_bytes} bytes is too large for "
                                     f"{self.address}, whose --max-message-size is {limit[1]}")
            # Otherwise the failure of a stream says nothing about the operations that it carried.
            error = copy.copy(result)
            error.outcome = Outcome.UNKNOWN
            raise error
        self.unserved_since = math.inf
        if getattr(result, "error", None):
            raise from_node(result.error)
        return result

    def _outbox(self, service: str, method: str,
                id_field: str) -> queue.SimpleQueue[_Request | None]:
        """Opens the method's stream if necessary."""
        def deliver(response: Any) -> None:
            for result in response.results:
                if inbox := self._inboxes.get(getattr(result, id_field)):
                    inbox.put_nowait(result)

        if method not in self._outboxes:
            outbox = self._outboxes[method] = queue.SimpleQueue()
            call = self._channel.stream_stream(f"/flotilla.v1.{service}/{method}")(
                _batches(outbox), metadata=self._metadata)
            self._start_reader(call, method, deliver, self.close)
        return self._outboxes[method]

    def _start_reader(self, call: Iterator[bytes], method: str, deliver: Callable[[Any], None],
                      end: Callable[[FlotillaError], None]) -> None:
        def read() -> FlotillaError:
            try:
                for data in call:
                    self._loop.call_soon_threadsafe(deliver, decode(f"{method}Response", data))
            except grpc.RpcError as failure:
                return from_grpc(self.address, failure)
            except LookupError:
                return Unavailable(f"{self.address} sent a malformed response")
            return Unavailable(f"{self.address} closed the connection")

        def run() -> None:
            # These say that the event loop or the channel is closed.
            with contextlib.suppress(RuntimeError, ValueError):
                self._loop.call_soon_threadsafe(end, read())

        threading.Thread(target=run, name=f"flotilla {method}", daemon=True).start()

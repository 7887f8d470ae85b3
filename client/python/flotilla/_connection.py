"""One connection to one node, with a stream for all calls and one for all watches."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import itertools
import math
import re
from collections.abc import AsyncGenerator, Callable, Iterator
from typing import Any

from ._backlog import Backlog
from ._codec import Fields, decode, encode
from ._errors import FlotillaError, InvalidRequest, Outcome, Unavailable, from_node
from ._login import Identity
from ._resolver import Target
from ._timing import now, time_limit
from ._transport import Stream, Transport

# No node takes a larger request. One that gRPC refuses would break the stream for all callers.
_REQUEST_BYTES_MAX = 9 << 20
# Only this text of gRPC tells a node's --max-message-size.
_MESSAGE_LIMIT = re.compile(r"Received message larger than max \(\d+ vs\. (\d+)\)")
_BATCH_BYTES, _BATCH_ITEMS = 128 << 10, 1024
_WATCH_CREDIT = 4
# Renewals must not queue behind other calls, and waiting locks must not hold those up.
URGENT = ("renew_lease", "revoke_lease", "lock")
_SERVICES = {"Pipeline": "KvService", "Scan": "KvService", "GetShardMap": "ClusterService",
             "WatchMany": "WatchService"}

Inbox = asyncio.Queue[Any]


class _Request:
    """It is composed only when it can be sent, so a waiting one costs neither time nor memory."""

    def __init__(self, compose: Callable[[], Fields], inbox: Inbox) -> None:
        self.compose, self.inbox = compose, inbox
        self.size = 0
        self.sent_at = math.inf
        self.mark = math.inf  # the transport's last mark before its end, once that is known


class _Channel:
    """A stream with the requests that wait for it."""

    def __init__(self, transport: Transport, method: str, deliver: Callable[[Any], None],
                 end: Callable[[FlotillaError], None], is_single: bool = False) -> None:
        self.transport, self._method = transport, method
        self.stream = Stream(f"/flotilla.v1.{_SERVICES[method]}/{method}", self._take,
                             lambda data: deliver(decode(f"{method}Response", data)), end,
                             is_single)
        self.backlog: Backlog[_Request] = Backlog()
        self.answered_at, self.answered_sent_at = -math.inf, math.inf  # of the last result
        self._batch: list[_Request] = []
        transport.send(self.stream)

    def send(self, request: _Request, deadline: float | None = math.inf) -> None:
        self.backlog.add(request, deadline)
        self.transport.send(self.stream)

    def progress_at(self, request: _Request, confirmed_before: int) -> float:
        """When something last moved that the request or its result may be waiting behind."""
        is_on_its_way = confirmed_before < request.mark
        return max(self.transport.receiving_at,
                   self.transport.confirmed_at if is_on_its_way else -math.inf,
                   self.answered_at if self.answered_sent_at < request.sent_at else -math.inf)

    def _take(self) -> bytes | None:
        """Joins the messages that are waiting, which joins their repeated fields."""
        for request in self._batch:
            request.mark = self.stream.sent_mark
        parts: list[bytes] = []
        self._batch, size = [], 0
        while self.backlog and size < _BATCH_BYTES and len(parts) < _BATCH_ITEMS:
            request = self.backlog.pop()
            try:
                data = encode(f"{self._method}Request", request.compose())
                if len(data) > _REQUEST_BYTES_MAX:
                    raise InvalidRequest(f"a request of {len(data)} bytes is too large for any "
                                         "node")
            except Exception as error:
                request.inbox.put_nowait(error)
                continue
            request.size, request.sent_at = len(data), now()
            self._batch.append(request)
            parts.append(data)
            size += len(data)
        return b"".join(parts) if parts else None


class Connection:
    """It makes single attempts, and is closed for good by the first failure of a stream.

    An attempt fails once `patience` seconds have passed without any progress towards its result.
    """

    def __init__(self, target: Target, identity: Identity) -> None:
        self.target, self.address, self.identity = target, target.address, identity
        self.failure: FlotillaError | None = None
        # Since when no call has got a result or made progress, although some have tried.
        self.unserved_since = math.inf
        self._transport = Transport(target, identity)
        self._channels: dict[str, _Channel] = {}
        self._for_renewals: Transport | None = None
        self._inboxes: dict[int, Inbox] = {}
        self._ids = itertools.count(1)
        self._is_retired = False

    @property
    def takes_calls(self) -> bool:
        return self._transport.takes_streams

    async def call(self, name: str, compose: Callable[[], Fields], patience: float,
                   deadline: float = math.inf) -> Any:
        """Sends an operation of a Pipeline. It calls `compose` when, and if, it sends it."""
        self.unserved_since = min(self.unserved_since, now())
        if name == "scan":  # A Pipeline scans only one shard.
            return await self._first_response("Scan", compose, patience)
        with self._inbox() as (number, inbox):
            request = _Request(lambda: {"operations": [{"id": number, name: compose()}]}, inbox)
            channel = self._channel("Pipeline", "id")
            try:
                if name == "renew_lease":
                    return await self._renew(channel, request, patience)
                channel.send(request, None if name in URGENT else deadline)
                return getattr(await self._receive(channel, request, patience), name)
            finally:
                channel.backlog.discard(request)
                if request.size and name not in URGENT:
                    channel.backlog.finished(request.sent_at)

    async def shard_map(self, patience: float) -> Any:
        return await self._first_response("GetShardMap", dict, patience)

    def open_pipeline(self) -> None:
        """The end of this stream tells an idle client that the node has gone."""
        if not self.failure:
            self._channel("Pipeline", "id")

    async def watch(self, fields: Fields, patience: float) -> AsyncGenerator[Any, None]:
        """Yields the responses of a watch until it fails."""
        with self._inbox() as (number, inbox):
            def command(**action: object) -> _Request:
                request = _Request(lambda: {"commands": [{"watch_id": number, **action}]}, inbox)
                channel.send(request)
                return request

            channel = self._channel("WatchMany", "watch_id")
            create = command(create={"request": fields, "credit": _WATCH_CREDIT})
            try:
                yield (await self._receive(channel, create, patience)).response
                patience += fields["progress_interval_ms"] / 1000
                while True:
                    yield (await self._receive(channel, command(credit=1), patience)).response
            finally:
                channel.backlog.discard(create)
                if create.size and not self.failure:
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
        self._transport.close(why)
        if self._for_renewals:
            self._for_renewals.close(why)
        for inbox in self._inboxes.values():
            inbox.put_nowait(why)

    async def wait_closed(self) -> None:
        await self._transport.closed.wait()

    async def _first_response(self, method: str, compose: Callable[[], Fields],
                              patience: float) -> Any:
        with self._inbox() as (_, inbox):
            channel = _Channel(self._transport, method, inbox.put_nowait, inbox.put_nowait,
                               is_single=True)
            channel.send(request := _Request(compose, inbox))
            try:
                return await self._receive(channel, request, patience)
            finally:
                self._transport.cancel(channel.stream)

    def _channel(self, method: str, id_field: str) -> _Channel:
        """Opens the method's stream if necessary."""
        def deliver(response: Any) -> None:
            for result in response.results:
                if inbox := self._inboxes.get(getattr(result, id_field)):
                    inbox.put_nowait(result)

        if method not in self._channels:
            self._channels[method] = _Channel(self._transport, method, deliver, self.close)
        return self._channels[method]

    async def _renew(self, shared: _Channel, request: _Request, patience: float) -> Any:
        """Renewals have a TCP connection of their own, whose buffers hold no bulk data.

        Each has its own stream, so that the idle connection does not count against a user's limit.
        """
        def fall_back(*_: object) -> None:
            shared.send(request, None)

        def deliver(response: Any) -> None:
            result = response.results[0]
            if result.error and from_node(result.error).reason == "QUOTA_EXCEEDED":
                return fall_back()
            request.inbox.put_nowait(result)

        if not (self._for_renewals and self._for_renewals.takes_streams):
            if self._for_renewals:
                self._for_renewals.close(Unavailable(f"{self.address} takes no more calls"))
            self._for_renewals = Transport(self.target, self.identity)
        own = _Channel(self._for_renewals, "Pipeline", deliver, fall_back, is_single=True)
        own.send(request)
        # The node may never accept that connection, and a second renewal does no harm.
        if not own.transport.confirmed_mark:
            fall_back()
        try:
            return (await self._receive(own, request, patience)).renew_lease
        finally:
            own.transport.cancel(own.stream)

    @contextlib.contextmanager
    def _inbox(self) -> Iterator[tuple[int, Inbox]]:
        if self.failure:
            error = copy.copy(self.failure)
            error.outcome = Outcome.NOT_APPLIED
            raise error
        number = next(self._ids)
        self._inboxes[number] = asyncio.Queue()
        try:
            yield number, self._inboxes[number]
        finally:
            del self._inboxes[number]
            if self._is_retired:
                self.retire()

    async def _receive(self, channel: _Channel, request: _Request, patience: float) -> Any:
        result = await self._wait(channel, request, patience)
        if isinstance(result, FlotillaError):
            if (limit := _MESSAGE_LIMIT.search(result.message)) and request.size > int(limit[1]):
                raise InvalidRequest(f"a request of {request.size} bytes is too large for "
                                     f"{self.address}, whose --max-message-size is {limit[1]}")
            # Otherwise the failure of a stream says nothing about the operations that it carried.
            error = copy.copy(result)
            error.outcome = Outcome.UNKNOWN if request.size else Outcome.NOT_APPLIED
            raise error
        if isinstance(result, Exception):
            raise result
        channel.answered_at, channel.answered_sent_at = now(), request.sent_at
        self.unserved_since = math.inf
        if getattr(result, "error", None):
            raise from_node(result.error)
        return result

    async def _wait(self, channel: _Channel, request: _Request, patience: float) -> Any:
        until = now() + patience
        while (left := until - now()) > 0:
            confirmed = channel.transport.confirmed_mark
            try:
                with time_limit(left):
                    return await request.inbox.get()
            except TimeoutError:
                until = channel.progress_at(request, confirmed) + patience
            except asyncio.CancelledError:
                progress_at = channel.progress_at(request, confirmed)
                self.unserved_since = max(self.unserved_since, progress_at)
                raise
        if not request.inbox.empty():  # The event loop was blocked.
            return request.inbox.get_nowait()
        return Unavailable(f"{self.address} does not answer", "DEADLINE_EXCEEDED")

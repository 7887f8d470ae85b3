"""gRPC over one HTTP/2 connection (RFC 9113), on the event loop.

docs/decisions/0059-python-speaks-grpc-itself.md says why the library does not use grpcio.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import math
import socket
import struct
from collections.abc import Callable
from typing import cast

from . import _hpack
from ._errors import FlotillaError, Unavailable, from_headers
from ._login import Identity
from ._process import open_socket
from ._resolver import Target
from ._timing import now

_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_DATA, _HEADERS, _, _RESET, _SETTINGS, _, _PING, _GOAWAY, _WINDOW_UPDATE, _CONTINUATION = range(10)
_END_STREAM, _ACK, _END_HEADERS, _PADDED, _HAS_PRIORITY = 0x1, 0x1, 0x4, 0x8, 0x20
_HEADER_TABLE_SIZE, _ENABLE_PUSH, _MAX_STREAMS, _INITIAL_WINDOW = range(1, 5)
_CANCEL = 8
# The first field holds the length and the type.
_FRAME, _SETTING, _MESSAGE = struct.Struct(">IBI"), struct.Struct(">HI"), struct.Struct(">?I")
_FRAME_BYTES, _DEFAULT_WINDOW, _LAST_STREAM = 1 << 14, (1 << 16) - 1, (1 << 31) - 1
_CONNECTION_WINDOW, _STREAM_WINDOW, _FIRST_WINDOW = 1 << 30, 16 << 20, 256 << 10
_MESSAGE_BYTES_MAX, _HEADER_BYTES_MAX = 32 << 20, 1 << 20
# Where the system has them. Requests wait in the library rather than in the kernel, so that they
# can be withdrawn. Probes find a dead host within half a minute, while the client is idle.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_NOTSENT_LOWAT": 128 << 10, "TCP_KEEPIDLE": 10,
                "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 4}

# Host names need this codec, which cannot be imported any more while the interpreter shuts down.
codecs.lookup("idna")


class Stream:
    """One call. `take` returns the next message to send, or None. `end` is called at most once.

    A stream that `is_single` sends one message, and makes room for only one response.
    """

    def __init__(self, path: str, take: Callable[[], bytes | None],
                 deliver: Callable[[bytes], None], end: Callable[[FlotillaError], None],
                 is_single: bool = False) -> None:
        self.path, self.is_single = path, is_single
        self.take, self.deliver, self.end = take, deliver, end
        self.id = 0  # until it is opened
        self.send_window, self.receive_window = 0, _FIRST_WINDOW
        self.unsent, self.received = memoryview(b""), bytearray()
        self.sent_mark = 0  # the last mark before the end of what has been sent


class Transport(asyncio.Protocol):
    """Connects in the background. Its failure ends all its streams.

    To tell a slow link from a frozen node, it puts a mark after every frame's worth of data. A mark
    is an empty SETTINGS frame, which the node must confirm. Pings would not do: nodes limit them.
    """

    def __init__(self, target: Target, identity: Identity) -> None:
        self.closed = asyncio.Event()  # once the socket is closed
        self.takes_streams = True
        self.confirmed_mark, self.confirmed_at = 0, -math.inf
        self.receiving_at = -math.inf  # when a part of an unfinished message last arrived
        self._target, self._identity = target, identity
        self._loop = asyncio.get_running_loop()
        self._failure: FlotillaError | None = None
        self._socket: socket.socket | None = None
        self._wire: asyncio.Transport | None = None
        self._streams: dict[int, Stream] = {}
        self._unopened: dict[Stream, None] = {}
        self._ready: dict[Stream, None] = {}  # these may have something to send
        self._next_id, self._streams_max = 1, 100
        self._send_window = self._initial_window = _DEFAULT_WINDOW
        self._receive_window = _CONNECTION_WINDOW
        self._mark, self._unmarked_bytes = 1, 0
        self._input, self._output = bytearray(), bytearray(_PREFACE)
        self._header_block, self._header_flags = b"", 0
        self._is_paused = self._is_flush_due = False
        self._put(_SETTINGS, 0, 0, b"".join(_SETTING.pack(*each) for each in [
            (_HEADER_TABLE_SIZE, 0), (_ENABLE_PUSH, 0), (_INITIAL_WINDOW, _FIRST_WINDOW)]))
        self._grant(0, _CONNECTION_WINDOW - _DEFAULT_WINDOW)
        self._connecting = self._loop.create_task(self._connect())
        self._connecting.add_done_callback(self._after_connecting)

    def send(self, stream: Stream) -> None:
        """Opens the stream if necessary, and takes its messages as soon as they can be sent."""
        (self._ready if stream.id else self._unopened)[stream] = None
        self._flush_soon()

    def cancel(self, stream: Stream) -> None:
        self._unopened.pop(stream, None)
        self._ready.pop(stream, None)
        if self._streams.pop(stream.id, None):
            self._put(_RESET, 0, stream.id, _CANCEL.to_bytes(4))
            self._flush_soon()

    def close(self, why: FlotillaError) -> None:
        if self._failure:
            return
        self._failure, self.takes_streams = why, False
        streams = [*self._streams.values(), *self._unopened]
        self._streams, self._unopened, self._ready = {}, {}, {}
        if self._loop.is_closed():
            return self._socket.close() if self._socket else None
        self._connecting.cancel()
        if self._wire:
            self._wire.abort()
        for stream in streams:
            stream.end(why)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._wire = cast(asyncio.Transport, transport)
        if self._failure:
            self._wire.abort()
        self._flush_soon()

    def connection_lost(self, error: Exception | None) -> None:
        self._wire = None
        self._fail(error or "the node closed the connection")
        self.closed.set()

    def pause_writing(self) -> None:
        self._is_paused = True

    def resume_writing(self) -> None:
        self._is_paused = False
        self._flush_soon()

    def data_received(self, data: bytes) -> None:
        self._input += data
        at = 0
        try:
            while len(self._input) - at >= _FRAME.size and not self._failure:
                word, flags, number = _FRAME.unpack_from(self._input, at)
                if word >> 8 > _FRAME_BYTES:
                    raise ValueError("the frame is too long")
                if (end := at + _FRAME.size + (word >> 8)) > len(self._input):
                    break
                self._on_frame(word & 0xff, flags, number & _LAST_STREAM,
                               bytes(self._input[at + _FRAME.size:end]))
                at = end
        except (LookupError, ValueError, struct.error):
            self._fail("the response is malformed, or this is not a node's client port")
        del self._input[:at]
        if self._input:
            self.receiving_at = now()
        if self._output or self._ready or self._unopened:
            self._flush_soon()

    async def _connect(self) -> None:
        made = self._socket = open_socket(self._target.family)
        made.setblocking(False)
        made.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _TCP_OPTIONS.items():
            with contextlib.suppress(AttributeError, OSError):
                made.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        await self._loop.sock_connect(made, self._target.socket_address)
        tls = self._identity.tls
        host = self._target.host.partition("%")[0].rstrip(".")
        await self._loop.create_connection(lambda: self, sock=made,
                                           ssl=tls.context if tls else None,
                                           server_hostname=host if tls else None)

    def _after_connecting(self, task: asyncio.Task[None]) -> None:
        if task.cancelled() or task.exception():
            self._fail("the attempt was cancelled" if task.cancelled() else task.exception())
            if self._socket:
                self._socket.close()
            self.closed.set()

    def _fail(self, why: object) -> None:
        self.close(Unavailable(f"{self._target.address}: {str(why) or type(why).__name__}"))

    def _end(self, stream: Stream, why: FlotillaError) -> None:
        self.cancel(stream)
        stream.end(why)

    def _put(self, kind: int, flags: int, number: int, payload: bytes | memoryview = b"") -> None:
        self._output += _FRAME.pack(len(payload) << 8 | kind, flags, number)
        self._output += payload

    def _grant(self, number: int, size: int) -> None:
        self._put(_WINDOW_UPDATE, 0, number, size.to_bytes(4))

    def _flush_soon(self) -> None:
        if not self._is_flush_due and not self._loop.is_closed():
            self._is_flush_due = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._is_flush_due = False
        while self._unopened and not self.takes_streams:
            self._end(next(iter(self._unopened)),
                      self._failure or Unavailable(f"{self._target.address} takes no more calls"))
        if not self._wire or self._failure:
            return
        while self._unopened and self.takes_streams and len(self._streams) < self._streams_max:
            self._open(next(iter(self._unopened)))
        for stream in list(self._ready):
            if not self._is_paused and min(self._send_window, stream.send_window) > 0:
                self._send_some(stream)
        if self._output:
            output, self._output = self._output, bytearray()
            self._wire.write(output)

    def _open(self, stream: Stream) -> None:
        del self._unopened[stream]
        stream.id, stream.send_window = self._next_id, self._initial_window
        self._streams[stream.id], self._ready[stream] = stream, None
        self._next_id += 2
        self.takes_streams = self._next_id <= _LAST_STREAM
        headers = {":method": "POST", ":scheme": "https" if self._identity.tls else "http",
                   ":path": stream.path, ":authority": self._target.address, "te": "trailers",
                   "content-type": "application/grpc", "user-agent": "flotilla-python"}
        if self._identity.authorization:
            headers["authorization"] = self._identity.authorization
        block = _hpack.encode(headers)
        for at in range(0, len(block), _FRAME_BYTES):
            flags = _END_HEADERS if at + _FRAME_BYTES >= len(block) else 0
            self._put(_CONTINUATION if at else _HEADERS, flags, stream.id,
                      block[at:at + _FRAME_BYTES])

    def _send_some(self, stream: Stream) -> None:
        """Sends at most one message, so that other streams and tasks get their turns."""
        if not stream.unsent:
            if (message := stream.take()) is None:
                del self._ready[stream]
                return
            stream.unsent = memoryview(_MESSAGE.pack(False, len(message)) + message)
        while (size := min(len(stream.unsent), _FRAME_BYTES, self._send_window,
                           stream.send_window)) > 0:
            payload, stream.unsent = stream.unsent[:size], stream.unsent[size:]
            is_last = stream.is_single and not stream.unsent
            self._put(_DATA, _END_STREAM if is_last else 0, stream.id, payload)
            self._send_window -= size
            stream.send_window -= size
            self._unmarked_bytes += size
            if self._unmarked_bytes >= _FRAME_BYTES:
                self._put(_SETTINGS, 0, 0)
                self._mark, self._unmarked_bytes = self._mark + 1, 0
        stream.sent_mark = self._mark
        if not stream.unsent:
            stream.unsent = memoryview(b"")  # An empty slice would keep the message alive.
            if stream.is_single:
                del self._ready[stream]
            else:
                self._flush_soon()

    def _on_frame(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        stream = self._streams.get(number)
        if kind == _DATA:
            self._on_data(stream, flags, payload)
        elif kind in (_HEADERS, _CONTINUATION):
            self._on_headers(stream, kind, flags, payload)
        elif kind == _SETTINGS and flags & _ACK:
            self.confirmed_mark, self.confirmed_at = self.confirmed_mark + 1, now()
        elif kind == _SETTINGS:
            self._on_settings({name: value for name, value in _SETTING.iter_unpack(payload)})
        elif kind == _PING and not flags & _ACK:
            self._put(_PING, _ACK, 0, payload)
        elif kind == _WINDOW_UPDATE and not number:
            self._send_window += int.from_bytes(payload) & _LAST_STREAM
        elif kind == _WINDOW_UPDATE and stream:
            stream.send_window += int.from_bytes(payload) & _LAST_STREAM
        elif kind == _RESET and stream:
            self._end(stream, Unavailable(f"{self._target.address} reset the call"))
        elif kind == _GOAWAY:
            self.takes_streams, last = False, int.from_bytes(payload[:4]) & _LAST_STREAM
            for stream in [each for each in self._streams.values() if each.id > last]:
                self._end(stream, Unavailable(f"{self._target.address} takes no more calls"))

    def _on_settings(self, settings: dict[int, int]) -> None:
        self._streams_max = settings.get(_MAX_STREAMS, self._streams_max)
        growth = settings.get(_INITIAL_WINDOW, self._initial_window) - self._initial_window
        self._initial_window += growth
        for stream in self._streams.values():
            stream.send_window += growth
        self._put(_SETTINGS, _ACK, 0)

    def _on_headers(self, stream: Stream | None, kind: int, flags: int, payload: bytes) -> None:
        if kind == _HEADERS:
            self._header_block, self._header_flags = b"", flags
            payload = _unpadded(flags, payload)[5 if flags & _HAS_PRIORITY else 0:]
        self._header_block += payload
        if len(self._header_block) > _HEADER_BYTES_MAX:
            raise ValueError("the headers are too long")
        if flags & _END_HEADERS and stream:
            headers = _hpack.decode(self._header_block)
            if self._header_flags & _END_STREAM or headers.get(":status") != "200":
                self._end(stream, from_headers(self._target.address, headers))

    def _on_data(self, stream: Stream | None, flags: int, payload: bytes) -> None:
        self._receive_window -= len(payload)
        if self._receive_window < _CONNECTION_WINDOW // 2:
            self._grant(0, _CONNECTION_WINDOW - self._receive_window)
            self._receive_window = _CONNECTION_WINDOW
        if not stream:
            return
        stream.receive_window -= len(payload)
        stream.received += _unpadded(flags, payload)
        missing = self._deliver_messages(stream)
        if stream.received:
            self.receiving_at = now()
        if stream.id not in self._streams:
            return
        if flags & _END_STREAM:
            return self._end(stream, from_headers(self._target.address, {}))
        if stream.receive_window < (missing if stream.is_single else _STREAM_WINDOW // 2):
            window = missing if stream.is_single else _STREAM_WINDOW
            self._grant(stream.id, window - stream.receive_window)
            stream.receive_window = window

    def _deliver_messages(self, stream: Stream) -> int:
        """Returns how many bytes of the next message are known to be missing."""
        while len(stream.received) >= _MESSAGE.size:
            is_compressed, size = _MESSAGE.unpack_from(stream.received)
            if is_compressed or size > _MESSAGE_BYTES_MAX:
                raise ValueError("no node sends such a message")
            if (end := _MESSAGE.size + size) > len(stream.received):
                return int(end - len(stream.received))
            message = bytes(stream.received[_MESSAGE.size:end])
            del stream.received[:end]
            stream.deliver(message)
            if stream.is_single:
                self.cancel(stream)
                stream.received.clear()
        return 0


def _unpadded(flags: int, payload: bytes) -> bytes:
    return payload[1:len(payload) - payload[0]] if flags & _PADDED else payload

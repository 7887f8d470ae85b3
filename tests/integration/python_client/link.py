"""A TCP relay before a real node, which is as slow as a test chooses."""

import contextlib
import socket
import threading
import time
from typing import Self

from chaos.clusters.node import Node

_CHUNK_BYTES = 8 << 10


class Link:
    """`rate` is in bytes per second, for each connection and direction."""

    def __init__(self, node: Node, rate: float) -> None:
        self._node, self._rate = node, rate
        self.uploaded = 0
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"

    def __enter__(self) -> Self:
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                node = socket.create_connection((self._node.host, self._node.client_port))
                for way in ((client, node, True), (node, client, False)):
                    threading.Thread(target=self._relay, args=way, daemon=True).start()

    def _relay(self, source: socket.socket, sink: socket.socket, is_upload: bool) -> None:
        with contextlib.suppress(OSError), source:
            while data := source.recv(_CHUNK_BYTES):
                time.sleep(len(data) / self._rate)
                self.uploaded += len(data) * is_upload
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

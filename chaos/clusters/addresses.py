"""Free addresses on this machine, and a look at what listens there."""

import pathlib
import random
import socket
import ssl
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator

LOOPBACK = "127.0.0.1"
# Below Linux's ephemeral ports, so that no outgoing connection takes one while its node is down.
_PORTS = range(20000, 32000)
_BLOCK_SIZE = 50
# Loopback is never reached through a proxy, whatever the environment says.
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def _reserved_ports() -> Iterator[int]:
    """Yields the ports of blocks that no other process has reserved.

    A reservation is a socket with an abstract name. Only one process can bind the name, and the
    kernel frees it when that process ends.
    """
    blocks = _PORTS[::_BLOCK_SIZE]
    for first in random.SystemRandom().sample(blocks, len(blocks)):
        with socket.socket(socket.AF_UNIX) as reservation:
            try:
                reservation.bind(f"\0flotilla-ports-{first}")
            except OSError:
                continue
            reservation.detach()
        yield from (port for port in range(first, first + _BLOCK_SIZE) if is_free(LOOPBACK, port))
    raise OSError(f"all ports from {_PORTS[0]} to {_PORTS[-1]} are taken")


_own_ports, _own_ports_lock = _reserved_ports(), threading.Lock()


def free_ports(count: int) -> list[int]:
    """Returns ports that nobody listens on. No other call gets them while this process lives."""
    with _own_ports_lock:
        return [next(_own_ports) for _ in range(count)]


def is_free(host, port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError:
            return False
        return True


def http_page(endpoint: str, path: str, seconds: float,
              authority: pathlib.Path | None = None) -> tuple[int, str]:
    """Returns status and body, or (0, "") without an answer. An `authority` means HTTPS."""
    opener, scheme = _DIRECT, "http"
    if authority:
        secure = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=authority))
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), secure)
        scheme = "https"
    try:
        with opener.open(f"{scheme}://{endpoint}{path}", timeout=seconds) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return 0, ""


def http_get(endpoint, path):
    """The body of a successful answer; empty while there is none."""
    status, body = http_page(endpoint, path, 2)
    return body if status == 200 else ""

"""Looks up the names of nodes with the system's resolver, as the CLI does."""

import asyncio
import contextlib
import socket
from typing import Any, NamedTuple

from ._errors import Unavailable
from ._process import start_thread, unpatched

# A name server that ignores questions for IPv6 delays the common answer by many seconds. After this
# long, an earlier answer serves, or IPv4 is asked for alone too.
_PROMPT_SECONDS = 0.25


class Target(NamedTuple):
    """One of the IP addresses of a node."""

    address: str  # host:port, as the program or the cluster gave it
    host: str
    family: int
    socket_address: tuple[Any, ...]


def _ask(address: str, family: int, flags: int = 0) -> list[Target] | str:
    """Returns why there is no answer, if there is none."""
    host, _, port = address.rpartition(":")
    host = host.strip("[]")
    try:
        found = unpatched(socket, "getaddrinfo")(host, port, family, socket.SOCK_STREAM, 0, flags)
    except (OSError, UnicodeError) as error:
        return str(error)
    return list(dict.fromkeys(Target(address, host, each[0], each[4]) for each in found))


class Resolver:
    def __init__(self) -> None:
        self._known: dict[str, list[Target]] = {}
        self._lookups: dict[tuple[str, int], asyncio.Future[list[Target] | str]] = {}

    async def resolve(self, address: str) -> list[Target]:
        if not isinstance(numeric := _ask(address, socket.AF_UNSPEC, socket.AI_NUMERICHOST), str):
            return numeric
        common = self._look_up(address, socket.AF_UNSPEC)
        await asyncio.wait([common], timeout=_PROMPT_SECONDS)
        if not common.done():
            lookups = [common, self._look_up(address, socket.AF_INET)]
            if address not in self._known:
                await asyncio.wait(lookups, return_when=asyncio.FIRST_COMPLETED)
        if address not in self._known:
            await asyncio.shield(common)
        if address not in self._known:
            raise Unavailable(f"cannot resolve {address}: {common.result()}")
        return self._known[address]

    def _look_up(self, address: str, family: int) -> asyncio.Future[list[Target] | str]:
        """A lookup cannot be cancelled, so all callers share the one that is under way."""
        def finish(answer: list[Target] | str) -> None:
            if not isinstance(answer, str):
                self._known[address] = answer
            self._lookups.pop((address, family)).set_result(answer)

        def run() -> None:
            answer = _ask(address, family)
            with contextlib.suppress(RuntimeError):  # The event loop is closed.
                loop.call_soon_threadsafe(finish, answer)

        loop = asyncio.get_running_loop()
        if (address, family) not in self._lookups:
            # The loop's executor takes no work once the main thread has ended, and delays the exit.
            if not start_thread("flotilla resolver", run):
                run()
            self._lookups[address, family] = loop.create_future()
        return self._lookups[address, family]

"""Chooses the node that gets a client's requests, and another when it fails."""

import asyncio
import contextlib
import copy
import math
import random
import weakref
from collections.abc import Coroutine
from typing import Any

from ._connection import Connection
from ._errors import ClientClosed, FlotillaError, Unauthenticated, Unavailable
from ._process import Process, this_process
from ._resolver import Resolver, Target
from ._settings import Settings
from ._timing import now

# The next address is tried after this long, while the earlier attempts go on.
_HEAD_START_SECONDS = 0.2
_CONNECT_SECONDS = 10.0
_ROUND_PAUSE_SECONDS = 0.05
# For so long, an address that has been tried comes after the others.
_AVOID_SECONDS = 30.0
_REFRESH_SECONDS = 10.0


class Nodes:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.cluster_id = 0
        self._zones: dict[str, str] = {}  # by the addresses that the nodes advertise
        self._tried_at: dict[str | Target, float] = {}
        self._resolver = Resolver()
        self._current: Connection | None = None
        self._connections: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._search: asyncio.Task[FlotillaError | None] | None = None
        self._dials: dict[str | Target, asyncio.Task[None]] = {}
        self._refresh: asyncio.Task[None] | None = None
        self._seek_zone_at = self._refresh_at = 0.0
        self._refusal: FlotillaError | None = None
        self._is_closed = False
        self._silence = Unavailable(f"no answer from {', '.join(settings.endpoints)}")
        self.last_error: FlotillaError = self._silence

    def learn_from(self, other: "Nodes") -> None:
        self.cluster_id, self._zones = other.cluster_id, other._zones

    async def connection(self, avoid: Connection | None = None) -> Connection:
        """Returns `avoid` only if no new connection can be made."""
        usable, error = self._usable(), None
        if not self._is_closed and (usable is None or usable is avoid):
            error = await asyncio.shield(self._start_search())
        if self._is_closed:
            raise ClientClosed("the client is closed")
        if (usable := self._usable()) is None:
            raise copy.copy(error or self.last_error)
        if (zone := self._settings.zone) and now() > self._seek_zone_at:
            self._seek_zone_at = now() + _AVOID_SECONDS
            if self._zones.get(usable.address) != zone and zone in self._zones.values():
                self._start_search()
        self.keep_up()
        return usable

    def keep_up(self) -> None:
        """Reconnects in the background, and learns of new nodes before the known ones have left."""
        if self._is_closed:
            return
        if (usable := self._usable()) is None:
            self._start_search()
        elif now() > self._refresh_at and (self._refresh is None or self._refresh.done()):
            self._refresh_at = now() + _REFRESH_SECONDS
            self._refresh = asyncio.create_task(self._refresh_addresses(usable))

    def replace(self, connection: Connection) -> None:
        """The connection serves other calls meanwhile, since the fault may be that of one shard."""
        if connection is self._current and not self._is_closed:
            self._start_search()

    async def close(self) -> None:
        self._disconnect()
        for dial in self._dials.values():
            dial.cancel()
        if tasks := [task for task in (self._search, self._refresh, *self._dials.values()) if task]:
            await asyncio.wait(tasks)
        for connection in list(self._connections):
            await connection.wait_closed()

    def abandon(self, process: Process, loop: asyncio.AbstractEventLoop) -> None:
        """Closes the connections of a client that has been collected, on whichever thread."""
        if self._is_closed or process != this_process():
            return
        try:
            loop.call_soon_threadsafe(self._disconnect)
        except RuntimeError:  # The event loop is closed.
            self._disconnect()

    def _disconnect(self) -> None:
        self._is_closed = True
        for connection in list(self._connections):
            connection.close(ClientClosed("the client is closed"))

    def _usable(self) -> Connection | None:
        return self._current if self._current and self._current.takes_calls else None

    def _start_search(self) -> asyncio.Task[FlotillaError | None]:
        if self._search is None or self._search.done():
            if self._current:
                self._tried_at[self._current.address] = self._tried_at[self._current.target] = now()
            self._search = asyncio.create_task(self._try_each_address(self._current))
        return self._search

    def _candidates(self) -> list[str]:
        given, zone = self._settings.endpoints, self._settings.zone
        long_ago = now() - _AVOID_SECONDS
        ranked = sorted({*given, *self._zones}, key=lambda address: (
            max(long_ago, self._tried_at.get(address, -math.inf)),
            bool(zone) and self._zones.get(address) != zone, address not in given, random.random()))
        # Behind a load balancer, none of the advertised addresses may be reachable.
        ranked.insert(2, next(address for address in ranked if address in given))
        return list(dict.fromkeys(ranked))

    async def _try_each_address(self, old: Connection | None) -> FlotillaError | None:
        def is_over() -> bool:
            return self._is_closed or self._current is not old or self._refusal is not None

        self._settings.login.reload_tls()
        for address in self._candidates():
            self._dials = {to: dial for to, dial in self._dials.items() if not dial.done()}
            if address not in self._dials and not is_over():
                self._tried_at[address] = now()
                await self._give_head_start(address, self._dial(address))
        if not is_over():
            await asyncio.sleep(_ROUND_PAUSE_SECONDS)
        refusal, self._refusal = self._refusal, None
        return refusal

    async def _give_head_start(self, to: str | Target, dial: Coroutine[Any, Any, None]) -> None:
        self._dials[to] = asyncio.create_task(dial)
        await asyncio.wait([self._dials[to]], timeout=_HEAD_START_SECONDS)

    async def _dial(self, address: str) -> None:
        """A name may stand for several nodes, or have an IP address that is unreachable."""
        try:
            targets = await self._resolver.resolve(address)
        except Unavailable as error:
            return self._note_failure(address, error)
        for target in sorted(targets, key=lambda each: self._tried_at.get(each, -math.inf)):
            if not self._is_closed and (target not in self._dials or self._dials[target].done()):
                await self._give_head_start(target, self._dial_target(target))

    async def _dial_target(self, target: Target) -> None:
        """Writes go only to a node that has answered, so a dead one leaves no unknown outcomes."""
        self._settings.login.warn_if_exposed(target.address)
        identity = self._settings.login.identity
        self._connections.add(connection := Connection(target, identity))
        try:
            self._adopt(connection, await connection.shard_map(_CONNECT_SECONDS))
        except FlotillaError as error:
            if error.reason == "UNREACHABLE" and not self.cluster_id:
                error.message += "; check the address, and " + (
                    "the TLS files" if identity.tls else "set FLOTILLA_CERTS if the node uses TLS")
            if not (isinstance(error, Unauthenticated) and self._settings.login.renew(identity)):
                self._note_failure(target.address, error)
        finally:
            if connection is not self._current:
                connection.retire()

    def _note_failure(self, address: str, error: FlotillaError) -> None:
        # From here, an advertised address may lead to some other server.
        if address not in self._settings.endpoints:
            return
        if isinstance(error, (Unauthenticated, ClientClosed)):
            self._refusal = error
        else:
            self.last_error = error

    async def _refresh_addresses(self, connection: Connection) -> None:
        with contextlib.suppress(FlotillaError):
            shard_map = await connection.shard_map(_CONNECT_SECONDS)
            if shard_map.cluster_id == self.cluster_id:
                self._learn_addresses(shard_map)

    def _learn_addresses(self, shard_map: Any) -> None:
        self._refresh_at = now() + _REFRESH_SECONDS
        self._zones = {node.client_address: node.zone for node in shard_map.nodes
                       if node.client_address}

    def _adopt(self, connection: Connection, shard_map: Any) -> None:
        if not shard_map.cluster_id:
            raise Unavailable(f"{connection.address} has not found its cluster yet", "NOT_READY")
        if self.cluster_id not in (0, shard_map.cluster_id, shard_map.restored_from_cluster_id):
            raise Unavailable(f"{connection.address} does not belong to the cluster that this "
                              "client reached first")
        if self.cluster_id not in (0, shard_map.cluster_id):
            # Watches would otherwise stay with the original cluster, if that still runs.
            for other in set(self._connections) - {connection}:
                other.close(Unavailable("the client has moved to a restored cluster"))
        self.cluster_id = shard_map.cluster_id
        self._learn_addresses(shard_map)
        connection.open_pipeline()
        if self._current:
            self._current.retire()
        self._current, self._refusal, self.last_error = connection, None, self._silence
        for to, dial in self._dials.items():
            if to != connection.target:
                dial.cancel()

"""Retries a call until its deadline, and keeps track of what may have become of it."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import copy
import random
import weakref
from collections.abc import Callable, Coroutine
from typing import Any

from ._backlog import Room
from ._codec import Fields
from ._connection import URGENT, Connection
from ._errors import (ClientClosed, FlotillaError, Outcome, ResourceExhausted, Unauthenticated,
                      Unavailable, is_transient, with_outcome)
from ._handles import Handle
from ._nodes import Nodes
from ._process import Process, forked, this_process
from ._sessions import Sessions, WriteId
from ._settings import Settings
from ._timing import Duration, milliseconds, now, seconds, time_limit, wait_at_most

# The first attempt gets this long. Later ones get more, in case the cluster is merely slow.
PATIENCE_SECONDS = 1.0
_PATIENCE_SECONDS_MAX = 30.0
# More would only queue up until they time out, and then be sent again.
_ATTEMPTS_AT_ONCE = 1024
# If a repeat succeeded, a delayed first attempt could delete what the caller writes afterwards.
_UNREPEATABLE = "delete_range"
_WRITES_OUTSIDE_SESSIONS = (_UNREPEATABLE, "revoke_lease")
# The session stores these as the write's result, so no earlier attempt has had another.
_STORED_FAILURES = ("NOT_A_NUMBER", "NUMBER_OVERFLOW", "VALUE_TOO_LARGE")
# These must go out even if the program's `traceparent` fails.
_RELEASES = ("revoke_lease", "close_snapshot")

# A call that `traceparent` makes must not run it again, or the calls would never end.
_is_tracing = contextvars.ContextVar("flotilla is tracing", default=False)


class Core:
    """The state of one client. It belongs to the event loop of its first call."""

    def __init__(self, settings: Settings, traceparent: Callable[[], str | None] | None) -> None:
        self.settings, self.traceparent = settings, traceparent
        self.nodes, self.sessions = Nodes(settings), Sessions()
        self.room = Room(_ATTEMPTS_AT_ONCE)
        self.handles: set[Handle] = set()
        self.is_closing = False
        self._closed = asyncio.Event()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._owner: tuple[Process, asyncio.AbstractEventLoop] | None = None
        self._successors: dict[Process, Core] = {}

    @property
    def is_inherited(self) -> bool:
        return self._owner is not None and self._owner[0] != this_process()

    def current(self) -> Core:
        """A forked child gets a core of its own, because sharing a session would lose writes."""
        if self.is_closing or not self.is_inherited:
            return self
        return self._successors.setdefault(this_process(), self.successor())

    def successor(self) -> Core:
        core = Core(self.settings, self.traceparent)
        core.nodes.learn_from(self.nodes)
        return core

    def timeout(self, given: Duration | None) -> float:
        return self.settings.timeout if given is None else seconds("timeout", given)

    async def call(self, name: str, request: Fields, timeout: Duration | None, *,
                   written_key: bytes | None = None, patience: float = PATIENCE_SECONDS) -> Any:
        """A call with `written_key` runs in a session.

        The response's `is_repeat` says whether an earlier attempt may have had an effect.
        """
        self.check_owner()
        return await _Call(self, name, request, written_key, patience, self.timeout(timeout)).run()

    def trace_of(self, name: str) -> str | None:
        # Renewals would extend the trace of a lease's grant for as long as the lease is held.
        if not self.traceparent or name == "renew_lease" or _is_tracing.get():
            return None
        token = _is_tracing.set(True)
        try:
            return self.traceparent()
        except (Exception, SystemExit):
            if name in _RELEASES:
                return None
            raise
        finally:
            _is_tracing.reset(token)

    def register(self, handle: Handle) -> None:
        self.check_owner()
        if self.is_closing:
            raise ClientClosed("the client is closed")
        self.handles.add(handle)

    def spawn(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Runs `work` in the background. `close` waits for it."""
        def forget(task: asyncio.Task[Any]) -> None:
            self._tasks.remove(task)
            with contextlib.suppress(FlotillaError, asyncio.CancelledError):
                task.result()

        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(forget)
        return task

    async def sleep(self, duration: float) -> None:
        await wait_at_most(duration, self._closed)

    async def close(self) -> None:
        if self._closed.is_set() or self.is_inherited:
            return
        self.check_owner()
        self.is_closing = True
        try:
            for handle in list(self.handles):
                handle._abandon()
            if self._tasks:
                await asyncio.wait(self._tasks)
        finally:
            self._closed.set()
            await self.nodes.close()

    def check_owner(self) -> None:
        loop = asyncio.get_running_loop()
        if self._owner is None:
            self._owner = this_process(), loop
            weakref.finalize(self, self.nodes.abandon, *self._owner).atexit = False
        if self.is_inherited:
            raise ClientClosed("the client is closed") if self.is_closing else forked()
        if self._owner[1] is not loop:
            raise RuntimeError("an AsyncClient works only in the event loop of its first call")


class Retries:
    """Decides where and when a call or a watch is tried next."""

    def __init__(self, core: Core, patience: float) -> None:
        self._core = core
        self.patience = patience
        self.connection: Connection | None = None
        self._avoid: Connection | None = None
        self._pause = 0.005

    async def connect(self) -> Connection:
        self.connection = None
        self.connection = await self._core.nodes.connection(self._avoid)
        return self.connection

    def leave_node(self) -> None:
        if self.connection:
            self._avoid = self.connection
            self._core.nodes.replace(self.connection)

    def may_follow(self, error: FlotillaError) -> bool:
        is_renewed = (isinstance(error, Unauthenticated) and self.connection is not None
                      and self._core.settings.login.renew(self.connection.identity))
        # A node that times out may be cut off from the others.
        if is_renewed or isinstance(error, Unavailable) and error.reason != "LEADERSHIP_LOST":
            self.leave_node()
        # Short attempts might all expire in the queue of an overloaded shard.
        if error.reason in ("DEADLINE_EXCEEDED", "OVERLOADED") and self.connection:
            self.patience = min(1.5 * self.patience, _PATIENCE_SECONDS_MAX)
        return is_renewed or is_transient(error)

    async def back_off(self, error: FlotillaError) -> None:
        self._pause = min(2 * self._pause, self.patience / 4, 0.5)
        await self._core.sleep(error.retry_after + random.uniform(0, self._pause))


class _Call:
    def __init__(self, core: Core, name: str, request: Fields, written_key: bytes | None,
                 patience: float, timeout: float) -> None:
        self._core, self._name, self._request, self._key = core, name, request, written_key
        self._retries = Retries(core, patience)
        self._timeout, self._deadline = timeout, now() + timeout
        self._write: WriteId | None = None
        self._outcome = Outcome.NOT_APPLIED  # of all attempts so far
        self._last_error: FlotillaError | None = None
        self._has_begun = False
        # Once, so that an exception in the program's function cannot hide an earlier attempt.
        self._traceparent = core.trace_of(name)

    async def run(self) -> Any:
        try:
            with time_limit(self._timeout):
                return await self._retry()
        except TimeoutError:
            error = self._last_error or self._explain_timeout()
            error.message = f"timed out after {self._timeout:.3g} s: {error.message}"
        except FlotillaError as failure:
            error = failure
        finally:
            if self._write:
                self._write.finish()
            # Otherwise callers that give up early would stay with a dead node for ever.
            connection = self._retries.connection
            if connection and now() - connection.unserved_since > self._retries.patience:
                self._retries.leave_node()
        is_write = self._key is not None or self._name in _WRITES_OUTSIDE_SESSIONS
        try:
            raise with_outcome(error, self._outcome if is_write else Outcome.NOT_APPLIED)
        finally:
            # The traceback holds this frame. Under overload, such cycles cause long collections.
            del error
            self._last_error = None

    async def _retry(self) -> Any:
        while True:
            try:
                if self._name in URGENT:
                    return await self._attempt()
                async with self._core.room.place(self._deadline):
                    return await self._attempt()
            except FlotillaError as error:
                self._last_error = error.with_traceback(None)  # whose frames refer to the error
                if not self._may_retry(error):
                    raise
            await self._retries.back_off(self._last_error)

    async def _attempt(self) -> Any:
        self._has_begun = True
        connection, patience = await self._retries.connect(), self._retries.patience
        if self._name == _UNREPEATABLE:
            patience = _PATIENCE_SECONDS_MAX
        if self._key is not None and self._write is None:
            self._write = await self._core.sessions.begin_write(connection, self._key, patience)
        before = self._outcome

        def compose() -> Fields:
            header: Fields = {"timeout_ms": milliseconds(min(patience, self._deadline - now())),
                              "traceparent": self._traceparent}
            if self._write:
                header |= self._write.header() | {"first_try": before is Outcome.NOT_APPLIED}
            self._outcome = Outcome.UNKNOWN
            return {"header": header, **self._request}

        try:
            response = await connection.call(self._name, compose, patience, self._deadline)
        except FlotillaError as error:
            if error.reason in _STORED_FAILURES:
                self._outcome = Outcome.NOT_APPLIED
            else:
                self._outcome = before if error.outcome is Outcome.NOT_APPLIED else error.outcome
            raise
        response.is_repeat = before is not Outcome.NOT_APPLIED
        return response

    def _may_retry(self, error: FlotillaError) -> bool:
        if self._write and (error.reason == "SESSION_UNKNOWN" or (
                self._outcome is Outcome.NOT_APPLIED and self._write.is_held_up(error))):
            self._core.sessions.drop(self._write.session)
            self._write.finish()
            self._write = None
            # In another session, a write that has been applied would be applied again.
            return self._outcome is Outcome.NOT_APPLIED
        is_safe = self._outcome is Outcome.NOT_APPLIED or (
            self._outcome is Outcome.UNKNOWN and self._name != _UNREPEATABLE)
        return self._retries.may_follow(error) and is_safe

    def _explain_timeout(self) -> FlotillaError:
        if not self._has_begun:
            return ResourceExhausted("the client has too many calls under way", "CLIENT_OVERLOADED")
        if connection := self._retries.connection:
            return Unavailable(f"{connection.address} does not answer", "DEADLINE_EXCEEDED")
        return copy.copy(self._core.nodes.last_error)

"""The thread on which a synchronous client runs its AsyncClient."""

from __future__ import annotations

import _thread
import asyncio
import atexit
import select
import selectors
import sys
import threading
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from ._async_client import AsyncClient
from ._errors import ClientClosed, InvalidRequest, Outcome
from ._process import (Finalizer, Process, Signal, announce_thread_end, forked, gevent,
                       start_thread, this_process, unpatched)

T = TypeVar("T")

_running: set[LoopThread] = set()
_watched_process: Process | None = None
_exited_process: Process | None = None


def _watch_for_exit() -> None:
    """atexit drops its arguments after the last handler, and any handler may still need a lock."""
    def at_exit() -> None:
        global _exited_process
        if process == this_process():
            _exited_process = process
            for thread in (threads := list(_running)):
                thread.expire()
            for thread in threads:
                thread.join()

    global _watched_process
    if _watched_process != (process := this_process()):
        _watched_process = process
        atexit.register(id, Finalizer(at_exit))


def _is_exiting() -> bool:
    return _exited_process == this_process() or sys.is_finalizing()


def _may_fork_while_waiting() -> bool:
    """A greenlet or a signal handler may carry a wait into a child process, so the wait must poll.

    Other threads must not. After any pause, hundreds would contend for the GIL and starve the loop.
    """
    return bool(gevent()) or threading.get_ident() == threading.main_thread().ident


def _new_loop() -> asyncio.AbstractEventLoop:
    patcher = sys.modules.get("eventlet.patcher")
    if patcher and patcher.already_patched:
        raise InvalidRequest("the client does not work under eventlet; use gevent or threads")
    if sys.platform == "win32":
        return asyncio.new_event_loop()

    # A forked child would share an epoll object, and could take the parent's sockets out of it.
    class Selector(selectors.PollSelector):
        _selector_cls = staticmethod(unpatched(select, "poll"))

    loop = asyncio.SelectorEventLoop(Selector())
    # Debug mode checks the thread's id, which gevent's patches change.
    loop.set_debug(False)
    return loop


class LoopThread:
    """It starts at the first call. Where Python starts no more threads, callers run the loop."""

    def __init__(self, client: AsyncClient) -> None:
        self.client = client
        self._get_ident = unpatched(_thread, "get_ident")
        # Reentrant, because a signal handler or the garbage collector may close the client.
        self._mutex = _thread.RLock()  # type: ignore[attr-defined]
        self._process: Process | None = None  # the one that has used it
        self._ident: int | None = None  # of the thread that runs the loop
        self._has_started = self._is_inline = self._is_stopping = self._has_ended = False
        self._is_closed = self.has_expired = False
        self._joiners: list[Signal] = []
        self._successors: dict[Process, LoopThread] = {}

    def current(self) -> LoopThread:
        """Returns a new thread with a new client, if this one can serve no more calls."""
        if self._is_closed or not (self.has_expired or self._is_gone()):
            return self
        self._end_daemon_at_exit()
        return self._successors.setdefault(this_process(), LoopThread(self.client._successor()))

    def run(self, work: Coroutine[Any, Any, T], undo: Callable[[T], object] | None = None) -> T:
        """Waits for the result. An interruption, such as Ctrl-C, cancels the work.

        If it is too late for that, `undo` gets the result that the caller has missed.
        """
        task: asyncio.Task[T] | None = None

        def begin() -> None:
            nonlocal task
            task = asyncio.create_task(work)
            task.add_done_callback(lambda _: self._wake(done))

        def cancel() -> None:
            if task and not task.cancel() and not task.exception() and undo:
                undo(task.result())

        done = Signal(may_yield=not _is_exiting())
        if self._is_current() and self.post(begin):
            raise ClientClosed("a finalizer or callback on a client's own thread cannot wait for a "
                               "call, which goes on in the background", "REENTRANT_CALL",
                               Outcome.UNKNOWN)
        try:
            if self.post(begin):
                self._wait(done)
        except BaseException:
            if self._has_started:
                self.post(cancel)
            else:
                work.close()
            raise
        if task is None or task.exception():
            self._end_daemon_at_exit()
        if task is None:
            work.close()
            is_forked = self._is_inherited() and not self._is_closed
            raise forked() if is_forked else ClientClosed("the client is closed")
        try:
            return task.result()
        finally:
            task = None  # Its exception refers to this frame, which would make a cycle.

    def post(self, callback: Callable[[], None]) -> bool:
        if self._is_stopping or self._is_gone():
            return False
        with self._claim():
            if self._is_stopping:
                return False
            if not self._has_started:
                self._start()
            self._loop.call_soon_threadsafe(callback)
            return True

    def close(self) -> None:
        self._is_closed = True
        self._stop()
        self.join()

    def expire(self) -> None:
        """Closes the AsyncClient, but leaves the Client usable for the program's finalizers."""
        if not self._is_inherited():
            self.has_expired = True
            self._stop()

    def join(self) -> None:
        if self._has_started and not (self._is_gone() or self._is_current() or self._is_inline):
            self._joiners.append(ended := Signal(may_yield=not _is_exiting()))
            if not self._has_ended:
                self._wait(ended)

    def _claim(self) -> Any:
        """Returns the mutex. A child that is forked while it is held then leaves it alone."""
        self._process = this_process()
        return self._mutex

    def _is_current(self) -> bool:
        """The garbage collector runs the program's finalizers on any thread, also on this one."""
        return bool(self._ident == self._get_ident())

    def _is_inherited(self) -> bool:
        return self._process not in (None, this_process())

    def _is_gone(self) -> bool:
        """The thread does not exist in a child process, nor in the last phase of the program."""
        return self._is_inherited() or (
            sys.is_finalizing() and self._has_started and not self._is_inline)

    def _end_daemon_at_exit(self) -> None:
        """Python is about to stop the thread, and a traceback would look like a failure."""
        if _is_exiting() and not sys.is_finalizing():
            if threading.current_thread().daemon and not self._is_current():
                raise SystemExit

    def _start(self) -> None:
        self._loop, self._has_started = _new_loop(), True
        try:
            self._is_inline = not start_thread("flotilla", self._serve)
        except RuntimeError:
            self._loop.close()
            self._has_started = False
            raise
        if not sys.is_finalizing():
            _running.add(self)
            _watch_for_exit()

    def _stop(self) -> None:
        if self._is_stopping or self._is_gone():
            return
        with self._claim():
            was_stopping, self._is_stopping = self._is_stopping, True
            if was_stopping or not self._has_started or self._loop.is_closed():
                return
            self._loop.call_soon_threadsafe(self._begin_shutdown)
        if self._is_inline and not self._is_current():
            self._serve()

    def _wait(self, done: Signal) -> None:
        if self._is_inline:
            with self._mutex:
                self._run_until(lambda: done.is_set)
        while not done.is_set and not done.wait(1 if _may_fork_while_waiting() else None):
            if self._is_inherited():
                raise forked(Outcome.UNKNOWN)

    def _wake(self, done: Signal) -> None:
        done.set()
        if self._is_inline:
            self._loop.stop()

    def _run_until(self, is_over: Callable[[], bool]) -> None:
        self._ident = self._get_ident()
        try:
            while not is_over():
                try:
                    self._loop.run_forever()
                except (SystemExit, KeyboardInterrupt):
                    # The program's callback has raised it, and its task passes it to the caller.
                    if self._is_inline:
                        raise
        finally:
            self._ident = None

    def _serve(self) -> None:
        self._run_until(lambda: self._has_ended)
        self._loop.close()
        _running.discard(self)
        if not self._is_inline:
            announce_thread_end()
        for joiner in list(self._joiners):
            joiner.set()

    def _begin_shutdown(self) -> None:
        self._shutdown = asyncio.create_task(self._shut_down())

    async def _shut_down(self) -> None:
        try:
            await self.client.close()
            # Every waiting caller must get its error.
            while tasks := asyncio.all_tasks() - {self._shutdown}:
                await asyncio.wait(tasks)
        finally:
            self._has_ended = True
            self._loop.call_soon(self._loop.stop)

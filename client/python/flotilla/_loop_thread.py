"""The thread on which a synchronous client runs its AsyncClient."""

import asyncio
import atexit
import os
import queue
import threading
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from ._connection import check_process
from ._errors import ClientClosed, Outcome

T = TypeVar("T")


class LoopThread:
    """It starts at the first call, so a server may make its client before it forks its workers."""

    def __init__(self, close: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._close = close
        # Reentrant, because a signal handler or the garbage collector may close the client.
        self._mutex = threading.RLock()
        self._stopping = asyncio.Event()
        self._is_closed = False
        self._process = 0  # the one that has started the thread

    def run(self, work: Coroutine[Any, Any, T], undo: Callable[[T], object] | None) -> T:
        """Waits for the result. An interruption, such as Ctrl-C, cancels the work.

        If it is too late for that, `undo` gets the result that the caller has missed.
        """
        done: queue.SimpleQueue[asyncio.Task[T]] = queue.SimpleQueue()
        task: asyncio.Task[T] | None = None

        def begin() -> None:
            nonlocal task
            task = asyncio.create_task(work)
            task.add_done_callback(done.put)

        def cancel() -> None:
            if task and not task.cancel() and not task.exception() and undo:
                undo(task.result())

        if self._is_current() and self.post(begin):
            raise ClientClosed("a finalizer or callback on a client's own thread cannot wait for a "
                               "call, which goes on in the background", "REENTRANT_CALL",
                               Outcome.UNKNOWN)
        try:
            finished = done.get() if self.post(begin) else None
        except BaseException:
            self.post(cancel)
            raise
        if finished is None:
            work.close()
            check_process(self._process or os.getpid())
            raise ClientClosed("the client is closed")
        return finished.result()

    def stop(self) -> None:
        if self._is_inherited():
            return
        with self._mutex:
            if self._process:
                self.post(self._stopping.set)
            self._is_closed = True

    def close(self) -> None:
        self.stop()
        if self._process == os.getpid() and not self._is_current():
            self._thread.join()

    def _is_current(self) -> bool:
        """The garbage collector runs the program's finalizers on any thread, also on this one."""
        return self._process != 0 and threading.current_thread() is self._thread

    def _is_inherited(self) -> bool:
        return self._process not in (0, os.getpid())

    def post(self, callback: Callable[[], None]) -> bool:
        if self._is_inherited():
            return False
        with self._mutex:
            if self._is_closed:
                return False
            if not self._process:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._serve, name="flotilla", daemon=True)
                self._thread.start()
                self._process = os.getpid()
                atexit.register(self.close)
            self._loop.call_soon_threadsafe(callback)
            return True

    def _serve(self) -> None:
        self._loop.run_until_complete(self._stopping.wait())
        self._loop.run_until_complete(self._close())
        # Every waiting caller must get its error.
        while tasks := asyncio.all_tasks(self._loop):
            self._loop.run_until_complete(asyncio.wait(tasks))
        self._loop.run_until_complete(asyncio.sleep(0))
        self._loop.close()
        atexit.unregister(self.close)

"""What forks, gevent and the end of the program mean for the library's threads and sockets."""

import _thread
import contextlib
import importlib
import os
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, ParamSpec, TypeVar

from ._errors import ClientClosed, Outcome

P = ParamSpec("P")
T = TypeVar("T")
Process = tuple[int, int]

# A finalizer may block the thread that holds the gate, which must not hang the others.
_GATE_SECONDS = 1.0

_gate = _thread.RLock()  # type: ignore[attr-defined]
_forks = 0
_gevent: Any = None
_ending_threads: list[str] = []  # their directories in /proc
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def this_process() -> Process:
    """A pid may be used again, and a server written in C may fork without telling Python."""
    return os.getpid(), _forks


def forked(outcome: Outcome = Outcome.NOT_APPLIED) -> ClientClosed:
    return ClientClosed("this lease, lock, watch, scan or call stayed with the parent when the "
                        "process was forked", "FORKED", outcome)


def between_forks(function: Callable[P, T]) -> Callable[P, T]:
    """Makes a fork wait for the function. A child would inherit the locks that it holds in C."""
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        _close_gate()
        try:
            return function(*args, **kwargs)
        finally:
            _open_gate()
    return call


def _close_gate() -> None:
    _gate.acquire(timeout=_GATE_SECONDS)


def _open_gate() -> None:
    with contextlib.suppress(RuntimeError):  # The wait has timed out.
        _gate.release()


def _before_fork() -> None:
    _close_gate()
    deadline = time.monotonic() + _GATE_SECONDS
    while any(map(os.path.exists, _ending_threads)) and time.monotonic() < deadline:
        unpatched(time, "sleep")(0.001)


@between_forks
def announce_thread_end() -> None:
    """OpenSSL takes a global lock in a thread's last moment, when Python deems the thread gone."""
    _ending_threads[:] = [*filter(os.path.exists, _ending_threads),
                          f"/proc/self/task/{threading.get_native_id()}"]


def _after_fork() -> None:
    """The child must neither use the parent's connections nor keep them open."""
    global _forks, _gate
    _forks, _gate = _forks + 1, _thread.RLock()  # type: ignore[attr-defined]
    if descriptors := [each.fileno() for each in _sockets if each.fileno() >= 0]:
        # The objects still own their descriptors, so the numbers must stay in use.
        nothing = os.open(os.devnull, os.O_RDONLY)
        for descriptor in descriptors:
            os.dup2(nothing, descriptor, inheritable=False)
        os.close(nothing)
    _sockets.clear()


if sys.platform != "win32":
    os.register_at_fork(before=_before_fork, after_in_parent=_open_gate, after_in_child=_after_fork)


def gevent() -> Any:
    """Returns that package if it has patched the standard library, which may happen at any time."""
    global _gevent
    # It is remembered, because sys.modules is empty when the last finalizers run.
    if not _gevent and "gevent.monkey" in sys.modules:
        _gevent = sys.modules["gevent"]
    return _gevent if _gevent and _gevent.monkey.saved else None


def unpatched(module: Any, name: str) -> Any:
    originals = green.monkey.saved.get(module.__name__, {}) if (green := gevent()) else {}
    return originals.get(name) or getattr(module, name)


def open_socket(family: int) -> socket.socket:
    made: socket.socket = unpatched(socket, "socket")(family)
    _sockets.add(made)
    return made


def start_thread(name: str, target: Callable[[], None]) -> bool:
    """Starts a daemon thread of the operating system, unless the program is too near its end."""
    if sys.is_finalizing():
        return False
    try:
        if gevent():
            unpatched(_thread, "start_new_thread")(target, ())
        else:
            threading.Thread(target=target, name=name, daemon=True).start()
    except RuntimeError as error:
        # Python 3.12 starts no threads in atexit handlers.
        if "shutdown" not in str(error):
            raise
        return False
    return True


class Signal:
    """Any thread sets it once. Its maker waits for it, and may let other greenlets run."""

    def __init__(self, may_yield: bool) -> None:
        self.is_set = False
        self._lock = unpatched(_thread, "allocate_lock")()
        self._lock.acquire()
        self._hub = self._event = None
        # The hub itself, which runs signal handlers and finalizers too, cannot yield.
        if may_yield and (green := gevent()) and green.getcurrent() is not green.get_hub():
            self._hub = green.get_hub()
            self._event = importlib.import_module("gevent.event").Event()

    def set(self) -> None:
        self.is_set = True
        self._lock.release()
        if self._hub and self._event:
            self._hub.loop.run_callback_threadsafe(self._event.set)

    def wait(self, seconds: float | None) -> bool:
        if self._event:
            return bool(self._event.wait(seconds))
        return bool(self._lock.acquire(True, -1 if seconds is None else seconds))


class Finalizer:
    """Calls a function when it is collected. Unlike weakref.finalize it adds no global reference,
    which would keep the program's own objects from being finalized at its end."""

    def __init__(self, function: Callable[[], object]) -> None:
        self._function = function

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        try:
            self._function()
        except Exception:
            # At the very end, the interpreter empties the modules.
            if not is_finalizing():
                raise

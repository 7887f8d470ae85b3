"""The synchronous client. Its methods take their logic and signatures from AsyncClient."""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Callable, Coroutine, Iterable, Iterator
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from ._async_client import AsyncClient
from ._errors import ClientClosed
from ._leases import AsyncLeadership, AsyncLease, AsyncLock
from ._login import Credentials
from ._loop_thread import LoopThread
from ._multi_key import Scan
from ._process import Finalizer
from ._timing import Duration
from ._transact import AsyncTx, Attempts, TxWrites
from ._values import Condition, Entry
from ._watches import AsyncWatch, Leader, WatchBatch

P = ParamSpec("P")
T = TypeVar("T")


def _blocking(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]
              ) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> Any:
        # A generator is the caller's code. It may block or use the client, so it runs here.
        def evaluated(argument: Any) -> Any:
            is_plain = isinstance(argument, (str, bytes, bytearray, memoryview, dict, list))
            return argument if is_plain or not isinstance(argument, Iterable) else list(argument)

        named = {name: evaluated(argument) for name, argument in kwargs.items()}
        untyped: Any = functools.partial(method, **named)
        positional = [evaluated(argument) for argument in args]
        return self._thread.run(untyped(self._inner, *positional))
    return call


def _opening(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, Any]],
             wrap: Callable[[Client, Any], T]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        # Nobody else could release a lock that is acquired just before an interruption.
        return wrap(self, self._thread.run(method(self._inner, *args, **kwargs),
                                           undo=lambda handle: handle._abandon()))
    return call


class _Part:
    """Stays with the thread that has made it, and keeps its client from being collected."""

    def __init__(self, client: Client, inner: Any) -> None:
        self._client, self._thread, self._inner = client, client._thread, inner


class _Entries(_Part, Iterator[Entry]):
    """After an error, a generator would end as if the scan were complete. This one goes on."""

    _inner: Scan

    def __next__(self) -> Entry:
        if not self._inner._entries and not self._thread.run(self._inner._fill()):
            raise StopIteration
        return self._inner._entries.popleft()


def _iterating(method: Callable[Concatenate[Any, P], Scan]
               ) -> Callable[Concatenate[Any, P], Iterator[Entry]]:
    @functools.wraps(method)
    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[Entry]:
        return _Entries(self, method(self._inner, *args, **kwargs))
    return call


class Tx(TxWrites):
    """One attempt of a transaction. Its reads are repeatable, and see its own writes."""

    def __init__(self, client: Client, inner: AsyncTx) -> None:
        super().__init__(inner._buffer)
        self._thread, self._inner = client._thread, inner

    get = _blocking(AsyncTx.get)
    get_many = _blocking(AsyncTx.get_many)
    scan = _blocking(AsyncTx.scan)


class _Handle(_Part):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        with contextlib.suppress(ClientClosed):
            self._thread.run(self._inner.__aexit__(*error))


class Watch(_Handle, Generic[T]):
    """An iterator that ends when any thread closes it or its client. Dropping it closes it."""

    _inner: AsyncWatch[T]

    def __init__(self, client: Client, inner: AsyncWatch[T]) -> None:
        super().__init__(client, inner)
        self._finalizer = Finalizer(functools.partial(self._thread.post, inner._abandon))

    def next(self, timeout: Duration | None = None) -> T:
        """Raises TimeoutError if nothing arrives in time. The watch then goes on."""
        return self._thread.run(self._inner.next(timeout), undo=self._inner._put_back)

    def close(self) -> None:
        self.__exit__(None)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            return self.next()
        except ClientClosed as error:
            if error.reason != ClientClosed.reason:
                raise
            raise StopIteration from None


class Lease(_Handle):
    __doc__ = AsyncLease.__doc__
    _inner: AsyncLease

    def __exit__(self, *error: object) -> None:
        super().__exit__(*error)
        # A closed client runs nothing, and so has not reported a loss.
        if error[0] is None:
            self._inner._report_loss()

    @property
    def id(self) -> bytes:
        return self._inner.id

    @property
    def time_left(self) -> float:
        """For how many seconds the holder may rely on the lease without another renewal."""
        return self._inner.time_left

    @property
    def lost(self) -> bool:
        """Whether the lease has ended or may have ended. That is final."""
        return self._inner.lost

    wait_lost = _blocking(AsyncLease.wait_lost)
    put = _blocking(AsyncLease.put)
    detach = _blocking(AsyncLease.detach)

    def release(self) -> None:
        """Ends the lease and deletes its keys. If this fails, the lease runs out."""
        # A finalizer may come after the client's own, which has released the lease.
        if not self._thread.has_expired:
            self._thread.run(self._inner.release())


class Lock(Lease):
    __doc__ = AsyncLock.__doc__
    _inner: AsyncLock

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._inner.token

    @property
    def fence(self) -> Condition:
        """Holds as long as this holder has the lock."""
        return self._inner.fence


class Leadership(Lock):
    __doc__ = AsyncLeadership.__doc__

    proclaim = _blocking(AsyncLeadership.proclaim)


class Client:
    """A client for all threads of a process. It takes the same arguments as AsyncClient."""

    def __init__(self, endpoints: str | Iterable[str] | None = None, *,
                 credentials: Credentials | None = None, timeout: Duration | None = None,
                 zone: str | None = None,
                 traceparent: Callable[[], str | None] | None = None) -> None:
        # The parent's threads stay, because their finalizers would act on the parent's event loop.
        self._threads: list[tuple[LoopThread, Finalizer]] = []
        self._keep(LoopThread(AsyncClient(endpoints, credentials=credentials, timeout=timeout,
                                          zone=zone, traceparent=traceparent)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Releases leases and locks, ends watches, and fails the calls that are under way."""
        self._thread.close()

    get = _blocking(AsyncClient.get)
    get_many = _blocking(AsyncClient.get_many)
    scan = _iterating(AsyncClient.scan)
    put = _blocking(AsyncClient.put)
    delete = _blocking(AsyncClient.delete)
    increment = _blocking(AsyncClient.increment)
    append = _blocking(AsyncClient.append)
    expire = _blocking(AsyncClient.expire)
    compare_and_swap = _blocking(AsyncClient.compare_and_swap)
    compare_and_delete = _blocking(AsyncClient.compare_and_delete)
    delete_range = _blocking(AsyncClient.delete_range)
    batch = _blocking(AsyncClient.batch)
    txn = _blocking(AsyncClient.txn)
    watch = _opening(AsyncClient.watch, Watch[WatchBatch])
    lease = _opening(AsyncClient.lease, Lease)
    lock = _opening(AsyncClient.lock, Lock)
    campaign = _opening(AsyncClient.campaign, Leadership)
    observe = _opening(AsyncClient.observe, Watch[Leader | None])

    def transact(self, function: Callable[[Tx], T], *, timeout: Duration = 30,
                 max_attempts: int | None = None) -> T:
        """Runs the function on this thread as one serializable transaction, and returns its result.

        The function runs again after a conflict, until `timeout`, so it should have no side
        effects. If it raises an exception, nothing is written.
        """
        attempts = Attempts(timeout, max_attempts)
        while True:
            tx, run = AsyncTx(self._inner._core), self._thread.run
            try:
                result = function(Tx(self, tx))
            except Exception:
                if run(attempts.finish(tx, commit=False)):
                    raise
            else:
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError("an async function needs AsyncClient.transact")
                if run(attempts.finish(tx, commit=True)):
                    return result

    @property
    def _thread(self) -> LoopThread:
        last = self._threads[-1][0]
        if (thread := last.current()) is not last:
            self._keep(thread)
        return thread

    @property
    def _inner(self) -> AsyncClient:
        return self._thread.client

    def _keep(self, thread: LoopThread) -> None:
        self._threads.append((thread, Finalizer(thread.expire)))

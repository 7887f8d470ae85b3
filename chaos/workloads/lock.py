"""Callers compete for a lock and write under its fence, also after they have lost it."""

from __future__ import annotations

import itertools
import time
from collections.abc import Generator
from typing import Any

from chaos.calls import Call, Reply
from chaos.workloads.workload import Keys, Script, Workload

Steps = Generator[Call, Reply, None]

_TTLS_MS = (1000, 1000, 1500, 2000)
_WAITS_MS = (0, 100, 400)
_LOCK_TRIES_MAX = 4
# After this many TTLs, a holder that no longer renews stops waiting for its refusal.
_OVERSTAY_TTLS_MAX = 3


def lock_key(tag: str) -> str:
    return f"lock/{{{tag}}}"


def guarded_key(tag: str) -> str:
    return f"guarded/{{{tag}}}"


class Lock(Workload):
    """One lock at a time, so that three callers contend. Each next lock is in another slot."""

    name = "lock"
    rest_seconds = 5

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.tags = Keys("job", at_once=1, calls=12)
        self.holders = (f"holder{number}" for number in itertools.count(1))
        # By holder: the last look at each lease that has not been revoked.
        self.unrevoked: dict[str, Call] = {}

    def script(self, uses_library: bool) -> Script:
        return _Competitor(self, _LibraryTurn if uses_library else _PlainTurn)

    def next(self) -> Call:
        tag = self.tags.all[-1]
        return self.call("read", self.random.choice((lock_key(tag), guarded_key(tag))))

    def last(self) -> list[Call]:
        return [*(self.call("read-settled", key, 1000 * self.rest_seconds) for tag in self.tags.all
                  for key in (lock_key(tag), guarded_key(tag))), *self.unrevoked.values()]


class _Turn:
    """One holder's attempt at the lock, from the grant of its lease to the lease's end."""

    def __init__(self, workload: Lock) -> None:
        self._workload, self._random = workload, workload.random
        self._tag, self._holder = workload.tags.pick(self._random), next(workload.holders)
        self._ttl_ms = self._random.choice(_TTLS_MS)
        self._token: int | None = None

    def steps(self) -> Steps:
        yield from self._acquire()
        if self._token is None:
            return
        # Some hold the lock for longer than one TTL, which only renewals can achieve.
        until = self._after_ttls(self._random.choice((0, 0, 0, 0, 0.2, 1.3)))
        yield from self._work()
        while time.monotonic() < until:
            yield from self._work()
        chance = self._random.random()
        if chance < 0.75:
            yield from self._release()
            yield self._write()
            return
        yield from self._stop_renewing()
        if chance < 0.9:
            # These writes come as close to the next holder's acquisition as the pace allows.
            until = self._after_ttls(_OVERSTAY_TTLS_MAX)
            while (yield self._write()).error != "MISMATCH" and time.monotonic() < until:
                pass
            yield from self._try_to_return()

    def _acquire(self) -> Steps:
        """Sets the token if it succeeds."""
        raise NotImplementedError

    def _work(self) -> Steps:
        raise NotImplementedError

    def _release(self) -> Steps:
        raise NotImplementedError

    def _stop_renewing(self) -> Steps:
        yield from ()

    def _try_to_return(self) -> Steps:
        yield self._write()

    def _write(self) -> Call:
        return self._call("fenced-write", token=self._token, key=guarded_key(self._tag),
                          value=self._workload.mark())

    def _call(self, f: str, **arguments: Any) -> Call:
        return self._workload.call(f, lock_key(self._tag), {"holder": self._holder, **arguments})

    def _after_ttls(self, count: float) -> float:
        return time.monotonic() + count * self._ttl_ms / 1000


class _PlainTurn(_Turn):
    """Makes every call of the lease service itself."""

    _lease = ""

    def _acquire(self) -> Steps:
        granted = yield self._call("grant", ttl_ms=self._ttl_ms)
        if granted.type != "ok":
            return
        self._lease = granted.value
        self._workload.unrevoked[self._holder] = self._call(
            "lease-settled", lease=self._lease, settled_ms=1000 * Lock.rest_seconds)
        # On a slow machine, few leases outlast the wait for the lock.
        if self._random.random() < 0.3:
            yield self._call("renew", lease=self._lease)
        # It does not renew meanwhile, so some leases end while their holders wait.
        for _ in range(_LOCK_TRIES_MAX):
            self._token = (yield self._lock()).value
            if self._token is not None:
                return
        yield from self._release()

    def _work(self) -> Steps:
        yield self._call("renew", lease=self._lease)
        yield self._lock() if self._random.random() < 0.1 else self._write()

    def _release(self) -> Steps:
        if (yield self._call("revoke", lease=self._lease)).type == "ok":
            del self._workload.unrevoked[self._holder]

    def _try_to_return(self) -> Steps:
        yield self._call("renew", lease=self._lease)
        yield self._lock()
        yield self._write()

    def _lock(self) -> Call:
        return self._call("lock", lease=self._lease, wait_ms=self._random.choice(_WAITS_MS))


class _LibraryTurn(_Turn):
    """Leaves the lease to the library's handle."""

    def _acquire(self) -> Steps:
        wait_ms = _LOCK_TRIES_MAX * self._random.choice(_WAITS_MS)
        self._token = (yield self._call("acquire", ttl_ms=self._ttl_ms, wait_ms=wait_ms)).value

    def _work(self) -> Steps:
        yield self._write()
        yield self._call("is-held")

    def _release(self) -> Steps:
        yield self._call("release")

    def _stop_renewing(self) -> Steps:
        yield self._call("abandon")


class _Competitor(Script):
    """Takes one turn after another, and reads in between."""

    def __init__(self, workload: Lock, turn: type[_Turn]) -> None:
        self._steps = self._take_turns(workload, turn)
        self._reply: Reply | None = None

    def next(self) -> Call:
        return next(self._steps) if self._reply is None else self._steps.send(self._reply)

    def learn(self, call: Call, reply: Reply) -> None:
        self._reply = reply

    @staticmethod
    def _take_turns(workload: Lock, turn: type[_Turn]) -> Steps:
        while True:
            yield from turn(workload).steps()
            yield workload.next()

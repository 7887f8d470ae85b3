"""Leases that renew themselves, and the locks and elections that are built on them."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any, Self

from . import _multi_key
from ._calls import PATIENCE_SECONDS, Core
from ._errors import ClientClosed, FlotillaError, LeaseLost, LockHeld, Outcome, is_transient
from ._handles import Handle
from ._timing import Duration, milliseconds, now, seconds, wait_at_most, wait_seconds
from ._values import Condition, Data, Op, to_bytes

# Both are shares of the TTL, and count from the sending of the last successful renewal.
_RENEW_AFTER, _LOST_AFTER = 1 / 3, 0.9
# A waiter notices a dead node only when its call fails to return.
_WAIT_SECONDS_PER_CALL = 2.0
# A node that cannot queue a waiter answers at once, and must not be asked in a busy loop.
_CALL_INTERVAL_SECONDS = 0.05
_KEY_IS_GONE = "the lock's key was deleted or overwritten"


class AsyncLease(Handle):
    """Is renewed until it is released or lost. Leaving its `with` block releases it, and raises
    LeaseLost if it was lost meanwhile."""

    def __init__(self, core: Core, key: bytes, lease_id: bytes, ttl: float, sent_at: float) -> None:
        self.id = lease_id
        self._core, self._key, self._ttl, self._renewed_at = core, key, ttl, sent_at
        self._cluster_id = core.nodes.cluster_id
        self._token = 0  # the fencing token, once the lease holds a lock
        # Other threads read `lost`, and a late renewal must not undo a loss that they have seen.
        # With a mutex, a signal handler that releases the lease could deadlock.
        self._has_run_out = False
        self._ended = asyncio.Event()
        self._loss: LeaseLost | None = None
        self._revocation: asyncio.Task[Any] | None = None
        self._is_detached = self._has_tried_revoking = False
        core.register(self)
        self._renewals = core.spawn(self._keep_alive())

    @property
    def time_left(self) -> float:
        """For how many seconds the holder may rely on the lease without another renewal."""
        left = self._renewed_at + _LOST_AFTER * self._ttl - now()
        if left <= 0:
            self._has_run_out = True
        is_over = (self._has_run_out or self._ended.is_set() or self._is_of_old_cluster()
                   or self._core.is_inherited)
        return 0.0 if is_over else left

    @property
    def lost(self) -> bool:
        """Whether the lease has ended or may have ended. That is final."""
        return self.time_left == 0

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until the lease is lost or released, and returns `lost`."""
        deadline = now() + wait_seconds("timeout", timeout)
        # The time also runs out if the program has cancelled the task that renews.
        while (left := min(self.time_left, deadline - now())) > 0:
            await wait_at_most(left, self._ended)
        return self.lost

    async def put(self, key: Data, value: Data, *, timeout: Duration | None = None) -> int:
        """Writes a key of the lease's hash slot that is deleted when the lease ends."""
        self._check_held()
        request = {"lease_id": self.id, "key": to_bytes(key), "value": to_bytes(value)}
        try:
            response = await self._core.call("lease_put", request, timeout, written_key=self._key)
        except LeaseLost as error:
            self._end(error)
            raise
        return int(response.version)

    async def release(self) -> None:
        """Ends the lease and deletes its keys. If this fails, the lease runs out."""
        self._core.check_owner()
        self._is_detached = False
        self._abandon()
        assert self._revocation is not None
        await asyncio.shield(self._revocation)

    async def detach(self) -> None:
        """Stops renewing, and leaves the lease to run out."""
        self._is_detached = True
        self._end()

    async def __aexit__(self, kind: object, *_: object) -> None:
        if not self._is_detached:
            # The block's work is done, and an error would suggest otherwise.
            with contextlib.suppress(FlotillaError):
                await self.release()
        if kind is None:
            self._report_loss()

    def _report_loss(self) -> None:
        if self._loss:
            raise LeaseLost(self._loss.message, self._loss.reason, Outcome.UNKNOWN)

    @classmethod
    async def _grant(cls, core: Core, key: bytes, ttl: Duration, timeout: Duration | None) -> Self:
        ttl, sent_at = seconds("ttl", ttl), now()
        deadline = sent_at + core.timeout(timeout)
        granted = await core.call("grant_lease", {"key": key, "ttl_ms": milliseconds(ttl)}, timeout,
                                  written_key=key)
        # After a failover, little or nothing may be left of the TTL.
        while now() - sent_at > _RENEW_AFTER * ttl and (left := deadline - now()) > 0:
            sent_at = now()
            try:
                await core.call("renew_lease", {"lease_id": granted.lease_id}, left)
            except LeaseLost:
                return await cls._grant(core, key, ttl, max(deadline - now(), 0.001))
        return cls(core, key, granted.lease_id, ttl, sent_at)

    def _is_of_old_cluster(self) -> bool:
        """A restored cluster has no leases, and gives their locks to others at once."""
        return self._cluster_id != self._core.nodes.cluster_id

    def _check_held(self) -> None:
        self._core.check_owner()
        if self._core.is_closing:
            raise ClientClosed("the client is closed")
        if self.lost:
            self._end()
            loss = self._loss or LeaseLost("the lease has been released")
            raise LeaseLost(loss.message, loss.reason)

    def _end(self, loss: LeaseLost | None = None) -> None:
        if self._ended.is_set() or self._core.is_inherited:
            return
        if self._is_of_old_cluster():
            loss = LeaseLost("the client has moved to a restored cluster")
        self._loss = loss or (LeaseLost("the lease was not renewed in time") if self.lost else None)
        self._ended.set()
        self._renewals.cancel()
        self._core.handles.discard(self)

    def _abandon(self) -> None:
        self._end()
        if not self._revocation and not self._core.is_inherited:
            self._revocation = self._core.spawn(self._revoke())

    async def _revoke(self) -> None:
        is_first, self._has_tried_revoking = not self._has_tried_revoking, True
        try:
            response = await self._core.call("revoke_lease", {"lease_id": self.id}, None)
        except BaseException:
            self._revocation = None
            raise
        # Only this shows a loss since the last renewal. A repeat may find its own effect.
        if not response.found and is_first and not response.is_repeat:
            self._loss = self._loss or LeaseLost("the lease had ended before its release")
        elif response.found and self._token and not response.deleted:
            self._loss = self._loss or LeaseLost(_KEY_IS_GONE, "LOCK_LOST")

    async def _keep_alive(self) -> None:
        loss = None
        while left := self.time_left:
            if (pause := self._renewed_at + _RENEW_AFTER * self._ttl - now()) > 0:
                self._core.nodes.keep_up()
                # The event loop's timers stand still while the machine is suspended.
                await asyncio.sleep(min(pause, 1))
                continue
            try:
                await self._renew(left)
                loss = None
            except LeaseLost as error:
                return self._end(error)
            except FlotillaError as error:
                loss = LeaseLost(f"the lease was not renewed in time: {error.message}")
                await asyncio.sleep(min(self._ttl / 20, self.time_left))
        self._end(loss)

    async def _renew(self, left: float) -> None:
        sent_at = now()
        fence = Condition.created_version(self._key, self._token)._fields if self._token else None
        response = await self._core.call("renew_lease", {"lease_id": self.id, "condition": fence},
                                         left, patience=min(PATIENCE_SECONDS, self._ttl / 4))
        if not response.succeeded:
            raise LeaseLost(_KEY_IS_GONE, "LOCK_LOST")
        if not self.lost:
            self._renewed_at = sent_at


class AsyncLock(AsyncLease):
    """A lock that has been acquired."""

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._token

    @property
    def fence(self) -> Condition:
        """Holds as long as this holder has the lock."""
        return Condition.created_version(self._key, self._token)

    @classmethod
    async def _acquire(cls, core: Core, key: bytes, value: bytes, ttl: Duration,
                       wait: Duration | None, timeout: Duration | None) -> Self:
        until = now() + wait_seconds("wait", wait)
        # An error is final here, so that a wrong address does not look like a long wait.
        lock = await cls._grant(core, key, ttl, timeout)
        try:
            while True:
                asked_at = now()
                try:
                    if lock.lost:
                        lock._abandon()
                        lock = await cls._grant(core, key, ttl, timeout)
                    await lock._ask(value, until, core.timeout(timeout))
                    return lock
                except FlotillaError as error:
                    if isinstance(error, LeaseLost):
                        lock._end(error)
                    may_pass = is_transient(error) or isinstance(error, (LockHeld, LeaseLost))
                    if not may_pass or now() >= until:
                        raise
                await core.sleep(min(asked_at + _CALL_INTERVAL_SECONDS, until) - now())
        except BaseException:
            # A request that is still queued would otherwise take the lock for nobody.
            lock._abandon()
            raise

    async def _ask(self, value: bytes, until: float, timeout: float) -> None:
        wait = min(max(0.0, until - now()), _WAIT_SECONDS_PER_CALL)
        response = await self._core.call(
            "lock", {"lease_id": self.id, "key": self._key, "value": value,
                     "wait_ms": round(1000 * wait)}, wait + timeout,
            patience=wait + PATIENCE_SECONDS)
        # The response may have waited while this process was paused.
        self._check_held()
        if not response.acquired:
            raise _why_not_acquired(self._key, response)
        self._token = response.fencing_token


def _why_not_acquired(key: bytes, response: Any) -> FlotillaError:
    if (holder := response.holder) is None:
        return LockHeld(f"someone else holds or awaits the lock {key!r}")
    if holder.is_leased:
        who = f"user {response.holder_user}" if response.holder_user else "someone else"
        return LockHeld(f"{who} holds the lock {key!r}, with token {holder.created_version} and "
                        f"value {holder.value!r}")
    if holder.expire_time_ms:
        return LockHeld(f"the ordinary key {key!r} is in the way until its TTL runs out")
    return FlotillaError(f"{key!r} is an ordinary key, which stays until it is deleted",
                         "NOT_A_LOCK")


class AsyncLeadership(AsyncLock):
    """An election that has been won. Release it to resign."""

    async def proclaim(self, value: Data, *, timeout: Duration | None = None) -> None:
        """Publishes a new value under the same token."""
        self._check_held()
        write = Op.set_value(self._key, value)
        if not await _multi_key.txn(self._core, [self.fence], [write], (), timeout):
            self._end(LeaseLost("the election's key was deleted or overwritten", "LOCK_LOST"))
            self._check_held()

"""The library's clock, durations and time limits."""

import asyncio
import contextlib
import datetime
import math
import sys
import time
from collections.abc import Iterator

from ._errors import InvalidRequest

# A number counts seconds.
Duration = float | datetime.timedelta


def now() -> float:
    """A lease also runs out while the machine is suspended, which time.monotonic leaves out."""
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


def seconds(name: str, duration: Duration, *, may_be_zero: bool = False) -> float:
    if isinstance(duration, datetime.timedelta):
        duration = duration.total_seconds()
    if isinstance(duration, bool) or not isinstance(duration, (int, float)):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {duration!r}")
    if not (0 < duration < 2**63 / 1000 or may_be_zero and duration == 0):
        raise InvalidRequest(f"{name} must be positive and finite, not {duration!r}")
    return duration


def wait_seconds(name: str, duration: Duration | None) -> float:
    return math.inf if duration is None else seconds(name, duration, may_be_zero=True)


def milliseconds(duration: float) -> int:
    """Never 0, which means "no TTL" or "the default timeout" to a node."""
    return max(1, round(1000 * duration))


def ttl_ms(ttl: Duration | None) -> int | None:
    return None if ttl is None else milliseconds(seconds("ttl", ttl))


@contextlib.contextmanager
def time_limit(duration: float) -> Iterator[None]:
    """Like asyncio.timeout, which before Python 3.11.3 fails in the cleanup of a cancelled task."""
    task = asyncio.current_task()
    assert task is not None
    cancellations, has_expired = task.cancelling(), False

    def expire(task: asyncio.Task[object]) -> None:
        nonlocal has_expired
        has_expired = task.cancel()

    timer = task.get_loop().call_later(duration, expire, task)
    try:
        yield
    except asyncio.CancelledError:
        if has_expired and task.uncancel() <= cancellations:
            raise TimeoutError from None
        raise
    finally:
        timer.cancel()


async def wait_at_most(duration: float, event: asyncio.Event) -> None:
    with contextlib.suppress(TimeoutError), time_limit(duration):
        await event.wait()

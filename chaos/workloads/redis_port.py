"""What callers do through the Redis port: keys that expire, and counters."""

from __future__ import annotations

from chaos.calls import Call, Reply
from chaos.workloads.collections import ExactlyOnce
from chaos.workloads.workload import OfKeys, Workload

# Most end while callers watch the key. The longest outlasts faults, and is shorter than any jump
# of a clock.
_TTLS_MS = (50, 200, 500, 500, 1000, 1000, 2000, 3000, 15_000, 50_000, 600_000)


class Expiry(OfKeys):
    """Keys get deadlines, get other ones, and lose them again."""

    name = "expiry"
    at_once = 3
    calls = 20
    rest_seconds = 5

    def next(self) -> Call:
        chance = self.random.random()
        if chance < 0.15:
            # Older keys have been through restarts, snapshots and splits.
            return self.call("read", self.random.choice(self._keys.all))
        key, ttl_ms = self.pick(), self.random.choice(_TTLS_MS)
        if chance < 0.3:
            return self.call("write-expiring", key, [self.mark(), ttl_ms])
        if chance < 0.37:
            return self.call("expire", key, ttl_ms)
        if chance < 0.4:
            return self.call("write", key, self.mark())
        return self.call("read", key)

    def last(self) -> list[Call]:
        return [self.call("read-settled", key, 1000 * self.rest_seconds) for key in self._keys.all]


class RedisCounter(ExactlyOnce):
    """Increments that callers send once, and that nodes repeat on their way to the leader.

    The fault that makes a node repeat one increment leaves others unknown, and these would explain
    the surplus. So most calls have a counter to themselves, whose outcomes are all known.
    """

    name = "redis-counter"
    calls = 100

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._uses: dict[str, int] = {}
        self._idle: list[str] = []

    def next(self) -> Call:
        if self.random.random() < 0.25:
            return super().next()
        key = self._idle.pop() if self._idle else f"{self.name}/alone{len(self._uses)}"
        self._uses[key] = self._uses.get(key, 0) + 1
        return self.call("increment", key, 1)

    def learn(self, call: Call, reply: Reply) -> None:
        if call.key in self._uses and reply.type != "info" and self._uses[call.key] < self.calls:
            self._idle.append(call.key)

    def last(self) -> list[Call]:
        return super().last() + [self.call("read", key) for key in self._uses]


OF_REDIS_PORT: tuple[type[Workload], ...] = (Expiry, RedisCounter)

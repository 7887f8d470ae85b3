"""Callers write keys all over the ring, and each also follows them with a watch of its own."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator, Sequence

from chaos.calls import Call, Reply, tag_of
from chaos.workloads.workload import Script, Workload

CATCH_UP_SECONDS_MAX = 30.0
# The keys of each prefix share a slot.
PREFIXES = [f"watch/{{w{number:02}}}/" for number in range(24)]
_NAMES = "abc"
_TTLS_MS = (5, 20, 50, 200, 500, 1000)


class Watch(Workload):
    """Puts, deletions, batches, transactions and expiries in enough slots to meet most shards."""

    name = "watch"
    rest_seconds = 5
    spans_slots = True

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._callers = itertools.count(1)
        self._expiring = PREFIXES[0] + _NAMES[0]

    def script(self, uses_library: bool) -> Script:
        return _WritingWatcher(self, f"watcher{next(self._callers)}")

    def next(self) -> Call:
        # Half of the calls go to a few slots, where they are close enough to change places.
        prefix, far = self.random.sample(self.random.choice((PREFIXES, PREFIXES[::8])), 2)
        key, other = (prefix + name for name in self.random.sample(_NAMES, 2))
        chance = self.random.random()
        if chance < 0.15:
            return self.call("read", key)
        if chance < 0.3:
            return self.call("delete", key)
        if chance < 0.45:
            self._expiring = key
            return self.call("write-expiring", key, [self.mark(), self.random.choice(_TTLS_MS)])
        if chance < 0.6:
            return self.call("batch", tag_of(prefix),
                             [["write", key, self.mark()], ["write", other, self.mark()]])
        if chance < 0.75:
            # It aims at a row that has expired, and that the reaper has yet to remove.
            expiring = self._expiring
            third = far + _NAMES[0] if expiring.startswith(prefix) else expiring
            steps = [["write", key, self.mark()], ["delete", other, None]]
            if self.spans_slots:
                steps.append(["write", third, self.mark()])
            return self.call("batch", tag_of(prefix), steps)
        return self.call("write", key, self.mark())

    def last(self) -> list[Call]:
        return [self.call("read", prefix + name) for prefix in PREFIXES for name in _NAMES]


class WatchWithinSlots(Watch):
    """Before cluster version 4, the events of a transaction across slots may have other versions
    than its response, so the checker could not match them."""

    spans_slots = False


class Watcher(Script):
    """A consumer that stores its cursor with the events that it has processed."""

    def __init__(self, workload: Watch, name: str) -> None:
        self._workload, self._name = workload, name
        self.events = 0
        self._awaited: set[str] = set()
        self._last_reply = Reply("ok")
        self.begin_anew(PREFIXES, initial_state=True)

    def begin_anew(self, prefixes: Sequence[str], initial_state: bool) -> None:
        self._prefixes, self._initial_state = prefixes, initial_state
        self.cursor: str | None = None
        self.hang_up()

    def hang_up(self) -> None:
        """The next poll opens a new stream at the cursor."""
        self._is_open = False

    def next(self) -> Call:
        return self._poll("watch")

    def learn(self, call: Call, reply: Reply) -> None:
        self._last_reply = reply
        if not call.f.startswith("watch"):
            return
        self._is_open = reply.type == "ok"
        if "COMPACTED" in (reply.error or ""):
            self.cursor = None
        for response in reply.value["responses"] if reply.type == "ok" else ():
            self.cursor = reply.value["cursor"] or None
            self.events += len(response["events"])
            self._awaited -= {value for _, _, value, _ in response["events"]}

    def finish(self) -> Iterator[Call]:
        """A slot's events are in order, so a last write to each slot shows that nothing is left."""
        give_up_at = time.monotonic() + CATCH_UP_SECONDS_MAX
        while self.cursor is None and time.monotonic() < give_up_at:
            yield self._poll_patiently()
        for prefix in self._prefixes:
            value = self._workload.mark()
            yield self._workload.call("write", prefix + "last", value)
            if self._last_reply.type == "ok":
                self._awaited.add(value)
        while self._awaited and time.monotonic() < give_up_at:
            yield self._poll_patiently()
        yield self._poll("watch-settled")

    def _poll_patiently(self) -> Call:
        if self._last_reply.type != "ok":
            time.sleep(0.1)
        return self._poll("watch")

    def _poll(self, f: str) -> Call:
        request = None if self._is_open else {
            "from": self._prefixes[0], "to": self._prefixes[-1] + "~", "cursor": self.cursor,
            "initial_state": self._initial_state, "progress_ms": 500}
        return self._workload.call(f, None,
                                   {"watcher": self._name, "open": request, "wait_ms": 100})


class _WritingWatcher(Watcher):
    """Now and then it resumes from its cursor, and rarely it begins anew with another range."""

    def next(self) -> Call:
        random = self._workload.random
        chance = random.random()
        if chance >= 0.35:
            return self._workload.next()
        if chance < 0.003:
            self.begin_anew(PREFIXES[random.randrange(8):random.randint(17, len(PREFIXES))],
                            initial_state=random.random() < 0.7)
        elif chance < 0.02 and self.cursor:
            self.hang_up()
        return super().next()

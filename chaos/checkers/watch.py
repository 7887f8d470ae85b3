"""Watchers get every change once, in order within its slot, and nothing else.

The changes of one slot have rising versions, because a split continues the shard's revision. Keys
are grouped by hash tag, which demands less than the promise if two tags share a slot.

A transaction across slots takes its versions before it commits. Other keys may expire in between,
so its events may follow an EXPIRE with a higher version. The versions of one key always rise.
"""

from __future__ import annotations

import bisect
import itertools
from collections.abc import Iterator, Sequence

from chaos.calls import tag_of
from chaos.checkers.changes import Changes, Known, change_seen_by
from chaos.checkers.feeds import EXPIRE, POLLS, PUT, Change, Delivery, Feed, read_feeds
from chaos.checkers.finding import Finding, found
from chaos.checkers.order import by_key, ended_as
from chaos.history import Operation

_MILLISECOND = 1_000_000
# The nodes' default. The workloads write far too little to reach the limit on the history's size.
RETENTION_MS = 3_600_000


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    feeds = read_feeds(operations)
    changes = Changes(operations, (each for feed in feeds for each in feed.listing + feed.events))
    for feed in feeds:
        yield from _Audit(feed, changes).findings()
    last_feeds = {feed.watcher: feed for feed in feeds}
    last_polls = {each.argument["watcher"]: each for each in operations if each.f in POLLS}
    for watcher, poll in last_polls.items():
        if poll.f != "watch-settled":
            yield found("watch", None, f"nobody waited for {watcher} to catch up in the end", poll,
                        verdict="unknown")
        elif watcher not in last_feeds or last_feeds[watcher].settled is None:
            yield found("watch", None, f"stuck: {watcher} had no working watch in a healthy "
                        f"cluster ({poll.error or 'it got no cursor'})", poll)


class _Audit:
    """Compares one feed with the known changes."""

    def __init__(self, feed: Feed, changes: Changes) -> None:
        self._feed, self._changes = feed, changes
        self._initial = feed.initial_state()
        # The events without the invented and the repeated ones, which have findings of their own.
        self._events: dict[Change, Delivery] = {}
        # By hash tag: the events with the lowest and the highest version.
        self._lowest: dict[str, Delivery] = {}
        self._highest: dict[str, Delivery] = {}
        self._highest_write: dict[str, Delivery] = {}

    def findings(self) -> Iterator[Finding]:
        yield from self._check_origins()
        yield from self._check_order()
        yield from self._check_versions()
        yield from self._check_commands()
        if self._feed.synced is not None:
            owed = [known for known in self._changes.known.values()
                    if self._feed.covers(known.change.key)]
            yield from self._check_gaps(owed, self._feed.synced)
            yield from self._check_keys()
            if self._feed.has_initial_state:
                yield from self._check_initial_state(owed, self._feed.synced)
        if self._feed.compacted is not None:
            yield from self._check_compaction(self._feed.compacted)

    def _check_origins(self) -> Iterator[Finding]:
        for delivery in self._feed.listing + self._feed.events:
            change = delivery.change
            if not self._feed.covers(change.key):
                yield self._found("invented", change, "is outside the watched range", delivery.poll)
            elif change not in self._changes.known:
                yield self._found("invented", change, "matches no write", delivery.poll)

    def _check_order(self) -> Iterator[Finding]:
        listed = {delivery.change: delivery for delivery in self._feed.listing}
        # By hash tag: of the writes so far, the one that was sent last.
        latest: dict[str, Operation] = {}
        for delivery in self._feed.events:
            change, tag = delivery.change, tag_of(delivery.change.key)
            if change not in self._changes.known or not self._feed.covers(change.key):
                continue
            if first := listed.get(change) or self._events.get(change):
                yield self._found("repeated", change, "arrived twice", first.poll, delivery.poll)
                continue
            self._events[change] = delivery
            cause, before = self._changes.cause(change), self._last_in_order_with(change)
            if before and before.change.version >= change.version:
                yield self._found("reordered", change, f"arrived after the {before.change}",
                                  before.poll, delivery.poll)
            elif cause and tag in latest and ended_as(cause) < latest[tag].invoked_as:
                yield self._found("reordered", change, "arrived after a write that was sent once "
                                  "it had been acknowledged", cause, latest[tag], delivery.poll)
            if not self._changes.may_span_slots(change):
                self._lowest[tag] = min(self._lowest.get(tag, delivery), delivery, key=_version)
            self._highest[tag] = max(self._highest.get(tag, delivery), delivery, key=_version)
            if change.type != EXPIRE:
                self._highest_write[tag] = max(self._highest_write.get(tag, delivery), delivery,
                                               key=_version)
            if cause and (tag not in latest or latest[tag].invoked_as < cause.invoked_as):
                latest[tag] = cause

    def _last_in_order_with(self, change: Change) -> Delivery | None:
        """Of the events that are ordered with the change by version, the one with the highest."""
        highest = self._highest_write if self._changes.may_span_slots(change) else self._highest
        return highest.get(tag_of(change.key))

    def _check_versions(self) -> Iterator[Finding]:
        last: dict[str, Delivery] = {}
        for delivery in (*self._feed.listing, *self._events.values()):
            change, before = delivery.change, last.get(delivery.change.key)
            if before and before.change != change and _version(before) >= change.version:
                yield self._found("version", change, f"followed the {before.change}", before.poll,
                                  delivery.poll)
            last[change.key] = delivery

    def _check_commands(self) -> Iterator[Finding]:
        """A write over an expired key records the EXPIRE first, even in the middle of a batch."""
        places: dict[tuple[int, str], tuple[int, Delivery]] = {}
        written = (each for each in self._events.values() if each.change.type != EXPIRE)
        for place, delivery in enumerate(written):
            if cause := self._changes.cause(delivery.change):
                part = cause.invoked_as, tag_of(delivery.change.key)
                last_place, last = places.get(part, (place - 1, delivery))
                if last_place != place - 1 or last.response != delivery.response:
                    yield self._found("torn", delivery.change, "arrived apart from the rest of its "
                                      "batch", cause, last.poll, delivery.poll)
                places[part] = place, delivery

    def _check_gaps(self, owed: Sequence[Known], synced: Operation) -> Iterator[Finding]:
        polls, settled = self._feed.polls, self._feed.settled
        complete_until = list(itertools.accumulate(map(_complete_until, polls), max))
        for known in owed:
            change, tag = known.change, tag_of(known.change.key)
            if not (known.cause and ended_as(synced) < known.cause.invoked_as
                    or tag in self._lowest and _version(self._lowest[tag]) <= change.version):
                continue  # It may have happened before the watch began.
            delivery = self._events.get(change)
            place = bisect.bisect_right(complete_until, known.proof.end or 0)
            highest = self._last_in_order_with(change)
            if not delivery and highest and change.version < _version(highest):
                later = next(each for each in self._events.values()
                             if tag_of(each.change.key) == tag and _version(each) > change.version)
                yield self._found("missed", change, f"never arrived, but the {later.change} did",
                                  known.proof, later.poll)
            elif not delivery and settled and ended_as(known.proof) < settled.invoked_as:
                yield self._found("missed", change, "had not arrived in the end", known.proof,
                                  settled)
            elif place < len(polls) and not (
                    delivery and delivery.poll.invoked_as <= polls[place].invoked_as):
                yield self._found("lag", change, "was older than the reported lag, and had not "
                                  "arrived", known.proof, polls[place])

    def _check_keys(self) -> Iterator[Finding]:
        """Follows each key from event to event, and compares that with what readers saw."""
        misses = by_key(read for read in self._changes.reads if read.value is None)
        state = dict(self._initial)
        for change, delivery in self._events.items():
            before = state.get(change.key)
            state[change.key] = delivery
            if before and before.change.type == PUT:
                cause = self._changes.cause(change)
                if change.type == EXPIRE and not self._changes.has_ttl(before.change):
                    yield self._found("invented", change, "follows a PUT without a TTL",
                                      before.poll, delivery.poll)
                elif change.type == PUT and cause:
                    yield from self._check_stayed(before, cause, misses.get(change.key, ()))
            elif change.type != PUT and (before or self._feed.has_initial_state):
                yield self._found("absent", change, "removed a key that the watcher did not have",
                                  delivery.poll)
        if settled := self._feed.settled:
            for key, last in state.items():
                if last.change.type == PUT:
                    yield from self._check_stayed(last, settled, misses.get(key, ()))

    def _check_stayed(self, put: Delivery, until: Operation, misses: Sequence[Operation]
                      ) -> Iterator[Finding]:
        """The watcher believes that the key existed from `put` until `until` was sent."""
        known = self._changes.known.get(put.change)
        since = known.proof if known else put.poll
        first = bisect.bisect_right(misses, ended_as(since), key=lambda read: read.invoked_as)
        for miss in itertools.takewhile(lambda read: read.invoked_as < until.invoked_as,
                                        misses[first:]):
            if ended_as(miss) < until.invoked_as:
                yield self._found("missed", put.change, "was gone for a reader, and no event said "
                                  "so", since, miss, until)
                return

    def _check_initial_state(self, owed: Sequence[Known], synced: Operation) -> Iterator[Finding]:
        """It must be the state just before each slot's first event, and lead to what is read."""
        newest: dict[str, Known] = {}
        for known in sorted(owed, key=lambda known: known.change.version):
            first = self._lowest.get(tag_of(known.change.key))
            if not first or known.change in self._events or known.change.version >= _version(first):
                continue
            may_follow = first.change.type == EXPIRE and self._changes.may_span_slots(known.change)
            if not may_follow or self._is_listed(known.change):
                newest[known.change.key] = known
        wrong = {known.change: known.proof for known in newest.values()
                 if not self._is_listed(known.change)}
        if settled := self._feed.settled:
            listed = {delivery.change for delivery in self._initial.values()}
            for read in self._changes.reads:
                change = change_seen_by(read)
                if (read.value is not None and self._feed.covers(change.key)
                        and ended_as(synced) < read.invoked_as
                        and ended_as(read) < settled.invoked_as
                        and change not in listed and change not in self._events):
                    wrong.setdefault(change, read)
        for change, proof in wrong.items():
            yield self._found("state", change, "is neither in the initial state nor an event",
                              proof, synced)

    def _is_listed(self, change: Change) -> bool:
        listed = self._initial.get(change.key)
        if listed is not None:
            return _version(listed) >= change.version or (
                PUT not in (listed.change.type, change.type))
        return change.type != PUT or self._changes.may_vanish_unseen(change)

    def _check_compaction(self, poll: Operation) -> Iterator[Finding]:
        """In each slot, the cursor is at least as recent as the last write that has arrived."""
        start = (self._feed.synced or poll).begin
        reached = {tag_of(change.key): start for change in self._changes.known
                   if self._feed.covers(change.key)}
        for change in self._events:
            if cause := self._changes.cause(change):
                reached[tag_of(change.key)] = max(start, cause.begin)
        age_ms = ((poll.end or poll.begin) - min(reached.values(), default=start)) / _MILLISECOND
        if age_ms < RETENTION_MS:
            yield found("watch", None, f"compacted: {self._feed.watcher} lost a cursor that was at "
                        f"most {age_ms / 1000:.1f} s old", poll)

    def _found(self, kind: str, change: Change, what: str, *proofs: Operation) -> Finding:
        return found("watch", change.key, f"{kind}: for {self._feed.watcher}, the {change} {what}",
                     *proofs)


def _version(delivery: Delivery) -> int:
    return delivery.change.version


def _complete_until(poll: Operation) -> int:
    """The time until which this poll says that all changes have been reported, or -1."""
    if poll.value.get("lag_ms") is not None:
        return poll.begin - int(poll.value["lag_ms"] + 1) * _MILLISECOND
    return -1

"""What each watcher received, from the start of its watch and across all its resumptions."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterable, Iterator
from typing import Any

from chaos.history import Operation

POLLS = ("watch", "watch-settled")
PUT, DELETE, EXPIRE = "PUT", "DELETE", "EXPIRE"


@dataclasses.dataclass(frozen=True)
class Change:
    type: str
    key: str
    value: str | None
    version: int

    def __str__(self) -> str:
        return f"{self.type} of {self.key} at version {self.version}"


@dataclasses.dataclass(frozen=True)
class Delivery:
    change: Change
    poll: Operation
    response: int  # equal for the events of one response


@dataclasses.dataclass
class Feed:
    """One watch. It ends when its watcher starts again without a cursor, or gets a `reset`."""

    watcher: str
    start_key: str
    end_key: str
    has_initial_state: bool
    # The poll that brought the first cursor. The promises hold from then on.
    synced: Operation | None = None
    listing: list[Delivery] = dataclasses.field(default_factory=list)
    events: list[Delivery] = dataclasses.field(default_factory=list)
    # The successful polls, from `synced` on.
    polls: list[Operation] = dataclasses.field(default_factory=list)
    # The poll that made the watcher give up its cursor.
    compacted: Operation | None = None

    def covers(self, key: str) -> bool:
        return self.start_key <= key and (not self.end_key or key < self.end_key)

    def initial_state(self) -> dict[str, Delivery]:
        """The last event of each key in the listing, which may be a deletion."""
        return {delivery.change.key: delivery for delivery in self.listing}

    @property
    def settled(self) -> Operation | None:
        return next((poll for poll in self.polls if poll.f == "watch-settled"), None)


def read_feeds(operations: Iterable[Operation]) -> list[Feed]:
    feeds: list[Feed] = []
    current: dict[str, Feed] = {}
    numbers = itertools.count()

    def begin(feed: Feed) -> None:
        feeds.append(feed)
        current[feed.watcher] = feed

    for poll in (operation for operation in operations if operation.f in POLLS):
        watcher, asked = poll.argument["watcher"], poll.argument.get("open")
        if asked and not asked.get("cursor"):
            begin(Feed(watcher, asked["from"], asked["to"], bool(asked.get("initial_state"))))
        if watcher not in current:
            continue
        if "COMPACTED" in (poll.error or ""):
            current[watcher].compacted = poll
        for response in poll.value["responses"] if poll.happened else ():
            feed = current[watcher]
            if response.get("reset") and (feed.synced or feed.listing):
                feed.compacted = poll if feed.synced else None
                begin(Feed(watcher, feed.start_key, feed.end_key, True))
            _add(current[watcher], poll, response, numbers)
        if poll.happened and current[watcher].synced:
            current[watcher].polls.append(poll)
    return feeds


def _add(feed: Feed, poll: Operation, response: dict[str, Any], numbers: Iterator[int]) -> None:
    number = next(numbers)
    is_listing = feed.has_initial_state and feed.synced is None
    (feed.listing if is_listing else feed.events).extend(
        Delivery(Change(*event), poll, number) for event in response["events"])
    if feed.synced is None and response.get("synced"):
        feed.synced = poll

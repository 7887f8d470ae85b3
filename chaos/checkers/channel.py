"""A subscription gets the messages of each publisher at most once, in order and without gaps."""

from __future__ import annotations

import collections
import itertools
from collections.abc import Iterator, Sequence

from chaos.checkers.finding import Finding, found
from chaos.history import Operation


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    published = {each.argument: each for each in operations
                 if each.f == "publish" and each.may_have_happened}
    # The value of an acknowledged publish names its connection.
    counters: dict[int, Iterator[int]] = collections.defaultdict(itertools.count)
    places = {text: next(counters[each.value]) for text, each in published.items() if each.happened}
    seen: set[tuple[int, str]] = set()
    latest: dict[tuple[int, int], str] = {}  # by subscription and publisher
    for call in (each for each in operations if each.f == "receive" and each.happened):
        subscription = call.value["subscription"]
        for text in call.value["messages"]:
            publish, reason = published.get(text), ""
            if publish is None:
                reason = f"unexpected: no publish explains {text}"
            elif (subscription, text) in seen:
                reason = f"doubled: {text} arrived twice"
            elif publish.happened:
                before = latest.get((subscription, publish.value))
                if before is not None and places[text] != places[before] + 1:
                    kind = "lost" if places[text] > places[before] else "out of order"
                    reason = f"{kind}: its publisher's next message after {before} is not {text}"
                latest[subscription, publish.value] = text
            seen.add((subscription, text))
            if reason:
                yield found("channel", call.key, reason, call, publish)
    if operations and not seen:
        yield found("channel", None, "no message arrived", operations[0], verdict="void")

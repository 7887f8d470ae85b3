"""The checkers of queues and channels."""

import json

import pytest
from notation import history

from chaos import checkers

START = """
    A enqueue q ["a"] | ok
    A enqueue q ["b", "c"] | ok
    B dequeue q 1 | ok "a"
"""


def kinds(workload: str, text: str) -> set[str]:
    return {each.reason.partition(":")[0] if each.verdict == "invalid" else each.verdict
            for each in checkers.check(workload, history(text))}


@pytest.mark.parametrize("more, moved, waiting, expected", [
    ("", "a", "bc", ""),
    ("", "a", "", "lost"),
    ("", "", "abc", "lost"),
    ("", "a", "bcbc", "doubled"),
    ("", "a", "cb", "out of order"),
    ("", "ab", "c", "undelivered"),
    ("B dequeue q 1 | info", "ab", "c", ""),
    ("B dequeue q 1 | info", "abc", "", "undelivered"),
    ("B dequeue q 1 | fail", "ab", "c", "undelivered"),
    ('B dequeue q 1 | ok "a"', "a", "bc", "doubled"),
    ('B dequeue q 1 | ok "c"; C dequeue q 1 | ok "b"', "abc", "", "out of order"),
    ('B dequeue q 1 |; C dequeue q 1 | ok "b"; B | ok "c"', "abc", "", ""),
    ('A enqueue q ["d"] | ok', "a", "dbc", "out of order"),
    ('A enqueue q ["d"] | fail', "a", "bcd", "unexpected"),
    ('A enqueue q ["d"] | info', "a", "bc", ""),
    ('A enqueue q ["d"] | info; C enqueue q ["e"] | ok', "a", "bced", ""),
    ('A enqueue q ["d", "e"] | info', "a", "bcd", "lost"),
    ("B dequeue q 1 | ok", "a", "bc", "missed"),
    ('B dequeue q 1 | ok "b"; B dequeue q 1 | ok; B dequeue q 1 | ok "c"', "abc", "", "missed"),
    ('B dequeue q 1 | ok "b"; C dequeue q 1 | info; B dequeue q 1 | ok', "abc", "", ""),
])
def test_a_queue(more: str, moved: str, waiting: str, expected: str) -> None:
    lines = [START, *more.split(";"), f"Z read-queue q | ok {json.dumps([[*moved], [*waiting]])}"]
    assert kinds("queue", "\n".join(lines)) == {expected} - {""}


def test_a_queue_must_be_used_and_read() -> None:
    assert kinds("queue", START) == {"unknown"}
    assert kinds("queue", "B dequeue q 1 | ok\nZ read-queue q | ok [[], []]") == {"void"}


@pytest.mark.parametrize("received, expected", [
    (["axbc"], ""), (["xab", "bcu"], ""), (["a", "c"], ""), (["ac"], "lost"), (["abb"], "doubled"),
    (["ba"], "out of order"), (["f"], "unexpected"), ([""], "void")])
def test_a_channel(received: list[str], expected: str) -> None:
    lines = [f"A publish c {text} | ok 1" for text in "abc"]
    lines += ["B publish c x | ok 2", "B publish c f | fail", "B publish c u | info"]
    lines += ["C receive c | ok " + json.dumps({"subscription": number, "messages": [*texts]})
              for number, texts in enumerate(received)]
    assert kinds("channel", "\n".join(lines)) == {expected} - {""}

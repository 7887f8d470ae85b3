"""The locks and records of transactions that a healthy cluster still has once its clients stop."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Mapping

from chaos.clusters import processes

GAUGES = ("flotilla_txn_locks", "flotilla_txn_records")
# A participant asks for the outcome after two seconds.
SECONDS_MAX = 30


def count(pages: Mapping[str, str]) -> dict[str, int]:
    """Returns the gauges above zero, from each node's metrics. A node without an answer counts as
    one, and so does a gauge that no node has: silence proves nothing."""
    left = {f"{node} has no metrics": 1 for node, page in pages.items() if not page}
    for gauge in GAUGES:
        samples = {f"{node} has {name}": int(float(value)) for node, page in pages.items()
                   for name, value in re.findall(rf"^({gauge}\{{.*\}}) (\S+)$", page, re.MULTILINE)}
        left |= samples or {f"no node has {gauge}": 1}
    return {name: number for name, number in left.items() if number}


def wait_for_none(metrics: Callable[[], Mapping[str, str]]) -> dict[str, int]:
    """Returns what is still there after SECONDS_MAX, as `count` does."""
    with contextlib.suppress(TimeoutError):
        processes.wait_until(lambda: not count(metrics()), "locks go", SECONDS_MAX, pause=0.2)
        return {}
    return count(metrics())

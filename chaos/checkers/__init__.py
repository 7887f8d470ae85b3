"""Verdicts on what the clients of a run were told, by counting, sorting and comparing sets.

They judge what docs/guarantees.md promises, and search for no order of events that would explain a
history: that is the linearizability checker's part, with which they share nothing. So either one
can find the other one wrong.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence

from chaos.checkers import (append, bank, channel, counter, exactly_once, expiry, lock, members,
                            monotonic, phantom, queues, scan, txn_append, txn_bank, values,
                            versions, watch)
from chaos.checkers.finding import Finding
from chaos.history import Operation

Checker = Callable[[Sequence[Operation]], Iterator[Finding]]

# Of each checker; a store that is wrong throughout needs no longer list.
FINDINGS_MAX = 100

_BY_VERSION: tuple[Checker, ...] = (versions.check, monotonic.check)
CHECKERS: Mapping[str, tuple[Checker, ...]] = {
    "register": (*_BY_VERSION, values.check),
    "recreate": (*_BY_VERSION, values.check),
    "monotonic": (*_BY_VERSION, values.check),
    "stale": (*_BY_VERSION, values.check),
    "counter": (*_BY_VERSION, counter.check),
    "exactly-once": (*_BY_VERSION, counter.check, exactly_once.check),
    "set": (*_BY_VERSION, members.check),
    "append": (*_BY_VERSION, append.check),
    "scan": (*_BY_VERSION, values.check, scan.check),
    "bank": (bank.check,),
    "expiry": (expiry.check,),
    "redis-counter": (counter.check, exactly_once.check),
    "watch": (watch.check,),
    "lock": (lock.check, lock.check_coverage),
    "txn-append": (txn_append.check,),
    "txn-bank": (txn_bank.check,),
    "phantom": (phantom.check,),
    "redis-append": (txn_append.check,),
    "redis-bank": (txn_bank.check,),
    "redis-hot-key": (counter.check, exactly_once.check),
    "queue": (queues.check,),
    "channel": (channel.check,),
}


def check(workload: str, operations: Sequence[Operation]) -> list[Finding]:
    """All that is wrong with the operations of one workload, in the order of their invocations."""
    if workload not in CHECKERS:
        begin = min((operation.begin for operation in operations), default=0)
        return [Finding(workload, "", "unknown", None, "no checker knows this workload", (),
                        begin, begin)]
    return sorted((finding for checker in CHECKERS[workload]
                   for finding in itertools.islice(checker(operations), FINDINGS_MAX)),
                  key=lambda finding: (finding.begin, finding.end))

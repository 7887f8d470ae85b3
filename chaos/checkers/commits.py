"""Whether transactions across slots committed: reads and refusals alone would prove nothing."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from chaos.calls import slot_of
from chaos.checkers.finding import Finding
from chaos.checkers.phantom import has_inserted
from chaos.checkers.traffic import Period
from chaos.checkers.txn_bank import is_transfer
from chaos.history import Operation

# In each period of a run.
COMMITS_MIN = 3


def check(workload: str, operations: Sequence[Operation], periods: Sequence[Period]
          ) -> Iterator[Finding]:
    ends = [each.end for each in operations if each.end is not None and is_commit(each)]
    for period in periods:
        number = sum(period.begin <= end < period.end for end in ends)
        if number < COMMITS_MIN:
            yield Finding(workload, "commits", "void", None, f"{number} transactions across slots "
                          f"committed {period.name}, and {COMMITS_MIN} are needed", (),
                          period.begin, period.end)


def is_commit(operation: Operation) -> bool:
    if operation.happened and operation.f.endswith("-lists"):
        steps = operation.argument  # `key#field` is a field of a hash
        return (any(f == "append" for f, _, _ in steps)
                and len({slot_of(key.partition("#")[0]) for _, key, _ in steps}) > 1)
    return has_inserted(operation) or operation.happened and is_transfer(operation)

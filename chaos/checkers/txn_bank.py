"""Transfers between accounts of all shards: every snapshot has the same total.

Each transfer also increments a receipt of its own. A snapshot with the receipts, called an audit,
therefore shows exactly which transfers took effect, and how often.
"""

from __future__ import annotations

import collections
from collections.abc import Iterator, Mapping, Sequence

from chaos.checkers.bounds import Step, breaches
from chaos.checkers.finding import Finding, found
from chaos.checkers.order import ended_as
from chaos.history import Operation

Rows = Mapping[str, str | None]


def is_transfer(operation: Operation) -> bool:
    return operation.f.endswith("-transfer")


def is_snapshot(operation: Operation) -> bool:
    return operation.f.startswith("snapshot-") and operation.happened


def check(operations: Sequence[Operation]) -> Iterator[Finding]:
    opening = next((each for each in operations if each.f == "open-accounts" and each.happened),
                   None)
    if opening is None:
        yield found("txn-bank", None, "the accounts were never opened", *operations[:1],
                    verdict="unknown")
        return
    transfers = list(filter(is_transfer, operations))
    snapshots = [each for each in operations
                 if is_snapshot(each) and each.invoked_as > ended_as(opening)]
    for snapshot in snapshots:
        if problem := wrong_total(opening.argument, snapshot.value):
            yield found("txn-bank", None, f"total: {problem}", snapshot)
    audit = next((each for each in reversed(snapshots) if _is_audit(each, transfers)), None)
    if audit is None:
        yield found("txn-bank", None, "nobody read the receipts after the last transfer",
                    operations[-1], verdict="unknown")
        return
    yield from _check_receipts(transfers, audit)
    for problem in wrong_balances(opening.argument, transfers, audit.value):
        yield found("txn-bank", None, f"torn: {problem}", audit)
    applied = [each for each in transfers if each.happened or _times(each, audit.value)]
    yield from _check_time(opening.argument, applied, snapshots)


def wrong_total(first: Mapping[str, int], rows: Rows) -> str | None:
    """Says what is wrong with the accounts of one moment."""
    if missing := [account for account in first if not str(rows.get(account)).isdecimal()]:
        return f"accounts are missing or overdrawn: {', '.join(missing[:5])}"
    total = sum(int(str(rows[account])) for account in first)
    if total != sum(first.values()):
        return f"the accounts have {total} together, and began with {sum(first.values())}"
    return None


def wrong_balances(first: Mapping[str, int], transfers: Sequence[Operation], rows: Rows
                   ) -> Iterator[str]:
    """Compares the accounts of one moment with its receipts."""
    expected = dict(first)
    for transfer in transfers:
        source, target, amount, _ = transfer.argument
        expected[source] -= amount * _times(transfer, rows)
        expected[target] += amount * _times(transfer, rows)
    for account, balance in expected.items():
        if rows.get(account) != str(balance):
            yield f"{account} has {rows.get(account)}, but the receipts make it {balance}"


def _times(transfer: Operation, rows: Rows) -> int:
    return int(rows.get(transfer.argument[3]) or 0)


def _is_audit(snapshot: Operation, transfers: Sequence[Operation]) -> bool:
    return snapshot.f == "snapshot-scan" and all(
        (each.completed_as or each.invoked_as) < snapshot.invoked_as
        and snapshot.argument["from"] <= each.argument[3] < snapshot.argument["to"]
        for each in reversed(transfers))


def _check_receipts(transfers: Sequence[Operation], audit: Operation) -> Iterator[Finding]:
    for transfer in transfers:
        times, receipt = _times(transfer, audit.value), transfer.argument[3]
        if times == 0 and transfer.happened:
            reason = "lost: an acknowledged transfer has no receipt"
        elif times > 1:
            reason = f"repeated: a transfer took effect {times} times"
        elif times == 1 and not transfer.may_have_happened:
            reason = f"aborted: a transfer took effect, though it had failed ({transfer.error})"
        else:
            continue
        yield found("txn-bank", receipt, reason, transfer, audit)


def _check_time(first: Mapping[str, int], transfers: Sequence[Operation],
                snapshots: Sequence[Operation]) -> Iterator[Finding]:
    """A snapshot with the right total may still be of a moment outside its call."""
    changes: dict[str, list[Step]] = collections.defaultdict(list)
    for transfer in transfers:
        source, target, amount, _ = transfer.argument
        changes[source].append(Step(transfer, -amount))
        changes[target].append(Step(transfer, amount))
    whole = [each for each in snapshots if not wrong_total(first, each.value)]
    for account, balance in first.items():
        reads = [Step(each, result=int(each.value[account]) - balance) for each in whole]
        for breach in breaches(changes[account] + reads):
            yield found("txn-bank", account, f"stale: a snapshot shows "
                        f"{breach.step.operation.value[account]}, but the transfers make it at "
                        f"{'least' if breach.is_least else 'most'} {balance + breach.bound}",
                        *breach.proofs, breach.step.operation)

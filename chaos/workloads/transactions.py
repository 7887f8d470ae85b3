"""Transactions across shards and snapshot reads: lists, a bank, and ranges with a limit."""

from __future__ import annotations

import dataclasses
import itertools
from typing import Any

from chaos.calls import SLOTS, Call, Reply, slot_of
from chaos.workloads.workload import Keys, Script, Workload


def range_of(prefix: str) -> dict[str, Any]:
    """The keys below `prefix` and a slash."""
    return {"from": f"{prefix}/", "to": f"{prefix}0"}


class _OfTransactions(Workload):
    """All keys are below the workload's name, and one snapshot reads them in the end."""

    in_step = True

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._numbers = itertools.count(1)

    def script(self, uses_library: bool) -> Script:
        return _WithTransact(self) if uses_library else self

    def last(self) -> list[Call]:
        return [self._scan(self.name)]

    def _scan(self, prefix: str) -> Call:
        return self.call("snapshot-scan", None, range_of(prefix))


class _WithTransact(Script):
    """Lets the library's Transact do what other callers do with reads and a conditional Txn."""

    def __init__(self, workload: Workload) -> None:
        self._workload = workload

    def next(self) -> Call:
        call = self._workload.next()
        if call.f == "txn-transfer" and self._workload.random.random() < 0.3:
            return call
        return dataclasses.replace(call, f=call.f.replace("txn-", "transact-"))

    def learn(self, call: Call, reply: Reply) -> None:
        self._workload.learn(call, reply)


class TxnAppend(_OfTransactions):
    """A few lists at a time, which are replaced before they get long."""

    name = "txn-append"
    # Two share a slot, so some batches take the path of a single slot beside the others.
    _LISTS = ("{}/a", "{}/b", "{}/c", "{}/d", "{0}/{{{0}}}e", "{0}/{{{0}}}f")
    _WEIGHTS = {"batch-lists": 35, "txn-lists": 25, "append": 10, "read-list": 15,
                "snapshot-get": 10, "snapshot-scan": 5}

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._groups = Keys(f"{self.name}/", at_once=1, calls=80)

    def next(self) -> Call:
        group = self._groups.pick(self.random)
        keys = [pattern.format(group) for pattern in self._LISTS]
        f, = self.random.choices(list(self._WEIGHTS), list(self._WEIGHTS.values()))
        if f == "snapshot-scan":
            return self._scan(group)
        if f == "snapshot-get":
            return self.call(f, None, self.random.sample(keys, 4))
        if f.endswith("-lists"):
            return self.call(f, None, [
                ["append", key, self._element()] if self.random.random() < 0.6
                else ["read", key, None]
                for key in self.random.choices(keys, k=self.random.randint(2, 5))])
        return self.call(f, self.random.choice(keys), self._element() if f == "append" else None)

    def _element(self) -> str:
        return f"e{next(self._numbers)}"


class TxnBank(_OfTransactions):
    """One account in each of 32 equal parts of the ring, so every shard has some."""

    name = "txn-bank"
    _ACCOUNTS = 32
    _BALANCE = 1000

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        by_part: dict[int, str] = {}
        keys = (f"{self.name}/account/{number}" for number in itertools.count())
        while len(by_part) < self._ACCOUNTS:
            key = next(keys)
            by_part.setdefault(slot_of(key) * self._ACCOUNTS // SLOTS, key)
        self.balances = {key: self._BALANCE for _, key in sorted(by_part.items())}

    def first(self) -> list[Call]:
        return [self.call("open-accounts", None, self.balances)]

    def next(self) -> Call:
        accounts = list(self.balances)
        chance = self.random.random()
        if chance < 0.1:
            return self._scan(f"{self.name}/account")
        if chance < 0.25:
            return self.call("snapshot-get", None, accounts)
        # Half of the transfers are between four accounts, so that they conflict.
        source, target = self.random.sample(accounts[::self.random.choice((1, 8))], 2)
        return self.call("txn-transfer", None, [source, target, self.random.randint(1, 20),
                                                f"{self.name}/receipt/{next(self._numbers)}"])


class Phantom(_OfTransactions):
    """Inserts if a range has fewer rows than a limit. Each range gets more attempts than that."""

    name = "phantom"
    _LIMIT = 3

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._groups = Keys(f"{self.name}/", at_once=1, calls=9)

    def next(self) -> Call:
        group = self._groups.pick(self.random)
        if self.random.random() < 0.1:
            return self._scan(group)
        return self.call("txn-insert", f"{group}/{next(self._numbers)}",
                         range_of(group) | {"limit": self._LIMIT})


OF_TRANSACTIONS: tuple[type[Workload], ...] = (TxnAppend, TxnBank, Phantom)

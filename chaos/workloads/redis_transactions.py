"""Scripts, MULTI and WATCH, on keys that plain commands and native transactions also change.

`key#field` names a field of a hash.
"""

from __future__ import annotations

import dataclasses

from chaos.calls import Call
from chaos.workloads.collections import ExactlyOnce
from chaos.workloads.transactions import TxnAppend, TxnBank
from chaos.workloads.workload import Workload


class RedisAppend(TxnAppend):
    """Lists in strings and in fields. Two share a hash, and a third shares its slot."""

    name = "redis-append"
    _LISTS = ("{}/a", "{}/b", "{}/c#x", "{0}/{{{0}}}d", "{0}/{{{0}}}e#x", "{0}/{{{0}}}e#y")
    _WEIGHTS = {"script-lists": 25, "multi-lists": 25, "watch-lists": 20, "append": 10,
                "read-list": 10, "snapshot-get": 10}

    def last(self) -> list[Call]:
        """A native scan would not show the fields."""
        return [self.call("snapshot-get", None, [pattern.format(group) for pattern in self._LISTS])
                for group in self._groups.all]


class RedisBank(TxnBank):
    """The accounts are strings, so the library can transfer between them and audit them too."""

    name = "redis-bank"

    def next(self) -> Call:
        call = super().next()
        way, = self.random.choices(("script-", "watch-", "transact-"), (2, 2, 1))
        return dataclasses.replace(call, f=call.f.replace("txn-", way))


class RedisHotKey(ExactlyOnce):
    """All callers increment one counter, as those of a rate limiter do."""

    name = "redis-hot-key"
    in_step = True
    at_once = 1
    calls = 100

    def pick(self) -> str:
        return self._place(super().pick())

    def last(self) -> list[Call]:
        return [self.call("read", self._place(key)) for key in self._keys.all]

    @staticmethod
    def _place(key: str) -> str:
        """Every second counter is a field."""
        return f"{key}#hits" if int(key[-1]) % 2 else key


OF_REDIS_TRANSACTIONS: tuple[type[Workload], ...] = (RedisAppend, RedisBank, RedisHotKey)

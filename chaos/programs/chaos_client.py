"""chaos_client.cc for the Python library, with the calls that `make clients-test` makes.

It runs outside the checkout, and so imports nothing but the installed library.
"""

import argparse
import concurrent.futures
import contextlib
import json
import sys
import threading
import traceback
from typing import Any

import flotilla
from flotilla import Condition, Entry, Op, Tx

Answer = dict[str, Any]
LIST_END = ","
# Under a steady load, batches never stop arriving.
BATCHES_PER_POLL_MAX = 256


def ok(value: Any = None, version: int = 0) -> Answer:
    return {"type": "ok", "value": value, "version": version or None}


def failure(error: str, version: int = 0) -> Answer:
    return {"type": "fail", "error": error, "version": version or None}


def value_of(entry: Entry | None) -> str | None:
    return entry.value.decode() if entry else None


def version_of(entry: Entry | None) -> int:
    return entry.version if entry else 0


def elements_of(entry: Entry | None) -> list[str]:
    return (value_of(entry) or "").split(LIST_END)[:-1]


def balances_after(accounts: list[Entry | None], amount: int) -> list[str]:
    """Empty if the first account has too little."""
    source, target = (int(value_of(entry) or 0) for entry in accounts)
    return [str(source - amount), str(target + amount)] if source >= amount else []


class Calls:
    """Each public method is an operation of the suite, and takes the call's key and value."""

    def __init__(self, client: flotilla.Client, timeout: float) -> None:
        self._client, self._timeout = client, timeout
        self._locks: dict[str, flotilla.Lock] = {}
        self._watches: dict[str, flotilla.Watch[flotilla.WatchBatch]] = {}

    def read(self, key: str, _: Any) -> Answer:
        entry = self._client.get(key)
        return ok(value_of(entry), version_of(entry))

    def read_list(self, key: str, _: Any) -> Answer:
        entry = self._client.get(key)
        return ok(elements_of(entry), version_of(entry))

    def read_all(self, tag: str, _: Any) -> Answer:
        prefix = f"{{{tag}}}/"
        return ok([entry.key.decode().removeprefix(prefix) for entry in self._client.scan(prefix)])

    def scan(self, _: str, value: Any) -> Answer:
        return ok([[entry.key.decode(), value_of(entry)] for entry in self._client.scan(
            start=value["from"], end=value["to"], limit=value["limit"], page_size=64)])

    def write(self, key: str, value: Any) -> Answer:
        return ok(value, self._client.put(key, value))

    def write_expiring(self, key: str, value: Any) -> Answer:
        return ok(value, self._client.put(key, value[0], ttl=value[1] / 1000))

    def delete(self, key: str, _: Any) -> Answer:
        # The checkers need the deletion's version, which only a batch returns.
        return ok(None, self._client.batch([Op.delete(key)])[0].version)

    def cas(self, key: str, value: Any) -> Answer:
        old, new = value
        swap = self._client.compare_and_swap(
            Condition.absent(key) if old is None else Condition.value(key, "==", old), new)
        return ok(value, swap.version) if swap else failure("MISMATCH", swap.version)

    def increment(self, key: str, value: Any) -> Answer:
        return ok(self._client.increment(key, value))

    def append(self, key: str, value: Any) -> Answer:
        return ok(value, self._client.append(key, value + LIST_END))

    def batch(self, _: str, value: Any) -> Answer:
        results = self._client.batch(Op.delete(key) if f == "delete" else Op.put(key, written)
                                     for f, key, written in value)
        return ok(value) | {"versions": [result.version or None for result in results]}

    def batch_lists(self, _: str, steps: Any) -> Answer:
        results = self._client.batch(Op.get(key) if f == "read" else Op.append(key, item + LIST_END)
                                     for f, key, item in steps)
        return ok([[f, key, elements_of(result.entry) if f == "read" else item]
                   for (f, key, item), result in zip(steps, results)])

    def transact_lists(self, _: str, steps: Any) -> Answer:
        def attempt(tx: Tx) -> Answer:
            for step in steps:
                if step[0] == "read":
                    step[2] = elements_of(tx.get(step[1]))
                else:
                    tx.append(step[1], step[2] + LIST_END)
            return ok(steps)
        return self._client.transact(attempt, timeout=self._timeout)

    def open_accounts(self, _: str, balances: Any) -> Answer:
        self._client.txn(map(Condition.absent, balances),
                         [Op.put(key, str(balance)) for key, balance in balances.items()])
        return ok()

    def txn_transfer(self, _: str, value: Any) -> Answer:
        *keys, amount, receipt = value
        accounts = self._client.get_many(keys)
        if not (balances := balances_after(accounts, amount)):
            return failure("INSUFFICIENT")
        done = self._client.txn(
            [Condition.version(key, "==", version_of(entry)) for key, entry in zip(keys, accounts)],
            [*map(Op.put, keys, balances), Op.increment(receipt)])
        return ok() if done else failure("MISMATCH")

    def transact_transfer(self, _: str, value: Any) -> Answer:
        def attempt(tx: Tx) -> Answer:
            *keys, amount, receipt = value
            if not (balances := balances_after(tx.get_many(keys), amount)):
                return failure("INSUFFICIENT")
            for key, balance in zip(keys, balances):
                tx.put(key, balance)
            tx.increment(receipt)
            return ok()
        return self._client.transact(attempt, timeout=self._timeout)

    def transact_insert(self, key: str, value: Any) -> Answer:
        def attempt(tx: Tx) -> Answer:
            entries = tx.scan(start=value["from"], end=value["to"])
            if len(entries) < value["limit"]:
                tx.put(key, str(len(entries)))
            return ok({entry.key.decode(): value_of(entry) for entry in entries})
        return self._client.transact(attempt, timeout=self._timeout)

    def snapshot_get(self, _: str, keys: Any) -> Answer:
        return ok(dict(zip(keys, map(value_of, self._client.get_many(keys, snapshot=True)))))

    def snapshot_scan(self, _: str, value: Any) -> Answer:
        return ok({entry.key.decode(): value_of(entry) for entry in self._client.scan(
            start=value["from"], end=value["to"], snapshot=True, page_size=20)})

    def acquire(self, key: str, value: Any) -> Answer:
        try:
            lock = self._locks[value["holder"]] = self._client.lock(
                key, value=value["holder"], ttl=value["ttl_ms"] / 1000,
                wait=value["wait_ms"] / 1000)
        except flotilla.FlotillaError as error:
            return ok() if isinstance(error, flotilla.LockHeld) else failure(error.reason)
        return ok(lock.token)

    def is_held(self, _: str, value: Any) -> Answer:
        return ok(not self._locks[value["holder"]].lost)

    def fenced_write(self, _: str, value: Any) -> Answer:
        done = self._client.txn([self._locks[value["holder"]].fence],
                                [Op.put(value["key"], value["value"])])
        return ok(None, done.results[0].version) if done else failure("MISMATCH")

    def release(self, _: str, value: Any) -> Answer:
        try:
            self._locks[value["holder"]].release()
        except flotilla.FlotillaError as error:
            # The renewals have stopped, whatever became of the revocation.
            return {"type": "info", "error": error.reason}
        return ok()

    def abandon(self, _: str, value: Any) -> Answer:
        self._locks[value["holder"]].detach()
        return ok()

    def watch(self, _: str, value: Any) -> Answer:
        name = value["watcher"]
        if request := value["open"]:
            if name in self._watches:
                self._watches.pop(name).close()
            self._watches[name] = self._client.watch(
                start=request["from"], end=request["to"], initial_state=request["initial_state"],
                cursor=bytes.fromhex(request["cursor"] or ""),
                progress_interval=request["progress_ms"] / 1000)
        told: Answer = {"responses": []}
        with contextlib.suppress(TimeoutError):
            for taken in range(BATCHES_PER_POLL_MAX):
                batch = self._watches[name].next(0.002 if taken else value["wait_ms"] / 1000)
                told["responses"].append({"synced": batch.synced, "reset": batch.reset, "events": [
                    [event.type.name, event.entry.key.decode(), value_of(event.entry) or None,
                     event.entry.version] for event in batch.events]})
                told["cursor"] = (batch.cursor or b"").hex()
                told["lag_ms"] = None if batch.lag is None else int(1000 * batch.lag) + 1
        return ok(told)

    add, read_settled, watch_settled = write, read, watch


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--endpoints", required=True)
    parser.add_argument("--timeout-ms", type=int, default=5000)
    options = parser.parse_args()
    client = flotilla.Client(options.endpoints, timeout=options.timeout_ms / 1000)
    calls, output = Calls(client, options.timeout_ms / 1000), threading.Lock()

    def perform(call: dict[str, Any]) -> None:
        try:
            answer = getattr(calls, call["f"].replace("-", "_"))(call["key"], call["value"])
        except flotilla.FlotillaError as error:
            is_certain = error.outcome is flotilla.Outcome.NOT_APPLIED
            answer = {"type": "fail" if is_certain else "info", "error": error.reason}
        except Exception:
            traceback.print_exc()
            answer = {"type": "info", "error": "NO_ANSWER"}
        with output:
            print(json.dumps({"id": call["id"], **answer}), flush=True)

    with client, concurrent.futures.ThreadPoolExecutor(64) as pool:
        for line in sys.stdin:
            pool.submit(perform, json.loads(line))


if __name__ == "__main__":
    main()

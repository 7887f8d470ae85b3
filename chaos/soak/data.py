"""Writes the ageing data set, and reads it back from each replica."""

from __future__ import annotations

import collections
import functools
import itertools
import json
import pathlib
import random
import threading
import time
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import Any, TypeVar

import grpc
from chaos.calls import SLOTS, slot_of
from chaos.clients.plain import open_channel
from chaos.clusters import processes
from chaos.clusters.login import Login
from chaos.clusters.python_api import api
from chaos.soak import model
from chaos.soak.cluster import PATIENCE_SECONDS, CommandFailed, SoakCluster, run_command
from chaos.soak.model import Difference, Model, Rows, Words
from chaos.soak.state import replace_file

_CALL_SECONDS = 10
# By the number of a ValueType: its name, and the command that reads it, without the key.
_READS = {1: ("hash", "HGETALL"), 2: ("list", "LRANGE", "0", "-1"), 3: ("set", "SMEMBERS"),
          4: ("zset", "ZRANGE", "0", "-1", "WITHSCORES"), 5: ("stream", "XRANGE", "-", "+")}
_Result = TypeVar("_Result")


class _TryAgain(Exception):
    """A request failed, or the cluster changed under it."""


class WrongCounter(RuntimeError):
    """The store has lost a write of a group, so the writer cannot go on."""


class DataSet:
    """One thread at a time calls its methods. Any thread may read `position`."""

    def __init__(self, cluster: SoakCluster, groups: int, file: pathlib.Path) -> None:
        self.model = Model(groups)
        # The writes before it are acknowledged. The next one may have taken effect too.
        self.position = int(file.read_text()) if file.exists() else 0
        # The position of the last `check_replicas`.
        self.settled = 0
        self._cluster, self._file = cluster, file
        self._writers, self._readers = self._connect(cluster.writer), self._connect(cluster.root)

    def write(self, count: int, seconds: float, stop: threading.Event) -> None:
        """Spreads the next `count` writes over `seconds`, or longer if the cluster is slow."""
        began = time.monotonic()
        for number in range(count):
            if stop.wait(began + seconds * number / count - time.monotonic()):
                return
            _retry("a write of the ageing data",
                   lambda: None if stop.is_set() else self._write_next())

    def check_replicas(self) -> list[Difference]:
        """Compares all keys of every replica with the model. Nobody else may have any keys."""
        differences: list[Difference] = []
        slot = 0
        while slot < SLOTS:
            slots, copies = _retry(f"reading the replicas of slot {slot}",
                                   functools.partial(self._read_replicas, slot))
            differences += model.compare(self.model.at(self.position, self.position, slots), copies)
            slot = slots.stop
        self.settled = self.position
        return differences

    def _connect(self, login: Login) -> dict[int, Any]:
        return {number: api.kv_service.KvServiceStub(open_channel(machine.client, login))
                for number, machine in self._cluster.machines.items()}

    def _write_next(self) -> None:
        """The write depends on the counter's version, so it takes effect once, however often it is
        sent, and however late an attempt arrives."""
        node = random.choice(list(self._writers.values()))
        done, group = divmod(self.position, self.model.groups)
        key = self.model.counter(group)
        row = _get(node, key).row
        if int(row.value or 0) == done:
            answer, = _pipeline(node, "redis_write", [{
                "commands": _encode(self.model.commands(self.position)),
                "watched": [{"key": key.encode(), "version": row.version}]}])
            if not answer.succeeded:
                raise _TryAgain("an earlier attempt came first")
        elif int(row.value or 0) != done + 1:
            raise WrongCounter(f"{key} is {row.value!r} after {done} acknowledged writes")
        self.position += 1
        replace_file(self._file, str(self.position))

    def _locate(self, slot: int) -> tuple[int, range, list[int]]:
        listing = run_command(self._cluster.cli("shard", "list", "--json"))
        for shard in json.loads(listing)["shards"]:
            if shard["first_slot"] == slot:
                return (shard["shard_id"], range(slot, shard["last_slot"] + 1),
                        sorted(replica["node_id"] for replica in shard["replicas"]))
        raise _TryAgain(f"no shard begins at slot {slot}")

    def _read_replicas(self, slot: int) -> tuple[range, dict[str, Rows]]:
        shard, slots, nodes = placement = self._locate(slot)
        index = _outlast_ttls(self._readers[nodes[0]], slots)
        copies = {f"node {node}": dict(_read_replica(self._readers[node], shard, index))
                  for node in nodes}
        # A node that has given up its replica may have asked another node.
        if self._locate(slot) != placement:
            raise _TryAgain(f"shard {shard} has moved")
        return slots, copies


def _outlast_ttls(node: Any, slots: range) -> int:
    """Returns a log index at which all TTLs of the shard have ended. Faults can delay a shard's
    clock, so only the expiry of a later key proves that."""
    key = next(key for key in map("timer/{}".format, itertools.count()) if slot_of(key) in slots)
    node.Put(api.kv.PutRequest(key=key.encode(), ttl_ms=model.TTL_MS), timeout=_CALL_SECONDS)
    processes.wait_until(lambda: not _get(node, key).HasField("row"), f"{key} expires",
                         PATIENCE_SECONDS, pause=0.2)
    return int(_get(node, key).state.applied_index)


def _read_replica(node: Any, shard: int, index: int) -> Iterator[tuple[str, str]]:
    local = {"header": {"shard_id": shard}, "consistency": api.kv.READ_CONSISTENCY_STALE}
    processes.wait_until(
        lambda: _pipeline(node, "scan", [{"limit": 1, **local}])[0].state.applied_index >= index,
        f"a replica of shard {shard} catches up", PATIENCE_SECONDS, pause=0.1)
    unread = collections.defaultdict(list)
    for page in node.Scan(api.kv.ScanRequest(**local), timeout=PATIENCE_SECONDS):
        for row in page.rows:
            key = row.key.decode(errors="replace")
            if row.is_hash:
                kind, name, *arguments = _READS[row.value_type or 1]
                unread[slot_of(key)].append((kind, [name, key, *arguments]))
            else:
                yield model.abridge(key), model.abridge(row.value.decode(errors="replace"))
    by_slot = iter(unread.values())
    while some := list(itertools.islice(by_slot, 32)):
        answers = _pipeline(node, "redis_read", [
            {"commands": _encode([command for _, command in reads]), **local} for reads in some])
        for reads, answer in zip(some, answers, strict=True):
            for (kind, command), reply in zip(reads, answer.replies, strict=True):
                words = [line for line in reply.decode(errors="replace").splitlines()
                         if not line.startswith(("*", "$"))]
                yield model.abridge(command[1]), model.abridge(model.collection_text(kind, words))


def _get(node: Any, key: str) -> Any:
    return node.Get(api.kv.GetRequest(key=key.encode()), timeout=_CALL_SECONDS)


def _encode(commands: list[Words]) -> list[dict[str, list[bytes]]]:
    return [{"words": [word.encode() for word in words]} for words in commands]


def _pipeline(node: Any, operation: str, requests: list[dict[str, Any]]) -> list[Any]:
    message = api.kv.PipelineRequest(operations=[
        {"id": number, operation: request} for number, request in enumerate(requests, start=1)])
    results = [result for response in node.Pipeline(iter([message]), timeout=_CALL_SECONDS)
               for result in response.results]
    errors = [result.error for result in results if result.HasField("error")]
    if errors or len(results) < len(requests):
        raise _TryAgain(errors[0] if errors else "the stream ended early")
    return [getattr(result, operation) for result in sorted(results, key=attrgetter("id"))]


def _retry(what: str, attempt: Callable[[], _Result]) -> _Result:
    deadline = time.monotonic() + 2 * PATIENCE_SECONDS
    while True:
        try:
            return attempt()
        except (grpc.RpcError, _TryAgain, CommandFailed) as error:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{what} keeps failing: {error}") from None
            time.sleep(0.1)

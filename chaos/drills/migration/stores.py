"""Writes and reads the sides of a copy, with none of the copier's code."""

import base64
import contextlib
import http.client
import json
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, Protocol

import redis

STATE_PREFIX = b"{flotilla-copy}"
EXPIRY_TOLERANCE_MS = 5000


class SortedSet(NamedTuple):
    scores: dict[bytes, float]


class Stream(NamedTuple):
    entries: list[tuple[bytes, dict[bytes, bytes]]]
    last_id: bytes


Collection = dict[bytes, bytes] | list[bytes] | set[bytes] | SortedSet | Stream


class Row(NamedTuple):
    value: bytes | Collection
    expiry_ms: int = 0  # since 1970; 0: none


class Store(Protocol):
    url: str

    def write(self, rows: Mapping[bytes, Row | None]) -> None:
        """None deletes the key."""

    def dump(self) -> dict[bytes, Row]:
        """Nothing may write meanwhile."""


def differences(ours: Mapping[bytes, Row], theirs: Mapping[bytes, Row]) -> list[bytes]:
    def differ(a: Row, b: Row) -> bool:
        return a.value != b.value or abs(a.expiry_ms - b.expiry_ms) > EXPIRY_TOLERANCE_MS

    return sorted([*(ours.keys() ^ theirs.keys()),
                   *(key for key, row in ours.items() if differ(row, theirs.get(key, row)))])


def add_collection(pipeline: Any, key: bytes, value: Collection) -> None:
    if isinstance(value, Stream):
        for entry_id, fields in value.entries:
            pipeline.xadd(key, fields, entry_id)
        if not value.entries:
            pipeline.execute_command("XADD", key, "MAXLEN", 0, "0-1", "", "")
        pipeline.execute_command("XSETID", key, value.last_id)
    elif isinstance(value, SortedSet):
        pipeline.zadd(key, value.scores)
    elif isinstance(value, dict):
        pipeline.hset(key, mapping=value)
    else:
        (pipeline.rpush if isinstance(value, list) else pipeline.sadd)(key, *value)


class RedisStore:
    """Redis, or Flotilla through its Redis port."""

    def __init__(self, url: str, host: str, port: int, database: int = 0) -> None:
        self.url = url
        self.client: Any = redis.Redis(host, port, database, socket_timeout=60)
        self._address = host, port

    def database(self, number: int) -> "RedisStore":
        return RedisStore(f"{self.url}/{number}", *self._address, number)

    def write(self, rows: Mapping[bytes, Row | None]) -> None:
        pipeline = self.client.pipeline(transaction=False)
        plain = {}
        for key, row in rows.items():
            if row is None:
                pipeline.delete(key)
            elif not isinstance(row.value, bytes):
                add_collection(pipeline.delete(key), key, row.value)
                if row.expiry_ms:
                    pipeline.pexpireat(key, row.expiry_ms)
            elif row.expiry_ms:
                pipeline.set(key, row.value, pxat=row.expiry_ms)
            else:
                plain[key] = row.value
        if plain:
            pipeline.mset(plain)
        pipeline.execute()

    def dump(self) -> dict[bytes, Row]:
        keys = [key for key in self.client.scan_iter(count=1000)
                if not key.startswith(STATE_PREFIX)]
        rows = {}
        for start in range(0, len(keys), 1000):
            page = dict(zip(keys[start:start + 1000], self.client.mget(keys[start:start + 1000])))
            pipeline = self.client.pipeline(transaction=False)
            for key in page:
                pipeline.execute_command("PEXPIRETIME", key)
            for (key, value), expiry_ms in zip(page.items(), pipeline.execute()):
                rows[key] = Row(self.collection(key) if value is None else value, max(expiry_ms, 0))
        return rows

    def collection(self, key: bytes) -> Collection:
        client = self.client
        readers: dict[bytes, Callable[[], Collection]] = {
            b"hash": lambda: dict(client.hgetall(key)),
            b"list": lambda: list(client.lrange(key, 0, -1)),
            b"set": lambda: set(client.smembers(key)),
            b"zset": lambda: SortedSet(dict(client.zrange(key, 0, -1, withscores=True))),
            b"stream": lambda: Stream(client.xrange(key),
                                      client.xinfo_stream(key)["last-generated-id"])}
        return readers[client.type(key)]()


class EtcdStore:
    """etcd through its JSON gateway. It stores a collection as text, and ignores expiry times."""

    def __init__(self, endpoints: list[str]) -> None:
        self.url = "etcd://" + ",".join(endpoints)
        self.headers: dict[str, str] = {}
        self._endpoint = endpoints[-1]

    def call(self, path: str, **fields: object) -> Any:
        body = json.dumps(fields, default=lambda data: base64.b64encode(data).decode())
        with contextlib.closing(http.client.HTTPConnection(self._endpoint, timeout=60)) as link:
            link.request("POST", f"/v3/{path}", body.encode(), self.headers)
            response = link.getresponse()
            if response.status != 200:
                raise RuntimeError(f"etcd: {path}: {response.read()!r}")
            return json.load(response)

    def write(self, rows: Mapping[bytes, Row | None]) -> None:
        def step(key: bytes, row: Row | None) -> object:
            if row is None:
                return {"request_delete_range": {"key": key}}
            value = row.value if isinstance(row.value, bytes) else repr(row.value).encode()
            return {"request_put": {"key": key, "value": value}}

        steps = [step(*item) for item in rows.items()]
        for start in range(0, len(steps), 128):
            self.call("kv/txn", success=steps[start:start + 128])

    def dump(self) -> dict[bytes, Row]:
        rows, key, page = {}, b"", {"more": True}
        while page.get("more"):
            page = found = self.call("kv/range", key=key + b"\0", range_end=b"\0", limit=10_000)
            for row in found.get("kvs", ()):
                key = base64.b64decode(row["key"])
                rows[key] = Row(base64.b64decode(row.get("value", "")))
        return rows

"""Has the release write each of its formats, and shows that the other build reads them."""

import binascii
import itertools
import json
from typing import Any

from chaos.clusters.placement import RING_SLOTS
from chaos.drills.stage import require
from chaos.drills.upgrade.fleet import SHARDS, Fleet

COUNTER = b"old/counter"
KEYS_IN_ALL_SHARDS = range(8)
# For each type of version 4, a write and the read that shows it.
COLLECTIONS = (("RPUSH list-{0} a {0}", "LRANGE list-{0} 0 -1"),
               ("SADD set-{0} a {0}", "SMISMEMBER set-{0} a b {0}"),
               ("ZADD zset-{0} 1.5 a 2 {0}", "ZRANGE zset-{0} 0 -1 WITHSCORES"),
               ("XADD stream-{0} 1-1 field {0}", "XRANGE stream-{0} - +"))


class OldData:
    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._write_rows()
        if fleet.released.version >= 2:
            self._write_rows_of_version_2()
        else:
            expiring = fleet.attempt("put", "old/expiring", "v", "--ttl", "1h")
            require("without times to live" in expiring.stderr, expiring)
        if fleet.released.version >= 4:
            self._write_collections()
        self._header = self._open_session()
        self._answer = self._count_once()
        self._token = fleet.call(1, "Scan", start_key=b"old/", end_key=b"old0",
                                 page_size=10)[0].next_page_token
        # These leave split rows, a snapshot, a tombstone and records of operations behind.
        fleet.run("shard", "split", 1)
        holders = fleet.holders()[2]
        fleet.run("shard", "move", 2, min(holders), min(fleet.nodes.keys() - holders))
        self._contents = self._read()

    def verify(self) -> None:
        require(self._read() == self._contents, "the release's data reads differently")
        again = self._count_once()
        require(again.replayed and again.value == self._answer.value,
                f"the release's session has forgotten its answer: {again}")

    def _write_rows(self) -> None:
        run = self._fleet.run
        # The rows fill several segments of the log, so that some are only in tables.
        run("import", "--format", "jsonl", "-", stdin="".join(
            json.dumps({"key": f"old/{i:04}", "value": f"{i:04}" * 500}) + "\n"
            for i in range(3000)))
        run("append", "old/0001", "more")
        run("cas", "old/0002", "swapped", "--if-exists")
        run("del", "old/0003")
        run("del", "--prefix", "old/01")
        run("txn", json.dumps({"if": [{"key": "old/{t}a", "absent": True}],
                               "then": [{"put": "old/{t}a", "value": "1"},
                                        {"increment": "old/{t}b", "by": 2}]}))

    def _write_rows_of_version_2(self) -> None:
        fleet = self._fleet
        for key in KEYS_IN_ALL_SHARDS:
            fleet.run("put", f"expiring-{key}", "v", "--ttl", "1h")
            require(fleet.redis(1, f"HSET hash-{key} b 1 a {key}") == ":2\r\n", "HSET has failed")
        fleet.run("role", "add", "shop", "--read", "old/")
        fleet.run("user", "add", "bob", "--role", "shop", stdin="password-of-bob\n")

    def _read_rows_of_version_2(self) -> list[object]:
        fleet = self._fleet
        for key in KEYS_IN_ALL_SHARDS:
            left = fleet.redis(2, f"TTL expiring-{key}")
            require(1800 < int(left[1:]) <= 3600, f"the time to live is now {left}")
            fields = fleet.redis(3, f"HGETALL hash-{key}")
            require(fields.split()[2::2] == ["b", "1", "a", str(key)], fields)
        # The drill adds another user after the raise.
        users = [line for line in fleet.run("user", "list", "--json").splitlines() if "bob" in line]
        require(users, "the release's user is gone")
        return [users, fleet.run("role", "list", "--json")]

    def _write_collections(self) -> None:
        for database, key in itertools.product((0, 1), KEYS_IN_ALL_SHARDS):
            for write, _ in COLLECTIONS:
                reply = self._fleet.redis(1, f"SELECT {database}\r\n{write.format(key)}")
                require("\n-" not in reply, reply)

    def _read_collections(self) -> list[str]:
        return [self._fleet.redis(2, f"SELECT {database}\r\n{read.format(key)}")
                for database, key in itertools.product((0, 1), KEYS_IN_ALL_SHARDS)
                for _, read in COLLECTIONS]

    def _open_session(self) -> dict[str, object]:
        shard = 1 + binascii.crc_hqx(COUNTER, 0) % RING_SLOTS * SHARDS // RING_SLOTS
        node = min(self._fleet.holders()[shard])
        opened = self._fleet.call(node, "OpenSession", header={"shard_id": shard})
        return {"session_token": opened.session_token, "sequence": 1}

    def _count_once(self) -> Any:
        return self._fleet.call(1, "Increment", header=self._header, key=COUNTER, delta=1)

    def _read(self) -> list[object]:
        fleet = self._fleet
        pages = fleet.call(2, "Scan", start_key=b"old/", end_key=b"old0", page_token=self._token)
        rows = fleet.run("-o", "json", "scan", "old/").splitlines()
        require(len(rows) == 2902, f"{len(rows)} of the release's rows are there")
        return [rows, [row.key for page in pages for row in page.rows],
                fleet.run("op", "show", 1, "--json"),
                self._read_rows_of_version_2() if fleet.released.version >= 2 else [],
                self._read_collections() if fleet.released.version >= 4 else []]

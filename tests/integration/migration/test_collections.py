"""All types and databases through copy, export and import, a live restore, and the APIs."""

import json
import math
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.redis_server import RedisServer
from chaos.drills.migration.stores import RedisStore, Row, SortedSet, Stream, differences
from chaos.drills.migration.target import Target
from flotilla import Client
from web import call, tool

LATER_MS = int(time.time() + 3600) * 1000
BINARY = b"\xff\0\r\n"
LAST_ID = b"%d-%d" % (2**64 - 1, 2**64 - 1)
NAMES = [b"%0200d" % number for number in range(2000)]
JOBS = [b"job %09d" % number for number in range(25_000)]
# Each is named after its type.
SMALL = {
    b"string": Row(b""), b"hash": Row({b"": BINARY}),
    b"list": Row([b"b", b"", BINARY, b"b"], LATER_MS), b"set": Row({b"", b"7", BINARY}),
    b"zset": Row(SortedSet({b"": -math.inf, BINARY: math.inf, b"nx": 0.1, b"tiny": 5e-324,
                            b"zero": -0.0, b"large": 2.0**63}), LATER_MS),
    b"stream": Row(Stream([(b"0-1", {b"": BINARY}), (LAST_ID, {b"a": b"1"})], LAST_ID))}
DATABASES = {
    0: SMALL | {b"emptied": Row(Stream([], b"7-7")), b"unused": Row(Stream([], b"0-0"), LATER_MS)},
    15: {b"string": Row(b"other", LATER_MS), b"list": Row(JOBS, LATER_MS), b"set": Row(set(NAMES)),
         b"zset": Row(SortedSet({name: int(name) / 3 for name in NAMES})),
         b"stream": Row(Stream([(b"5-%d" % n, {b"f": b"v" * 500}) for n in range(600)], b"9-0"))}}


def fill(store: RedisStore) -> None:
    for number, rows in DATABASES.items():
        store.database(number).write(rows)


def check(store: RedisStore) -> None:
    for number, rows in DATABASES.items():
        assert not differences(rows, store.database(number).dump()), number


@pytest.fixture(params=["redis", "flotilla"])
def source(request: pytest.FixtureRequest, make_flotilla: Callable[..., Target],
           tmp_path: pathlib.Path) -> Iterator[RedisStore]:
    if request.param == "flotilla":
        yield make_flotilla("source")
        return
    with RedisServer(tmp_path / "redis") as server:
        yield RedisStore(f"redis://{server.endpoint}", server.host, server.port)


def test_copy(source: RedisStore, target: Target) -> None:
    fill(source)
    target.copy("--from", source.url)
    check(target)

    ours, theirs = source.database(15), target.database(15)
    theirs.client.rpoplpush("list", "list")
    theirs.client.zincrby("zset", 1e-9, NAMES[7])
    theirs.client.execute_command("XSETID", "stream", "9-1")
    theirs.write({b"set": Row(NAMES)})
    assert target.findings("--from", source.url, "--verify") == {
        "list": "elements", "zset": "elements", "stream": "elements", "set": "type"}

    with target.following(ours.url, "--overwrite", "--delete"):
        target.await_copy("--database", 15)
        ours.client.rpoplpush("list", "taken")
        ours.client.delete("set")
        target.copy("--finish", "--database", 15)
    assert not differences(ours.dump(), theirs.dump())
    assert not differences(DATABASES[0], target.dump())


def test_export_and_a_repeated_import(target: Target) -> None:
    node, = target.nodes
    fill(target)
    exported = tool(node, "export")
    assert tool(node, "export", "--snapshot") == exported
    assert "redis_database" not in tool(node, "export", "--database", 0)
    target.client.flushall()
    half = exported[:exported.index("\n", exported.index('"part":2')) + 1]
    assert subprocess.run([*target.command, "import"], input=half.encode(),
                          capture_output=True).returncode == 2
    assert not target.database(15).dump()
    for _ in range(2):
        tool(node, "import", "--whole", stdin=exported)
        check(target)


def test_elements_that_exceed_a_reply_together(target: Target) -> None:
    node, = target.nodes
    elements = [b"%x" % number * 2**20 for number in range(11)]
    for element in elements:
        target.client.rpush("list", element)
    target.client.pexpireat("list", LATER_MS)
    tool(node, "import", stdin=tool(node, "export").replace('"key":"list"', '"key":"copy"'))
    assert target.client.ttl("copy") > 0
    assert list(iter(lambda: target.client.lpop("copy"), None)) == elements


def test_a_refused_entry_leaves_the_old_key(target: Target) -> None:
    target.client.set("key", "old")
    record = json.dumps({"key": "key", "stream": [["1-1", "f" * 2**20, "v" * 2**21]]})
    assert subprocess.run([*target.command, "import"], input=record.encode(),
                          capture_output=True).returncode != 0
    assert target.dump() == {b"key": Row(b"old")}


def test_a_changing_list_is_exported_as_of_one_moment(target: Target) -> None:
    target.write({b"queue": Row(JOBS)})
    with subprocess.Popen([*target.command, "export"], stdout=subprocess.PIPE) as export:
        # The first part exceeds the pipe's buffer, so the export waits before it reads on.
        assert export.stdout is not None
        begun = export.stdout.read(1)
        target.client.lpush("queue", "new")
        parts = (begun + export.stdout.read()).splitlines()
    assert [job.encode() for part in parts for job in json.loads(part)["list"]] == JOBS


def test_restore_into_a_new_cluster(make_flotilla: Callable[..., Target],
                                    tmp_path: pathlib.Path) -> None:
    old, new = make_flotilla("old"), make_flotilla("new")
    fill(old)
    longest = b"m" * 2**20
    old.database(1).client.zadd("longest", {longest: 3})
    tool(old.nodes[0], "backup", "create", tmp_path / "backup")
    tool(new.nodes[0], "backup", "restore", tmp_path / "backup")
    check(new)
    assert new.database(1).client.zscore("longest", longest) == 3
    assert new.database(15).client.zrank("zset", NAMES[777]) == 777


def test_live_restore(make_flotilla: Callable[..., Target], tmp_path: pathlib.Path) -> None:
    cluster = make_flotilla("cluster")
    node, = cluster.nodes
    fill(cluster)
    tool(node, "backup", "create", tmp_path / "backup")
    cluster.client.flushall()
    restore = ("backup", "restore", tmp_path / "backup", "--live", "--all")
    tool(node, *restore, "--database", 15)
    assert (cluster.client.dbsize(), cluster.database(15).client.dbsize()) == (0, 5)
    for words in (), ("--overwrite",):
        tool(node, *restore, *words)
        check(cluster)


def test_reads_and_events_name_the_type(target: Target) -> None:
    node, = target.nodes
    names = sorted(key.decode() for key in SMALL)
    with Client(node.client) as client, client.watch(prefix="") as watch:
        target.write(SMALL)
        events = (event for batch in watch for event in batch.events)
        seen: dict[bytes, str] = {}
        while len(seen) < len(SMALL):
            entry = next(events).entry
            seen[entry.key] = entry.value_type
        assert [seen[key] for key in sorted(seen)] == names
        for entries in map(client.get, names), client.scan(""), client.scan("", snapshot=True):
            assert [entry and (entry.value_type, entry.is_hash) for entry in entries] == [
                (name, name != "string") for name in names]
    listings = [map(json.loads, tool(node, *words, "-o", "json").splitlines())
                for words in (["scan"], ["scan", "--snapshot"], ["mget", *names])]
    for rows in *listings, call(node, "GET", "/v1/keys").json["keys"]:
        assert [row.get("value_type", "string") for row in rows] == names

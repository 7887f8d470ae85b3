"""This build opens the data folder and restores the backup that each release has written.

A folder of tests/golden/releases holds both, and the answers that the release gave about them.
CONTRIBUTING.md says how to record one.
"""

import base64
import concurrent.futures
import contextlib
import hashlib
import io
import json
import pathlib
import tarfile
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster, retry
from chaos.clusters.live_files import inspect_files
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE, api
from resp import Wire, add_redis_ports
from shell import Shell

RECORDINGS = sorted((SOURCE / "tests/golden/releases").iterdir())
# The recordings are kept in the repository, so they have one node, two shards and a short log.
FLAGS = ("--shards=2", *NO_BALANCER, "--log.segment-size=1MiB", "--log.flush-after=1MiB",
         "--log.budget=4MiB",
         # The recorded lease must outlive the years between the recording and the test.
         "--expiry.max-outage=1m")
WATCH = "watch --prefix live/watched/ --json --cursor-file"
# A restored key expires at its old wall time, which must be far ahead whenever the test runs.
TTL_DAYS = 30_000
ADMINISTRATOR = "FLOTILLA_USER=root FLOTILLA_PASSWORD=password-of-root"
LOGIN = [("authorization", "Basic " + base64.b64encode(b"root:password-of-root").decode())]

DATABASES = (0, 1)
# A small collection lies in its key's row, and a large one in a tree of pages.
SIZES = {"small": 3, "large": 600}
READS = ("HGETALL @hash", "LRANGE @list 0 -1", "SORT @set ALPHA", "ZRANGE @zset 0 -1 WITHSCORES",
         "XRANGE @stream - +", "GET @string", "EXISTS @dropped")


class Store(Shell):
    """One node, and a shell in the folder of its cluster."""

    def __init__(self, program: pathlib.Path, cluster: GrpcCluster) -> None:
        self.node = cluster.nodes[0]
        (self.redis_port,) = add_redis_ports(cluster)
        cluster.start()
        super().__init__(program, self.node, self.node.folder.parent)
        self.environment["TMPDIR"] = str(self.folder)

    def wait_until_listed(self) -> None:
        """A recorded folder names the ports of the recording, which the tool must never dial."""
        def is_listed() -> bool:
            status = retry(lambda: self.node.admin.GetClusterStatus(
                api.cluster.GetClusterStatusRequest(), timeout=5, metadata=LOGIN))
            return [node.client_address for node in status.directory.nodes] == [self.node.client]

        wait_until(is_listed, "the directory has the node's new address")

    def administer(self, words: str) -> str:
        return self.run(f"{ADMINISTRATOR} flotilla {words}").stdout

    def redis(self, user: str = "root") -> Wire:
        wire = Wire(self.redis_port)
        assert wire("AUTH", user, f"password-of-{user}") == b"+OK\r\n"
        return wire

    def increment(self, token: str, age: str) -> Any:
        header = api.kv.RequestHeader(session_token=bytes.fromhex(token), sequence=1)
        request = api.kv.IncrementRequest(header=header, key=f"{{n}}{age}".encode(), delta=1)
        return retry(lambda: self.node.kv.Increment(request, timeout=5, metadata=LOGIN))


MakeStore = Callable[..., Store]


@pytest.fixture
def make_store(program: pathlib.Path, make_cluster: Callable[..., GrpcCluster]) -> MakeStore:
    return lambda folder: Store(program, make_cluster(1, FLAGS, folder))


def pack(folder: pathlib.Path, file: pathlib.Path) -> None:
    def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        # These two only hold disk space.
        return None if member.name.endswith("RESERVE") or "spare-" in member.name else member

    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:xz") as archive:
        archive.add(folder, ".", filter=without_owner)
    file.write_bytes(base64.encodebytes(packed.getvalue()))


def unpack(file: pathlib.Path, folder: pathlib.Path) -> None:
    with tarfile.open(fileobj=io.BytesIO(base64.decodebytes(file.read_bytes()))) as archive:
        archive.extractall(folder)


def write_rows(store: Store, age: str) -> str:
    """Returns the token of a session that has made one write."""
    for words in (f"put {age}/plain {age}-value", f"append {age}/plain +", f"incr {age}/number",
                  f"put {age}/expiring v --ttl {TTL_DAYS}d", f"put {age}/reaped v --ttl 1ms",
                  f"cas {age}/swapped v --if-absent --ttl {TTL_DAYS}d", f"put {age}/deleted v",
                  f"del {age}/deleted", f"role add {age} --read {age}/",
                  f"user add {age} --role {age} <<< password-of-{age}"):
        store.administer(words)
    redis = store.redis()
    for key in ("hash", "expiring-hash", "dropped-hash"):
        assert redis("HSET", f"{age}/{key}", "z", 1, "a", "", "gone", 3) == b":3\r\n"
        assert redis("HDEL", f"{age}/{key}", "gone") == b":1\r\n"
    assert redis("EXPIRE", f"{age}/expiring-hash", TTL_DAYS * 86_400) == b":1\r\n"
    assert redis("DEL", f"{age}/dropped-hash") == b":1\r\n"
    wait_until(lambda: redis("EXISTS", f"{age}/reaped") == b":0\r\n", "the key has expired")
    request = api.kv.OpenSessionRequest(header={"shard_id": 1})
    token: str = store.node.kv.OpenSession(request, timeout=5, metadata=LOGIN).session_token.hex()
    assert not store.increment(token, age).replayed
    return token


def answers_of(store: Store, sessions: dict[str, str]) -> dict[str, Any]:
    rows = [json.loads(line) for line in store.administer("scan -o json").splitlines()]
    rows = [row for row in rows if not row["key"].startswith("live/")]
    for row in rows:
        # The recordings are older than this field.
        if row.get("is_hash"):
            assert row.pop("value_type", "hash") == "hash"
    answers = {"sessions": sessions, "rows": rows,
               "users": store.administer("user list").splitlines(),
               "roles": store.administer("role list").splitlines()}
    for age, token in sessions.items():
        again, redis = store.increment(token, age), store.redis(user=age)
        answers[age] = {
            "retry": {"replayed": again.replayed, "value": again.value, "version": again.version},
            "hashes": [redis("HGETALL", f"{age}/{key}").decode().split("\r\n")[2::2]
                       for key in ("hash", "expiring-hash", "dropped-hash")],
            "write without the right": redis("SET", f"{age}/plain", "x").decode().split()[0]}
    store.run("flotilla get early/plain", code=5)
    return answers


def write_collections(store: Store, age: str) -> str:
    """Returns the token of a cluster-wide session that has made one write."""
    redis = store.redis()
    for database in DATABASES:
        commands: list[list[object]] = [["SELECT", database]]
        for size, count in SIZES.items():
            key, members = f"live/{age}/{size}-", [f"{database}-member-{i}" for i in range(count)]
            scored = [word for i, member in enumerate(members) for word in (i / 4, member)]
            commands += [
                ["HSET", key + "hash", *scored], ["RPUSH", key + "list", *members],
                ["SADD", key + "set", *members], ["ZADD", key + "zset", *scored],
                *(["XADD", key + "stream", f"{i}-1", "f", one] for i, one in enumerate(members, 1)),
                ["SETBIT", key + "string", count, 1],
                ["LPOP", key + "list"], ["SREM", key + "set", members[1]],
                ["ZPOPMAX", key + "zset"], ["XDEL", key + "stream", f"{count}-1"],
                ["EXPIRE", key + "zset", TTL_DAYS * 86_400],
                ["COPY", key + "list", key + "dropped"], ["DEL", key + "dropped"]]
        assert [reply for reply in redis.pipeline(commands) if reply.startswith(b"-")] == []
    store.administer(f"role grant {age} --database {DATABASES[-1]} --read live/{age}/")
    request = api.kv.OpenSessionRequest(all_shards=True)
    token: str = store.node.kv.OpenSession(request, timeout=5, metadata=LOGIN).session_token.hex()
    assert not store.increment(token, f"{age}-wide").replayed
    return token


def collections_of(store: Store) -> dict[str, str]:
    def digest(reply: bytes) -> str:
        return reply.decode("latin-1") if len(reply) < 80 else hashlib.sha256(reply).hexdigest()

    answers = {}
    for age in ("early", "late"):
        for database in DATABASES:
            # The user of that age may read only the last database.
            redis = store.redis(age if database == DATABASES[-1] else "root")
            assert redis("SELECT", database) == b"+OK\r\n"
            for size in SIZES:
                for read in READS:
                    words = read.replace("@", f"live/{age}/{size}-").split()
                    reply = redis(*words)
                    assert not reply.startswith(b"-"), reply
                    answers[f"{database}: {' '.join(words)}"] = digest(reply)
                assert int(redis("TTL", f"live/{age}/{size}-zset")[1:]) > 0
    return answers


def check_collections(store: Store, recording: pathlib.Path, is_restored: bool) -> None:
    """Releases before 0.4.0 had only strings and hashes, one database, and sessions of a shard."""
    if (recording / "collections.json").exists():
        recorded = json.loads((recording / "collections.json").read_text())
        assert collections_of(store) == recorded["replies"]
        for age, token in recorded["sessions"].items():
            # A restore ends the cluster-wide sessions.
            assert is_restored or store.increment(token, f"{age}-wide").replayed
            # A stream remembers the id of its deleted last entry.
            refused = store.redis()("XADD", f"live/{age}/small-stream", "3-1", "f", "v")
            assert b"equal or smaller" in refused


def leave_lease_and_history(store: Store) -> dict[str, Any]:
    lease = store.administer("lease grant live/leased --ttl 1h").strip()
    store.administer(f"lease put {lease} live/leased v")
    store.administer("put live/watched/k listed")
    store.administer(f"{WATCH} cursor --initial --limit 1")
    cursor = (store.folder / "cursor").read_text()
    store.administer("put live/watched/k changed")
    store.administer("del live/watched/k")
    events = store.administer(f"{WATCH} cursor --limit 2").splitlines()
    return {"lease": lease, "cursor": cursor, "events": events}


def pair_of(number: int) -> list[str]:
    """Two keys in different shards."""
    return [f"live/{{n}}{number}", f"live/{{a}}{number}"]


@contextlib.contextmanager
def transactions_until_killed(store: Store) -> Iterator[list[int]]:
    """Yields the last acknowledged value of each pair. Some are always in mid-commit."""
    acknowledged = [0] * 8

    def count_up(number: int, redis: Wire) -> None:
        with contextlib.suppress(OSError):
            while reply := redis.transaction(*(["INCR", key] for key in pair_of(number))):
                assert reply.startswith(b"*2"), reply
                acknowledged[number] += 1

    with concurrent.futures.ThreadPoolExecutor(len(acknowledged)) as pool:
        writers = [pool.submit(count_up, i, store.redis()) for i in range(len(acknowledged))]
        try:
            wait_until(lambda: all(acknowledged), "every pair is written")
            yield acknowledged
        finally:
            store.node.kill()
    for writer in writers:
        writer.result()


def check_unfinished_work(store: Store, recording: pathlib.Path, is_restored: bool) -> None:
    """Releases before 0.3.0 had no leases, watches or transactions across shards."""
    if not (recording / "unfinished.json").exists():
        return
    left = json.loads((recording / "unfinished.json").read_text())
    (store.folder / "cursor").write_text(left["cursor"])
    if is_restored:
        store.run(f"{ADMINISTRATOR} flotilla {WATCH} cursor --limit 2", code=8)
    else:
        assert store.administer(f"{WATCH} cursor --limit 2").splitlines() == left["events"]
        store.administer(f"lease keep-alive {left['lease']} --once")
        store.administer("get live/leased")
        store.administer(f"lease revoke {left['lease']}")
    store.run(f"{ADMINISTRATOR} flotilla get live/leased", code=3)
    redis = store.redis()
    for number, acknowledged in enumerate(left["acknowledged"]):
        first, second = (int(redis("INCR", key)[1:]) - 1 for key in pair_of(number))
        assert (1 if is_restored else acknowledged) <= first == second <= acknowledged + 1


def record(store: Store, recording: pathlib.Path) -> None:
    """The early rows end up only in tables, and the late ones only in the log."""
    def is_logged(text: bytes) -> bool:
        segments = inspect_files(store.node.data, "log/segment-*", pathlib.Path.read_bytes)
        return any(text in content for content in segments.values())

    store.run("flotilla user add root --role admin <<< password-of-root")
    store.administer("auth enable")
    sessions = {"early": write_rows(store, "early")}
    wide_sessions = {"early": write_collections(store, "early")}
    redis = store.redis()

    def push_out_of_log() -> bool:
        for key in ("{n}ballast", "{a}ballast"):  # one in each shard
            assert redis("SET", key, "x" * 300_000) == b"+OK\r\n"
            assert redis("DEL", key) == b":1\r\n"
        return not is_logged(b"early-value") and not is_logged(b"live/early/")

    wait_until(push_out_of_log, "the log has dropped the early rows")
    store.administer("backup create backup")
    store.administer("shard split 2")
    sessions["late"] = write_rows(store, "late")
    wide_sessions["late"] = write_collections(store, "late")
    collections = {"sessions": wide_sessions, "replies": collections_of(store)}
    unfinished = leave_lease_and_history(store)
    answers = answers_of(store, sessions)
    with transactions_until_killed(store) as unfinished["acknowledged"]:
        store.administer("backup create backup")
    assert is_logged(b"late-value")
    recording.mkdir()
    (recording / "answers.json").write_text(json.dumps(answers, indent=1) + "\n")
    (recording / "unfinished.json").write_text(json.dumps(unfinished, indent=1) + "\n")
    (recording / "collections.json").write_text(json.dumps(collections, indent=1) + "\n")
    pack(store.node.data, recording / "data.tar.xz.base64")
    pack(store.folder / "backup", recording / "backup.tar.xz.base64")


def check_data_folder(recording: pathlib.Path, make_store: MakeStore, folder: pathlib.Path) -> None:
    unpack(recording / "data.tar.xz.base64", folder / "node1/data")
    store = make_store(folder)
    store.wait_until_listed()
    recorded = json.loads((recording / "answers.json").read_text())
    assert answers_of(store, recorded["sessions"]) == recorded
    check_collections(store, recording, is_restored=False)
    # Only a minute of an outage counts against a time to live.
    for row in recorded["rows"]:
        if "expire_time_ms" in row:
            assert 0 <= TTL_DAYS * 86_400 - int(store.redis()("TTL", row["key"])[1:]) < 3600
    # Export looks for other databases, which this cluster version may not have.
    assert '"hash":' in store.administer("export --prefix early/")
    if recording.name != "6887283":
        assert '"hash":' in store.administer("export --prefix early/ --snapshot")
    store.administer("cluster upgrade")
    store.administer("put after-the-upgrade v")
    check_unfinished_work(store, recording, is_restored=False)


def check_backup(recording: pathlib.Path, make_store: MakeStore, folder: pathlib.Path) -> None:
    unpack(recording / "backup.tar.xz.base64", folder / "backup")
    store = make_store(folder)
    store.administer("backup restore backup")
    recorded = json.loads((recording / "answers.json").read_text())
    assert answers_of(store, recorded["sessions"]) == recorded
    check_collections(store, recording, is_restored=True)
    check_unfinished_work(store, recording, is_restored=True)


@pytest.mark.parametrize("check", [check_data_folder, check_backup])
@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: path.name)
def test_what_a_release_wrote_reads_the_same(
        check: Callable[..., None], recording: pathlib.Path, make_store: MakeStore,
        tmp_path: pathlib.Path) -> None:
    check(recording, make_store, tmp_path)


def test_other_databases_wait_for_the_upgrade(make_store: MakeStore,
                                              tmp_path: pathlib.Path) -> None:
    unpack(SOURCE / "tests/golden/releases/1fd9ccd/data.tar.xz.base64", tmp_path / "node1/data")
    store = make_store(tmp_path)
    store.wait_until_listed()
    redis, cache = store.redis(), store.redis()
    cache("SELECT", 1)
    for reply in [cache("FLUSHDB"), cache("DEL", "early/plain"), cache("GET", "early/plain"),
                  cache("EVAL", "return redis.call('del', KEYS[1])", 1, "early/plain")]:
        assert b"needs cluster version 4" in reply
    grant = "role grant early --database 1 --write ''"
    assert "cluster version 4" in store.administer(f"{grant} 2>&1 || true")
    assert redis.pipeline([["EXISTS", "early/plain"], ["FLUSHALL"]]) == [b":1\r\n", b"+OK\r\n"]
    store.administer("cluster upgrade")
    store.administer(grant)
    assert (cache("SET", "k", "v"), redis("DBSIZE")) == (b"+OK\r\n", b":0\r\n")


@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: path.name)
def test_the_backup_of_a_release_is_extended_and_pruned(
        recording: pathlib.Path, make_store: MakeStore, tmp_path: pathlib.Path) -> None:
    unpack(recording / "data.tar.xz.base64", tmp_path / "old/node1/data")
    unpack(recording / "backup.tar.xz.base64", tmp_path / "backup")
    # The tables still hold the deleted values that pushed the early rows out of the log.
    tables = (tmp_path / "backup/tables").iterdir()
    ballast = sum(table.read_bytes().count(b"x" * 1000) * 1000 for table in tables)
    old = make_store(tmp_path / "old")
    old.wait_until_listed()
    old.administer("put added v")
    old.administer("backup create ../backup")
    # The first point that stays is the release's own.
    pruned = json.loads(old.administer("backup prune ../backup --keep-last 2 --json"))
    assert pruned["removed_points"] == 1
    assert pruned["removed_bytes"] - pruned["written_bytes"] > 0.9 * ballast > 1_000_000
    new = make_store(tmp_path / "new")
    new.administer("backup restore ../backup")
    new.administer("del added")
    recorded = json.loads((recording / "answers.json").read_text())
    assert answers_of(new, recorded["sessions"]) == recorded
    check_collections(new, recording, is_restored=True)


def test_recording(make_store: MakeStore, tmp_path: pathlib.Path) -> None:
    """With the programs of a release, this makes its folder for tests/golden/releases."""
    recording = tmp_path / "recording"
    record(make_store(tmp_path / "recorded"), recording)
    check_data_folder(recording, make_store, tmp_path / "opened")
    check_backup(recording, make_store, tmp_path / "restored")

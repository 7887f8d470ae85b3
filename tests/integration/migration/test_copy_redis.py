"""`flotilla copy` from a real Redis, and the rules that hold for every source."""

import concurrent.futures
import pathlib
import signal
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import slot_of
from chaos.clusters.hardware import HOUR, WallClock
from chaos.clusters.processes import stop, wait_until
from chaos.clusters.redis_server import RedisServer
from chaos.drills.migration.redis_cluster import Member, begin_move, redis_cluster
from chaos.drills.migration.sides import store_of
from chaos.drills.migration.stores import RedisStore, Row, differences
from chaos.drills.migration.target import Target
from web import ADA_PASSWORD, ROOT_PASSWORD, add_users, as_root

TOO_LARGE = b"x" * (2**21 + 1)
LATER_MS = int(time.time() + 3600) * 1000
ROWS = {b"k%d" % number: Row(b"v") for number in range(20)}


@pytest.fixture
def server(tmp_path: pathlib.Path) -> Iterator[RedisServer]:
    with RedisServer(tmp_path / "redis", "--databases", 17) as started:
        yield started


@pytest.fixture
def source(server: RedisServer) -> RedisStore:
    store = store_of(server)
    store.write(ROWS)
    return store


@pytest.mark.parametrize("fields", [32_769, 500_000])
def test_an_entry_with_too_many_fields_is_skipped(source: RedisStore, target: Target,
                                                  fields: int) -> None:
    source.client.xadd("widest", dict.fromkeys(range(32_768), ""))
    source.client.xadd("too wide", dict.fromkeys(range(fields), ""))
    assert target.findings("--from", source.url) == {"too wide": "value too large"}
    assert target.client.dbsize() == len(ROWS) + 1


def test_large_entries_after_many_small_ones(source: RedisStore, target: Target) -> None:
    # The pages grow with the small entries, until the next one would exceed 64 MiB.
    for value in [b"v"] * 85 + [b"v" * 2**20] * 65:
        source.client.xadd("stream", {"f": value})
    target.copy("--from", source.url)
    assert target.client.xlen("stream") == 150


def test_data_arrives_and_the_rest_is_named(source: RedisStore, target: Target) -> None:
    rows = {b"\xff\0\r\n": Row(bytes(range(256))), b"empty": Row(b""), b"ttl": Row(b"1", LATER_MS),
            b"largest": Row(b"x" * 2**21), b"hash": Row({b"": b"", b"\0": b"\xff"}, LATER_MS),
            b"large hash": Row({b"%d" % n: b"y" * 900 for n in range(6000)}, LATER_MS)}
    source.write({**rows, b"": Row(b"1"), b"k" * 4097: Row(b"1"), b"big": Row(b"x" * (2**21 + 1)),
                  b"big field": Row({b"a": b"1", b"b": b"x" * 9_000_000})})
    source.client.xadd("big entry", {"a": b"x" * 2**21, "b": b"x" * 2000})
    changes = source.client.info()["rdb_changes_since_last_save"]
    assert target.findings("--from", source.url) == {
        "": "empty key", "k" * 4097: "key too long", "big": "value too large",
        "big field": "value too large", "big entry": "value too large"}
    assert not differences(ROWS | rows, target.dump())
    assert target.client.dbsize() == len(ROWS | rows)
    assert " 0 written" in target.copy("--from", source.url, "--allow-skipped").stderr
    assert source.client.info()["rdb_changes_since_last_save"] == changes

    target.client.hset("large hash", "4321", "z")
    target.client.persist("ttl")
    target.write({b"k1": None, b"k2": Row(b"w"), b"hash": Row(b""), b"extra": Row(b"")})
    assert target.findings("--from", source.url, "--verify", "--allow-skipped").items() >= {
        "large hash": "fields", "ttl": "TTL", "k1": "missing in the target", "k2": "value",
        "hash": "type", "extra": "only in the target"}.items()
    assert not target.client.exists("k1")


def test_databases_are_never_mixed(source: RedisStore, target: Target) -> None:
    source.client.move("k0", 3)
    target.copy("--from", source.url + "/3")
    assert not target.dump() and target.database(3).dump().keys() == {b"k0"}
    assert "20 keys scanned, 19 written" in target.copy("--from", source.url).stderr
    target.copy("--from", source.url + "/3", "--database", 0)
    assert "no keys" in target.copy("--from", source.url + "/4", "--database", 0, "--delete",
                                    code=1).stderr
    assert target.dump() == ROWS
    with target.following(source.url, "--overwrite", "--delete"):
        target.await_copy()
        assert "1 in database 3" in target.copy("--finish", code=3).stderr

    source.client.move("k1", 16)
    assert "1 in database 16" in target.copy("--from", source.url, code=3).stderr
    assert "--database" in target.copy("--from", source.url + "/16", code=2).stderr


def test_consumer_groups_are_reported(source: RedisStore, target: Target) -> None:
    source.client.xadd("events", {"f": "v"})
    source.client.xgroup_create("events", "workers")
    for words in (), ("--verify",):
        assert target.findings("--from", source.url, *words) == {
            "events": "copied without consumer groups"}
    assert target.dump() == source.dump()


def test_existing_keys_change_only_on_request(source: RedisStore, target: Target) -> None:
    source.write({b"[k]*\\a": Row(b"new"), b"[k]*\\b": Row(b"new")})
    old = {b"[k]*\\a": Row(b"old"), b"[k]*\\c": Row(b"old"), b"k1": Row(b"outside")}
    target.write(old)
    words = ("--from", source.url, "--prefix", "[k]*\\")
    assert "already has keys" in target.copy(*words, "--follow", code=1).stderr
    assert target.findings(*words) == {"[k]*\\a": "value"}
    assert target.dump() == old | {b"[k]*\\b": Row(b"new")}
    target.copy(*words, "--overwrite")
    assert target.client.mget(list(old)) == [b"new", b"old", b"outside"]
    target.copy(*words, "--delete")
    assert target.client.mget(list(old)) == [b"new", None, b"outside"]


def test_every_kind_of_change_is_followed(source: RedisStore, target: Target) -> None:
    with target.following(source.url + "/0", "--overwrite", "--delete") as copier:
        target.await_copy()
        for commands in ("expire k1 999; rename k2 r; del k3 k4; hset k4 f 1; move k5 1",
                         "persist k1; hset k4 g 2; hdel k4 f", "client kill type pubsub; del k6",
                         "swapdb 0 1", "flushall; set queue 1; set a 1"):
            for command in commands.split(";"):
                source.client.execute_command(*command.split())
            target.await_copy()
            assert not differences(source.dump(), target.dump()), commands
        source.client.pipeline().delete("queue").rpush("queue", TOO_LARGE).execute()
        assert "1 value too large" in target.copy("--finish", code=3).stderr
        source.client.set("a", "last")
        target.copy("--finish", "--allow-skipped")
        assert target.dump() == {b"a": Row(b"last")}
        assert copier.wait(30) == 0
    assert "finished earlier" in target.copy("--finish", code=1).stderr
    target.client.set("a", "after the switch")
    target.copy("--from", source.url, "--follow", "--overwrite", "--delete", "--force", code=1)
    assert target.client.get("a") == b"after the switch"


def test_a_lost_source_leaves_the_copy_intact(server: RedisServer, source: RedisStore,
                                              target: Target) -> None:
    with target.following(source.url) as copier:
        target.await_copy()
        source.client.save()
        server.kill()
        server.start()
        target.await_copy()
        assert target.dump() == ROWS

        server.process.send_signal(signal.SIGSTOP)
        assert "not caught up" in target.copy("--finish", "--timeout=1s", code=4).stderr
        assert target.status()["lag_ms"] >= 1000
        server.kill()
        (server.folder / "dump.rdb").unlink()
        server.start()
        assert copier.wait(60) == 1
    assert "lacks 20 of" in target.copy("--from", source.url, "--follow", code=1).stderr
    assert "no copier" in target.copy("--finish", code=4).stderr
    assert target.copy("--finish", "--force").stdout.startswith("finished")
    assert target.dump() == ROWS


def test_a_clean_restart_loses_nothing(server: RedisServer, source: RedisStore,
                                       target: Target) -> None:
    with target.following(source.url):
        target.await_copy()
        source.client.delete("k1")
        source.client.shutdown(save=True)
        server.process.wait()
        server.start()
        target.copy("--finish")
    assert target.dump() == source.dump()


def test_a_source_that_was_an_empty_servers_replica(source: RedisStore, target: Target,
                                                    tmp_path: pathlib.Path) -> None:
    with target.following(source.url) as copier:
        target.await_copy()
        assert stop(copier) == 0
    with RedisServer(tmp_path / "empty", "--repl-diskless-sync-delay", 0) as empty:
        source.client.replicaof(empty.host, empty.port)
        wait_until(lambda: source.client.info()["master_link_status"] == "up", "it is a replica")
        source.client.replicaof("no", "one")
    target.copy("--from", source.url, "--follow", code=1)
    assert target.dump() == ROWS


def test_a_full_target_takes_deletions_and_can_be_finished(
        source: RedisStore, make_flotilla: Callable[..., Target]) -> None:
    target, shop = make_flotilla("target"), ("--prefix", "shop/")
    node, = target.nodes
    add_users(node)
    as_root(node, "role", "add", "copier", "--read", "{flotilla-copy}", "--write",
            "{flotilla-copy}")
    as_root(node, "user", "grant", "ada", "copier")
    as_root(node, "user", "limit", "ada", "--stored", "500KiB")
    target.command[:0] = ["env", "FLOTILLA_USER=ada", f"FLOTILLA_PASSWORD={ADA_PASSWORD}"]
    target.client.execute_command("auth", "root", ROOT_PASSWORD)
    rows = {b"shop/a": Row(b"1"), b"shop/hash": Row({b"f": b"1"}),
            b"shop/list": Row([b"x" * 1000] * 300)}

    def fill() -> None:
        source.client.set("shop/ballast", b"x" * 2**20)
        target.await_note("is limited to")

    source.client.set("shop/old", "1")
    with target.following(source.url, *shop) as copier:
        target.await_copy(*shop)
        fill()
        source.write({**rows, b"shop/old": None})
        wait_until(lambda: not target.client.exists("shop/old"), "the deletion arrives")
        source.client.delete("shop/ballast")
        target.await_copy(*shop)
        assert target.dump() == rows and stop(copier) == 0
    with target.following(source.url, *shop) as copier:
        fill()
        assert target.copy("--finish", "--force", *shop).stdout.startswith("finished")
        assert copier.wait(30) == 0


def test_ttls_follow_a_jump_of_the_sources_clock(target: Target, tmp_path: pathlib.Path,
                                                 monkeypatch: pytest.MonkeyPatch) -> None:
    clock = WallClock(tmp_path / "clock")
    for name, value in clock.variables.items():
        monkeypatch.setenv(name, value)
    with RedisServer(tmp_path / "redis") as server:
        monkeypatch.undo()
        source = store_of(server)
        source.client.set("session", "1", ex=600)
        with target.following(source.url):
            target.await_copy()
            clock.set(-HOUR)
            target.copy("--finish")
    assert target.client.ttl("session") > HOUR


def test_a_skipped_key_is_no_deletion(source: RedisStore, target: Target) -> None:
    source.client.rpush("jobs", TOO_LARGE)
    target.client.set("jobs", "own")
    target.copy("--from", source.url, "--delete", code=3)
    assert target.client.get("jobs") == b"own"


def test_two_sources_share_a_target(source: RedisStore, target: Target,
                                    tmp_path: pathlib.Path) -> None:
    with RedisServer(tmp_path / "other") as server:
        other, shop = store_of(server), ("--prefix", "shop/")
        other.client.set("shop/a", "1")
        both = f"{source.url},{server.endpoint}"
        assert "another primary" in target.copy("--from", both, code=4).stderr
        with target.following(other.url, *shop) as copier:
            target.await_copy(*shop)
            assert stop(copier) == 0
        assert "a copy of" in target.copy("--from", source.url, "--follow", *shop, code=1).stderr
        for mode in ("--follow", "--delete"):
            assert '--exclude "shop/"' in target.copy("--from", source.url, mode, code=1).stderr
        excluded = ("--exclude", "shop/", "--exclude", "[a,b]")
        with target.following(source.url, *excluded) as copier:
            target.await_note("caught up")
            assert stop(copier) == 0
        with target.following(other.url, *shop):
            target.await_copy(*shop)
            target.copy("--finish", *shop)
    assert "began with" in target.copy("--from", source.url, "--follow", code=1).stderr
    with target.following(source.url, *excluded):
        target.await_note("caught up")
        source.client.mset({"shop/a": "2", "[a,b]": "2"})
        target.copy("--finish")
    assert target.copy("--status").stdout.count("finished") == 2
    target.copy("--from", source.url, "--verify", *excluded)
    target.copy("--from", source.url, "--delete", code=1)
    assert target.dump() == ROWS | {b"shop/a": Row(b"1")}


def test_tls_and_a_restricted_user(tmp_path: pathlib.Path, certs: pathlib.Path,
                                   target: Target) -> None:
    port, = free_ports(1)
    with RedisServer(tmp_path, "--tls-port", port, "--tls-ca-cert-file", certs / "ca.crt",
                     "--tls-cert-file", certs / "node-1.crt", "--tls-key-file",
                     certs / "node-1.key", "--bind", "127.0.0.1", "127.0.0.2") as server:
        source = store_of(server)
        source.write(ROWS | {b"hash": Row({b"f": b"1"})})
        source.client.xadd("stream", {"f": "1"})
        source.client.execute_command(*"""acl setuser ada on >s3@cr/et ~* &__redis__:invalidate
            +@read +info +ping +select +asking +subscribe +cluster|nodes +client|id
            +client|tracking""".split())
        url = f"rediss://ada:s3%40cr%2Fet@localhost:{port}"
        tls = ("--from-cert-file", certs / "client-ada.crt", "--from-key-file",
               certs / "client-ada.key", "--from-ca-file", certs / "ca.crt")
        assert "s3" not in target.copy("--from", url.replace("%2F", ""), *tls, code=5).stderr
        for wrong in ((url, *tls[:-1], certs / "other/ca.crt"),
                      (url.replace("localhost", "127.0.0.2"), *tls)):
            assert "not trusted" in target.copy("--from", *wrong, code=4).stderr
        with target.following(url, *tls):
            target.await_copy()
            source.client.set("k1", "changed")
            assert "s3" not in target.copy("--finish").stdout + target.notes()
        assert target.dump() == source.dump()


@pytest.fixture
def stores(tmp_path: pathlib.Path) -> Iterator[list[Member]]:
    with redis_cluster(tmp_path) as members:
        yield members


def test_a_cluster_reshards_and_fails_over(stores: list[Member], target: Target) -> None:
    first, second, third = (store.call for store in stores)
    ids, taker = [store.id for store in stores], stores[1].server
    rows = ROWS | {b"{b}1": Row(b"1"), b"{b}2": Row([b"2" * 1000] * 300)}
    for key, row in rows.items():
        stores[slot_of(key) // 8192].write({key: row})
    target.copy("--from", stores[2].url)
    assert target.dump() == rows

    slot = slot_of(b"b")
    with target.following(stores[0].url, "--overwrite", "--delete"):
        target.await_copy()
        second("cluster", "setslot", slot, "importing", ids[0])
        first("cluster", "setslot", slot, "migrating", ids[1])
        for key in (b"{b}1", b"{b}2"):
            first("migrate", taker.host, taker.port, key, 0, 10_000)
            target.await_copy()
            assert target.dump() == rows
        assert "resharded" in target.copy("--from", stores[0].url, "--verify", code=1).stderr
        for call in (second, first, third):
            call("cluster", "setslot", slot, "node", ids[1])
        second("set", "{b}1", "moved")
        target.await_copy()
        assert target.client.get("{b}1") == b"moved"

        third("cluster", "replicate", ids[1])
        wait_until(lambda: stores[2].client.info()["master_link_status"] == "up", "a replica")
        third("cluster", "failover", "takeover")
        wait_until(lambda: stores[1].client.info()["role"] == "slave", "the failover")
        third("del", "{b}1", "{b}2")
        target.copy("--finish")
    assert target.dump() == ROWS


def test_a_node_has_just_become_a_replica(stores: list[Member], target: Target) -> None:
    stores[0].write({b"{b}1": Row(b"1")})
    stores[2].call("cluster", "replicate", stores[1].id)
    with target.following(stores[0].url):
        target.await_copy()
        assert target.dump() == {b"{b}1": Row(b"1")}


def test_a_key_that_no_command_reaches_is_kept(stores: list[Member], target: Target) -> None:
    rows = {b"{b}1": Row(b"1"), b"{b}2": Row(b"2")}
    stores[0].write(rows)
    target.write(rows)
    begin_move(slot_of(b"b"), stores[0], stores[1], {b"{b}1": rows[b"{b}1"]})
    for store in stores[:2]:
        store.call("cluster", "setslot", slot_of(b"b"), "stable")
    failed = target.copy("--from", stores[0].url, "--delete", "--timeout=2s", code=None)
    assert failed.returncode != 0 and "--cluster fix" in failed.stderr
    assert target.dump() == rows


def test_a_single_copy_notices_a_writer(source: RedisStore, target: Target) -> None:
    source.write({b"filler%d" % number: Row(b"") for number in range(5000)})
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        found = pool.submit(target.findings, "--from", source.url)
        while not found.done():
            source.client.incr("counter")
    assert found.result().keys() == {"counter"}

"""`flotilla copy` between two Flotilla clusters."""

import contextlib
import pathlib
import shutil
import signal
import time
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import wait_until_ready
from chaos.clusters.processes import stop, wait_until
from chaos.drills.migration.faults import take_snapshot
from chaos.drills.migration.stores import Row, differences
from chaos.drills.migration.target import Target
from flotilla import Client
from web import ADA_PASSWORD, add_users, as_root, tool

LATER_MS = int(time.time() + 3600) * 1000
ROWS = {b"\xff\0": Row(b""), b"ttl": Row(b"1", LATER_MS), b"plain": Row(b"1"),
        b"hash": Row({b"f": b"1"}, LATER_MS),
        b"large hash": Row({b"%d" % number: b"y" * 500 for number in range(2000)})}


def test_a_standby_outlives_restarts_and_its_source(make_flotilla: Callable[..., Target],
                                                    target: Target) -> None:
    source = make_flotilla("source")
    node, = source.nodes
    source.write(ROWS)
    with target.following(source.url) as copier:
        with Client(node.client) as client, client.lock("lock"):
            target.await_copy()
            assert target.status()["skipped"] == 1
            assert not differences(ROWS, target.dump())
        for side in (source, target):
            side.nodes[0].kill()
            wait_until_ready([side.nodes[0].start()])
        source.client.hset("hash", "g", "2")
        source.client.hdel("large hash", "7")
        source.client.persist("ttl")
        source.client.expire("plain", 999)
        source.client.delete(b"\xff\0")
        target.await_copy()
        rows = source.dump()
        assert not differences(rows, target.dump())
        assert target.status()["skipped"] == 0 and "missed" not in target.notes()

        node.process.send_signal(signal.SIGSTOP)
        lost_at = time.time()
        wait_until(lambda: target.status()["lag_ms"] > 1000, "the lag grows")
        node.kill()
        shutil.rmtree(node.data)
        node.start()
        assert copier.wait(60) == 1 and "another store" in target.notes()
    target.copy("--finish", "--force")
    assert 0 < target.complete_until() <= lost_at
    assert not differences(rows, target.dump())


@pytest.mark.parametrize("database", [0, 3])
def test_a_busy_key_hides_no_rollback(make_flotilla: Callable[..., Target], target: Target,
                                      tmp_path: pathlib.Path, database: int) -> None:
    cluster = make_flotilla("source")
    put_back = take_snapshot(cluster, tmp_path / "saved")
    source, words = cluster.database(database), ("--database", database)
    with target.following(source.url) as copier:
        source.write(ROWS)
        target.await_copy(*words)
        source.client.incr("counter")
        target.await_copy(*words)
        assert stop(copier) == 0
    put_back()
    source = cluster.database(database)
    for _ in range(100):
        source.client.incr("counter")
    target.copy("--from", source.url, "--follow", code=1)
    assert target.database(database).dump().keys() == {*ROWS, b"counter"}


def test_a_replaced_target_stops_the_copier(make_flotilla: Callable[..., Target]) -> None:
    source, target = make_flotilla("source"), make_flotilla("target")
    node, = target.nodes
    with target.following(source.url) as copier:
        target.await_copy()
        node.kill()
        shutil.rmtree(node.data)
        node.start()
        source.write(ROWS)
        assert copier.wait(60) == 4 and "a different cluster" in target.notes()
    assert not target.dump()


@pytest.mark.parametrize("is_copier_down", [False, True])
def test_ttls_that_an_outage_extends(make_flotilla: Callable[..., Target], target: Target,
                                     is_copier_down: bool) -> None:
    source = make_flotilla("source", "--expiry.max-outage=0s")
    node, = source.nodes
    source.write(ROWS)
    with contextlib.ExitStack() as stack:
        copier = stack.enter_context(target.following(source.url))
        target.await_copy()
        if is_copier_down:
            assert stop(copier) == 0
        node.kill()
        left_ms = target.client.pttl("ttl")
        wait_until(lambda: target.client.pttl("ttl") < left_ms - 4000, "the copy's TTL runs on")
        wait_until_ready([node.start()])
        if is_copier_down:
            stack.enter_context(target.following(source.url))
            target.await_note("resuming")
        target.copy("--finish")
    for key in ("ttl", "hash"):
        assert target.client.pttl(key) > source.client.pttl(key) - 1000


def test_finish_sees_a_new_key_in_another_database(make_flotilla: Callable[..., Target],
                                                   target: Target) -> None:
    source = make_flotilla("source")
    with target.following(source.url):
        target.await_copy()
        source.database(3).client.set("late", "1")
        assert "1 in database 3" in target.copy("--finish", code=3).stderr


def test_a_cluster_is_not_its_own_source(target: Target) -> None:
    alias = target.url.replace("127.0.0.1", "localhost")
    assert "same cluster" in target.copy("--from", alias, "--follow", code=2).stderr
    assert "flotilla://" in target.copy("--from", f"redis://{target.nodes[0].redis}", code=2).stderr
    assert target.client.dbsize() == 0


def test_each_side_has_its_own_login(make_flotilla: Callable[..., Target]) -> None:
    source, target = make_flotilla("source"), make_flotilla("target")
    source.client.set("shop/a", "1")
    tool(target.nodes[0], "role", "add", "copier", "--read", "{flotilla-copy}", "--write",
         "{flotilla-copy}")
    for side in (source, target):
        add_users(side.nodes[0])
    target.command[:0] = ["env", "FLOTILLA_USER=ada", f"FLOTILLA_PASSWORD={ADA_PASSWORD}"]
    prefix = ("--prefix", "shop/")
    assert "--from-user" in target.copy("--from", source.url, *prefix, code=5).stderr
    url = source.url.replace("//", f"//ada:{ADA_PASSWORD}@")
    assert "{flotilla-copy}" in target.copy("--from", url, "--follow", *prefix, code=5).stderr
    as_root(target.nodes[0], "user", "grant", "ada", "copier")
    with target.following(url, *prefix):
        target.await_copy(*prefix)
        target.copy("--finish", *prefix)
    assert "may not read" in target.notes()
    stored = as_root(target.nodes[0], "scan")
    assert "shop/a\t1" in stored and ADA_PASSWORD not in stored


def test_a_source_with_tls(make_cluster: Callable[..., GrpcCluster], certs: pathlib.Path,
                           target: Target) -> None:
    node, = make_cluster(1, [f"--tls.dir={certs}", "--tls.require-client-cert"]).nodes
    wait_until_ready([node.start()], authority=certs / "ca.crt")
    tool(node, "--certs", certs, "--user", "ada", "put", "a", "1")
    target.copy("--from", f"flotilla://{node.client}", code=4)
    target.copy("--from", f"flotillas://ada@{node.client}", "--from-certs", certs)
    assert target.dump() == {b"a": Row(b"1")}


def test_finds_keys_that_are_too_long_for_the_source(make_flotilla: Callable[..., Target],
                                                     target: Target) -> None:
    source = make_flotilla("source", "--max-key-size=100")
    source.write({b"m": Row(b"1")})
    extra = ["a" * 101, "b" * 200, "c", "y" * 101, "z"]
    target.write({key.encode(): Row(b"1") for key in [*extra, "m"]})
    assert target.findings("--verify", "--from", source.url) == dict.fromkeys(
        extra, "only in the target")

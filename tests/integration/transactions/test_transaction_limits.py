"""Transactions and snapshot reads under users' rights and limits, a full disk and old versions."""

import contextlib
import os
import pathlib
from collections.abc import Callable, Iterator

import grpc
import pytest

import web
from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.node import Node, events_in
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from small_disks import as_root, fill, is_refused, small_disk
from releases.test_released_data import FLAGS, LOGIN, RECORDINGS, Store, unpack
from txn_calls import (Caller, add, counted, prefix, put, reason_of, redis, refusal, rows_of,
                       wait_until_nothing_is_left)

MakeCluster = Callable[..., GrpcCluster]
# With two shards, each has one of these tags.
LOW, HIGH = b"shop/{b}", b"shop/{a}"


@pytest.fixture(scope="module")
def guarded(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """One node with the users of web.add_users."""
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("users"), 1, ["--shards=2"])
    try:
        web.add_users(cluster.start().nodes[0])
        yield cluster.nodes[0]
    finally:
        cluster.stop()


def user(node: Node, name: str, role: str = "shop") -> Caller:
    web.as_root(node, "user", "add", name, "--role", role, stdin=web.ADA_PASSWORD)
    return Caller(node, [("authorization", web.basic(name, web.ADA_PASSWORD)["Authorization"])])


def in_new_session(caller: Caller) -> dict[str, object]:
    session = caller.call("OpenSession", all_shards=True)
    return {"session_token": session.session_token, "sequence": 1, "first_try": True}


def test_every_key_and_range_needs_its_right(guarded: Node) -> None:
    bob = user(guarded, "bob")
    for number, call in enumerate((
            lambda: bob.batch(put(LOW), put(b"prices/{a}")),
            lambda: bob.batch(put(LOW), {"get": {"key": b"other{a}"}}),
            lambda: bob.txn([{"key": b"other{a}", "absent": True}], put(LOW)),
            lambda: bob.txn([counted(b"s", 0)], put(LOW)),
            lambda: bob.snapshot_get(LOW, b"other{a}"),
            lambda: next(bob.snapshot()),
            lambda: next(bob.snapshot(prefix(b"shop/"), prefix(b"other"))))):
        assert reason_of(refusal(call)) == "PERMISSION_DENIED", number
    assert bob.held("txn_locks", "txn_records", "snapshot_views") == 0
    assert bob.values(LOW) == [None]
    wait_until(lambda: any(event["event"] == "permission_denied" and event["key"] == "prices/{a}"
                           for event in events_in(guarded.data / "audit.jsonl")), "it is audited")
    for call in (lambda: Caller(guarded).batch(put(LOW), put(HIGH)),
                 lambda: Caller(guarded).snapshot_get(LOW, HIGH),
                 lambda: next(Caller(guarded).snapshot(prefix(b"shop/")))):
        assert reason_of(refusal(call)) == "UNAUTHENTICATED"

    assert bob.txn([counted(b"prices/", 0)], put(LOW), put(HIGH)).succeeded
    assert bob.snapshot_get(b"prices/{b}", b"prices/{a}") == [None, None]
    assert len(rows_of(bob.snapshot(prefix(b"prices/"), prefix(b"shop/{")))) == 2
    wait_until_nothing_is_left([bob])


def test_each_page_and_the_close_need_the_right_to_read(guarded: Node) -> None:
    eve, root = user(guarded, "eve"), user(guarded, "operator", "admin")
    eve.batch(put(b"shop/paged{a}"), put(b"shop/paged{b}"))
    request = {**prefix(b"shop/paged"), "page_size": 1}
    request["page_token"] = eve.page(**request).next_page_token
    web.as_root(guarded, "user", "revoke", "eve", "shop")
    for result in (eve.ask(snapshot_scan=request), eve.ask(close_snapshot=request)):
        assert reason_of(result.error) == "PERMISSION_DENIED"
    assert rows_of(root.pages(**request)) == [(b"shop/paged{b}", b"v")]
    wait_until_nothing_is_left([root])


def test_a_snapshot_token_gives_no_right_to_a_hash(guarded: Node) -> None:
    kim, span = user(guarded, "kim"), prefix(b"shop/none")
    token = kim.page(**span, keep_snapshot=True).snapshot_token
    own, other = (redis(f"hlen {key}", snapshot_token=token) for key in ("shop/none", "other"))
    assert kim.ask(redis_read=own).redis_read.replies == [b":0\r\n"]
    assert reason_of(kim.ask(redis_read=other).error) == "PERMISSION_DENIED"
    web.as_root(guarded, "user", "revoke", "kim", "shop")
    assert reason_of(kim.ask(redis_read=own).error) == "PERMISSION_DENIED"
    web.as_root(guarded, "user", "grant", "kim", "shop")
    kim.ask(close_snapshot={**span, "page_token": token})
    wait_until_nothing_is_left([kim])


@pytest.mark.parametrize("kind", ["batch", "get", "scan"])
def test_each_call_counts_once_against_a_rate_limit(guarded: Node, kind: str) -> None:
    caller = user(guarded, f"eager-{kind}")
    web.as_root(guarded, "user", "limit", f"eager-{kind}", "--requests", "1", "--burst", "3s")
    calls: dict[str, Callable[[], object]] = {
        "batch": lambda: caller.batch(*[add(LOW + b"n"), add(HIGH + b"n")] * 200),
        "get": lambda: caller.snapshot_get(LOW, HIGH),
        "scan": lambda: list(caller.snapshot(prefix(b"shop/")))}
    served = []
    assert reason_of(refusal(lambda: [served.append(calls[kind]()) for _ in range(50)])) == (
        "RATE_LIMITED")
    assert len(served) >= 3


def test_a_rate_limit_slows_a_stream_down_but_does_not_end_it(guarded: Node) -> None:
    caller = user(guarded, "patient")
    rows = [(b"shop/slow/%02d" % number, b"v") for number in range(30)]
    caller.batch(*(put(*row) for row in rows))
    web.as_root(guarded, "user", "limit", "patient", "--requests", "20", "--burst", "100ms")
    assert rows_of(caller.snapshot(prefix(b"shop/slow/"), page_size=1)) == rows
    assert reason_of(refusal(lambda: [caller.values(LOW) for _ in range(100)])) == "RATE_LIMITED"


def test_a_storage_quota_refuses_growth_but_not_deletes_or_reads(guarded: Node) -> None:
    web.as_root(guarded, "role", "add", "attic", "--read", "attic/", "--write", "attic/")
    hoarder, keys = user(guarded, "hoarder", "attic"), (b"attic/{b}", b"attic/{a}")
    batch = {"operations": [put(key, b"v" * 1000) for key in keys]}
    hoarder.batch(*batch["operations"])
    web.as_root(guarded, "user", "limit", "hoarder", "--stored", "1KiB")
    wait_until(lambda: reason_of(hoarder.ask(batch=batch).error) == "QUOTA_EXCEEDED",
               "the storage is measured")
    assert all(hoarder.snapshot_get(*keys)) and len(rows_of(hoarder.snapshot(prefix(b"attic/"))))
    assert hoarder.txn([], {"get": {"key": keys[0]}}).succeeded
    hoarder.batch(*({kind: {"key": key}} for key in keys for kind in ("get", "delete")),
                  header=in_new_session(hoarder))
    assert hoarder.values(*keys) == [None, None]


@as_root
def test_a_full_disk_refuses_growth_but_not_deletes_or_reads(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    with small_disk(tmp_path / "disk", 100) as disk:
        flags = ["--shards=2", *NO_BALANCER, "--min-free-space=32MiB"]
        node = make_cluster(1, flags, disk).nodes[0]
        node.log = tmp_path / "node.log"
        wait_until(node.start().is_ready, "it is ready")
        caller = Caller(node)
        caller.batch(put(LOW), put(HIGH), put(b"large", b"v" * 1_000_000),
                     put(b"short", os.urandom(3800)))
        wait_until(lambda: (node.data / "RESERVE").stat().st_size == 16 << 20, "it has a reserve")
        fill(disk)
        wait_until(lambda: node.has_logged("disk_low") and is_refused(node), "it is full")
        error = refusal(lambda: caller.batch({"delete": {"key": LOW}}, put(HIGH, b"new")))
        assert (reason_of(error), error.outcome) == ("DISK_FULL", api.error.OUTCOME_NOT_APPLIED)
        assert caller.snapshot_get(LOW, HIGH) == [b"v", b"v"]
        assert rows_of(caller.snapshot(prefix(b"shop/"))) == [(HIGH, b"v"), (LOW, b"v")]
        assert caller.txn([], {"get": {"key": LOW}}).succeeded
        assert not caller.txn([{"key": LOW, "absent": True}], {"delete": {"key": LOW}},
                              otherwise=[{"get": {"key": LOW}}]).succeeded
        # Its session would store more than the reserve can spare.
        large_gets = [{"get": {"key": b"large"}}] * 4
        assert reason_of(refusal(lambda: caller.batch(*large_gets))) == "DISK_FULL"
        # One of these keys shares its shard with the other key of the batch, and one does not.
        for key in (LOW, HIGH):
            error = refusal(lambda: caller.batch(*large_gets, {"delete": {"key": key}},
                                                 header=in_new_session(caller)))
            assert reason_of(error) == "DISK_FULL"
            batch = caller.batch({"get": {"key": key}}, {"delete": {"key": b"none"}},
                                 header=in_new_session(caller))
            assert batch.results[0].row.value == b"v"
        # The log would store these values, and could outgrow the reserve before it is trimmed.
        long = b"x" * 1_000_000
        for key in (LOW, HIGH):
            error = refusal(lambda: caller.txn([{"key": LOW, "value": long}] * 3,
                                               {"delete": {"key": key}}))
            assert reason_of(error) == "DISK_FULL"
        removal = {"commands": [{"words": [b"srem", b"set", *[long] * 3]}]}
        assert reason_of(caller.ask(redis_write=removal).error) == "DISK_FULL"
        # Together, these answers would take the room that deletes need.
        for _ in range(4000):
            with contextlib.suppress(grpc.RpcError):
                caller.batch({"get": {"key": b"short"}}, header=in_new_session(caller))
        caller.batch({"delete": {"key": LOW}}, {"delete": {"key": HIGH}})
        assert caller.values(LOW, HIGH) == [None, None]
        wait_until_nothing_is_left([caller])
        node.kill()


def test_cluster_version_2_refuses_as_it_always_has_until_it_is_raised(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    recording, = (each for each in RECORDINGS if each.name == "6887283")  # release 0.2.0
    unpack(recording / "data.tar.xz.base64", tmp_path / "node1/data")
    store = Store(program, make_cluster(1, FLAGS))
    store.wait_until_listed()
    caller = Caller(store.node, LOGIN)
    wide = {"must share a slot": lambda: caller.batch(put(LOW), put(HIGH)),
            "{hash tag}": lambda: caller.txn([{"key": LOW, "exists": True}], put(HIGH)),
            "257, the limit is 256": lambda: caller.batch(*[put(LOW)] * 257)}
    new = (lambda: caller.txn([counted(b"none/", 0)]), lambda: caller.snapshot_get(LOW, HIGH),
           lambda: list(caller.snapshot()))
    for words, call in wide.items():
        error = refusal(call)
        assert (error.code, reason_of(error)) == (3, "INVALID_REQUEST")
        assert error.outcome == api.error.OUTCOME_NOT_APPLIED
        assert words in error.message and "flotilla cluster upgrade" in error.message
    assert [reason_of(refusal(call)) for call in new] == ["UNSUPPORTED"] * 3
    store.administer("cluster upgrade")
    assert all(call() for call in (*wide.values(), *new))

"""Batch and Txn over the keys of several shards, on nodes that stay well."""

import concurrent.futures
import pathlib
from collections.abc import Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, open_session, shard_of
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import leases
from resp import Wire, add_redis_ports
from txn_calls import (ACCOUNTS, BALANCE, Caller, add, counted, prefix, put, reason_of, refusal,
                       rows_of, transfers, wait_until_nothing_is_left)

# Hash tags in three shards, in the order of their slots.
LOW, MIDDLE, HIGH = b"{b}", b"{c}", b"{a}"
assert shard_of(LOW) < shard_of(MIDDLE) < shard_of(HIGH)


@pytest.fixture(scope="module", params=[3, 1])
def callers(program: pathlib.Path, request: pytest.FixtureRequest,
            tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Caller]]:
    """One on each of three nodes, or three on a single node, where they use no sessions."""
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("nodes"), request.param)
    add_redis_ports(cluster)
    try:
        yield [Caller(node) for node in cluster.start().nodes] * (3 // request.param)
    finally:
        cluster.stop()


@pytest.fixture
def caller(callers: list[Caller]) -> Iterator[Caller]:
    yield callers[0]
    wait_until_nothing_is_left(callers)


def keys_named(name: bytes) -> list[bytes]:
    return [tag + name for tag in (LOW, MIDDLE, HIGH)]


def test_results_come_in_the_order_of_the_operations(caller: Caller) -> None:
    low, middle, high = keys_named(b"order")
    results = caller.batch(
        put(high, b"1"), add(low, 5), {"delete": {"key": middle}}, add(high, 2),
        {"append": {"key": low, "value": b"0"}}, {"get": {"key": low}}).results
    assert [result.number for result in results] == [0, 5, 0, 3, 0, 0]
    assert [result.not_found for result in results] == [False, False, True, False, False, False]
    assert results[5].row.value == b"50"
    assert caller.values(low, middle, high) == [b"50", None, b"3"]
    assert caller.call("Get", key=high).row.version == results[3].version


@pytest.mark.parametrize("place", range(3))
def test_a_false_condition_in_any_shard_changes_nothing(caller: Caller, place: int) -> None:
    keys = keys_named(b"false%d" % place)
    conditions = [{"key": key, "exists" if key == keys[place] else "absent": True} for key in keys]
    answer = caller.txn(conditions, *map(put, keys))
    assert not answer.succeeded and not answer.results
    assert caller.values(*keys) == [None] * 3
    caller.call("Put", key=keys[place], value=b"old")
    assert caller.txn(conditions, *map(put, keys)).succeeded
    assert caller.values(*keys) == [b"v"] * 3


def test_the_first_operation_that_fails_is_named_and_undoes_all(caller: Caller) -> None:
    low, middle, high = keys_named(b"failing")
    caller.batch(put(low, b"text"), put(high, b"text"))
    error = refusal(lambda: caller.batch(put(middle), put(LOW + b"new"), add(high), add(low)))
    assert (reason_of(error), error.failed_operation) == ("NOT_A_NUMBER", 2)
    assert error.outcome == api.error.OUTCOME_NOT_APPLIED
    assert caller.values(middle, LOW + b"new") == [None, None]


def test_a_session_applies_it_once_on_any_node(caller: Caller, callers: list[Caller]) -> None:
    keys = keys_named(b"once")
    header = {"session_token": open_session(caller.node, LOW), "sequence": 1}
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(lambda each: each.batch(*map(add, keys), header=header),
                                callers * 2))
    assert sorted(answer.replayed for answer in answers) == [False] + [True] * 5
    assert all(answer.results == answers[0].results for answer in answers)
    assert caller.values(*keys) == [b"1"] * 3

    header = {"session_token": open_session(caller.node, HIGH), "sequence": 1, "first_try": True}
    error = refusal(lambda: caller.batch(*map(add, keys), header=header))
    assert (reason_of(error), error.outcome) == ("SESSION_UNKNOWN", api.error.OUTCOME_NOT_APPLIED)


@pytest.mark.parametrize("start", [b"many/", b"{many}"])
def test_it_takes_4096_conditions_and_writes_and_no_more(caller: Caller, start: bytes) -> None:
    keys = [start + b"%04d" % number for number in range(4097)]
    absent = [{"key": key, "absent": True} for key in keys]
    for call in (lambda: caller.batch(*map(put, keys)), lambda: caller.txn(absent, put(keys[0]))):
        error = refusal(call)
        assert reason_of(error) == "INVALID_REQUEST" and "4097, the limit is 4096" in error.message
    value = b"v" * 900
    assert caller.txn(absent[1:], *(put(key, value) for key in keys[1:])).succeeded
    assert rows_of(caller.snapshot(prefix(start))) == [(key, value) for key in keys[1:]]
    result = caller.ask(batch={"operations": [{"delete": {"key": key}} for key in keys[1:]]})
    assert [each.not_found for each in result.batch.results] == [False] * 4096


def test_bad_requests_are_refused(caller: Caller) -> None:
    low, _, high = keys_named(b"bad")
    absent = [{"key": low, "absent": True}]
    for words, call in (
            ("without `otherwise`", lambda: caller.txn(absent, otherwise=[put(high)])),
            ("without `otherwise`", lambda: caller.txn(absent * 256, otherwise=[put(low)])),
            ("cannot have", lambda: caller.txn([counted(low, 0)], otherwise=[put(low)])),
            ("takes no `key`", lambda: caller.txn([{"key": low, **counted(low, 0)}])),
            ("only a Txn", lambda: caller.call("CompareAndSwap", condition=counted(low, 0))),
            ("17, the limit is 16", lambda: caller.txn([counted(low, 0)] * 17)),
            ("ends before", lambda: caller.txn([{"range_count": {"start_key": b"b",
                                                                 "end_key": b"a"}}])),
            ("empty", lambda: caller.batch(put(low), put(high), put(b""))),
            ("4194304", lambda: caller.batch(*[put(low, b"v" * 10**6), put(high)] * 5))):
        error = refusal(call)
        assert reason_of(error) == "INVALID_REQUEST" and words in error.message
    assert caller.values(low, high) == [None, None]


@pytest.mark.parametrize("start", [b"seat/", b"{seat}"])
def test_a_range_count_admits_no_phantom(caller: Caller, callers: list[Caller],
                                         start: bytes) -> None:
    def take_seat(number: int) -> bool:
        """Tries each count below the limit in turn, because the count only grows."""
        for count in range(3):
            txn = {"conditions": [counted(start, count)], "then": [put(start + b"%d" % number)]}
            while (result := callers[number % 3].ask(txn=txn)).HasField("error"):
                assert reason_of(result.error) == "TXN_CONFLICT"
            if result.txn.succeeded:
                return True
        return False

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(take_seat, range(8))) == 3
    assert len(rows_of(caller.snapshot(prefix(start)))) == 3


def test_counting_stops_at_10000_rows_of_a_shard(caller: Caller) -> None:
    for first in range(0, 10_000, 2500):
        caller.batch(*(put(b"{count}%d" % number) for number in range(first, first + 2500)))
    assert caller.txn([counted(b"{count}", 10_000)], put(b"{count}last")).succeeded
    error = refusal(lambda: caller.txn([counted(b"{count}", 10_001)]))
    assert reason_of(error) == "VALUE_TOO_LARGE" and "10,000 rows" in error.message


def test_ttls_are_set_kept_and_judged(caller: Caller) -> None:
    short, kept, extended = keys_named(b"ttl")
    caller.batch(put(short, ttl_ms=300), put(kept, ttl_ms=600_000), put(extended))
    caller.batch({"set_value": {"key": kept, "value": b"new"}},
                 {"expire": {"key": extended, "ttl_ms": 600_000}})
    assert all(caller.call("Get", key=key).row.expire_time_ms for key in (kept, extended))
    wait_until(lambda: caller.txn([{"key": short, "absent": True}], put(kept)).succeeded,
               "the key has expired")
    assert caller.snapshot_get(short, kept, extended) == [None, b"v", b"v"]


def test_a_lock_fences_the_keys_of_other_slots(caller: Caller) -> None:
    low, lock, high = keys_named(b"fenced")
    stub = leases(caller.node)
    lease = stub.Grant(api.kv.GrantLeaseRequest(key=lock, ttl_ms=60_000), timeout=20).lease_id
    token = stub.Lock(api.kv.LockRequest(lease_id=lease, key=lock), timeout=20).fencing_token
    fence = [{"key": lock, "created_version": token}]
    assert caller.txn(fence, add(low), add(high)).succeeded
    assert stub.Revoke(api.kv.RevokeLeaseRequest(lease_id=lease), timeout=20).deleted == 1
    assert not caller.txn(fence, add(low), add(high)).succeeded
    assert caller.values(low, high) == [b"1", b"1"]


def test_a_hash_is_replaced_or_deleted_whole(caller: Caller) -> None:
    keys = replaced, deleted, kept = keys_named(b"hash")
    wire = Wire(caller.node.redis_port)
    wire.pipeline([["HSET", key.decode(), "f", "v"] for key in keys])
    assert refusal(lambda: caller.batch(put(replaced), add(kept))).failed_operation == 1
    read = caller.batch(put(replaced), {"delete": {"key": deleted}}, {"get": {"key": kept}},
                        {"expire": {"key": kept, "ttl_ms": 600_000}}).results[2]
    assert read.row.is_hash
    assert wire.pipeline([["GET", replaced.decode()], ["HSET", deleted.decode(), "g", "v"],
                          ["HLEN", deleted.decode()], ["HGET", kept.decode(), "f"]]) == [
        b"$1\r\nv\r\n", b":1\r\n", b":1\r\n", b"$1\r\nv\r\n"]


def test_redis_commands_on_the_same_keys_lose_no_update(caller: Caller,
                                                        callers: list[Caller]) -> None:
    low, _, high = keys_named(b"redis")

    def count_by_redis(key: bytes) -> None:
        wire = Wire(callers[1].node.redis_port)
        for _ in range(100):
            assert int(wire("INCR", key.decode())[1:]) <= int(wire("GET", key.decode()).split()[1])

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        counters = [pool.submit(count_by_redis, key) for key in (low, high)]
        for _ in range(100):
            caller.batch(add(low), add(high))
        for counter in counters:
            counter.result()
    assert caller.values(low, high) == [b"200", b"200"]


def test_a_watch_sees_each_part_once_and_nothing_of_an_abort(caller: Caller) -> None:
    keys = [b"watched/%d" % number for number in range(8)]
    watches = api.watch_service.WatchServiceStub(caller.node.channel)
    stream = watches.Watch(api.watch.WatchRequest(**prefix(b"watched/")), timeout=60)
    next(stream)
    caller.batch(*(put(key, b"1") for key in keys))
    assert not caller.txn([{"key": HIGH + b"none", "exists": True}], *map(add, keys)).succeeded
    caller.batch(*map(add, keys * 2))
    caller.batch(*({"delete": {"key": key}} for key in keys))
    seen: dict[bytes, list[bytes]] = {key: [] for key in keys}
    while any(values[-1:] != [b""] for values in seen.values()):
        for event in next(stream).events:
            seen[event.row.key].append(event.row.value)
    stream.cancel()
    assert seen == dict.fromkeys(keys, [b"1", b"3", b""])


def test_every_snapshot_read_sees_the_total_during_transfers(caller: Caller,
                                                             callers: list[Caller]) -> None:
    caller.open_accounts()
    seen = set()
    with transfers(callers) as amounts:
        while len(amounts) < 200 or len(seen) < 10:
            for reader in callers:
                scanned = [value for _, value in
                           rows_of(reader.snapshot(prefix(b"account/"), page_size=7))]
                for values in (scanned, reader.snapshot_get(*ACCOUNTS)):
                    assert sum(int(value or b"") for value in values) == BALANCE * len(ACCOUNTS)
                    seen.add(tuple(values))


def test_plain_scans_miss_no_key_that_is_locked(caller: Caller, callers: list[Caller]) -> None:
    caller.open_accounts()
    span, wire = prefix(b"account/"), Wire(caller.node.redis_port)
    with transfers(callers * 2) as amounts:
        while len(amounts) < 300:
            for reverse in (False, True):
                rows = rows_of(caller.call("Scan", **span, reverse=reverse))
                assert [key for key, _ in rows] == sorted(ACCOUNTS, reverse=reverse)
            assert sum(page.count for page in caller.call("Scan", **span, count_only=True)) == 20
            assert wire("KEYS", "account/*").startswith(b"*20\r\n")

"""Each call of the Python library, on a healthy cluster."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import datetime
import pickle
import random
import re
from collections.abc import Callable, Iterable

import pytest

import flotilla
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from flotilla import AsyncClient, Client, Condition, Entry, Op, Outcome, Tx
from python_client.proxy import Proxy


def rows(entries: Iterable[Entry]) -> list[tuple[bytes, bytes]]:
    return [(entry.key, entry.value) for entry in entries]


def gauge(cluster: GrpcCluster, name: str) -> int:
    return sum(int(value) for node in cluster.nodes for value in re.findall(
        rf"^flotilla_{name}\b\S* (\d+)", node.get_page("/metrics")[1], re.MULTILINE))


def next_events(watch: flotilla.Watch[flotilla.WatchBatch]) -> flotilla.WatchBatch:
    return wait_until(lambda: (batch := watch.next(30)).events and batch, "an event arrives")


def test_single_keys(client: Client) -> None:
    assert client.get("k") is None and not client.delete("k") and not client.expire("k", 1)
    version = client.put(b"\0\xff", "ä")
    assert client.get(b"\0\xff") == Entry(b"\0\xff", "ä".encode(), version, version)
    assert client.increment("n", -2**63) == -2**63
    assert client.compare_and_swap(Condition.version("k", "==", 0), "")
    refused = client.compare_and_swap(Condition.absent("k"), "other")
    assert not refused and refused.current_value == b""
    assert client.append("k", bytearray(b"x")) > refused.version
    assert not client.compare_and_delete(Condition.value("k", ">", "x"))
    assert client.compare_and_delete(Condition.value("k", ">=", "x"))
    wait_until(lambda: client.get("n", stale=True), "a replica has the key")
    assert client.delete("n")


def test_ttls(client: Client) -> None:
    client.put("k", "v", ttl=datetime.timedelta(hours=1))
    client.batch([Op.set_value("k", "w")])
    assert client.get("k").expire_time_ms
    assert client.expire("k", None) and not client.get("k").expire_time_ms
    client.put("k", "v", ttl=0.0001)
    wait_until(lambda: client.get("k") is None, "a TTL below a millisecond ends")


@pytest.mark.parametrize("snapshot", [False, True])
def test_ranges(client: Client, snapshot: bool) -> None:
    stored = [(b"a\xff%04d" % number, b"v") for number in range(1500)]
    client.batch(Op.put(*row) for row in [*stored, ("a", ""), ("b", "")])
    assert rows(client.scan(b"a\xff", snapshot=snapshot)) == stored
    assert rows(client.scan(end="b", limit=25, page_size=10, reverse=True,
                            snapshot=snapshot)) == stored[::-1][:25]
    assert rows(client.scan(limit=0)) == rows(client.scan(start="b", end="b")) == []
    assert rows(client.get_many(each.key for each in client.scan(b"a\xff"))) == stored
    assert client.get_many(["none", "a"], snapshot=snapshot) == [None, client.get("a")]
    assert next(client.scan(b"a\xff", keys_only=True, snapshot=snapshot)).value == b""
    assert client.delete_range("a") == 1501


def test_a_snapshot_is_of_one_moment_and_ends_with_its_iterator(
        client: Client, shared_cluster: GrpcCluster) -> None:
    client.batch(Op.put(key, "old") for key in "abc")
    scan = client.scan(snapshot=True, page_size=1)
    next(scan)
    client.put("b", "new")
    assert next(scan).value == b"old"
    wait_until(lambda: gauge(shared_cluster, "snapshot_read_views"), "the metrics show views")
    del scan
    wait_until(lambda: not gauge(shared_cluster, "snapshot_read_views"), "the views close", 20)


def test_txn(client: Client) -> None:
    client.put("{hat}stock", "3")
    sale = ([Condition.number("{hat}stock", ">=", 2)], [Op.increment("{hat}stock", -2)],
            [Op.get("{hat}stock")])
    assert client.txn(*sale).results[0].number == 1
    assert not (second := client.txn(*sale)) and second.results[0].entry.value == b"1"
    assert client.txn([Condition.range_count(1), Condition.exists("{hat}stock")])
    with pytest.raises(flotilla.FlotillaError) as caught:
        client.batch([Op.put("text", "x"), Op.increment("text"), Op.put("other", "x")])
    error = pickle.loads(pickle.dumps(caught.value))
    assert (error.reason, error.outcome, error.failed_operation) == (
        "NOT_A_NUMBER", Outcome.NOT_APPLIED, 1)


def test_bad_arguments(client: Client) -> None:
    cases: list[tuple[str, Callable[[], object]]] = [
        ("str or bytes", lambda: client.put("k", 5)),
        ("not dict", lambda: client.put("k", {"a": 1})),
        ("list of keys", lambda: client.get_many("key")),
        ("key", lambda: client.put("", "v")),
        ("2097152", lambda: client.put("k", bytes(3 << 20))),
        ("too large", lambda: client.put("k", bytes(20 << 20))),
        ("too large", lambda: client.watch(bytes(20 << 20))),
        ("too large", lambda: next(client.scan(bytes(20 << 20)))),
        ("at most 1000", lambda: client.get_many([b"k"] * 1_100_000, snapshot=True)),
        ("at most 4096", lambda: client.batch([Op.delete("k")] * 400_000)),
        ("positive", lambda: client.put("k", "v", ttl=0)),
        ("positive", lambda: client.get("k", timeout=float("nan"))),
        ("between", lambda: client.increment("k", 2**63)),
        ("no bounds", lambda: client.delete_range("")),
        ("either", lambda: client.scan("a", start="b")),
        ("either", lambda: client.watch("")),
        ("cursor", lambda: client.watch("k", cursor=b"junk")),
        ("(?i)ttl", lambda: client.lock("k", ttl=0.1)),
        ("expected Op", lambda: client.batch([("k", "v")])),
        ("AsyncClient", lambda: client.transact(asyncio.sleep))]
    for text, call in cases:
        with pytest.raises((TypeError, flotilla.InvalidRequest), match=text) as caught:
            call()
        assert getattr(caught.value, "outcome", Outcome.NOT_APPLIED) is Outcome.NOT_APPLIED
    assert not list(client.scan())


def test_contending_transactions_all_commit(client: Client) -> None:
    def count(tx: Tx) -> int:
        first, second = (int(entry.value) if entry else 0 for entry in map(tx.get, "ab"))
        assert first == second, "only an attempt that conflicts may see this"
        for key in "ab":
            tx.put(key, str(first + 1))
        return first

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(client.transact, [count] * 32)) == list(range(32))


def test_a_transaction_reads_its_own_writes_as_a_dict_would(client: Client) -> None:
    chance, model = random.Random(1), {}
    keys = [b"%d" % number for number in range(10)]

    def some_steps(tx: Tx) -> None:
        for _ in range(4):
            put, deleted, counted, read = chance.choices(keys, k=4)
            start, end = sorted(chance.choices(keys, k=2))
            limit, reverse = chance.choice([None, 1, 2]), chance.random() < 0.5
            assert rows(tx.scan(start=start, end=end, limit=limit, reverse=reverse)) == sorted(
                (row for row in model.items() if start <= row[0] < end), reverse=reverse)[:limit]
            assert getattr(tx.get(read), "value", None) == model.get(read)
            tx.append(put, "1")
            tx.delete(deleted)
            tx.increment(counted)
            model[put] = model.get(put, b"") + b"1"
            model.pop(deleted, None)
            model[counted] = b"%d" % (int(model.get(counted, 0)) + 1)

    for _ in range(15):
        client.transact(some_steps, max_attempts=1)
        assert dict(rows(client.scan())) == model


@pytest.mark.parametrize("added, conflicts", [("a", True), ("b", True), ("c", False)])
def test_a_scan_conflicts_up_to_its_limit(client: Client, added: str, conflicts: bool) -> None:
    def attempt(tx: Tx) -> None:
        first = tx.scan(limit=1)
        client.put(added, "new")
        seen.append(tx.scan(limit=1) == first)
        raise KeyError("gets out only if the reads are current")

    seen: list[bool] = []
    client.put("b", "old")
    with pytest.raises(flotilla.Conflict if conflicts else KeyError):
        client.transact(attempt, max_attempts=1)
    assert seen == [True]


def test_a_requirement_that_rests_on_one_outdated_read_is_retried(client: Client) -> None:
    def require_what_was_read(tx: Tx) -> bool:
        entry = tx.get("k")
        tx.require(Condition.version("k", "==", entry.version if entry else 0))
        if not entry:
            client.put("k", "v")
        return entry is not None

    assert client.transact(require_what_was_read)


@pytest.mark.parametrize("text", ["01", "-0"])
def test_a_transaction_predicts_which_numbers_a_node_refuses(client: Client, text: str) -> None:
    client.put("n", text)
    for step in (lambda tx: None, lambda tx: (tx.get("n"), tx.delete("n"))):
        with pytest.raises(flotilla.FlotillaError, match="NOT_A_NUMBER"):
            client.transact(lambda tx: (tx.increment("n"), step(tx)))


def test_a_failed_transaction_writes_nothing(client: Client) -> None:
    def ignore_a_failed_read(tx: Tx) -> None:
        with contextlib.suppress(flotilla.InvalidRequest):
            tx.get("")

    for kind, step in [(ZeroDivisionError, lambda tx: 1 / 0),
                       (flotilla.ConditionFailed, lambda tx: tx.require(Condition.exists("k"))),
                       (flotilla.InvalidRequest, ignore_a_failed_read)]:
        with pytest.raises(kind):
            client.transact(lambda tx: (tx.put("k", "v"), step(tx)))
    with pytest.raises(RuntimeError, match="until its function returns"):
        client.transact(lambda tx: tx).put("k", "v")
    assert client.get("k") is None


def test_watch(client: Client, shared_cluster: GrpcCluster) -> None:
    client.put("w/a", "1")
    with client.watch(prefix="w/", initial_state=True, progress_interval=60) as watch:
        listing = [watch.next(30)]
        while not listing[-1].synced:
            listing.append(watch.next(30))
        assert listing[0].reset
        assert rows(event.entry for each in listing for event in each.events) == [(b"w/a", b"1")]
        with pytest.raises(TimeoutError):
            while not watch.next(0.01).events:
                pass
        wait_until(lambda: gauge(shared_cluster, "watches") == 1, "the metrics show the watch")
    assert list(watch) == []
    client.delete("w/a")
    with client.watch(prefix="w/", cursor=listing[-1].cursor) as watch:
        assert [event.type.name for event in next_events(watch).events] == ["DELETE"]
    wait_until(lambda: not gauge(shared_cluster, "watches"), "the node ends the watches")


def test_a_watch_ends_with_its_iterator(client: Client, shared_cluster: GrpcCluster) -> None:
    for _ in client.watch("k"):
        wait_until(lambda: gauge(shared_cluster, "watches"), "the metrics show the watch")
        break
    wait_until(lambda: not gauge(shared_cluster, "watches"), "the node ends the watch", 10)


def test_a_watch_joins_the_parts_of_a_large_write(client: Client) -> None:
    keys = [f"{{large}}{number}" for number in range(6)]
    for key in keys:
        client.put(key, bytes(1_000_000))
    assert len(list(client.scan("{large}"))) == 6
    with client.watch(prefix="{large}") as watch:
        client.batch(Op.append(key, "x") for key in keys)
        assert len(next_events(watch).events) == 6


def test_a_lease_lasts_until_it_is_released_or_detached(client: Client) -> None:
    with client.lease("kept", ttl=3) as kept:
        kept.put("kept", "v")
        with client.lease("left", ttl=3.5) as left:
            left.put("left", "v")
            left.detach()
        assert client.get("left")
        wait_until(lambda: client.get("left") is None, "the detached lease runs out")
        assert client.get("kept").is_leased and not kept.lost
    assert client.get("kept") is None
    with pytest.raises(flotilla.LeaseLost):
        kept.put("kept", "v")


def test_locks(client: Client) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool, client.lock("l", value="Ada") as first:
        waiter = pool.submit(client.lock, "l", ttl=3)
        with pytest.raises(flotilla.LockHeld, match=f"token {first.token}.*Ada"):
            client.lock("l", wait=0.1)
        assert client.txn([first.fence]) and not waiter.done()
    with pytest.raises(flotilla.LeaseLost, match="LOCK_LOST"), waiter.result() as second:
        assert second.token > first.token and not client.txn([first.fence])
        client.put("l", "an ordinary value")
        assert second.wait_lost(30)
    with pytest.raises(flotilla.FlotillaError, match="NOT_A_LOCK"):
        client.lock("l")


def test_a_block_reports_a_loss_since_the_last_renewal(client: Client, shared_node: Node) -> None:
    with pytest.raises(flotilla.LeaseLost, match="LOCK_LOST"), client.lock("l", ttl=600):
        client.delete("l")
        client.lock("l", wait=0)
    with pytest.raises(flotilla.LeaseLost), client.lease("k", ttl=600) as lease:
        shared_node.channel.unary_unary("/flotilla.v1.LeaseService/Revoke")(
            api.kv.RevokeLeaseRequest(lease_id=lease.id).SerializeToString())


def test_a_block_reports_a_loss_after_its_client_has_closed(client: Client) -> None:
    with pytest.raises(flotilla.LeaseLost), client.campaign("e", "a") as leader:
        client.delete("e")
        with contextlib.suppress(flotilla.LeaseLost):
            leader.proclaim("b")
        client.close()


def test_elections(client: Client) -> None:
    with client.observe("e") as leaders:
        assert leaders.next(30) is None
        with client.campaign("e", "a") as leader:
            leader.proclaim("b")
        assert [leaders.next(30) for _ in range(3)] == [
            flotilla.Leader(b"a", leader.token), flotilla.Leader(b"b", leader.token), None]
    deposed = client.campaign("e", "c")
    client.delete("e")
    with pytest.raises(flotilla.LeaseLost):
        deposed.proclaim("d")
    assert deposed.lost and client.get("e") is None


def test_asyncio(client: Client, shared_node: Node) -> None:
    async def copy(tx: flotilla.AsyncTx) -> None:
        entry, _ = await asyncio.gather(tx.get("n"), tx.scan("n"))
        tx.put("copy", entry.value)

    async def main() -> None:
        async with aio, aio.watch("copy") as watch:
            sums = await asyncio.gather(*(aio.increment("n") for _ in range(5000)))
            assert sorted(sums) == list(range(1, 5001))
            async with aio.lock("l"):
                await aio.transact(copy)
            assert [entry.key async for entry in aio.scan(page_size=1)] == [b"copy", b"n"]
            batch = await anext(batch async for batch in watch if batch.events)
            assert batch.events[0].entry.value == b"5000"

    aio = AsyncClient(shared_node.client, timeout=60)
    asyncio.run(main())
    with pytest.raises(RuntimeError, match="event loop"):
        asyncio.run(aio.get("n"))


def test_a_call_carries_the_trace_of_its_caller(proxy: Proxy) -> None:
    trace = contextvars.ContextVar[str | None]("trace", default=None)
    with Client(proxy.address, timeout=30, traceparent=trace.get) as traced:
        traced.get("k")
        trace.set(f"00-{'1' * 32}-{'2' * 16}-01")
        traced.get("k")
        with traced.lease("traced", ttl=6):
            wait_until(lambda: proxy.headers("renew_lease"), "the lease is renewed")
    assert {header.traceparent for header in proxy.headers("get")} == {"", trace.get()}
    assert not any(header.traceparent for header in proxy.headers("renew_lease"))


def test_a_client_moves_to_its_zone(make_cluster: Callable[..., GrpcCluster]) -> None:
    def is_served_nearby() -> bool:
        with client.watch("k"):
            return "\nflotilla_watches 1" in near.get_page("/metrics")[1]

    cluster = make_cluster(flags=ONE_SHARD)
    far, _, near = cluster.nodes
    near.flags.append("--zone=near")
    cluster.start()
    request = api.cluster.GetShardMapRequest()
    wait_until(lambda: any(node.zone for node in far.admin.GetShardMap(request).nodes),
               "the zone is known")
    with Client(far.client, timeout=30, zone="near") as client:
        wait_until(is_served_nearby, "the client moves", 20)

"""The Python library when responses get lost, nodes fail, and callers give up."""

import asyncio
import concurrent.futures
import contextlib
import gc
import os
import pathlib
import shutil
import signal
import threading
import tracemalloc
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import flotilla
from chaos.clusters import addresses
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from flotilla import AsyncClient, Client, Op, Outcome
from python_client.proxy import Proxy
from releases.test_released_data import FLAGS, RECORDINGS, Store, unpack
from web import tool

SMALL_MESSAGES = ["--max-message-size=3MiB", "--max-command-size=1MiB", "--max-value-size=512KiB"]


@pytest.fixture
def proxied(proxy: Proxy, client: Client) -> Iterator[Client]:
    with Client(proxy.address, timeout=30) as made:
        made.delete("opens a session")
        yield made


def failure_of(call: Callable[..., object], *args: Any, **kwargs: Any) -> tuple[type, Outcome]:
    with pytest.raises(flotilla.FlotillaError) as caught:
        call(*args, **kwargs)
    return caught.type, caught.value.outcome


def test_lost_responses_repeat_nothing(proxy: Proxy, proxied: Client) -> None:
    proxy.losses.update(increment=2, txn=2, lock=1, grant_lease=1, revoke_lease=1)
    assert proxied.increment("a") == 1
    assert [header.first_try for header in proxy.headers("increment")[:3]] == [True, False, False]
    with proxied.lock("l", wait=0):
        proxied.transact(lambda tx: (tx.get("a"), tx.increment("a"), tx.increment("b")))
    scan = proxied.scan(snapshot=True, page_size=1)
    assert next(scan).value == b"2"
    proxy.losses.update(snapshot_scan=1)
    assert [entry.value for entry in scan] == [b"1"] and not proxy.losses.total()


def test_a_write_is_unknown_only_if_it_was_sent(proxy: Proxy, proxied: Client) -> None:
    proxy.is_silent = True
    unavailable = flotilla.Unavailable
    assert failure_of(proxied.put, "k", "v", timeout=0.2) == (unavailable, Outcome.UNKNOWN)
    assert failure_of(proxied.get, "k", timeout=0.2) == (unavailable, Outcome.NOT_APPLIED)
    with Client(f"{addresses.LOOPBACK}:{addresses.free_ports(1)[0]}", timeout=0.2) as nowhere:
        for call in (nowhere.increment, nowhere.lock, nowhere.watch):
            assert failure_of(call, "k") == (unavailable, Outcome.NOT_APPLIED)


def refuse_as_conflict(result: Any) -> None:
    result.error.CopyFrom(api.error.Error(code=10, reason=api.error.REASON_TXN_CONFLICT,
                                          outcome=api.error.OUTCOME_NOT_APPLIED))


def test_attempts_at_an_overloaded_shard_grow_longer(proxy: Proxy, proxied: Client) -> None:
    def refuse_twice(result: Any) -> None:
        if len(proxy.headers("put")) <= 2:
            result.error.CopyFrom(api.error.Error(code=8, reason=api.error.REASON_OVERLOADED,
                                                  outcome=api.error.OUTCOME_NOT_APPLIED))

    proxy.change_result = refuse_twice
    proxied.put("k", "v")
    first, second, third = (header.timeout_ms for header in proxy.headers("put"))
    assert first < second < third


def test_a_conflict_does_not_explain_a_later_attempt(proxy: Proxy, proxied: Client) -> None:
    proxy.change_result = refuse_as_conflict
    proxy.is_delivered = lambda _: len(proxy.headers("txn")) < 2
    assert failure_of(proxied.batch, [Op.delete("a"), Op.delete("b")], timeout=0.9) == (
        flotilla.Unavailable, Outcome.UNKNOWN)


def test_a_conflict_does_not_explain_a_partial_range_delete(proxy: Proxy, proxied: Client) -> None:
    def change(result: Any) -> None:
        if len(proxy.headers("delete_range")) == 1:
            result.delete_range.next_page_token = b"the second page"
        else:
            refuse_as_conflict(result)

    proxy.change_result = change
    assert failure_of(proxied.delete_range, "k", timeout=0.9) == (
        flotilla.Unavailable, Outcome.UNKNOWN)


def test_a_client_with_short_timeouts_leaves_a_silent_connection(
        proxy: Proxy, proxied: Client) -> None:
    def is_served() -> bool:
        with contextlib.suppress(flotilla.Unavailable):
            return proxied.get("k", timeout=0.2) is None
        return False

    # Only a new connection counts its operations from 1 again.
    proxy.is_delivered = lambda operation: operation.id <= 2
    assert not is_served()
    wait_until(is_served, "the client reconnects", 20)


def test_an_ended_session_is_replaced_only_if_nothing_was_applied(
        proxy: Proxy, proxied: Client, make_cluster: Callable[..., GrpcCluster]) -> None:
    stranger = make_cluster(1, ONE_SHARD).start().nodes[0]
    with Proxy(stranger) as other_proxy, Client(other_proxy.address, timeout=30) as other:
        other.put("k", "v")
    token = other_proxy.headers("put")[0].session_token

    def change(operation: Any) -> None:
        if operation.HasField("txn") and next(is_foreign, False):
            operation.txn.header.session_token = token

    proxy.change_operation, is_foreign = change, iter([True])
    proxied.transact(lambda tx: tx.increment("n"))
    proxy.losses["txn"], is_foreign = 1, iter([False, True])
    with pytest.raises(flotilla.FlotillaError, match="SESSION_UNKNOWN, outcome UNKNOWN"):
        proxied.transact(lambda tx: tx.increment("n"))
    assert proxied.increment("n") == 3


def test_an_old_session_takes_no_new_writes(proxy: Proxy, proxied: Client,
                                            monkeypatch: pytest.MonkeyPatch) -> None:
    proxied.put("k", "v")
    monkeypatch.setattr(flotilla._sessions, "now", lambda: flotilla._timing.now() + 300)
    proxied.put("k", "v")
    assert len({header.session_token for header in proxy.headers("put")}) == 2


def test_a_stuck_write_holds_up_no_others(proxy: Proxy, client: Client) -> None:
    async def main() -> None:
        async with AsyncClient(proxy.address, timeout=30) as aio:
            await aio.delete("opens the session that all of them use")
            stuck = asyncio.create_task(aio.append("stuck", "x", timeout=120))
            await asyncio.gather(*(aio.increment("n") for _ in range(4500)))
            proxy.is_delivered = lambda _: True
            await stuck

    proxy.is_delivered = lambda operation: not operation.HasField("append")
    asyncio.run(main())
    assert [entry.value for entry in client.scan()] == [b"4500", b"x"]


def test_a_stuck_write_holds_up_no_large_results(proxy: Proxy, proxied: Client) -> None:
    proxied.put("k", bytes(1_000_000))
    proxy.is_delivered = lambda operation: not operation.HasField("append")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(proxied.append, "stuck", "x", timeout=120)
        wait_until(lambda: proxy.headers("append"), "it is sent")
        try:
            for _ in range(12):
                assert not proxied.compare_and_swap(flotilla.Condition.absent("k"), "", timeout=10)
        finally:
            proxy.is_delivered = lambda _: True


def test_a_scan_goes_on_after_an_error(proxy: Proxy, proxied: Client) -> None:
    proxied.batch(Op.put(key, "") for key in "ab")
    scan = proxied.scan(page_size=1, timeout=3)
    assert next(scan).key == b"a"
    proxy.is_silent = True
    assert failure_of(next, scan)[0] is flotilla.Unavailable
    proxy.is_silent = False
    assert [entry.key for entry in scan] == [b"b"]


def test_a_failed_release_can_be_repeated(proxy: Proxy, proxied: Client) -> None:
    lock = proxied.lock("l", ttl=600)
    proxy.change_operation = lambda operation: operation.revoke_lease.ClearField("lease_id")
    failure_of(lock.release)
    proxy.change_operation = lambda _: None
    lock.release()
    assert proxied.get("l") is None


def test_a_node_without_sessions_for_all_shards_asks_for_an_upgrade(proxy: Proxy) -> None:
    def change(operation: Any) -> None:
        if operation.HasField("open_session"):
            operation.open_session.all_shards = False

    proxy.change_operation = change
    with Client(proxy.address, timeout=30) as old:
        with pytest.raises(flotilla.Unsupported, match="upgrade the cluster.*NOT_APPLIED"):
            old.put("never", "v")
        assert old.get("never") is None


def test_cluster_version_3_serves_reads_and_refuses_writes_until_it_is_raised(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    recording, = (each for each in RECORDINGS if each.name == "1fd9ccd")  # release 0.3.0
    unpack(recording / "data.tar.xz.base64", tmp_path / "node1/data")
    store = Store(program, make_cluster(1, FLAGS))
    store.wait_until_listed()
    root = flotilla.Credentials(user="root", password="password-of-root")
    with Client(store.node.client, credentials=root, timeout=30) as old, old.observe("k") as watch:
        for write in (old.increment, old.lock):
            with pytest.raises(flotilla.Unsupported, match="upgrade the cluster.*NOT_APPLIED"):
                write("k")
        assert old.transact(lambda tx: tx.scan(limit=2)) == list(old.scan(limit=2, snapshot=True))
        store.administer("cluster upgrade")
        with old.campaign("k", "v"):
            assert watch.next(30) is None and watch.next(30).value == b"v"


def test_another_cluster_is_refused_and_so_are_its_cursors(
        proxy: Proxy, proxied: Client, make_cluster: Callable[..., GrpcCluster]) -> None:
    with proxied.watch("k") as watch:
        cursor = watch.next().cursor
    proxy.node = make_cluster(1, ONE_SHARD).start().nodes[0]
    proxy.losses["get"] = 1
    with pytest.raises(flotilla.Unavailable, match="does not belong"):
        proxied.get("k", timeout=2)
    with Client(proxy.address, timeout=30) as other:
        assert failure_of(other.watch, "k", cursor=cursor)[0] is flotilla.Compacted
        assert other.watch("k", cursor=cursor, list_if_compacted=True).next().reset


def test_a_holder_that_is_cut_off_knows_before_its_successor(
        proxy: Proxy, proxied: Client, client: Client) -> None:
    with pytest.raises(flotilla.LeaseLost, match="in time"), proxied.lock("l", ttl=2) as first:
        proxy.is_delivered = lambda _: False
        with client.lock("l"):
            proxy.is_delivered = lambda _: True
            assert first.lost
        assert not proxied.txn([first.fence], [Op.put("k", "late")])


def test_a_waiter_outlasts_its_lease(proxy: Proxy, proxied: Client, client: Client) -> None:
    proxy.is_delivered = lambda operation: not operation.HasField("renew_lease")
    with concurrent.futures.ThreadPoolExecutor() as pool, client.lock("l"):
        waiter = pool.submit(proxied.lock, "l", ttl=1.8, wait=60)
        wait_until(lambda: len(proxy.headers("grant_lease")) > 1, "it asks for another lease")
        proxy.is_delivered = lambda _: True
    assert client.txn([waiter.result().fence])


def test_cancellation(proxy: Proxy, client: Client) -> None:
    async def wait_for_lock(aio: AsyncClient) -> None:
        try:
            await aio.lock("l", ttl=600)
        finally:
            with pytest.raises(flotilla.Unavailable):
                await aio.get("k", timeout=0.05)
            await aio.put("k", "cleaned up")

    async def main() -> None:
        async with AsyncClient(proxy.address, timeout=30) as aio, aio.watch("k") as watch:
            await watch.next()
            async with await asyncio.create_task(aio.lock("l")):
                tasks = [asyncio.create_task(each) for each in (wait_for_lock(aio), watch.next())]
                await asyncio.to_thread(wait_until, lambda: proxy.headers("lock")[1:], "it waits")
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)
                assert tasks[0].cancelled() and client.get("k")
            await aio.lock("l", wait=20)
            batch = await anext(batch async for batch in watch if batch.events)
            assert batch.events[0].entry.value == b"cleaned up"

    proxy.is_delivered = lambda operation: not operation.HasField("get")
    asyncio.run(main())


def test_handles_end_when_a_program_cancels_all_tasks(proxy: Proxy, client: Client) -> None:
    async def main() -> None:
        async with AsyncClient(proxy.address, timeout=30) as aio:
            lock, watch = await aio.lock("l", ttl=3), await aio.watch("k")
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()
            assert await asyncio.wait_for(lock.wait_lost(), 10)
            with pytest.raises(flotilla.ClientClosed):
                while True:
                    await watch.next(5)

    asyncio.run(main())


def test_an_interrupted_reader_misses_no_event(client: Client) -> None:
    def interrupt(*_: object) -> None:
        client.put("e", "v")
        witness.next(30)
        client.get("e")
        raise KeyboardInterrupt

    with client.observe("e") as leaders, client.observe("e") as witness:
        assert leaders.next(30) is witness.next(30) is None
        previous = signal.signal(signal.SIGUSR1, interrupt)
        with pytest.raises(KeyboardInterrupt):
            threading.Timer(0.2, signal.pthread_kill,
                            [threading.get_ident(), signal.SIGUSR1]).start()
            leaders.next(30)
        signal.signal(signal.SIGUSR1, previous)
        assert leaders.next(5).value == b"v"


def test_close_ends_everything(proxy: Proxy, proxied: Client, client: Client) -> None:
    proxy.is_delivered = lambda operation: not operation.HasField("put")
    client.lock("taken")
    held = proxied.lock("held", ttl=600)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        watch = pool.submit(list, proxied.watch("k"))
        write = pool.submit(failure_of, proxied.put, "k", "v")
        waiter = pool.submit(failure_of, proxied.lock, "taken")
        wait_until(lambda: proxy.headers("put") and proxy.headers("lock")[1:], "both are sent")
        proxied.close()
    assert write.result() == (flotilla.ClientClosed, Outcome.UNKNOWN)
    assert waiter.result() == failure_of(proxied.get, "k") == (
        flotilla.ClientClosed, Outcome.NOT_APPLIED)
    assert watch.exception() is None and held.lost and client.get("held") is None
    client.close()
    assert Client(proxy.address, timeout=30).get("taken") is None  # It is collected, not closed.
    wait_until(lambda: not any("flotilla" in each.name for each in threading.enumerate()),
               "all threads end")


def test_writes_a_watch_and_a_lock_survive_a_pause_a_split_and_a_kill(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(flags=ONE_SHARD).start()
    first, second, _ = cluster.leader_first()
    sums: list[int] = []
    stopping = threading.Event()

    def write() -> None:
        while not stopping.wait(0.02):
            sums.append(client.batch([Op.increment("a"), Op.increment("b")])[0].number)

    def await_more() -> None:
        goal = len(sums) + 10
        wait_until(lambda: len(sums) > goal, "the writes go on")

    with (Client(first.client, timeout=60) as client, client.lock("l", ttl=15),
          client.watch("b", progress_interval=0.1) as watch,
          concurrent.futures.ThreadPoolExecutor() as pool):
        writers = [pool.submit(write) for _ in range(3)]
        try:
            await_more()
            cluster.wait_until_operable()
            tool(second, "shard", "split", 1)
            first.process.send_signal(signal.SIGSTOP)
            await_more()
            first.process.send_signal(signal.SIGCONT)
            for node in cluster.nodes:
                node.kill()
                node.start()
            await_more()
        finally:
            stopping.set()
        assert not any(writer.exception() for writer in writers)
        seen: list[int] = []
        wait_until(lambda: seen.extend(int(each.entry.value) for each in watch.next(30).events)
                   or len(seen) >= len(sums), "the watch catches up")
        assert seen == sorted(sums) == list(range(1, len(sums) + 1))


def test_a_watch_follows_its_client_to_a_restored_cluster(
        make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path) -> None:
    old, new = (make_cluster(1, folder=tmp_path / name).start().nodes[0] for name in ("old", "new"))
    with Proxy(old) as proxy, Client(proxy.address, timeout=30) as client:
        client.put("k", "old")
        tool(old, "backup", "create", tmp_path / "backup")
        tool(new, "backup", "restore", tmp_path / "backup")
        with client.watch("k", initial_state=True) as watch:
            while not watch.next(30).synced:
                pass
            # One unanswered read makes the client connect again, while the old node still runs.
            proxy.node, lost = new, len(proxy.operations) + 1
            proxy.is_delivered = lambda _: len(proxy.operations) != lost
            client.get("k")
            client.put("k", "new")
            with pytest.raises(flotilla.Compacted, match="before a restore"):
                wait_until(lambda: watch.next(30).events, "the watch notices the restore", 20)


def test_a_range_delete_that_may_still_arrive_is_not_repeated(
        proxy: Proxy, proxied: Client) -> None:
    """After a successful repeat, the first attempt would delete the caller's next writes."""
    proxy.losses["delete_range"] = 1
    assert failure_of(proxied.delete_range, "k") == (flotilla.Unavailable, Outcome.UNKNOWN)
    header, = proxy.headers("delete_range")
    assert header.timeout_ms > 1000


def test_a_request_above_a_lowered_message_limit_fails_alone(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    async def main() -> None:
        async with AsyncClient(node.client, timeout=30) as aio:
            others = asyncio.gather(*(aio.increment("n") for _ in range(50)))
            for call in (aio.increment, aio.watch, lambda key: anext(aio.scan(start=key))):
                with pytest.raises(flotilla.InvalidRequest, match="max-message-size.*NOT_APPLIED"):
                    await call(bytes(4 << 20))
            assert sorted(await others) == list(range(1, 51))

    node, = make_cluster(1, SMALL_MESSAGES).start().nodes
    asyncio.run(main())


def test_a_watch_gets_a_whole_write_above_a_lowered_message_limit(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    keys = [f"{{large}}{number}" for number in range(8)]
    with Client(make_cluster(1, SMALL_MESSAGES).start().nodes[0].client, timeout=30) as client:
        for key in keys:
            client.put(key, bytes(500_000))
        with client.watch(prefix="{large}") as watch:
            client.batch(Op.append(key, "x") for key in keys)
            events = wait_until(lambda: watch.next(20).events, "the events arrive", 20)
            assert [event.entry.key for event in events] == [key.encode() for key in keys]


def test_unsent_requests_for_a_paused_node_neither_pile_up_nor_block_the_client(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    node, = make_cluster(1, ONE_SHARD).start().nodes
    with Client(node.client, timeout=1) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        client.put("k", "v", timeout=30)
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
        tracemalloc.start()
        try:
            for _ in range(60):
                failure_of(client.put, "k", bytes(1_000_000), timeout=0.01)
            gc.collect()
            assert tracemalloc.get_traced_memory()[0] < 20_000_000
            pool.submit(client.close).result(10)
        finally:
            node.kill()
            tracemalloc.stop()


def test_an_idle_holder_notices_a_restore(make_cluster: Callable[..., GrpcCluster],
                                          tmp_path: pathlib.Path) -> None:
    old, new = (make_cluster(1, ONE_SHARD, tmp_path / name).start().nodes[0]
                for name in ("old", "new"))
    with Proxy(old) as proxy, Client(proxy.address, timeout=30) as client:
        lock = client.lock("l", ttl=3600)
        tool(old, "backup", "create", tmp_path / "backup")
        tool(new, "backup", "restore", tmp_path / "backup")
        proxy.node = new
        old.kill()
        with pytest.raises(flotilla.LeaseLost, match="restored"), lock:
            assert lock.wait_lost(20)


def test_a_client_that_has_only_scanned_refuses_another_cluster(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(1, ONE_SHARD).start()
    with Client(cluster.nodes[0].client, timeout=30) as client:
        assert not list(client.scan())
        cluster.stop()
        shutil.rmtree(cluster.nodes[0].data)
        cluster.start()
        wait_until(lambda: client._inner._core.nodes._usable() is None, "the client notices", 10)
        with pytest.raises(flotilla.Unavailable, match="does not belong"):
            client.put("k", "v", timeout=2)


def test_a_client_learns_of_nodes_while_it_is_connected(
        proxy: Proxy, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(flotilla._nodes, "_REFRESH_SECONDS", 0)
    with Client(proxy.address, timeout=30) as client, client.watch("k") as watch:
        proxy.hides_nodes = False
        wait_until(lambda: watch.next(30) and client._inner._core.nodes._zones,
                   "the client has their addresses", 20)
        proxy.is_silent = True
        client.put("k", "v")

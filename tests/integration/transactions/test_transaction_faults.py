"""Transactions and snapshot reads through splits, crashes and the loss of a majority."""

import signal
from collections.abc import Callable

import web
from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster, retry
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from txn_calls import (ACCOUNTS, BALANCE, Caller, prefix, put, reason_of, rows_of, transfers,
                       wait_until_nothing_is_left)

MakeCluster = Callable[..., GrpcCluster]
PAGES = {**prefix(b"account/"), "page_size": 2}


def total(caller: Caller) -> int:
    rows = retry(lambda: rows_of(caller.snapshot(prefix(b"account/"))))
    return sum(int(value) for _, value in rows)


def send(caller: Caller, number: int) -> None:
    assert caller.node.process is not None
    caller.node.process.send_signal(number)


def await_transfers(amounts: list[int]) -> None:
    goal = len(amounts) + 30
    wait_until(lambda: len(amounts) >= goal, "transfers go on")


def test_a_snapshot_and_the_total_outlast_a_split_and_crashes(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, ["--shards=2", *NO_BALANCER]).start()
    cluster.wait_until_operable()
    leader, reader, other = map(Caller, cluster.leader_first())
    reader.open_accounts()
    pages = reader.pages(**PAGES)
    seen = [next(pages)]
    unfinished = {**PAGES, "page_token": other.page(**PAGES).next_page_token}
    with transfers([leader, reader, other] * 2) as amounts:
        await_transfers(amounts)
        web.tool(other.node, "shard", "split", 1)
        seen.append(next(pages))
        assert total(other) == BALANCE * len(ACCOUNTS)
        leader.node.kill()
        await_transfers(amounts)
        seen.append(next(pages))
        assert total(other) == BALANCE * len(ACCOUNTS)
        # The restarted node has no view, and finds a replica that has.
        wait_until(leader.node.start().is_ready, "it is back")
        retry(leader.node.status)
        seen += leader.pages(**PAGES, page_token=seen[-1].next_page_token)
        assert rows_of(seen) == [(key, b"%d" % BALANCE) for key in ACCOUNTS]
        await_transfers(amounts)
        cluster.stop()
    cluster.start()
    for node in cluster.nodes:
        retry(node.status)
    assert total(leader) == BALANCE * len(ACCOUNTS)
    assert sum(int(value or b"") for value in reader.values(*ACCOUNTS)) == BALANCE * len(ACCOUNTS)
    # A replica pins the view again if it replays that part of its log.
    result = reader.ask(snapshot_scan={**unfinished, "page_size": 100})
    if result.HasField("error"):
        assert reason_of(result.error) == "SNAPSHOT_LOST"
    else:
        assert rows_of([result.snapshot_scan]) == rows_of(seen)[2:]
    assert reader.ask(close_snapshot=unfinished).HasField("close_snapshot")
    wait_until_nothing_is_left([leader, reader, other])


def test_a_snapshot_outlasts_a_rolling_restart(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, ["--shards=2", *NO_BALANCER]).start()
    cluster.wait_until_operable()
    caller = Caller(cluster.nodes[0])
    caller.open_accounts()
    seen = [caller.page(**PAGES)]
    caller.batch(*(put(key, b"0") for key in ACCOUNTS))
    for node in cluster.nodes:
        assert node.terminate() == 0
        assert any((node.data / "views").iterdir())
        wait_until(node.start().is_ready, "it is back")
        retry(node.status)
    seen += caller.pages(**PAGES, page_token=seen[0].next_page_token)
    assert rows_of(seen) == [(key, b"%d" % BALANCE) for key in ACCOUNTS]
    wait_until(lambda: not any((caller.node.data / "views").iterdir()), "the views are deleted")


def test_operators_see_a_transaction_whose_home_is_gone(make_cluster: MakeCluster) -> None:
    """Each shard has one replica, so the locks stay while the home's node is stopped."""
    cluster = make_cluster(3, ["--shards=3", "--replicas=1", *NO_BALANCER]).start()
    home, participant, last = (Caller(cluster.leader(shard)) for shard in (1, 2, 3))
    keys = (b"{b}", b"{c}", b"{a}")  # one in each shard
    home.batch(*(put(key, b"old") for key in keys))
    wait_until_nothing_is_left([home, participant, last])
    request = api.kv.BatchRequest(operations=[put(key, b"new") for key in keys])
    calls = []

    def stop_home_while_locked() -> bool:
        """The home would abort after a second, because the last shard does not vote."""
        send(home, signal.SIGCONT)
        calls.append(home.node.kv.Batch.future(request, timeout=5))
        wait_until(lambda: participant.held("txn_locks"), "the second shard has prepared")
        send(home, signal.SIGSTOP)
        return participant.held("txn_locks") > 0

    send(last, signal.SIGSTOP)
    wait_until(stop_home_while_locked, "the lock stays")
    home.node.kill()
    send(last, signal.SIGCONT)
    read = api.kv.GetRequest(header={"timeout_ms": 50_000}, key=keys[1])
    waiting = participant.node.kv.Get.future(read, timeout=50)
    wait_until(lambda: participant.held("lock_waiters") > 0, "the read waits")
    warning, = wait_until(
        lambda: [each for each in web.call(participant.node, "GET", "/v1/cluster").json["health"]
                 .get("warnings", ()) if each["kind"] == "transaction_stuck"], "health warns")
    assert 2 in warning["shard_ids"]
    shown = web.call(participant.node, "GET", "/v1/cluster").json["transactions"]
    assert shown["oldest_seconds"] >= 10 and shown["waiting_requests"] >= 1
    assert 'flotilla_txn_locks{shard="2"} 1' in participant.node.get_page("/metrics")[1]
    home.node.start()
    assert waiting.result().row.value == b"old"
    assert retry(lambda: participant.values(*keys)) == [b"old"] * 3
    wait_until_nothing_is_left([home, participant, last])

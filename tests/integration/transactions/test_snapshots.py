"""Snapshot reads as a stream, as pages of a Pipeline and over HTTP, on nodes that stay well."""

import pathlib
from collections.abc import Iterator

import pytest

import web
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from txn_calls import (Caller, Rows, prefix, put, reason_of, redis, refusal, rows_of,
                       wait_until_nothing_is_left)


@pytest.fixture(scope="module")
def nodes(program: pathlib.Path,
          tmp_path_factory: pytest.TempPathFactory) -> Iterator[GrpcCluster]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("three"), flags=["--http.keys"])
    try:
        yield cluster.start()
    finally:
        cluster.stop()


@pytest.fixture
def callers(nodes: GrpcCluster) -> Iterator[list[Caller]]:
    """Every test must end its snapshots, because a view would otherwise last for a minute."""
    made = [Caller(node) for node in nodes.nodes]
    yield made
    wait_until_nothing_is_left(made)


def fill(caller: Caller, start: bytes, count: int = 40, value: bytes = b"old") -> Rows:
    rows = [(start + b"%03d" % number, value) for number in range(count)]
    caller.batch(*(put(*row) for row in rows))
    return rows


@pytest.mark.parametrize("reverse", [False, True])
@pytest.mark.parametrize("start", [b"paged/", b"{paged}"])
def test_any_node_serves_the_next_page_of_the_same_moment(
        callers: list[Caller], start: bytes, reverse: bool) -> None:
    rows = fill(callers[0], start)
    request = {**prefix(start), "reverse": reverse, "page_size": 7}
    pages = [callers[0].page(**request)]
    callers[1].batch({"delete": {"key": rows[20][0]}}, put(rows[21][0]), put(start + b"020+"))
    while token := pages[-1].next_page_token:
        pages.append(callers[len(pages) % 3].page(**request, page_token=token))
    assert rows_of(pages) == sorted(rows, reverse=reverse)
    assert max(len(page.rows) for page in pages) == 7
    callers[1].call("Delete", key=start + b"020+")


@pytest.mark.parametrize("start", [b"counted/", b"{counted}"])
def test_a_scan_returns_only_keys_or_only_a_count(callers: list[Caller], start: bytes) -> None:
    caller = callers[0]
    keys = [(key, b"") for key, _ in fill(caller, start)]
    assert rows_of(caller.pages(**prefix(start), keys_only=True)) == keys
    assert rows_of(caller.snapshot(prefix(start), keys_only=True)) == keys
    pages = list(caller.pages(**prefix(start), count_only=True))
    assert (sum(page.count for page in pages), rows_of(pages)) == (40, [])


def test_a_stream_has_its_ranges_in_the_order_of_the_request(callers: list[Caller]) -> None:
    caller, starts = callers[0], (b"second/", b"{tagged}", b"none/", b"first/")
    rows = [fill(caller, start) if start != b"none/" else [] for start in starts]
    pages = list(caller.snapshot(*map(prefix, starts), page_size=16))
    assert [page.range for page in pages] == sorted(page.range for page in pages)
    assert [rows_of(page for page in pages if page.range == i) for i in range(4)] == rows
    assert set(rows_of(caller.snapshot())) >= set(rows_of(pages))


def test_a_stream_waits_for_its_reader_and_ends_when_cancelled(callers: list[Caller]) -> None:
    caller = callers[0]
    keys = [b"large/%02d" % number for number in range(32)]
    for key in keys:
        caller.call("Put", key=key, value=b"o" * 10**6)
    cancelled, finished = (caller.snapshot(prefix(b"large/")) for _ in range(2))
    pages = [next(finished)]
    next(cancelled)
    caller.batch(*({"delete": {"key": key}} for key in keys))
    assert caller.held("snapshot_views") == 2 * 16
    cancelled.cancel()
    wait_until(lambda: caller.held("snapshot_views") == 16, "the cancelled scan has ended")
    assert rows_of([*pages, *finished]) == [(key, b"o" * 10**6) for key in keys]


def test_a_closed_snapshot_is_lost(callers: list[Caller]) -> None:
    fill(callers[0], b"closed/")
    request = {**prefix(b"closed/"), "page_size": 5}
    request["page_token"] = callers[0].page(**request).next_page_token
    for _ in range(2):
        assert callers[1].ask(close_snapshot=request).HasField("close_snapshot")
    wait_until_nothing_is_left(callers)
    assert reason_of(callers[2].ask(snapshot_scan=request).error) == "SNAPSHOT_LOST"


def test_a_kept_snapshot_serves_redis_reads_until_it_is_closed(callers: list[Caller]) -> None:
    caller, span = callers[0], prefix(b"kept/")
    caller.ask(redis_write=redis("hset kept/h f old"))
    token = caller.page(**span, keep_snapshot=True).snapshot_token
    caller.call("Delete", key=b"kept/h")
    read = redis("hget kept/h f", snapshot_token=token)
    for each in callers:
        assert each.ask(redis_read=read).redis_read.replies == [b"$3\r\nold\r\n"]
        assert each.page(**span, page_token=token, keep_snapshot=True).rows[0].is_hash
    for bad in (redis(), redis(""), redis("hget"), redis("del kept/h"), redis("get a", "get b"),
                {"snapshot_token": token[:-1]}, {"consistency": api.kv.READ_CONSISTENCY_STALE}):
        assert reason_of(caller.ask(redis_read={**read, **bad}).error) == "INVALID_REQUEST", bad
    assert reason_of(caller.ask(snapshot_scan={"page_token": token}).error) == "INVALID_REQUEST"
    caller.ask(close_snapshot={**span, "page_token": token})
    wait_until_nothing_is_left(callers)
    assert reason_of(caller.ask(redis_read=read).error) == "SNAPSHOT_LOST"


def test_named_keys_come_in_the_order_of_the_request(callers: list[Caller]) -> None:
    caller = callers[0]
    rows = fill(caller, b"named/", 999)
    assert caller.snapshot_get(b"absent", *(key for key, _ in rows)) == [None] + [b"old"] * 999
    assert caller.snapshot_get(b"named/001", b"absent", b"named/001") == [b"old", None, b"old"]
    assert caller.snapshot_get(b"named/001") == [b"old"] and caller.snapshot_get() == []
    items = caller.ask(snapshot_get={"keys": [b"named/001", b"named/002"]}).snapshot_get.items
    assert [item.row for item in items] == [
        caller.call("Get", key=key).row for key in (b"named/001", b"named/002")]


def test_bad_requests_are_refused(callers: list[Caller]) -> None:
    caller, span = callers[0], prefix(b"bad/")
    fill(caller, b"bad/")
    token = caller.page(**span, page_size=1).next_page_token
    plain = next(caller.call("Scan", **span, page_size=1)).next_page_token
    stale = api.kv.READ_CONSISTENCY_STALE
    for words, request in (("stale", {"consistency": stale}), ("slots", {"slots": {}}),
                           ("another range", {**prefix(b"b"), "page_token": token}),
                           ("another range", {**span, "reverse": True, "page_token": token}),
                           ("malformed", {**span, "page_token": token[:-1]}),
                           ("not from a snapshot_scan", {**span, "page_token": plain})):
        error = caller.ask(snapshot_scan=request).error
        assert reason_of(error) == "INVALID_REQUEST" and words in error.message
    assert "needs a page token" in caller.ask(close_snapshot=span).error.message
    caller.call("Put", key=b"bad/large", value=b"v" * 10**6)
    for words, call in (
            ("malformed", lambda: list(caller.call("Scan", **span, page_token=token))),
            ("17, the limit is 16", lambda: list(caller.snapshot(*[span] * 17))),
            ("ends before", lambda: list(caller.snapshot(span, {"start_key": b"b",
                                                                "end_key": b"a"}))),
            ("stale", lambda: caller.snapshot_get(b"a", b"b", consistency=stale)),
            ("1001, the limit is 1000", lambda: caller.snapshot_get(*[b"a"] * 1001)),
            ("fewer keys", lambda: caller.snapshot_get(b"a", *[b"bad/large"] * 5))):
        error = refusal(call)
        assert reason_of(error) == "INVALID_REQUEST" and words in error.message
    assert caller.ask(close_snapshot={**span, "page_token": token}).HasField("close_snapshot")


def test_an_http_listing_can_be_a_snapshot(callers: list[Caller]) -> None:
    keys = [key.decode() for key, _ in fill(callers[0], b"web/", 6)]
    path = "/v1/keys?prefix=web/&limit=4&snapshot=true"
    first = web.call(callers[0].node, "GET", path).json
    callers[0].call("Delete", key=b"web/005")
    path += "&page_token=" + first["next_page_token"]
    second = web.call(callers[1].node, "GET", path).json
    assert [row["key"] for row in first["keys"] + second["keys"]] == keys
    wait_until_nothing_is_left(callers)
    assert web.call(callers[2].node, "GET", path).failure[:2] == (410, "SNAPSHOT_LOST")

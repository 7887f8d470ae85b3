"""Several watches on one stream, through generated stubs."""

import collections
import pathlib
import queue
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import pytest

import web
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from plain_calls import Caller, Login, gauge, login, prefix, refusal

MakeCluster = Callable[..., GrpcCluster]
Command = dict[str, Any]
PLENTY = 1_000_000


def create(watch: int, credit: int = PLENTY, **request: Any) -> Command:
    return {"watch_id": watch, "create": {"request": request, "credit": credit}}


class Stream:
    """One WatchMany call. It reads only while it waits for a result."""

    def __init__(self, channel: Any, user: Login | None = None) -> None:
        self._requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.call = api.watch_service.WatchServiceStub(channel).WatchMany(
            iter(self._requests.get, None), timeout=60, metadata=user)
        self.call.add_callback(self.close)
        self.unread: dict[int, collections.deque[Any]] = collections.defaultdict(collections.deque)
        self.cursors: dict[int, bytes] = {}
        self.messages = 0

    def send(self, *commands: Command) -> None:
        self._requests.put(api.watch.WatchManyRequest(commands=commands))

    def close(self) -> None:
        self._requests.put(None)

    def open(self, *creates: Command) -> None:
        self.send(*creates)
        for command in creates:
            assert self.response(command["watch_id"]).synced

    def result(self, watch: int) -> Any:
        while not self.unread[watch]:
            self.messages += 1
            for result in next(self.call).results:
                self.unread[result.watch_id].append(result)
        return self.unread[watch].popleft()

    def response(self, watch: int) -> Any:
        result = self.result(watch)
        assert result.HasField("response"), result
        self.cursors[watch] = result.response.cursor
        return result.response

    def values(self, watch: int, count: int) -> list[bytes]:
        values: list[bytes] = []
        while len(values) < count:
            values += [event.row.value for event in self.response(watch).events]
        return values

    def error(self, watch: int) -> tuple[str, str]:
        """Returns the status code and the reason. No event may come before."""
        while (result := self.result(watch)).HasField("response"):
            assert not result.response.events
        assert result.error.message
        code, = (each for each in grpc.StatusCode if each.value[0] == result.error.code)
        return code.name, api.error.Reason.Name(result.error.reason).removeprefix("REASON_")


@pytest.fixture(scope="module")
def lone_node(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("one"), 1,
                          ["--shards=2", "--watch.max-count=500"])
    try:
        yield cluster.start().nodes[0]
    finally:
        cluster.stop()


@pytest.fixture
def stream(lone_node: Node) -> Iterator[Stream]:
    """Has a client's default limits. The node must end its watches when it is cancelled."""
    with grpc.insecure_channel(lone_node.client) as channel:
        opened = Stream(channel)
        yield opened
        opened.call.cancel()
        wait_until(lambda: gauge(lone_node, "flotilla_watches") == 0, "all watches have ended")


def test_a_watch_without_credit_waits_and_delays_no_other(lone_node: Node, stream: Stream) -> None:
    stream.open(create(1, credit=0, key=b"slow"), create(2, **prefix(b"slow")))
    sent_before = gauge(lone_node, "flotilla_watch_events_total")
    values = [b"%d" % number * 20_000 for number in range(50)]
    for value in values:
        Caller(lone_node).put(b"slow", value)
        assert stream.values(2, 1) == [value]
    assert not stream.unread[1]
    assert gauge(lone_node, "flotilla_watch_events_total") == sent_before + len(values)
    caught_up: list[bytes] = []
    while len(caught_up) < len(values):
        stream.send({"watch_id": 1, "credit": 1})
        caught_up += [event.row.value for event in stream.response(1).events]
        assert not stream.unread[1]
    assert caught_up == values


def test_a_stream_that_is_not_read_stops_its_watches(lone_node: Node, stream: Stream) -> None:
    watches, value = range(1, 101), b"v" * 900_000
    stream.open(*(create(watch, key=b"large") for watch in watches))
    sent_before = gauge(lone_node, "flotilla_watch_events_total")
    # This watch is woken last.
    other = Caller(lone_node).watch(key=b"large")
    Caller(lone_node).put(b"large", value)
    other.take(1)
    other.cancel()
    assert gauge(lone_node, "flotilla_watch_events_total") - sent_before < len(watches) / 2
    assert all(stream.values(watch, 1) == [value] for watch in watches)


def test_the_limit_refuses_single_watches_until_one_is_cancelled(
        lone_node: Node, stream: Stream) -> None:
    stream.open(*(create(watch, key=b"limit") for watch in range(1, 501)))
    assert gauge(lone_node, "flotilla_watches") == 500
    stream.send(create(501, key=b"limit"))
    assert stream.error(501) == ("RESOURCE_EXHAUSTED", "QUOTA_EXCEEDED")
    stream.send({"watch_id": 1, "cancel": {}}, {"watch_id": 1, "credit": 1},
                {"watch_id": 501, "cancel": {}}, {"watch_id": 9999, "credit": 1})
    stream.open(create(502, key=b"limit"))
    messages_before = stream.messages
    Caller(lone_node).put(b"limit")
    assert all(stream.values(watch, 1) == [b"v"] for watch in (*range(2, 501), 502))
    assert stream.messages - messages_before < 50
    assert not stream.unread[1]


def test_a_bad_request_ends_only_its_watch(lone_node: Node, stream: Stream) -> None:
    stream.open(create(1, key=b"good"))
    bad: list[dict[str, Any]] = [
        {"key": b"other", "cursor": stream.cursors[1]}, {"key": b"k" * 4097},
        {"start_key": b"b", "end_key": b"a"}, {"key": b"k", "progress_interval_ms": 99}]
    for watch, request in enumerate(bad, start=2):
        stream.send(create(watch, **request))
        assert stream.error(watch) == refusal(lambda: Caller(lone_node).watch(**request))
    Caller(lone_node).put(b"good")
    assert stream.values(1, 1) == [b"v"]


@pytest.mark.parametrize("commands, complaint", [
    ([create(5, key=b"k")], "an id above 5, not 5"),
    ([{"watch_id": 5, "cancel": {}}, create(4, key=b"k")], "an id above 5, not 4"),
    ([{"watch_id": 5}], "has no action"),
    ([{"watch_id": 5, "credit": 1}] * 4097, "at most 4096 commands, not 4097")])
def test_a_bad_message_ends_the_stream(
        stream: Stream, commands: list[Command], complaint: str) -> None:
    stream.open(create(5, key=b"k"))
    stream.send(*commands)
    with pytest.raises(grpc.RpcError, match=complaint):
        list(stream.call)
    assert stream.call.code() == grpc.StatusCode.INVALID_ARGUMENT


def test_bytes_that_are_no_message_end_the_stream(lone_node: Node) -> None:
    call = lone_node.channel.stream_stream("/flotilla.v1.WatchService/WatchMany")
    with pytest.raises(grpc.RpcError, match="no valid flotilla.v1.WatchManyRequest"):
        list(call(iter([b"\x0a\xff"]), timeout=20))


def test_after_the_last_request_each_watch_uses_up_its_credit(stream: Stream) -> None:
    stream.open(create(1, credit=1, key=b"k"))
    stream.send(create(2, credit=3, key=b"k", progress_interval_ms=100))
    stream.close()
    assert [result.watch_id for message in stream.call for result in message.results] == [2] * 3


def test_a_stopping_node_ends_the_stream_and_the_watches_resume_after_its_restart(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, ONE_SHARD).start()
    node, = cluster.nodes
    first = Stream(node.channel)
    first.open(create(1, credit=1, key=b"k"), create(2, key=b"k"))
    Caller(node).put(b"k", b"before")
    assert first.values(2, 1) == [b"before"]
    assert node.terminate(seconds=20) == 0
    assert first.error(1) == first.error(2) == ("UNAVAILABLE", "SHUTTING_DOWN")
    assert refusal(lambda: list(first.call)) == ("UNAVAILABLE", "SHUTTING_DOWN")
    cluster.start()
    Caller(node).put(b"k", b"after")
    second = Stream(node.channel)
    second.send(*(create(watch, key=b"k", cursor=first.cursors[watch]) for watch in (1, 2)))
    assert second.values(1, 2) == [b"before", b"after"]
    assert second.values(2, 1) == [b"after"]


def test_logins_permissions_and_rate_limits_apply(make_cluster: MakeCluster) -> None:
    node, = make_cluster(1, ONE_SHARD).start().nodes
    early = Stream(node.channel)
    early.open(create(1, key=b"shop/a"))
    web.add_users(node)
    for user in (None, login("ada", "a wrong password")):
        assert refusal(lambda: list(Stream(node.channel, user).call))[1] == "UNAUTHENTICATED"
    web.as_root(node, "put", "shop/a", "v")
    assert early.error(1)[1] == "UNAUTHENTICATED"

    web.as_root(node, "user", "add", "bob", "--role", "shop", stdin=web.ADA_PASSWORD)
    bob = Stream(node.channel, login("bob", web.ADA_PASSWORD))
    bob.send(create(1, key=b"other"))
    assert bob.error(1)[1] == "PERMISSION_DENIED"
    bob.open(create(2, key=b"shop/a"))
    web.as_root(node, "user", "revoke", "bob", "shop")
    web.as_root(node, "put", "shop/a", "secret")
    assert bob.error(2)[1] == "PERMISSION_DENIED"

    web.as_root(node, "user", "limit", "ada", "--requests", "2", "--burst", "1s")
    ada = Stream(node.channel, login("ada", web.ADA_PASSWORD))
    ada.send(*(create(watch, key=b"shop/a") for watch in range(1, 101)))
    results = [ada.result(watch) for watch in range(1, 101)]
    refused = [result.error for result in results if result.HasField("error")]
    assert 90 < len(refused) < 100
    assert all(error.reason == api.error.REASON_RATE_LIMITED and error.retry_after_ms > 0
               for error in refused)

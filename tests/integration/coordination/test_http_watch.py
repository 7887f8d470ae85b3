"""Watches as server-sent events."""

import base64
import dataclasses
import http.client
import json
import pathlib
import ssl
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import web
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from plain_calls import Caller, gauge
from web import call

MakeCluster = Callable[..., GrpcCluster]


@dataclasses.dataclass
class Event:
    name: str
    data: Any
    id: str | None


class Events:
    def __init__(self, node: Node, path: str, headers: dict[str, str] | None = None,
                 tls: ssl.SSLContext | None = None) -> None:
        connection = (http.client.HTTPSConnection(node.http, timeout=30, context=tls) if tls
                      else http.client.HTTPConnection(node.http, timeout=30))
        connection.request("GET", path, None, headers or {})
        self.reply = connection.getresponse()
        assert self.reply.status == 200, self.reply.read()
        assert self.reply.headers["Content-Type"] == "text/event-stream"

    def read(self) -> Event:
        lines = iter(lambda: self.reply.readline().decode(), "\n")
        fields = dict(line.removesuffix("\n").split(": ", 1) for line in lines)
        return Event(fields["event"], json.loads(fields["data"]), fields.get("id"))

    def next(self) -> Event:
        while (event := self.read()).name == "progress":
            pass
        return event

    def synced(self) -> "Events":
        assert self.next().name == "synced"
        return self

    def last_error(self) -> str:
        event = self.next()
        assert (event.name, event.id, self.reply.read()) == ("error", None, b"")
        return str(event.data["error"]["reason"])


@pytest.fixture(scope="module")
def node(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("node"), 1, ["--http.keys"])
    try:
        yield cluster.start().nodes[0]
    finally:
        cluster.stop()


def put(node: Node, key: bytes, value: bytes = b"v", query: str = "") -> int:
    return int(call(node, "PUT", web.path_of(key) + query, value).json["version"])


def test_curl_shows_the_initial_state_and_then_each_change(node: Node) -> None:
    version = put(node, b"config/{a}", b"two\nlines")
    command = ["curl", "-sN", "-m30", f"{node.http}/v1/watch?prefix=config/&initial_state"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as curl:
        try:
            assert curl.stdout is not None
            lines = [curl.stdout.readline() for _ in range(6)]
        finally:
            curl.kill()
    assert "".join(lines) == ('event: reset\ndata: {}\n\nevent: put\ndata: {"key":"config/{a}",'
                              f'"value":"two\\nlines","version":{version}}}\n\n')

    events = Events(node, "/v1/watch?prefix=config/&initial_state")
    assert [(event.name, bool(event.id)) for event in (events.next() for _ in range(3))] == [
        ("reset", False), ("put", False), ("synced", True)]
    deleted = call(node, "DELETE", web.path_of(b"config/{a}")).json["version"]
    put(node, b"config/{a}\xff", b"\xfe", "?ttl=50ms")
    delete, written, expire = (events.next() for _ in range(3))
    assert (delete.name, delete.data) == ("delete", {"key": "config/{a}", "version": deleted})
    assert (written.name, web.bytes_of(written.data["value"])) == ("put", b"\xfe")
    assert (expire.name, web.bytes_of(expire.data["key"])) == ("expire", b"config/{a}\xff")


@pytest.mark.parametrize("path, seen", [
    ("/{r}b", "b"), ("?key={r}b", "b"), ("?prefix={r}b", "b bb"), ("", "a c bb b"),
    ("?start_key={r}b&end_key={r}c", "b bb"), ("?start_key={r}bb", "c bb"), ("?end_key={r}b", "a")])
def test_a_watch_covers_a_key_a_prefix_or_a_range(node: Node, path: str, seen: str) -> None:
    events = Events(node, f"/v1/watch{path}").synced()
    for value in (b"1", b"2"):
        for key in (b"a", b"c", b"bb", b"b"):
            put(node, b"{r}" + key, value)
    keys = []
    while (row := events.next().data)["value"] == "1":
        keys.append(row["key"])
    assert sorted(keys) == sorted("{r}" + key for key in seen.split())


def test_only_the_last_event_of_a_command_has_an_id_from_which_a_watch_resumes(node: Node) -> None:
    path = "/v1/watch?prefix={c}&keys_only"
    events = Events(node, path)
    start = events.next().id
    Caller(node).batch({"put": {"key": b"{c}%d" % number}} for number in range(3))
    batch = [events.next() for _ in range(3)]
    assert [bool(event.id) for event in batch] == [False, False, True]
    assert batch[0].data.keys() == {"key", "version"}
    put(node, b"{c}later")
    assert Events(node, f"{path}&cursor={start}").next().data["key"] == "{c}0"
    resumed = Events(node, f"{path}&cursor={start}&initial_state",
                     {"Last-Event-ID": str(batch[-1].id)})
    while (event := resumed.next()).name == "synced":
        pass
    assert event.data["key"] == "{c}later"


def test_an_idle_watch_reports_progress(node: Node) -> None:
    events = Events(node, "/v1/watch/idle?progress_interval=100ms").synced()
    progress = events.read()
    assert progress.name == "progress" and progress.id
    wait_until(lambda: "lag_ms" in events.read().data, "the lag is known")


def test_bad_requests_get_a_status(node: Node) -> None:
    other = Events(node, "/v1/watch/other").next().id
    for path in ("/", "?key=", "/a?key=a", "/a?prefix=a", "?prefix=a&end_key=b", "/a?limit=1",
                 "?start_key=b&end_key=a", "/a?cursor=", "/a?cursor=*", "/a?cursor=AAAA",
                 f"/a?cursor={other}", "/a?progress_interval=5", "/a?progress_interval=99ms",
                 "/a?progress_interval=9999h", "/a?initial_state=perhaps", "/" + "k" * 4097):
        assert call(node, "GET", "/v1/watch" + path).failure == (400, "INVALID_REQUEST", None), path
    assert call(node, "GET", "/v1/watch/a", None, {"Last-Event-ID": ""}).status == 400
    assert call(node, "GET", "/v1/watch/a", b"body").status == 400
    assert call(node, "GET", "/v1/watch", None, {"Origin": "http://other.example"}).status == 403
    assert call(node, "GET", "/v1/watches").status == 404
    refused = call(node, "PUT", "/v1/watch/a", b"v")
    assert (refused.status, refused.headers["Allow"]) == (405, "GET, HEAD")
    head = call(node, "HEAD", "/v1/watch/a")
    assert (head.status, head.body) == (200, b"")


def test_a_reader_that_stalls_delays_nobody_and_misses_nothing(node: Node) -> None:
    stalled, prompt = (Events(node, "/v1/watch/big").synced() for _ in range(2))
    versions = []
    for _ in range(16):  # more than the sockets can hold
        versions.append(put(node, b"big", b"v" * 1_000_000))
        assert prompt.next().data["version"] == versions[-1]
    assert [stalled.next().data["version"] for _ in versions] == versions


def test_an_event_beyond_a_callers_share_of_memory_does_not_end_its_watch(
        make_cluster: MakeCluster) -> None:
    flags = [*ONE_SHARD, "--http.keys", "--request.max-answer-size=64MiB"]
    node = make_cluster(1, flags).start().nodes[0]
    events = Events(node, "/v1/watch").synced()
    # JSON takes six bytes for each of these.
    puts = [{"put": {"key": b"{k}%d" % number, "value": bytes(1_000_000)}} for number in range(3)]
    assert all(result.HasField("batch")
               for result in Caller(node).pipeline([{"batch": {"operations": puts}}]))
    assert [events.next().name for _ in puts] == ["put"] * 3


def test_streams_are_limited_leave_room_for_probes_and_end_with_their_readers(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, [*ONE_SHARD, "--http.keys"])
    node = cluster.nodes[0]
    # With so few descriptors the port keeps 64 connections.
    node.wrapper = ["prlimit", "--nofile=1024"]
    cluster.start()
    streams = [Events(node, "/v1/watch/k").synced() for _ in range(32)]
    assert call(node, "GET", "/v1/watch/k").failure == (429, "QUOTA_EXCEEDED", None)
    assert node.is_ready()
    put(node, b"k")
    assert {events.next().name for events in streams} == {"put"}
    for events in streams[1:]:
        events.reply.close()
    wait_until(lambda: gauge(node, "flotilla_watches") == 1, "only one watch is left", seconds=8)
    last = Events(node, "/v1/watch/k").synced()
    assert node.terminate() == 0
    assert streams[0].last_error() == last.last_error() == "SHUTTING_DOWN"


def test_a_cursor_of_another_cluster_is_gone_and_the_route_needs_its_setting(
        node: Node, make_cluster: MakeCluster) -> None:
    other = make_cluster(1, ONE_SHARD).start().nodes[0]
    assert call(other, "GET", "/v1/watch/k").failure == (403, "DISABLED", None)
    cursor = base64.urlsafe_b64encode(Caller(other).watch(key=b"k").cursor).decode()
    assert call(node, "GET", f"/v1/watch/k?cursor={cursor}").failure == (410, "COMPACTED", None)


def test_users_log_in_over_tls_and_a_revocation_ends_their_stream(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    certs = tmp_path / "certs"
    cluster = make_cluster(1, [*ONE_SHARD, "--http.keys", f"--tls.dir={certs}", "--tls.mode=peers"])
    node = cluster.nodes[0]
    for words in (["ca"], ["node", 1]):
        web.tool(node, "cert", *words, "--certs", certs)
    cluster.start()
    web.add_users(node)
    tls = ssl.create_default_context(cafile=certs / "ca.crt")
    ada = web.basic("ada", web.ADA_PASSWORD)
    stranger = call(node, "GET", "/v1/watch/shop/a", tls=tls)
    assert stranger.status == 401 and stranger.headers["WWW-Authenticate"]
    assert call(node, "GET", "/v1/watch", None, ada, tls).failure[1] == "PERMISSION_DENIED"
    events = Events(node, "/v1/watch?prefix=shop/", ada, tls).synced()
    web.as_root(node, "put", "shop/a", "1")
    assert events.next().data["value"] == "1"
    web.as_root(node, "user", "revoke", "ada", "shop")
    assert call(node, "GET", "/v1/keys/shop/a", None, ada, tls).status == 403
    web.as_root(node, "put", "shop/a", "2")
    assert events.last_error() == "PERMISSION_DENIED"


def test_the_streams_of_one_user_leave_room_for_others(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, [*ONE_SHARD, "--http.keys", "--access.max-age=10s"])
    node = cluster.nodes[0]
    node.wrapper = ["prlimit", "--nofile=1024"]
    cluster.start()
    web.add_users(node)
    streams: list[Events] = []
    for user, share in ((web.basic("ada", web.ADA_PASSWORD), 32),
                        (web.basic("root", web.ROOT_PASSWORD), 4)):
        streams += [Events(node, "/v1/watch/shop/k", user).synced() for _ in range(share)]
        assert call(node, "GET", "/v1/watch/shop/k", None, user).status == 429

"""Keys over HTTP, on real nodes."""

import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import re
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import STABLE_LEADERS
from web import (ADA_PASSWORD, ROOT_PASSWORD, add_users, as_root, basic, bytes_of, call,
                 healthy_view, path_of)

MakeCluster = Callable[..., GrpcCluster]
ALL_BYTES = bytes(range(256))


@pytest.fixture(scope="module")
def nodes(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    # HTTP has no sessions, so a change of leader could leave a write's outcome unknown.
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("keys"), flags=[
        *STABLE_LEADERS, "--http.keys", "--http.hosts=db.example.org"])
    try:
        healthy_view(cluster.start().nodes[0])
        yield cluster.nodes
    finally:
        cluster.stop()


@pytest.fixture
def node(nodes: list[Node]) -> Node:
    return nodes[0]


def test_a_put_can_keep_the_ttl(node: Node) -> None:
    path = "/v1/keys/keeps"
    old = {"If-Match": call(node, "PUT", f"{path}?ttl=1d", b"1").headers["ETag"]}
    expiry = call(node, "GET", path).json["expire_time_ms"]
    new = {"If-Match": call(node, "PUT", f"{path}?ttl=keep", b"2").headers["ETag"]}
    assert call(node, "PUT", f"{path}?ttl=keep", b"3", new).status == 200
    assert call(node, "PUT", f"{path}?ttl=keep", b"4", old).status == 412
    entry = call(node, "GET", path).json
    assert (entry["value"], entry["expire_time_ms"]) == ("3", expiry)


def test_what_one_node_takes_the_others_give(nodes: list[Node]) -> None:
    put = call(nodes[0], "PUT", "/v1/keys/a/b", "grüße".encode())
    version = put.json["version"]
    got = call(nodes[1], "GET", "/v1/keys/a/b")
    assert got.json == {"key": "a/b", "value": "grüße", "version": version}
    assert got.headers["ETag"] == put.headers["ETag"] == f'"{version}"'
    assert nodes[2].kv.Get(api.kv.GetRequest(key=b"a/b"), timeout=10).row.version == version
    assert call(nodes[2], "DELETE", "/v1/keys/a/b").json["version"] > version
    assert call(nodes[0], "GET", "/v1/keys/a/b").failure == (404, "NOT_FOUND", None)
    assert call(nodes[0], "DELETE", "/v1/keys/a/b").failure == (404, "NOT_FOUND", "NOT_APPLIED")


@pytest.mark.parametrize("key, value", [
    (ALL_BYTES, ALL_BYTES), (b"..", b""), (b"\xff" * 4096, b"\0" * (1 << 20)),
    (b"\xed\xa0\x80", b"\xf4\x90\x80\x80")], ids=["all", "dots", "largest", "nearly utf-8"])
def test_any_bytes_come_back(node: Node, key: bytes, value: bytes) -> None:
    assert call(node, "PUT", path_of(key), value).status == 200
    entry = call(node, "GET", path_of(key)).json
    assert (bytes_of(entry["key"]), bytes_of(entry["value"])) == (key, value)
    assert call(node, "GET", path_of(key) + "?raw").body == value
    assert node.kv.Get(api.kv.GetRequest(key=key), timeout=10).row.value == value


def test_curl_needs_no_special_options(node: Node, tmp_path: pathlib.Path) -> None:
    (tmp_path / "value").write_bytes(ALL_BYTES * 4096)
    url = f"http://{node.http}/v1/keys/file"
    subprocess.run(["curl", "-fsS", "-T", tmp_path / "value", url], check=True)
    # Without a body, it would empty the key.
    assert b"Content-Length" in subprocess.check_output(["curl", "-sS", "-X", "PUT", url])
    assert subprocess.check_output(["curl", "-fsS", url + "?raw"]) == ALL_BYTES * 4096


def test_a_key_expires(node: Node) -> None:
    call(node, "PUT", "/v1/keys/lease?ttl=1h", b"mine", {"If-None-Match": "*"})
    left = call(node, "GET", "/v1/keys/lease").json["expire_time_ms"] / 1000 - time.time()
    assert 3500 < left < 3601
    assert call(node, "PUT", "/v1/keys/lease?ttl=50ms", b"mine").status == 200
    wait_until(lambda: call(node, "GET", "/v1/keys/lease").status == 404, "it has expired")


def test_conditions_guard_writes_and_reads(node: Node) -> None:
    path, failed = "/v1/keys/guarded", (412, "CONDITION_FAILED", "NOT_APPLIED")
    assert call(node, "PUT", path, b"0", {"If-Match": "*"}).failure == failed
    old = call(node, "PUT", path, b"1", {"If-None-Match": "*"}).headers["ETag"]
    assert call(node, "PUT", path, b"2", {"If-None-Match": "*"}).failure == failed
    new = call(node, "PUT", path, b"3", {"If-Match": old}).headers["ETag"]
    late = call(node, "PUT", path, b"4", {"If-Match": old})
    assert (late.failure, late.headers["ETag"]) == (failed, new)
    assert call(node, "DELETE", path, None, {"If-Match": old}).failure == failed
    assert call(node, "GET", path, None, {"If-Match": old}).status == 412
    assert call(node, "GET", path, None, {"If-None-Match": new}).status == 304
    assert call(node, "GET", path, None, {"If-None-Match": old}).json["value"] == "3"
    assert call(node, "HEAD", path).headers["ETag"] == new
    assert call(node, "DELETE", path, None, {"If-Match": new}).status == 200
    assert call(node, "DELETE", path, None, {"If-Match": "*"}).failure == failed


def test_of_racing_conditional_puts_one_wins(nodes: list[Node]) -> None:
    tag = {"If-Match": call(nodes[0], "PUT", "/v1/keys/race", b"").headers["ETag"]}
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        statuses = list(pool.map(
            lambda i: call(nodes[i % 3], "PUT", "/v1/keys/race", b"%d" % i, tag).status, range(12)))
    assert sorted(statuses) == [200] + [412] * 11
    assert call(nodes[0], "GET", "/v1/keys/race?raw").body == b"%d" % statuses.index(200)


def test_a_listing_pages_through_all_shards_in_order(nodes: list[Node]) -> None:
    keys = [b"list\xff" + bytes([i]) for i in range(0, 256, 5)]
    for key in [*keys, b"list", b"lisu"]:
        assert call(nodes[0], "PUT", path_of(key), key).status == 200
    found, token, pages = [], "", 0
    while token is not None:
        page = call(nodes[pages % 3], "GET",
                    f"/v1/keys?prefix=list%ff&limit=7&page_token={token}").json
        assert len(page["keys"]) <= 7
        found += [(bytes_of(entry["key"]), bytes_of(entry["value"])) for entry in page["keys"]]
        token, pages = page.get("next_page_token"), pages + 1
    assert found == [(key, key) for key in keys]
    first = call(nodes[0], "GET", "/v1/keys?prefix=list&limit=1&keys_only").json
    assert first["keys"][0].keys() == {"key", "version"}
    other = call(nodes[0], "GET", f"/v1/keys?prefix=x&page_token={first['next_page_token']}")
    assert other.failure == (400, "INVALID_REQUEST", None)


def test_a_stale_read_says_how_stale(node: Node) -> None:
    for path in ("/v1/keys/absent", "/v1/keys"):
        assert int(call(node, "GET", path + "?consistency=stale").headers["Flotilla-Lag-Ms"]) >= 0


@pytest.mark.parametrize("method, path, body, headers, status", [
    ("PUT", "/v1/keys/kept", b"x" * ((2 << 20) + 1), {}, 413),
    ("PUT", "/v1/keys/kept", b"x" * (20 << 20), {}, 413),
    ("PUT", "/v1/keys/kept", None, {"Content-Length": "99999999"}, 413),
    ("PUT", "/v1/keys/kept", b"200001\r\n", {"Transfer-Encoding": "chunked"}, 413),
    ("PUT", "/v1/keys/kept", None, {"Content-Length": "3000000", "Expect": "100-continue"}, 413),
    ("PUT", "/v1/keys/kept", b"1\r\nxx\r\n", {"Transfer-Encoding": "chunked"}, 400),
    ("DELETE", "/v1/keys/kept", None, {"Content-Length": "1"}, 400),
    ("PUT", "/v1/keys/kept?ttl=%ff", b"x", {}, 400),
    ("PUT", "/v1/keys/kept?%ff=1", b"x", {}, 400),
    ("PUT", "/v1/keys/kept", b"x", {"If-Match": ""}, 400),
    ("PUT", "/v1/keys/kept%", b"x", {}, 400),
    ("PUT", "/v1/keys/", b"x", {}, 400),
    ("PUT", "/v1/keys/" + "k" * 4097, b"x", {}, 400),
    ("POST", "/v1/keys/kept", b"x", {}, 405),
    ("DELETE", "/v1/keys?prefix=kept", None, {}, 400),
    ("DELETE", "/v1/keysXkept", None, {}, 405)], ids=range(16))
def test_a_bad_write_is_refused_and_changes_nothing(
        node: Node, method: str, path: str, body: bytes | None, headers: dict[str, str],
        status: int) -> None:
    before = call(node, "PUT", "/v1/keys/kept", b"safe").headers["ETag"]
    assert call(node, method, path, body, headers).failure == (
        status, "INVALID_REQUEST", "NOT_APPLIED")
    assert call(node, "GET", "/v1/keys/kept").headers["ETag"] == before


def test_a_body_that_breaks_off_is_not_stored(node: Node) -> None:
    host, port = node.http.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as connection:
        connection.sendall(b"PUT /v1/keys/half HTTP/1.1\r\nContent-Length: 10\r\n\r\nhalf")
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(100) == b""
    assert call(node, "GET", "/v1/keys/half").status == 404


def test_each_of_many_callers_gets_an_answer(node: Node) -> None:
    with contextlib.ExitStack() as stack:
        callers = [stack.enter_context(socket.create_connection((node.host, node.http_port), 30))
                   for _ in range(300)]
        for caller in callers:
            caller.sendall(b"PUT /v1/keys/many HTTP/1.1\r\nContent-Length: 1\r\n\r\nx")
        assert call(node, "GET", "/livez").status == 200
        assert {caller.recv(12) for caller in callers} - {b"HTTP/1.1 503"} == {b"HTTP/1.1 200"}


def test_slow_uploads_keep_no_other_caller_out(node: Node) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(60):
            slow = stack.enter_context(socket.create_connection((node.host, node.http_port), 30))
            slow.sendall(b"PUT /v1/keys/slow HTTP/1.1\r\nContent-Length: 9\r\n"
                         b"Expect: 100-continue\r\n\r\n")
            assert slow.recv(12) == b"HTTP/1.1 100"
        assert call(node, "PUT", "/v1/keys/quick", b"x").status == 200


def test_replies_that_nobody_reads_are_bounded(make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ["--http.keys", "--request.max-answer-size=64MiB"]).start().nodes[0]
    # JSON takes six bytes for each of these.
    assert call(node, "PUT", "/v1/keys/k", b"\0" * (1 << 20)).status == 200
    with contextlib.ExitStack() as stack:
        statuses: list[bytes] = []
        while b"HTTP/1.1 503" not in statuses and len(statuses) < 11:
            slow = stack.enter_context(socket.create_connection((node.host, node.http_port), 30))
            slow.sendall(b"GET /v1/keys/k HTTP/1.1\r\n\r\n" * 2)
            statuses.append(slow.recv(12))
        assert (statuses[0], statuses[-1]) == (b"HTTP/1.1 200", b"HTTP/1.1 503")
        assert call(node, "GET", "/v1/cluster").status == 200
    wait_until(lambda: call(node, "HEAD", "/v1/keys/k").status == 200, "the room is free again")


def test_pages_that_nobody_reads_count_in_the_budget(make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ["--http.keys", "--max-message-size=6MiB",
                            "--request.max-answer-size=24MiB"]).start().nodes[0]
    # As JSON this exceeds a quarter of the budget, so it is served only while nothing else counts.
    assert call(node, "PUT", "/v1/keys/k", b"\0" * (1 << 20)).status == 200
    with socket.create_connection((node.host, node.http_port), 30) as slow:
        slow.sendall(b"GET /metrics HTTP/1.1\r\n\r\n" * 2000)
        wait_until(lambda: call(node, "HEAD", "/v1/keys/k").status == 503, "a page counts")
        for path in ("/livez", "/readyz", "/metrics", "/"):
            assert call(node, "GET", path).status == 200
    wait_until(lambda: call(node, "HEAD", "/v1/keys/k").status == 200, "the room is free again")


def test_few_pages_are_made_at_once(make_cluster: MakeCluster) -> None:
    node = make_cluster(1).start().nodes[0]
    assert node.process is not None
    paths = ["/unknown"] * 15 + ["/metrics"] * 20 + ["/livez"]
    with contextlib.ExitStack() as stack:
        callers = [stack.enter_context(contextlib.closing(
            http.client.HTTPConnection(node.http, timeout=30))) for _ in paths]
        for caller in callers:
            caller.request("GET", "/livez", headers={"Connection": "keep-alive"})
            caller.getresponse().read()
        # The node finds all requests at once when it goes on.
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
        for caller, path in zip(callers, paths, strict=True):
            caller.request("GET", path)
        node.process.send_signal(signal.SIGCONT)
        statuses = [caller.getresponse().status for caller in callers]
    assert statuses == [404] * 15 + [200] * 12 + [503] * 8 + [200]
    assert call(node, "GET", "/metrics").status == 200


def test_requests_count_in_the_metrics_of_all_ports(node: Node) -> None:
    def puts() -> int:
        page = node.get_page("/metrics")[1]
        return int(re.findall(r'flotilla_request_seconds_count\{op="put"\} (\d+)', page)[0])

    before = puts()
    call(node, "PUT", "/v1/keys/counted", b"")
    assert puts() == before + 1


def test_foreign_pages_and_names_are_refused(node: Node) -> None:
    for headers, status, reason in (({"Origin": "http://example.org"}, 403, "CROSS_ORIGIN"),
                                    ({"Sec-Fetch-Site": "cross-site"}, 403, "CROSS_ORIGIN"),
                                    ({"Host": "example.org"}, 421, "UNKNOWN_HOST")):
        assert call(node, "PUT", "/v1/keys/foreign", b"x", headers).failure == (
            status, reason, "NOT_APPLIED")
        for path in ("/v1/keys", "/v1/cluster", "/v1/slow-requests", "/%76%31/keys"):
            assert call(node, "GET", path, None, headers).failure == (status, reason, None)
        # Probes and scrapers come by any name, as they always have.
        for path in ("/livez", "/readyz", "/metrics"):
            assert call(node, "GET", path, None, headers).status == 200
    assert call(node, "GET", "/v1/keys/foreign", None, {"Host": "db.example.org:1"}).status == 404


def test_keys_are_served_only_by_the_operators_choice(cluster: GrpcCluster) -> None:
    node = cluster.nodes[0]
    node.kv.Put(api.kv.PutRequest(key=b"secret", value=b"v"), timeout=10)
    for method, path in (("GET", "/v1/keys/secret"), ("GET", "/v1/keys"),
                         ("GET", "/v1/keys?key=secret"), ("DELETE", "/v1/keys/secret")):
        refused = call(node, method, path)
        assert refused.failure[:2] == (403, "DISABLED")
        assert "--http.keys" in refused.json["error"]["message"]
    assert not call(node, "GET", "/v1/cluster").json["serves_keys"]


def test_waiting_requests_are_bounded_and_leave_room_for_probes(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(flags=["--http.keys"]).start()
    node, *others = cluster.nodes
    healthy_view(node)
    for other in others:
        other.kill()
    wait_until(lambda: not any(shard["leader_node_id"] for shard in
                               call(node, "GET", "/v1/cluster").json["shards"]), "it has no leader")
    wait_until(lambda: not node.is_ready(), "it knows that")
    with concurrent.futures.ThreadPoolExecutor(52) as pool:
        puts = [pool.submit(call, node, "PUT", "/v1/keys/k?timeout=5s", b"v") for _ in range(52)]
        refused = next(concurrent.futures.as_completed(puts)).result()
        assert refused.failure == (503, "OVERLOADED", "NOT_APPLIED")
        assert call(node, "GET", "/livez").status == 200
        assert call(node, "GET", "/v1/cluster").json["health"]["state"] == "unavailable"
    failures = [put.result().failure for put in puts]
    assert failures.count((504, "DEADLINE_EXCEEDED", "NOT_APPLIED")) == 48
    assert call(node, "GET", "/v1/keys?timeout=100ms").failure == (504, "DEADLINE_EXCEEDED", None)


@pytest.mark.parametrize("by_token", [False, True])
def test_the_waiting_requests_of_one_user_leave_room_for_others(
        make_cluster: MakeCluster, by_token: bool) -> None:
    node, *others = make_cluster(flags=["--http.keys", "--access.max-age=1m"]).start().nodes
    add_users(node)
    ada, root = basic("ada", ADA_PASSWORD), basic("root", ROOT_PASSWORD)
    if by_token:
        secret = as_root(node, "user", "token", "create", "ada").split()[0]
        ada = {"Authorization": f"Bearer {secret}"}
    stale = "/v1/keys/shop/none?consistency=stale"
    wait_until(lambda: all(call(node, "GET", stale, None, user).status == 404
                           for user in (ada, root)), "the node knows both logins")
    for other in others:
        other.kill()
    wait_until(lambda: not any(shard["leader_node_id"] for shard in call(
        node, "GET", "/v1/cluster", None, root).json["shards"]), "it has no leader")
    with concurrent.futures.ThreadPoolExecutor(49) as pool:
        puts = [pool.submit(call, node, "PUT", "/v1/keys/shop/a?timeout=20s", b"v", ada)
                for _ in range(49)]
        assert next(concurrent.futures.as_completed(puts)).result().failure[1] == "OVERLOADED"
        status = call(node, "GET", stale, None, root).status
        node.kill()
    assert status == 404


def test_users_have_their_rights_and_limits(make_cluster: MakeCluster) -> None:
    node = make_cluster(flags=["--http.keys", "--access.max-age=10s"]).start().nodes[0]
    add_users(node)
    ada, root = basic("ada", ADA_PASSWORD), basic("root", ROOT_PASSWORD)
    unsent = {"Content-Length": "1000000"}
    for stranger in ({}, basic("ada", "wrong"), {"Authorization": "Bearer wrong"}):
        for path in ("/v1/keys/shop/a", "/v1/keys", "/v1/cluster", "/v1/slow-requests"):
            refused = call(node, "GET", path, None, stranger)
            assert refused.failure == (401, "UNAUTHENTICATED", None)
            assert refused.headers["WWW-Authenticate"].startswith("Basic")
        assert call(node, "PUT", "/v1/keys/shop/a", b"x", stranger).failure == (
            401, "UNAUTHENTICATED", "NOT_APPLIED")
        assert call(node, "GET", "/metrics", None, stranger).status == 401
        assert call(node, "PUT", "/v1/keys/shop/a", None, stranger | unsent).status == 401
    assert call(node, "PUT", "/v1/keys/prices/a", None, ada | unsent).status == 403

    assert call(node, "PUT", "/v1/keys/prices/a", b"9", root).status == 200
    assert call(node, "PUT", "/v1/keys/shop/a", b"1", ada).status == 200
    assert call(node, "GET", "/v1/keys/prices/a?raw", None, ada).body == b"9"
    assert len(call(node, "GET", "/v1/keys?prefix=shop/", None, ada).json["keys"]) == 1
    assert call(node, "GET", "/v1/cluster", None, ada).json["user"] == "ada"
    for method, path, condition in (
            ("PUT", "/prices/a", {}), ("PUT", "/prices/a", {"If-Match": "*"}),
            ("DELETE", "/prices/a", {}), ("DELETE", "/prices/a", {"If-Match": "*"}),
            ("GET", "/other", {}), ("GET", "", {}), ("GET", "?prefix=shop", {})):
        denied = call(node, method, "/v1/keys" + path, None, ada | condition)
        assert denied.failure[:2] == (403, "PERMISSION_DENIED"), (method, path)
    wait_until(lambda: '"permission_denied"' in (node.data / "audit.jsonl").read_text(),
               "the denial is audited")
    everything = call(node, "GET", "/v1/keys", None, root).json["keys"]
    assert [entry["key"] for entry in everything] == ["prices/a", "shop/a"]

    secret = as_root(node, "user", "token", "create", "ada").split()[0]
    token = {"Authorization": f"Bearer {secret}"}
    wait_until(lambda: call(node, "GET", "/v1/keys/shop/a", None, token).status == 200, "it holds")
    as_root(node, "user", "limit", "ada", "--requests", "1")
    limited = wait_until(lambda: (reply := call(node, "PUT", "/v1/keys/shop/a", b"", token)).status
                         != 200 and reply, "ada is too fast")
    assert limited.failure == (429, "RATE_LIMITED", "NOT_APPLIED")
    assert int(limited.headers["Retry-After"]) >= 1

"""What the console is told: /v1/cluster and /v1/slow-requests, on real nodes."""

import concurrent.futures
import json
import pathlib
import signal
import ssl
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, SHARDS, GrpcCluster
from chaos.clusters.live_files import inspect_files
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from web import call, healthy_view, tool

MakeCluster = Callable[..., GrpcCluster]


def entry_of(other: Node, asked: Node) -> Any:
    listed = call(asked, "GET", "/v1/cluster").json["nodes"]
    return next(entry for entry in listed if entry["node_id"] == other.number)


def freeze(node: Node) -> None:
    node.process.send_signal(signal.SIGSTOP)
    threads = pathlib.Path(f"/proc/{node.process.pid}/task")
    wait_until(lambda: all("\nState:\tT" in status for status in
                           inspect_files(threads, "*/status", pathlib.Path.read_text).values()),
               "it is frozen")


def test_every_node_shows_the_whole_cluster_as_the_tool_does(cluster: GrpcCluster) -> None:
    first = cluster.nodes[0]
    healthy_view(first)
    tool(first, "shard", "split", 1)
    for node in cluster.nodes:
        view = healthy_view(node)
        assert view["node_id"] == node.number
        assert [entry["http_address"] for entry in view["nodes"]] == [n.http for n in cluster.nodes]
        assert sum(s["last_slot"] + 1 - s["first_slot"] for s in view["shards"]) == 16384
        assert [len(shard["replicas"]) for shard in view["shards"]] == [3] * (SHARDS + 1)
        kinds = [op["what"].split()[0] for op in view["operations"]]
        assert [kind for kind in kinds if kind != "transfer"] == ["split"]
    said = json.loads(tool(first, "cluster", "health", "-o", "json"))
    assert view["health"] == {name: said[name] for name in view["health"]}


def test_a_hung_or_dead_node_is_named_and_comes_back(cluster: GrpcCluster) -> None:
    asked, hung, dead = cluster.nodes
    healthy_view(asked)
    freeze(hung)
    wait_until(lambda: "within 2 s" in entry_of(hung, asked).get("why_silent", ""), "it is silent")
    dead.kill()
    wait_until(lambda: entry_of(dead, asked)["state"] == "down", "it is down")
    hung.process.send_signal(signal.SIGCONT)
    dead.start()
    healthy_view(asked)


def test_a_node_without_its_cluster_says_what_it_waits_for(make_cluster: MakeCluster) -> None:
    lonely = make_cluster().nodes[0].start()
    wait_until(lambda: lonely.get_page("/livez")[0] == 200, "it is alive")
    health = call(lonely, "GET", "/v1/cluster").json["health"]
    assert health["state"] == "unavailable"
    assert any("joining" in problem["text"] for problem in health["problems"])


def test_a_build_without_reports_is_asked_as_a_client_would(cluster: GrpcCluster) -> None:
    asked, _, old = cluster.nodes
    healthy_view(asked)
    status = old.status()
    status.server_version = "older"
    old.kill()

    class OlderNode(api.cluster_service.ClusterServiceServicer):
        def GetClusterStatus(self, request: Any, context: Any) -> Any:
            return status

    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
    api.cluster_service.add_ClusterServiceServicer_to_server(OlderNode(), server)
    server.add_insecure_port(old.client)
    server.add_insecure_port(old.peer)
    server.start()
    try:
        wait_until(lambda: entry_of(old, asked).get("version") == "older", "it is described")
        status.node_id = 9
        wait_until(lambda: "another node" in entry_of(old, asked).get("why_silent", ""),
                   "a stranger is found out")
    finally:
        server.stop(None).wait()


def test_reports_travel_by_tls_and_to_nodes_only(
        make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    certs = tmp_path / "certs"
    cluster = make_cluster(2, [f"--tls.dir={certs}", "--tls.mode=peers", "--http.keys"])
    node = cluster.nodes[0]
    for words in (["ca"], ["node", 1], ["node", 2], ["client", "root"]):
        tool(node, "cert", *words, "--certs", certs)
    cluster.start()
    assert [entry["answers"] for entry in healthy_view(node)["nodes"]] == [True, True]
    assert all(entry["certificate_seconds_left"] > 0 for entry in healthy_view(node)["nodes"])
    tls = ssl.create_default_context(cafile=certs / "ca.crt")
    value = bytes(range(256)) * 4096
    assert call(node, "PUT", "/v1/keys/k", value, tls=tls).status == 200
    assert call(node, "GET", "/v1/keys/k?raw", tls=tls).body == value

    def report_for(name: str) -> bytes:
        files = [(certs / file).read_bytes() for file in ("ca.crt", f"{name}.key", f"{name}.crt")]
        with grpc.secure_channel(node.peer, grpc.ssl_channel_credentials(*files)) as channel:
            return channel.unary_unary("/flotilla.console.v1.ReportService/GetReport")(b"", 10)

    assert node.http.encode() in report_for("node-2")
    with pytest.raises(grpc.RpcError) as refused:
        report_for("client-root")
    assert refused.value.code() == grpc.StatusCode.PERMISSION_DENIED


def test_a_slow_request_names_the_stage_that_cost_the_time(make_cluster: MakeCluster) -> None:
    # The leader must stay in office for a while without its followers.
    cluster = make_cluster(
        flags=[*ONE_SHARD, "--http.keys", "--slow-request=0s", "--raft.election-ticks=100"]).start()
    healthy_view(cluster.nodes[0])
    leader, *followers = cluster.leader_first()

    def newest(node: Node, method: str, query: str = "") -> tuple[int, Any]:
        reply = call(node, method, "/v1/keys/private" + query, None, {"X-Request-Id": "mine\xff"})
        listing = call(node, "GET", "/v1/slow-requests")
        assert b"private" not in listing.body
        slow = listing.json["slow_requests"][0]
        assert slow["request_id"].startswith("mine")
        assert sum(slow["stages_ms"].values()) == pytest.approx(slow["duration_ms"])
        return reply.status, slow

    assert [*newest(leader, "PUT")[1]["stages_ms"]] == ["queue", "log_sync", "replication", "apply"]
    assert [*newest(followers[0], "GET")[1]["stages_ms"]] == ["queue", "read_index", "read"]
    assert newest(followers[0], "PUT")[1]["forwarded_to"] == leader.number
    wait_until(lambda: any(slow["node_id"] == followers[0].number for slow in
                           call(leader, "GET", "/v1/cluster").json["slow_requests"]), "it is shown")
    for follower in followers:
        freeze(follower)
    status, slow = newest(leader, "PUT", "?timeout=1500ms")
    assert (status, slow["stage"], slow["reason"]) == (504, "replication", "DEADLINE_EXCEEDED")
    assert newest(leader, "GET", "?timeout=1s")[1]["stage"] == "read_index"
    unknown = call(leader, "PUT", "/v1/keys/k?timeout=500ms", b"v")
    assert unknown.failure == (504, "DEADLINE_EXCEEDED", "UNKNOWN")


def test_the_console_can_be_switched_off(make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ["--http.console=false"]).start().nodes[0]
    assert [node.get_page(path)[0] for path in (
        "/", "/console/main.js", "/v1/cluster", "/v1/slow-requests", "/metrics")] == [
        404, 404, 403, 403, 200]

"""The spans of real nodes, as OpenTelemetry's Go module decodes them."""

import os
import pathlib
import re
import secrets
import signal
import subprocess
import time
from collections.abc import Iterator

import pytest

import flotilla
import go_client_test
from chaos.clusters.grpc_cluster import NO_BALANCER, ONE_SHARD, GrpcCluster, shard_of
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from go_client_test import MakeCluster, shell
from resp import Wire, add_redis_ports
from tracing.collector import Collector
from web import call, healthy_view, tool

pytestmark = go_client_test.pytestmark

KEY = b"private"
WRITE = "(apply consensus log_sync queue)"
READ = "(queue read read_index)"
FORWARDED = f"(forward forwarded_write{WRITE} queue)"
# The tests rely on the leaders to stay, even on a loaded machine.
STEADY = (*NO_BALANCER, "--raft.election-ticks=100")


def new_trace(flags: str = "01") -> str:
    return f"00-{secrets.token_hex(16)}-{secrets.token_hex(8)}-{flags}"


def counter(node: Node, name: str) -> int:
    page = node.get_page("/metrics")[1]
    return int(re.findall(rf"^flotilla_trace_{name}_total (\d+)", page, re.MULTILINE)[0])


def warnings(node: Node) -> list[str]:
    return [line["why"] for line in node.log_events() if line["event"] == "spans_dropped"]


def traced_puts(node: Node, count: int = 1) -> str:
    trace = new_trace()
    request = api.kv.PipelineRequest(
        header={"traceparent": trace},
        operations=[{"id": n, "put": {"key": KEY}} for n in range(count)])
    replies = node.kv.Pipeline(iter([request]), timeout=30)
    assert sum(result.HasField("put") for reply in replies for result in reply.results) == count
    return trace


@pytest.fixture(scope="module")
def decoder(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    binary = tmp_path_factory.mktemp("go") / "collector"
    # With -race, the library's tests have already compiled gRPC.
    shell('go build -race -buildvcs=false -o "$BINARY"', pathlib.Path(__file__).parent,
          BINARY=str(binary))
    return binary


@pytest.fixture(scope="module")
def collector(decoder: pathlib.Path) -> Iterator[Collector]:
    with Collector(decoder, decoder.parent).running() as running:
        yield running
        assert KEY not in running.log.read_bytes()


@pytest.fixture
def own_collector(decoder: pathlib.Path, tmp_path: pathlib.Path) -> Collector:
    """It is not running yet."""
    return Collector(decoder, tmp_path)


@pytest.fixture(scope="module")
def traced(program: pathlib.Path, collector: Collector,
           tmp_path_factory: pytest.TempPathFactory) -> Iterator[GrpcCluster]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("traced"), flags=[
        *STEADY, collector.flag, "--http.keys", "--trace.sample-ratio=1"])
    add_redis_ports(cluster)
    try:
        healthy_view(cluster.start().nodes[0])
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture
def leader(traced: GrpcCluster) -> Node:
    return traced.leader(shard_of(KEY))


def test_a_write_joins_its_callers_trace(leader: Node, collector: Collector) -> None:
    trace, before = new_trace(), time.time_ns()
    leader.kv.Put(api.kv.PutRequest(key=KEY, value=KEY, header={"request_id": "order 7"}),
                  metadata=[("traceparent", trace)], timeout=30)
    after = time.time_ns()
    put = collector.await_tree(trace, f"put{WRITE}")
    assert (put.kind, put.status) == ("SPAN_KIND_SERVER", {})
    assert put.attributes.pop("service.version")
    assert put.attributes == {
        "service.name": "flotilla", "service.instance.id": str(leader.number),
        "flotilla.shard": str(shard_of(KEY)), "flotilla.request_id": "order 7"}
    queue, consensus, sync, apply = map(put.child, ("queue", "consensus", "log_sync", "apply"))
    assert before < put.start == queue.start <= queue.end == consensus.start == sync.start
    assert sync.start < max(sync.end, consensus.end) == apply.start <= apply.end == put.end < after


def test_the_leader_continues_a_forwarded_write(traced: GrpcCluster, collector: Collector) -> None:
    leader, follower, _ = traced.leader_first(shard_of(KEY))
    trace = new_trace()
    headers = {"traceparent": trace, "X-Request-Id": "not UTF-8: \xff"}
    assert call(follower, "PUT", "/v1/keys/private", KEY, headers).status == 200
    put = collector.await_tree(trace, f"put{FORWARDED}")
    assert put.attributes["flotilla.forwarded_to"] == str(leader.number)
    assert put.child("forwarded_write").attributes["service.instance.id"] == str(leader.number)


def test_a_node_without_the_shard_forwards_a_read(make_cluster: MakeCluster,
                                                  collector: Collector) -> None:
    cluster = make_cluster(2, [*ONE_SHARD, "--replicas=1", collector.flag]).start()
    trace = new_trace()
    cluster.followers()[0].kv.Get(api.kv.GetRequest(key=KEY, header={"traceparent": trace}), 30)
    collector.await_tree(trace, f"get(forward forwarded_read{READ} queue)")


def test_each_operation_of_a_pipeline_has_its_trace(leader: Node, collector: Collector) -> None:
    shared, own = new_trace(), new_trace()
    request = api.kv.PipelineRequest(header={"traceparent": shared}, operations=[
        {"id": 1, "put": {"key": KEY}},
        {"id": 2, "get": {"key": KEY, "header": {"traceparent": own}}}])
    list(leader.kv.Pipeline(iter([request]), timeout=30))
    collector.await_tree(shared, f"put{WRITE}")
    collector.await_tree(own, f"get{READ}")


def test_a_transaction_shows_its_other_shard(traced: GrpcCluster, collector: Collector) -> None:
    home, *others = sorted((b"private%d" % n for n in range(20)), key=shard_of)
    node, trace = traced.leader(shard_of(home)), new_trace()
    other = next(key for key in others if traced.leader(shard_of(key)) is not node)
    with flotilla.Client(node.client, timeout=30, traceparent=lambda: trace) as client:
        client.batch([flotilla.Op.put(home, KEY), flotilla.Op.put(other, KEY)])
    txn = collector.await_tree(
        trace, f"txn(apply commit consensus log_sync prepare prepare_txn{FORWARDED} queue)")
    assert txn.child("prepare_txn").attributes["flotilla.shard"] == str(shard_of(other))


def test_the_node_starts_traces_for_redis(leader: Node, collector: Collector) -> None:
    redis = Wire(leader.redis_port)
    assert redis("set", KEY, KEY) == b"+OK\r\n" and KEY in redis("get", KEY)
    collector.await_tree(None, f"redis_write{WRITE}")
    collector.await_tree(None, f"redis_read{READ}")


def test_unsampled_and_malformed_headers_are_not_joined(leader: Node, collector: Collector) -> None:
    unsampled, malformed = new_trace("00"), new_trace("01-more")
    for header in (unsampled, malformed):
        leader.kv.Get(api.kv.GetRequest(
            key=KEY, header={"traceparent": header, "request_id": header}), timeout=30)
    get = collector.await_tree(None, f"get{READ}")
    assert get.attributes["flotilla.request_id"] == malformed and get.trace not in malformed
    assert unsampled not in collector.log.read_text()


def test_a_write_without_a_majority_ends_in_consensus(traced: GrpcCluster,
                                                      collector: Collector) -> None:
    leader, *followers = traced.leader_first(shard_of(KEY))
    trace = new_trace()
    for follower in followers:
        follower.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, follower.process.pid, os.WSTOPPED)
    call(leader, "PUT", "/v1/keys/private?timeout=1s", KEY, {"traceparent": trace})
    for follower in followers:
        follower.process.send_signal(signal.SIGCONT)
    put = collector.await_tree(trace, "put(consensus log_sync queue)")
    assert put.status == {"code": "STATUS_CODE_ERROR", "message": "DEADLINE_EXCEEDED"}
    assert (put.attributes["flotilla.outcome"], put.attributes["flotilla.shard"]) == (
        "UNKNOWN", str(shard_of(KEY)))


def test_skipped_and_rejected_spans_are_counted(make_cluster: MakeCluster,
                                                own_collector: Collector) -> None:
    node, = make_cluster(1, [own_collector.flag, "--trace.max-rate=1"]).start().nodes
    with own_collector.running("-reject=2"):
        traced_puts(node, 100)
        wait_until(lambda: warnings(node), "the collector has answered")
    assert [counter(node, name) for name in (
        "requests_skipped", "spans_exported", "spans_dropped")] == [99, 3, 2]


def test_the_node_outlasts_a_dead_and_a_hanging_collector(make_cluster: MakeCluster,
                                                          own_collector: Collector) -> None:
    node, = make_cluster(1, [own_collector.flag, "--trace.max-rate=10000"]).start().nodes
    for dropped in (5, 10):
        traced_puts(node)
        wait_until(lambda: counter(node, "spans_dropped") == dropped, "the export fails")
    with own_collector.running():
        own_collector.await_tree(traced_puts(node), f"put{WRITE}")
        wait_until(lambda: counter(node, "spans_exported") == 5, "the export ends")
    with own_collector.running("-hang"):
        own_collector.await_tree(traced_puts(node), f"put{WRITE}")
        for _ in range(9):
            traced_puts(node, 1000)
        wait_until(lambda: counter(node, "spans_dropped") > 10_000, "the queue overflows")
        assert node.terminate() == 0
    warning, = warnings(node)
    assert "Connection refused" in warning


def test_the_collectors_certificate_is_verified(make_cluster: MakeCluster, own_collector: Collector,
                                                tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1, [f"--trace.endpoint=https://localhost:{own_collector.port}",
                               f"--trace.ca={tmp_path}/trusted/ca.crt"])
    node, = cluster.nodes
    for name in ("trusted", "foreign"):
        tool(node, "cert", "ca", "--certs", tmp_path / name)
        tool(node, "cert", "node", 9, "localhost", "--certs", tmp_path / name)
    cluster.start()
    with own_collector.running(f"-cert={tmp_path}/foreign/node-9"):
        traced_puts(node)
        wait_until(lambda: warnings(node), "the export fails")
        assert not own_collector.spans()
    with own_collector.running(f"-cert={tmp_path}/trusted/node-9"):
        own_collector.await_tree(traced_puts(node), f"put{WRITE}")


@pytest.mark.parametrize("flags, complaint", [
    ("endpoint=http://localhost:4318/v1/traces", "without a path"),
    ("endpoint=https://localhost:4317", "set trace.ca"),
    ("endpoint=localhost:4317 ca=ca.crt", "does not begin with https://"),
    ("endpoint=https://localhost:4317 ca=missing.crt", "missing.crt"),
    ("sample-ratio=nan", "from 0 to 1"),
    ("sample-ratio=5", "from 0 to 1"),
    ("max-rate=0", "from 1 to 10000")])
def test_wrong_settings_are_refused(program: pathlib.Path, flags: str, complaint: str) -> None:
    done = subprocess.run([program, "--check-config", "--node-id=1", "--data-dir=data",
                           *(f"--trace.{flag}" for flag in flags.split())],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2 and complaint in done.stderr

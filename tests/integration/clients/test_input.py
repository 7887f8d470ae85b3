"""Requests at both ends of the scale, and what a node shows before it knows its users."""

import json
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports

MIB = 1 << 20
KV = "/flotilla.v1.KvService/"


def failure_of(call: Callable[[], object]) -> Any:
    with pytest.raises(grpc.RpcError) as failed:
        call()
    return failed.value


def test_every_empty_request_is_answered_through_every_node(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(flags=NO_BALANCER).start()
    # There is no balancer, so this one gets no replicas.
    added = cluster.add_node(4, list(cluster.nodes), NO_BALANCER).start()
    retry(lambda: added.kv.Get(api.kv.GetRequest(key=b"k"), timeout=20))
    methods = [name for name in vars(api.kv_service.KvServiceServicer) if name[0] != "_"]
    for node in cluster.nodes:
        for method in methods:
            def call(node: Node = node, method: str = method) -> object:
                return list(node.channel.unary_stream(KV + method)(b"", timeout=20))

            if method in ("BatchGet", "Scan", "Pipeline"):
                retry(call)
            else:
                assert failure_of(call).code() == grpc.StatusCode.INVALID_ARGUMENT, method


def test_a_huge_message_is_refused_while_it_arrives(shared_cluster: GrpcCluster) -> None:
    node = shared_cluster.nodes[0]
    error = failure_of(lambda: node.channel.unary_unary(KV + "Put")(bytes(256 * MIB), timeout=60))
    assert error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    # gRPC has other words for it, once it has stored the whole message.
    assert "larger than the limit of 16777216 bytes" in error.details()
    node.kv.Put(api.kv.PutRequest(key=b"k", value=bytes(MIB)), timeout=20)


def test_a_message_of_countless_fields_is_refused_unparsed(shared_cluster: GrpcCluster) -> None:
    call = shared_cluster.nodes[1].channel.unary_stream(KV + "Pipeline")
    error = failure_of(lambda: list(call(b"\x12\0" * (2 * MIB), timeout=60)))
    assert error.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert "at most 1048576 fields" in error.details()


@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]", "[::]"])
def test_a_connection_carries_any_amount_in_messages_of_the_largest_size(
        make_cluster: Callable[..., GrpcCluster], host: str) -> None:
    node = make_cluster(1).nodes[0]
    node.flags += [f"--listen-client={host}:{node.client_port}", "--insecure",
                   f"--advertise-client={node.client}"]
    wait_until(node.start().is_ready, "it is ready")
    # The server skips a field that it does not know, here number 15.
    request = api.kv.GetRequest(key=b"k").SerializeToString()
    request += b"\x7a\x80\xff\xff\x07" + bytes(16 * MIB - 128)
    with grpc.insecure_channel(f"{host.replace('[::]', node.host)}:{node.client_port}") as channel:
        for _ in range(5):
            channel.unary_unary(KV + "Get")(request, timeout=60)


def test_a_new_node_tells_only_what_it_waits_for_until_it_has_read_the_users(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster()
    redis_port = add_redis_ports(cluster)[0]
    new, other, _ = cluster.nodes
    for node in (new, other):
        node.start()
    wait_until(lambda: all("joining" in node.get_page("/readyz")[1] for node in (new, other)),
               "both look for their cluster")
    status = new.status()
    assert status.phase == api.cluster.NODE_PHASE_JOINING and status.detail
    assert [node.node_id for node in status.nodes] == [new.number]
    view = json.loads(new.get_page("/v1/cluster")[1])
    assert [node["node_id"] for node in view["nodes"]] == [new.number]
    error = failure_of(lambda: new.admin.GetShardMap(api.cluster.GetShardMapRequest(), timeout=20))
    assert error.code() == grpc.StatusCode.UNAVAILABLE and "users" in error.details()
    assert [new.get_page(path)[0] for path in ("/metrics", "/v1/slow-requests")] == [503, 503]
    redis = Wire(redis_port)
    for command in ("INFO", "Cluster Nodes", "CLIENT LIST", "CONFIG GET port"):
        assert redis(*command.split()).startswith(b"-LOADING"), command
    cluster.nodes[2].start()
    cluster.wait_until_ready()
    assert len(new.status().nodes) == 3
    assert new.get_page("/metrics")[0] == 200
    assert redis("INFO").startswith(b"$")

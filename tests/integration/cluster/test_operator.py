"""What a cluster answers to its operator when something is not as it should be."""

import json
import subprocess
from collections.abc import Callable, Iterator

import grpc
import pytest

from chaos.clusters.grpc_cluster import SHARDS, GrpcCluster, knows_no_leader, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of
from elections import between_elections


class Tool:
    """`flotilla`, as its user sees it."""

    def __init__(self, program, cluster: GrpcCluster) -> None:
        self._program = program.parent / "flotilla"
        self._endpoints = ",".join(node.client for node in cluster.nodes)

    def __call__(self, *args: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self._program, "--endpoints", self._endpoints, *map(str, args)],
                              capture_output=True, text=True, timeout=120, check=False)


@pytest.fixture(name="cluster")
def _cluster(make_cluster: Callable[..., GrpcCluster]) -> GrpcCluster:
    return make_cluster()


@pytest.fixture(name="flotilla")
def _flotilla(program, cluster: GrpcCluster) -> Iterator[Tool]:
    yield Tool(program, cluster)


ASKED_OF_THE_DIRECTORY: dict[str, Callable[[Node], object]] = {
    "ListOperations": lambda node: node.admin.ListOperations(
        api.cluster.ListOperationsRequest(), timeout=10),
    "PlanChanges": lambda node: node.admin.PlanChanges(
        api.cluster.PlanChangesRequest(), timeout=10),
    "BeginOperation": lambda node: node.admin.BeginOperation(
        api.cluster.BeginOperationRequest(add_replica={"shard_id": 1, "node_id": 1}), timeout=10),
    "CancelOperation": lambda node: node.admin.CancelOperation(
        api.cluster.CancelOperationRequest(operation_id=1), timeout=10),
    "SetNodeDuty": lambda node: node.admin.SetNodeDuty(
        api.cluster.SetNodeDutyRequest(node_id=1, duty=api.cluster.NODE_DUTY_SERVE), timeout=10),
}


def refusal(call: Callable[[], object]) -> grpc.RpcError:
    with pytest.raises(grpc.RpcError) as refused:
        call()
    return refused.value


def metadata_leader(cluster: GrpcCluster) -> Node:
    leader = wait_until(lambda: cluster.nodes[0].status().directory.leader_node_id, "there is one")
    return cluster.nodes[leader - 1]


def test_a_cluster_is_up_when_every_node_knows_every_shard(
        cluster: GrpcCluster, flotilla: Tool) -> None:
    for node in cluster.nodes:
        node.start()
    done = flotilla("cluster", "status", "--wait", "60s")
    assert done.returncode == 0, done.stdout
    for node in cluster.nodes:
        shards = node.admin.GetShardMap(api.cluster.GetShardMapRequest(), timeout=5).shards
        assert len(shards) == SHARDS


def test_who_does_not_lead_says_who_does_or_that_nobody_does(cluster: GrpcCluster) -> None:
    cluster.start()

    def check() -> None:
        leader = metadata_leader(cluster)
        other = next(node for node in cluster.nodes if node is not leader)
        for name, call in ASKED_OF_THE_DIRECTORY.items():
            error = refusal(lambda call=call: call(other))
            assert error.code() == grpc.StatusCode.FAILED_PRECONDITION, name
            assert error_of(error).reason == api.error.REASON_NOT_LEADER, name
            assert error_of(error).route.leader_address == leader.client, name

    between_elections(cluster, check)
    leader = metadata_leader(cluster)
    other, third = (node for node in cluster.nodes if node is not leader)
    leader.kill()
    third.kill()
    wait_until(lambda: knows_no_leader(other), "it notices")
    for name, call in ASKED_OF_THE_DIRECTORY.items():
        error = refusal(lambda call=call: call(other))
        assert error.code() == grpc.StatusCode.FAILED_PRECONDITION, name
        assert error_of(error).reason == api.error.REASON_NO_LEADER, name


def test_without_a_majority_nothing_looks_well(cluster: GrpcCluster, flotilla: Tool) -> None:
    cluster.start()
    assert flotilla("cluster", "status", "--wait", "60s").returncode == 0
    for node in cluster.nodes[1:]:
        node.kill()
    wait_until(lambda: knows_no_leader(cluster.nodes[0]), "it notices")

    shards = json.loads(flotilla("shard", "list", "--json").stdout)["shards"]
    assert len(shards) == SHARDS
    for shard in shards:
        states = {replica["node_id"]: replica["state"] for replica in shard["replicas"]}
        assert states == {1: "leaderless", 2: "unknown", 3: "unknown"}, shard
    for form in "table", "plain":
        listed = flotilla("shard", "list", "-o", form).stdout
        assert listed.count("1:leaderless,2:unknown,3:unknown") == SHARDS, listed
    nodes = {node["node_id"]: node
             for node in json.loads(flotilla("node", "list", "--json").stdout)["nodes"]}
    assert nodes[1]["trouble"] == "not ready"
    assert {nodes[2]["state"], nodes[3]["state"]} == {"down"}
    assert "not ready" in flotilla("node", "list").stdout
    assert flotilla("cluster", "status").returncode == 4
    assert flotilla("cluster", "health").returncode == 4

    written = flotilla("--timeout", "3s", "put", "k", "v")
    assert written.returncode == 4
    assert "NO_LEADER (not applied)" in written.stderr, written.stderr


def test_a_drain_that_cannot_be_done_says_so(cluster: GrpcCluster, flotilla: Tool) -> None:
    cluster.start()
    assert flotilla("cluster", "status", "--wait", "60s").returncode == 0
    for node in 1, 2:
        done = flotilla("node", "drain", node)
        assert done.returncode == 0, done.stderr
        assert "would stay on the node" in done.stderr
    refused = flotilla("node", "drain", 3)
    assert refused.returncode == 1
    assert "the last one that is to serve" in refused.stderr and "--force" in refused.stderr
    listed = json.loads(flotilla("node", "list", "--json").stdout)["nodes"]
    assert [node["duty"] for node in listed] == ["drain", "drain", "serve"]
    error = refusal(lambda: flotilla_api_drain(cluster, 3))
    assert error.code() == grpc.StatusCode.FAILED_PRECONDITION
    assert error_of(error) is None, "no other node would take it"
    assert flotilla("node", "drain", 3, "--force").returncode == 0
    assert flotilla("put", "k", "v").returncode == 0


def flotilla_api_drain(cluster: GrpcCluster, number: int) -> None:
    request = api.cluster.SetNodeDutyRequest(node_id=number, duty=api.cluster.NODE_DUTY_DRAIN)
    retry(lambda: metadata_leader(cluster).admin.SetNodeDuty(request, timeout=10))

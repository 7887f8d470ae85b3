"""The harness names the reason why a cluster has not recovered."""

import json
import subprocess
from unittest import mock

import pytest

from chaos.faults.scene import Scene


def scene_of(running=(1, 2), ready=(1, 2), leader=1, state="ok", error=None, failed=()):
    cluster = mock.Mock(machines=dict.fromkeys((1, 2)))
    cluster.running.return_value = set(running)
    cluster.is_ready = lambda number: number in ready
    cluster.metrics = lambda number: (
        f'flotilla_replica_failed{{shard="0"}} {int(number in failed)}\n')
    replicas = [{"node_id": 1, "state": "ok"}, {"node_id": 2, "state": state}]
    shards = [{"shard_id": 7, "leader_node_id": leader, "replicas": replicas}]
    cluster.client.run = mock.Mock(return_value=json.dumps({"shards": shards}), side_effect=error)
    return Scene(cluster, 1)


def test_a_healthy_cluster_serves():
    assert scene_of().all_serve()


@pytest.mark.parametrize("fault, reason", [
    ({"running": [1]}, "node 2 is not running"),
    ({"running": [1, 2, 3]}, "node 3 is still running"),
    ({"ready": [2]}, "node 1 is not ready"),
    ({"leader": 0}, "shard 7 has no leader"),
    ({"state": "behind"}, "shard 7 is behind on node 2"),
    ({"failed": [2]}, "a replica on node 2 has failed"),
    ({"error": subprocess.TimeoutExpired("flotilla", 10)},
     "`flotilla shard list` failed or timed out"),
])
def test_each_problem_is_named(fault, reason):
    scene = scene_of(**fault)
    assert not scene.all_serve()
    assert list(scene.problems()) == [reason]

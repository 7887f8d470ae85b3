"""A node says so when one of its settings differs from what its cluster was founded with."""

import grpc
import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api


def warnings_of(node: Node) -> dict[str, tuple[int, int]]:
    return {line["setting"]: (line["value"], line["cluster_value"]) for line in node.log_events()
            if line["event"] == "setting_fixed_at_founding"}


def test_a_restarted_node_and_a_new_one_name_what_differs(cluster: GrpcCluster) -> None:
    assert not any(warnings_of(node) for node in cluster.nodes)
    changed = ["--shards=4", "--replicas=5", "--max-key-size=1KiB", "--max-value-size=3MiB",
               "--max-command-size=8MiB"]
    old = cluster.nodes[0]
    old.kill()
    old.flags += changed
    old.start()
    new = cluster.add_node(4, cluster.nodes[:3], changed).start()
    expected = {"shards": (4, 16), "replicas": (5, 3), "max-key-size": (1024, 4096),
                "max-value-size": (3 << 20, 2 << 20), "max-command-size": (8 << 20, 4 << 20)}
    wait_until(lambda: warnings_of(old) == warnings_of(new) == expected, "both nodes warn", 60)
    with pytest.raises(grpc.RpcError, match="flotilla cluster settings"):
        retry(lambda: old.kv.Put(api.kv.PutRequest(key=b"k", value=bytes(3 << 20)), timeout=30), 60)

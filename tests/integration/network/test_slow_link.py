"""A node behind a slow line is slow, not dead; one whose line is cut is found out at once."""

import contextlib
import re
import threading
import time

import grpc
import pytest

from chaos.clusters import network_cluster
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from own_network import enter, needs_root, run

pytestmark = needs_root

RATE = "10mbit"


@pytest.fixture(scope="module", name="network", autouse=True)
def _network():
    enter(network_cluster.enter_new_network)


@pytest.fixture(name="cluster")
def _cluster(program, tmp_path):
    # All large messages must go one way, from one leader.
    cluster = GrpcCluster(program, tmp_path, flags=ONE_SHARD, planner=network_cluster.plan)
    with network_cluster.NetworkCluster(cluster.nodes, cluster.nodes[0].flags):
        yield cluster


def slow_down(node):
    """Both ways; what is too much waits for up to 200 ms and is then dropped, as in a router."""
    shape = ("root", "tbf", "rate", RATE, "burst", "16kb", "latency", "200ms")
    run("tc", "qdisc", "replace", "dev", network_cluster.port_of(node.number), *shape)
    run(*node.wrapper, "tc", "qdisc", "replace", "dev", "eth0", *shape)


def total(cluster, metric):
    return sum(float(value) for node in cluster.nodes for value in re.findall(
        rf"^{metric}\{{.*\}} (\S+)$", node.get_page("/metrics")[1], re.MULTILINE))


def connects(cluster):
    """How often nodes have connected to each other, once all are: three channels each way."""
    wait_until(lambda: total(cluster, "flotilla_peer_connected") == 18, "all are connected", 20)
    return total(cluster, "flotilla_peer_connects_total")


def terms(cluster):
    return {replica.shard_id: replica.term for replica in cluster.leader().status().replicas}


def lead_from(cluster, node):
    """Makes sure that the shard is led from there: its messages are the large ones."""
    if cluster.leader() is node:
        return
    request = api.cluster.TransferLeadershipRequest(shard_id=1, target_node_id=node.number)
    retry(lambda: cluster.leader().admin.TransferLeadership(request, timeout=5))
    wait_until(lambda: cluster.leader() is node, "it leads", 20)


def write(node, megabytes):
    """With some calls at a time, each of 500 kB."""
    numbers = iter(range(2 * megabytes))
    lock = threading.Lock()

    def work():
        while True:
            with lock:
                number = next(numbers, None)
            if number is None:
                return
            put = api.kv.PutRequest(key=b"k%d" % (number % 10), value=b"v" * 500_000)
            retry(lambda request=put: node.kv.Put(request, timeout=10))

    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def has_caught_up(leader, node):
    newest = leader.status().replicas[0].commit_index
    return node.status().replicas[0].applied_index >= newest


def test_a_follower_behind_a_full_line_stays_connected_and_catches_up(cluster):
    leader, slow = cluster.nodes[0], cluster.nodes[2]
    lead_from(cluster, leader)
    slow_down(slow)
    before = connects(cluster), terms(cluster)
    # Twenty seconds' worth of that line, much faster than it.
    write(leader, 25)
    wait_until(lambda: has_caught_up(leader, slow), "the slow one has everything", 60)
    assert (connects(cluster), terms(cluster)) == before


def test_a_cut_line_is_noticed_within_two_seconds(cluster):
    leader, lost = cluster.nodes[0], cluster.nodes[2]
    lead_from(cluster, leader)
    slow_down(lost)
    run("ip", "link", "set", network_cluster.port_of(lost.number), "down")
    began = time.monotonic()
    wait_until(lambda: not any(node.connected for node in leader.status().nodes
                               if node.node_id == lost.number), "it is given up", 10)
    assert time.monotonic() - began < 2
    run("ip", "link", "set", network_cluster.port_of(lost.number), "up")
    wait_until(lambda: has_caught_up(leader, lost), "it is back", 20)


def test_a_cut_line_is_noticed_although_a_write_waits_for_the_socket(cluster):
    leader, lost = cluster.nodes[0], cluster.nodes[2]
    # New connections get buffers that the heartbeats of a few reads fill.
    run(*leader.wrapper, "sh", "-c", "echo 1024 1024 1024 >/proc/sys/net/ipv4/tcp_wmem")
    leader.kill()
    leader.start()
    cluster.wait_until_ready()
    connects(cluster)
    lead_from(cluster, leader)
    run("ip", "link", "set", network_cluster.port_of(lost.number), "down")

    def is_given_up():
        for _ in range(20):
            retry(lambda: leader.kv.Get(api.kv.GetRequest(key=b"k"), timeout=5))
        return not any(node.connected for node in leader.status().nodes
                       if node.node_id == lost.number)

    wait_until(is_given_up, "it is given up", 10)


def test_a_firewall_that_blocks_one_direction_is_relayed_around(cluster: GrpcCluster) -> None:
    leader, blocked = cluster.nodes[0], cluster.nodes[2]
    lead_from(cluster, leader)
    connects(cluster)
    before = len(leader.log_events())

    def logged(event: str, field: str) -> set[object]:
        return {line.get(field) for line in leader.log_events()[before:] if line["event"] == event}

    run(*blocked.wrapper, "nft", "add table ip wall;",
        "add chain ip wall input { type filter hook input priority 0; };",
        f"add rule ip wall input ip saddr {leader.host} tcp dport {blocked.peer_port} drop")

    # These requests keep arriving, so the blocked node is never silent.
    def is_relayed() -> bool:
        with contextlib.suppress(grpc.RpcError):
            blocked.kv.Get(api.kv.GetRequest(key=b"k"), timeout=0.1)
        return blocked.number in logged("peer_relayed", "peer")

    wait_until(is_relayed, "a third node relays", 8)
    wait_until(lambda: logged("peer_connection_broke", "channel") == {"urgent", "append", "bulk"},
               "each broken connection is logged")


def test_a_leader_whose_large_packets_are_dropped_is_replaced(cluster: GrpcCluster) -> None:
    first, *others = cluster.leader_first()
    connects(cluster)
    run(*first.wrapper, "nft", "add table ip wall;",
        "add chain ip wall output { type filter hook postrouting priority 0; };",
        "add rule ip wall output meta length > 1400 drop")

    put = api.kv.PutRequest(key=b"k", value=b"v" * 2000)
    retry(lambda: others[0].kv.Put(put, timeout=2), seconds=30)

    assert not any(replica.leader_node_id == first.number
                   for replica in others[0].status().replicas)
    assert list(others[0].status().stalled_node_ids) == [first.number]

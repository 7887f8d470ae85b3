"""What the loss of a node costs those who ask the others."""

import binascii
import datetime
import threading
import time

import grpc

from chaos.clusters.grpc_cluster import NO_BALANCER
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api

SHARDS = 8
RING_SLOTS = 16384
SECONDS_WITHOUT_SERVICE = 1.0


def key_of_each_shard():
    """By shard number: founders cut the ring into equal parts, in this order."""
    keys, number = {}, 0
    while len(keys) < SHARDS:
        key = b"key%d" % number
        keys.setdefault(binascii.crc_hqx(key, 0) % RING_SLOTS * SHARDS // RING_SLOTS + 1, key)
        number += 1
    return keys


def put(node, key, seconds):
    """Whether the node took it."""
    try:
        node.kv.Put(api.kv.PutRequest(key=key, value=b"v"), timeout=seconds)
    except grpc.RpcError:
        return False
    return True


def directory_leader(nodes):
    """The number of the node that leads the directory; 0 while none does."""
    for node in nodes:
        directory = node.status().directory
        if directory.replica.role == api.cluster.REPLICA_ROLE_LEADER:
            return node.number
    return 0


def elections(nodes, since):
    """When each shard got its latest leader, as far as that was after `since`, by time.time()."""
    elected = {}
    for node in nodes:
        for event in node.log_events():
            if event["event"] != "role_changed" or event["role"] != "leader":
                continue
            at = datetime.datetime.fromisoformat(event["ts"].replace("Z", "+00:00")).timestamp()
            if at > since:
                elected[int(event["shard"])] = max(at, elected.get(int(event["shard"]), at))
    return elected


def test_without_the_directorys_leader_every_node_serves_every_shard(make_cluster):
    cluster = make_cluster(
        size=5, flags=(f"--shards={SHARDS}", "--replicas=3", *NO_BALANCER)).start()
    keys = key_of_each_shard()
    for node in cluster.nodes:
        for key in keys.values():
            wait_until(lambda node=node, key=key: put(node, key, 1), f"{key} is served")
    victim = wait_until(lambda: directory_leader(cluster.nodes), "the directory has a leader")
    survivors = [node for node in cluster.nodes if node.number != victim]
    served = {}

    def await_service(node, shard):
        while not put(node, keys[shard], 0.25) and time.time() < killed + 20:
            time.sleep(0.01)
        served[node.number, shard] = time.time()

    killed = time.time()
    cluster.nodes[victim - 1].kill()
    callers = [threading.Thread(target=await_service, args=(node, shard))
               for node in survivors for shard in keys]
    for caller in callers:
        caller.start()
    for caller in callers:
        caller.join()
    elected = elections(survivors, killed)
    late = {place: round(at - elected.get(place[1], killed), 2) for place, at in served.items()
            if at > elected.get(place[1], killed) + SECONDS_WITHOUT_SERVICE}
    assert not late, "seconds without service although there was a leader, by node and shard"

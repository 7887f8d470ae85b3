"""Every replica gives back the space of what is gone, while its shard keeps serving."""

import contextlib
import os
import pathlib
from collections.abc import Callable

import redis

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.live_files import file_sizes
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from resp import add_redis_ports
from shell import Shell
from small_disks import as_root, fill, small_disk

MB = 1_000_000
VALUE_BYTES = 50_000
# The rule of docs/resources.md allows 30 seconds and the time of the rewriting.
SECONDS = 90


def table_bytes(node: Node, shards: str = "*") -> int:
    return sum(file_sizes(node.data, f"shards/{shards}/*/*.ldb").values())


def reported_bytes(node: Node) -> int:
    lines = node.get_page("/metrics")[1].splitlines()
    return sum(int(float(line.split()[1])) for line in lines
               if line.startswith("flotilla_storage_bytes{"))


def connect(cluster: GrpcCluster) -> redis.Redis:
    host, port = cluster.nodes[0].redis.rsplit(":", 1)
    return redis.Redis(host, int(port))


def start(make_cluster: Callable[..., GrpcCluster], shards: int) -> GrpcCluster:
    cluster = make_cluster(3, [f"--shards={shards}", "--log.flush-after=1MiB", *NO_BALANCER])
    add_redis_ports(cluster)
    return cluster.start()


def write_hashes(client: redis.Redis, count: int) -> None:
    for i in range(count):
        client.hset(f"hash/{i}", mapping={f"f{f}": os.urandom(1_000) for f in range(50)})


def test_space_comes_back_after_a_restart_beside_expiring_keys(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    """Each way to lose a value takes 4 MB, so the bound is missed if any of them frees nothing."""
    cluster = start(make_cluster, shards=2)
    client = connect(cluster)
    kept = os.urandom(VALUE_BYTES)
    client.set("kept", kept)
    write_hashes(client, 80)
    for i in range(80):
        for way in ("deleted", "replaced", "expired"):
            client.set(f"{way}/{i}", os.urandom(VALUE_BYTES))
    for node in cluster.nodes:
        wait_until(lambda: table_bytes(node) > 13 * MB, "the values are in tables")
    for i in range(80):
        client.unlink(f"hash/{i}")
        client.delete(f"deleted/{i}")
        client.set(f"replaced/{i}", "small")
        client.pexpire(f"expired/{i}", 1)
    cluster.stop()
    client = connect(cluster.start())

    def is_back() -> bool:
        client.set("visit", "x", px=200)
        return all(max(table_bytes(n), reported_bytes(n)) < 2 * MB for n in cluster.nodes)

    wait_until(is_back, "every node has given the space back", SECONDS, pause=0.2)
    assert (client.get("kept"), client.get("replaced/7")) == (kept, b"small")


def test_a_split_frees_the_fields_of_the_other_half(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = start(make_cluster, shards=1)
    client = connect(cluster)
    write_hashes(client, 160)
    for node in cluster.nodes:
        wait_until(lambda: table_bytes(node, "1") > 7 * MB, "the fields are in tables")
    Shell(program, cluster.nodes[0], tmp_path).run("flotilla shard split 1 --at 2048")
    for node in cluster.nodes:
        wait_until(lambda: table_bytes(node, "1") < 3 * MB, "an eighth is left", SECONDS)
    assert all(client.hlen(f"hash/{i}") == 50 for i in range(160))


@as_root
def test_scattered_deletes_work_on_disks_that_another_program_keeps_full(
        make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path) -> None:
    """The shard is larger than the reserve, and each batch of deletes touches all its tables."""
    cluster = make_cluster(3, ["--shards=1", "--min-free-space=40MiB", "--log.flush-after=4MiB",
                               *NO_BALANCER])
    add_redis_ports(cluster)
    batches = [[os.urandom(1_000) for _ in range(200)] for _ in range(250)]
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(small_disk(node.data.parent, 300)) for node in cluster.nodes]
        for number, node in enumerate(cluster.nodes):
            node.log = tmp_path / f"{number}.log"
        stack.callback(cluster.stop)
        client = connect(cluster.start())
        for keys in batches:
            client.mset(dict.fromkeys(keys, "v"))
        for keys in batches:
            for disk in disks:
                fill(disk)
            assert client.delete(*keys) == len(keys)
        for node in cluster.nodes:
            wait_until(lambda: table_bytes(node) < 10 * MB, "the space is back", SECONDS)

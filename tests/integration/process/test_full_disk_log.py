"""The log of a node whose disk is full, also beside replicas that have failed."""

import contextlib
import os
import shutil
import time

import grpc
import pytest

from chaos.clusters.grpc_cluster import retry, shard_of
from chaos.clusters.live_files import inspect_files
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire
from small_disks import StartSmall, as_root, fill, free_bytes, key, put


def send_large_deletes(port: int, count: int) -> None:
    wire, keys = Wire(port), [f"{{tag}}{i:04000}" for i in range(50)]
    for _ in range(count):
        wait_until(lambda: wire("del", *keys) == b":0\r\n", "it takes deletes")


@as_root
def test_the_log_draws_on_the_reserve_after_large_writes(start_small: StartSmall) -> None:
    node, disk, _ = start_small(300)
    # These nearly fill the second segment.
    while len(list(node.data.glob("log/segment-*"))) < 2:
        put(node, 0)
    for i in range(7):
        put(node, i)
    fill(disk)
    for i in range(100):
        node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10)
    assert not node.has_logged("log_disk_full")


@as_root
def test_the_reserve_covers_small_memtables_with_long_keys(start_small: StartSmall) -> None:
    node, disk, port = start_small(200, "--shards=64")
    wire, keys = Wire(port), [b"%05d" % i + os.urandom(2000) for i in range(24_000)]

    def perform(commands: list[list[object]]) -> None:
        wait_until(lambda: not any(reply.startswith(b"-") for reply in wire.pipeline(commands)),
                   f"it takes each {commands[0][0]}")

    for first in range(0, len(keys), 200):
        perform([["set", one, os.urandom(100)] for one in keys[first:first + 200]])
    fill(disk)
    for first in range(0, len(keys), 200):
        perform([["del", one] for one in keys[first:first + 200]])
    perform([["set", "key", "value"]])


@as_root
@pytest.mark.parametrize("segment, has_failed_replica", [(4, False), (64, False), (64, True)])
def test_a_log_that_deletes_have_filled_frees_itself(
        start_small: StartSmall, segment: int, has_failed_replica: bool) -> None:
    node, disk, port = start_small(400, "--shards=2", "--min-free-space=128MiB",
                                   f"--log.segment-size={segment}MiB")
    if has_failed_replica:
        # The key is in shard 1, and the tag of the deletes in shard 2.
        assert Wire(port)("set", "b", "v") == b"+OK\r\n"
        node.kill()
        shutil.rmtree(node.data / "shards" / "1")
        node.start()
        wait_until(lambda: node.log.read_text().count('"event":"started"') == 2, "it listens")
    wait_until(lambda: (node.data / "RESERVE").stat().st_size == 64 << 20, "it has a reserve")
    fill(disk)
    # Together, these are larger than the log and the reserve.
    send_large_deletes(port, 750)


@as_root
@pytest.mark.parametrize("disk_mib, flags, entries, puts", [
    (80, ["--min-free-space=16MiB"], 0, 200),
    (220, [], 28, 250),
], ids=["no_entries", "many_entries"])
def test_a_replica_that_failed_to_open_does_not_keep_the_log_on_a_full_disk(
        start_small: StartSmall, disk_mib: int, flags: list[str], entries: int, puts: int) -> None:
    node, _, _ = start_small(disk_mib, *flags)
    for _ in range(entries):
        retry(lambda: put(node, 1))
    node.kill()
    shutil.rmtree(node.data / "shards" / str(shard_of(key(1))))
    node.start()
    for _ in range(puts):
        retry(lambda: put(node, 0))
    assert node.has_logged("replica_failed") and node.has_logged("disk_low")


def wait_until_log_rests(node: Node) -> None:
    """A node with a full disk tries to shrink its log every two seconds."""
    first_seen: dict[str, float] = {}

    def rests() -> bool:
        newest = max(file.name for file in node.data.glob("log/segment-*"))
        return first_seen.setdefault(newest, time.monotonic()) < time.monotonic() - 7

    wait_until(rests, "the log is at rest")
    assert node.has_logged("disk_low")


@as_root
@pytest.mark.parametrize("segment", [4, 64])
def test_the_entries_of_several_failed_replicas_are_not_rewritten_for_ever(
        start_small: StartSmall, segment: int) -> None:
    node, disk, _ = start_small(280, f"--log.segment-size={segment}MiB")
    *failing, healthy = list({shard_of(key(i)): i for i in range(100)}.values())[:5]
    for i in failing * 22:
        retry(lambda i=i: put(node, i))
    node.kill()
    for i in failing:
        shutil.rmtree(node.data / "shards" / str(shard_of(key(i))))
    node.start()
    for _ in range(250):
        retry(lambda: put(node, healthy))
    # The node's own files may already have left less than this.
    (disk / "ballast").write_bytes(bytes(max(0, free_bytes(disk) - (50 << 20))))
    wait_until_log_rests(node)


@as_root
@pytest.mark.parametrize("entries, deletes", [(120, 1), (30, 1500)])
def test_a_replica_that_fails_on_a_read_does_not_disturb_the_log_of_a_full_disk(
        start_small: StartSmall, entries: int, deletes: int) -> None:
    """Such a replica stays open, unlike one that fails at the start."""
    node, disk, port = start_small(400, "--log.segment-size=64MiB", "--engine.memtable=8MiB")
    damaged, *_, rewritten = (i for i in range(100) if shard_of(key(i)) == shard_of(key(1)))
    put(node, damaged)
    for _ in range(entries):
        retry(lambda: put(node, rewritten))

    def fails_on_damage() -> bool:
        inspect_files(node.data, f"shards/{shard_of(key(1))}/*/*.ldb",
                      lambda table: table.write_bytes(bytes(table.stat().st_size)))
        with contextlib.suppress(grpc.RpcError):
            node.kv.Get(api.kv.GetRequest(key=key(damaged)), timeout=1)
        return node.has_logged("replica_failed")

    wait_until(fails_on_damage, "the replica has failed")
    fill(disk)
    send_large_deletes(port, deletes)
    wait_until_log_rests(node)

"""What works on a full disk, and how moves and splits avoid filling one."""

import contextlib
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
import web
from resp import Wire, add_redis_ports, encode
from shell import Shell
from small_disks import (
    StartSmall, VALUE, as_root, fill, free_bytes, get, is_refused, key, put, small_disk)


@as_root
def test_a_disk_that_is_full_at_a_restart_is_left_by_deletes(start_small: StartSmall) -> None:
    node, disk, _ = start_small(300, "--min-free-space=32MiB")
    for i in range(200):
        put(node, i)
    wait_until(lambda: (node.data / "RESERVE").stat().st_size == 16 << 20, "it has a reserve")
    for _ in range(3):
        node.kill()
        fill(disk)
        assert os.statvfs(disk).f_bavail == 0
        node.start()
        for i in range(0, 200, 20):
            assert get(node, i) == VALUE
    # What it can spare by itself, of its log above all, others take as well.
    wait_until(lambda: fill(disk) and is_refused(node), "it is full")
    for i in range(190):
        retry(lambda i=i: node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10))
    retry(lambda: put(node, 1000), seconds=120)
    node.kill()
    node.start()
    for i in (190, 199, 1000):
        assert get(node, i) == VALUE


@pytest.fixture(name="full_cluster")
def _full_cluster(make_cluster: Callable[..., GrpcCluster],
                  tmp_path: pathlib.Path) -> Iterator[tuple[Node, Wire]]:
    """Three nodes with users, some keys, a hash and a list, on a disk without a free byte."""
    with small_disk(tmp_path / "disk", 200) as disk:
        cluster = make_cluster(3, ["--min-free-space=64MiB", "--http.keys"], disk)
        port = add_redis_ports(cluster)[0]
        for node in cluster.nodes:
            node.log = tmp_path / f"node{node.number}.log"
        cluster.start()
        assert Wire(port)("mset", *(f"{{t}}{i // 2}" for i in range(20))) == b"+OK\r\n"
        assert Wire(port)("hset", "{t}hash", "f", "v") == b":1\r\n"
        assert Wire(port)("rpush", "{t}jobs", *range(1000)) == b":1000\r\n"
        assert Wire(port)("mset", "a", 1, "b", 1, "c", 1) == b"+OK\r\n"
        web.add_users(cluster.nodes[0])
        wait_until(lambda: all((node.data / "RESERVE").stat().st_size == 32 << 20
                               for node in cluster.nodes), "they have their reserves")
        fill(disk)
        wait_until(lambda: all(node.has_logged("disk_low") for node in cluster.nodes), "it is full")
        wire = Wire(port)
        assert wire("auth", "root", web.ROOT_PASSWORD) == b"+OK\r\n"
        yield cluster.nodes[0], wire
        cluster.stop()


@as_root
def test_what_needs_no_room_works_on_full_disks(full_cluster: tuple[Node, Wire]) -> None:
    node, wire = full_cluster
    replies = wire.pipeline([["del", "{t}0"], ["set", "{t}1", "x"], ["get", "{t}1"],
                             ["unlink", "{t}1"], ["incr", "{t}2"], ["getdel", "{t}2"],
                             ["hdel", "{t}hash", "f"], ["expire", "{t}3", 500],
                             ["expire", "{t}3", 900], ["exists", "{t}0", "{t}1", "{t}2", "{t}3"]])
    assert [reply[:4] for reply in replies] == [
        b":1\r\n", b"-OOM", b"$4\r\n", b":1\r\n", b"-OOM", b"$4\r\n", b":1\r\n", b":1\r\n",
        b"-OOM", b":1\r\n"]
    assert wire("lpush", "{t}jobs", "x").startswith(b"-OOM")
    assert wire("blmove", "{t}jobs", "{t}taken", "left", "left", 0) == b"$1\r\n0\r\n"
    assert wire("lrem", "{t}taken", 1, 0) == b":1\r\n"
    assert wire("ltrim", "{t}jobs", 0, 0) == b"+OK\r\n"
    assert wire("brpop", "{t}jobs", 0).endswith(b"$1\r\n1\r\n")
    transaction: list[list[object]] = [["multi"], ["del", "{t}4"], ["expire", "{t}3", 99], ["exec"]]
    assert wire.pipeline(transaction)[-1] == b"*2\r\n:1\r\n:1\r\n"
    script: list[object] = ["eval", "return redis.call(unpack(ARGV))", 2, "a", "b"]
    assert wire(*script, "mset", "a", 22, "b", 22).startswith(b"-OOM")
    assert wire.transaction(["del", "a"], ["set", "b", 22]).startswith(b"-OOM")
    assert wire.pipeline([[*script, "strlen", "b"], [*script, "del", "a"]]) == [b":1\r\n"] * 2
    assert wire.transaction(["del", "b"], ["del", "c"]) == b"*2\r\n:1\r\n:1\r\n"
    root = web.basic("root", web.ROOT_PASSWORD)
    assert web.call(node, "DELETE", web.path_of(b"{t}5"), None, root).status == 200
    web.as_root(node, "txn", '{"then":[{"delete":"{t}6"},{"delete":"{t}7"}]}')
    web.as_root(node, "del", "--prefix", "{t}8")
    assert wire.pipeline([["dbsize"], ["flushall"], ["dbsize"]]) == [
        b":2\r\n", b"+OK\r\n", b":0\r\n"]
    for change in ("limit ada --stored 1MiB", "revoke ada shop", "remove ada"):
        web.as_root(node, "user", *change.split())


@as_root
@pytest.mark.parametrize("add, remove", [("zadd", "zpopmin"), ("rpush", "lpop"), ("hset", "del")])
def test_a_collection_that_is_larger_than_the_free_space_can_be_removed(
        start_small: StartSmall, add: str, remove: str) -> None:
    """The replies of the pops, or the tombstones of the fields, are as large as the collection."""
    # A sorted set stores its members twice.
    size = 700 if add == "zadd" else 400
    # The log is too small to release any space, and the memtable could hold everything.
    _, disk, port = start_small(size, "--min-free-space=64MiB", "--log.budget=16MiB",
                                "--engine.memtable=384MiB")
    wire = Wire(port)
    pages = [[(b"%05d" % i + os.urandom(2000), i) for i in range(first, first + 100)]
             for first in range(0, 60_000, 100)]
    for page in pages:
        words = [word for pair in page for word in (pair[::-1] if add == "zadd" else pair)]
        assert wire(add, "q", *words).startswith(b":")
    with (disk / "ballast").open("wb", buffering=0) as ballast:
        while free_bytes(disk) > 50 << 20:
            ballast.write(bytes(1 << 20))
    if remove == "del":
        assert wire("del", "q") == b":1\r\n"
    else:
        for page in pages:
            popped = wire(remove, "q", 200 if remove == "lpop" else 100)
            assert popped == encode(*(word for pair in page for word in pair))
    wait_until(lambda: free_bytes(disk) > 150 << 20, "the space is back")
    wait_until(lambda: wire("set", "q", "v", "nx") == b"+OK\r\n", "it takes writes")


@as_root
@pytest.mark.parametrize("size, minimum, segment, shards", [
    pytest.param(256, 8, 64, 16, id="small minimum"),
    pytest.param(640, 64, 160, 16, id="large segments"),
    pytest.param(185, 128, 64, 16, id="log below one segment"),
    pytest.param(80, 16, 4, 64, id="memtables above the minimum")])
def test_deletes_make_room_on_a_disk_that_the_node_has_filled(
        start_small: StartSmall, size: int, minimum: int, segment: int, shards: int) -> None:
    _, _, port = start_small(size, f"--min-free-space={minimum}MiB", f"--shards={shards}",
                             f"--log.segment-size={segment}MiB")
    wire = Wire(port)
    count = 0
    while (reply := wire("set", count, os.urandom(20_000))) == b"+OK\r\n":
        count += 1
    assert reply.startswith(b"-OOM") and count > 1000
    for number in range(count):
        wait_until(lambda number=number: wire("del", number) == b":1\r\n", "it takes a delete")
    wait_until(lambda: wire("set", "k", "v") == b"+OK\r\n", "it takes writes")


@as_root
@pytest.mark.parametrize("is_filled_by_others", [False, True])
def test_the_defaults_suit_a_small_volume(
        start_small: StartSmall, is_filled_by_others: bool) -> None:
    _, disk, port = start_small(150)
    wire = Wire(port)
    count = 0
    while (reply := wire("set", count, os.urandom(100_000))) == b"+OK\r\n":
        count += 1
    assert reply.startswith(b"-OOM") and count > 400
    if is_filled_by_others:
        fill(disk)
    for number in range(count):
        wait_until(lambda number=number: wire("del", number) == b":1\r\n", "it takes a delete")
    wait_until(lambda: wire("set", "k", "v") == b"+OK\r\n", "it takes writes")


@as_root
def test_a_disk_without_inodes_serves_deletes_and_is_named(
        program: pathlib.Path, start_small: StartSmall, tmp_path: pathlib.Path) -> None:
    node, disk, _ = start_small(600)
    put(node, 0)
    wait_until((node.data / "reserved").exists, "it has a reserve")
    subprocess.run(["mount", "-o", "remount,nr_inodes=1000", disk], check=True)
    others = [disk / f"other{number}" for number in range(os.statvfs(disk).f_favail)]
    with contextlib.suppress(OSError):
        for file in others:
            file.touch()
    wait_until(lambda: is_refused(node), "it is full")
    assert "inodes" in Shell(program, node, tmp_path).run("! flotilla cluster health").stdout
    node.kill()
    node.start()
    assert get(node, 0) == VALUE
    node.kv.Delete(api.kv.DeleteRequest(key=key(0)), timeout=10)
    for file in others:
        file.unlink(missing_ok=True)
    retry(lambda: put(node, 1))


@as_root
def test_deletes_on_a_full_disk_do_not_disturb_a_backup(
        program: pathlib.Path, start_small: StartSmall) -> None:
    node, disk, _ = start_small(300, "--shards=1", "--min-free-space=32MiB", "--log.budget=16MiB",
                                "--log.flush-after=8MiB")
    for i in range(200):
        retry(lambda i=i: put(node, i))
    with subprocess.Popen([program.with_name("flotilla"), "--endpoints", node.client, "backup",
                           "create", "-"], stdout=subprocess.PIPE) as backup:
        assert backup.stdout and backup.stdout.read(2 << 20)
        fill(disk)
        for i in range(0, 200, 2):
            node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10)
        # A slow reader makes the backup last for two of the node's searches for garbage.
        while backup.stdout.read(1 << 20):
            assert not node.has_logged("replica_failed")
            time.sleep(0.12)
    assert backup.returncode == 0
    retry(lambda: put(node, 1000), seconds=120)


@as_root
def test_the_balancer_leaves_a_small_node_room_for_its_log(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster().start()
    node = cluster.nodes[0]
    for i in range(260):
        retry(lambda i=i: put(node, i, os.urandom(500_000)))
    small = cluster.add_node(4, cluster.nodes, ["--log.segment-size=64MiB"])
    small.log = tmp_path / "small.log"

    def is_balanced() -> bool:
        plan = Shell(program, node, tmp_path).run("flotilla cluster plan || true").stdout
        return small.has_logged("snapshot_installed") and "nothing to do" in plan

    with small_disk(small.folder, 220):
        small.start()
        wait_until(is_balanced, "it has its replicas", pause=0.5)
        # These fill the log, but add no data.
        for i in range(100):
            retry(lambda i=i: put(node, i))
        assert small.is_ready() and not small.has_logged("disk_low")
        cluster.stop()


@as_root
@pytest.mark.parametrize("min_free_mib, free_mib", [(16, 0), (256, 136)])
def test_a_split_is_refused_if_one_node_lacks_room(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path, min_free_mib: int, free_mib: int) -> None:
    """The copy fits into 136 MiB, but would leave less than --min-free-space."""
    cluster = make_cluster(3, [*ONE_SHARD, f"--min-free-space={min_free_mib}MiB",
                               "--log.budget=16MiB", "--log.flush-after=4MiB"])
    node, _, small = cluster.nodes
    small.log = tmp_path / "small.log"
    with small_disk(small.folder, 200 + 2 * free_mib) as disk:
        cluster.start()
        for i in range(120):
            retry(lambda i=i: put(node, i))
        # The restart leaves the metadata leader no report from before the disk was full.
        cluster.stop()
        fill(disk)
        os.truncate(disk / "ballast", (disk / "ballast").stat().st_size - (free_mib << 20))
        for each in cluster.nodes:
            each.start()
        # A node with a full disk does not count as ready.
        wait_until(lambda: small.log.read_text().count('"event":"ready"') == 2, "node 3 serves")
        cluster.wait_until_operable()
        said = Shell(program, node, tmp_path).run("! flotilla shard split 1").stderr
        assert "node 3 needs" in said and "more free disk space" in said
        cluster.stop()

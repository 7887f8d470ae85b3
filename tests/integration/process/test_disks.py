"""Disks that are full or cannot be read."""

import contextlib
import os
import pathlib
import shutil
import stat
import subprocess
import time
from collections.abc import Callable, Iterator

import grpc
import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, retry, shard_of
from chaos.clusters.live_files import inspect_files
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of
import web
from resp import Wire, add_redis_ports, encode
from shell import Shell
from process.test_start import DATA_FOLDER, as_root, small_disk

VALUE = b"v" * 500_000
StartSmall = Callable[..., tuple[Node, pathlib.Path, int]]


def key(i: int) -> bytes:
    return b"key%04d" % i


def put(node: Node, i: int, value: bytes = VALUE) -> None:
    node.kv.Put(api.kv.PutRequest(key=key(i), value=value), timeout=10)


def get(node: Node, i: int) -> bytes:
    return retry(lambda: node.kv.Get(api.kv.GetRequest(key=key(i)), timeout=10)).row.value


def take_all_space(path: pathlib.Path) -> None:
    """As another process would: to the last byte."""
    with path.open("ab", buffering=0) as file:
        for size in (1 << 20, 1 << 12, 1):
            try:
                while file.write(b"\0" * size) == size:
                    pass
            except OSError:
                pass


def is_refused(node: Node) -> bool:
    try:
        put(node, 1000, b"v")
    except grpc.RpcError as error:
        return error_of(error).reason == api.error.REASON_DISK_FULL
    return False


@pytest.fixture(name="start_small")
def _start_small(make_cluster: Callable[..., GrpcCluster],
                 tmp_path: pathlib.Path) -> Iterator[StartSmall]:
    """Starts a single node on a disk of so many MiB. Returns it, the disk and its Redis port."""
    with contextlib.ExitStack() as stack:
        def start(size: int, *flags: str) -> tuple[Node, pathlib.Path, int]:
            disk = stack.enter_context(small_disk(tmp_path / "disk", size))
            cluster = make_cluster(1, flags, disk)
            stack.callback(cluster.stop)
            node, (port,) = cluster.nodes[0], add_redis_ports(cluster)
            # Its messages must not be lost when the disk is full.
            node.log = tmp_path / "node.log"
            cluster.start()
            return node, disk, port

        yield start


@as_root
def test_a_disk_that_is_full_at_a_restart_is_left_by_deletes(start_small: StartSmall) -> None:
    node, disk, _ = start_small(300, "--min-free-space=32MiB")
    for i in range(200):
        put(node, i)
    wait_until(lambda: (node.data / "RESERVE").stat().st_size == 16 << 20, "it has a reserve")
    for _ in range(3):
        node.kill()
        take_all_space(disk / "ballast")
        assert os.statvfs(disk).f_bavail == 0
        node.start()
        for i in range(0, 200, 20):
            assert get(node, i) == VALUE
    # What it can spare by itself, of its log above all, others take as well.
    wait_until(lambda: take_all_space(disk / "ballast") or is_refused(node), "it is full")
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
        take_all_space(disk / "ballast")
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


def free_bytes(disk: pathlib.Path) -> int:
    return shutil.disk_usage(disk).free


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
def test_the_log_draws_on_the_reserve_after_large_writes(start_small: StartSmall) -> None:
    node, disk, _ = start_small(300)
    # These nearly fill the second segment.
    while len(list(node.data.glob("log/segment-*"))) < 2:
        put(node, 0)
    for i in range(7):
        put(node, i)
    take_all_space(disk / "ballast")
    for i in range(100):
        node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10)
    assert not node.has_logged("log_disk_full")


@as_root
@pytest.mark.parametrize("segment, has_failed_replica", [(4, False), (64, False), (64, True)])
def test_a_log_that_deletes_have_filled_frees_itself(
        start_small: StartSmall, segment: int, has_failed_replica: bool) -> None:
    node, disk, port = start_small(400, "--shards=2", "--min-free-space=128MiB",
                                   f"--log.segment-size={segment}MiB")
    if has_failed_replica:
        # The key is in shard 1, and the tag below in shard 2.
        assert Wire(port)("set", "b", "v") == b"+OK\r\n"
        node.kill()
        shutil.rmtree(node.data / "shards" / "1")
        node.start()
        wait_until(lambda: node.log.read_text().count('"event":"started"') == 2, "it listens")
    wire, keys = Wire(port), [f"{{tag}}{i:04000}" for i in range(50)]
    wait_until(lambda: (node.data / "RESERVE").stat().st_size == 64 << 20, "it has a reserve")
    take_all_space(disk / "ballast")
    # Together, these are larger than the log and the reserve.
    for _ in range(750):
        wait_until(lambda: wire("del", *keys) == b":0\r\n", "it takes deletes")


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
        take_all_space(disk / "ballast")
        for i in range(0, 200, 2):
            node.kv.Delete(api.kv.DeleteRequest(key=key(i)), timeout=10)
        # A slow reader makes the backup last for two of the node's searches for garbage.
        while backup.stdout.read(1 << 20):
            assert not node.has_logged("replica_failed")
            time.sleep(0.12)
    assert backup.returncode == 0
    retry(lambda: put(node, 1000), seconds=120)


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
    (disk / "ballast").write_bytes(bytes(free_bytes(disk) - (50 << 20)))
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
    take_all_space(disk / "ballast")
    wire, keys = Wire(port), [f"{{tag}}{i:04000}" for i in range(50)]
    for _ in range(deletes):
        wait_until(lambda: wire("del", *keys) == b":0\r\n", "it takes deletes")
    wait_until_log_rests(node)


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
        take_all_space(disk / "ballast")
        os.truncate(disk / "ballast", (disk / "ballast").stat().st_size - (free_mib << 20))
        for each in cluster.nodes:
            each.start()
        # A node with a full disk does not count as ready.
        wait_until(lambda: small.log.read_text().count('"event":"ready"') == 2, "node 3 serves")
        cluster.wait_until_operable()
        said = Shell(program, node, tmp_path).run("! flotilla shard split 1").stderr
        assert "node 3 needs" in said and "more free disk space" in said
        cluster.stop()


@pytest.fixture(scope="module")
def unreadable(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """A library that makes a part of a file unreadable for the process it is loaded into."""
    library = tmp_path_factory.mktemp("preloaded") / "unreadable.so"
    source = pathlib.Path(__file__).with_name("unreadable.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return library


def restart_without(node: Node, library: pathlib.Path, region: str) -> None:
    node.kill()
    node.start(env={**os.environ, "LD_PRELOAD": str(library), "UNREADABLE": region})


@pytest.mark.parametrize("block", [0, 1, 2, 5, 9])
def test_an_unreadable_sector_of_the_log_stops_no_node(
        make_cluster: Callable[..., GrpcCluster], unreadable: pathlib.Path, block: int) -> None:
    cluster = make_cluster().start()
    for i in range(50):
        retry(lambda i=i: put(cluster.nodes[0], i, b"v"))
    node = cluster.followers()[0]
    restart_without(node, unreadable, f"segment-0000000000000001:{4096 * block + 100}:1")
    wait_until(lambda: node.is_ready() or not node.running, "it is whole again")
    assert node.running
    assert node.has_logged("log_unreadable")
    for i in range(50):
        assert get(node, i) == b"v"


def test_a_node_knows_itself_though_one_identity_is_unreadable(
        make_cluster: Callable[..., GrpcCluster], unreadable: pathlib.Path) -> None:
    node = make_cluster(1).start().nodes[0]
    put(node, 1)
    restart_without(node, unreadable, "/IDENTITY:0:1")
    # Both: the name of the copy contains the other one.
    assert node.process.wait(timeout=30) == DATA_FOLDER
    node.start()
    wait_until(node.is_ready, "it is ready")
    shutil.copy(node.data / "IDENTITY", node.data / "IDENTITY.copy")
    (node.data / "IDENTITY").write_bytes(b"rot")
    node.kill()
    node.start()
    assert get(node, 1) == VALUE


def test_a_replica_whose_tables_are_removed_is_repaired_once_a_backup_meets_the_loss(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--engine.memtable=64KiB"]).start()
    node = cluster.nodes[0]
    shell = Shell(program, node, tmp_path)
    for i in range(16):
        retry(lambda i=i: put(node, i, b"v" * 100_000))
    shell.run("flotilla backup create first")
    # A backup asks each shard's leader first.
    victim = max(cluster.nodes, key=lambda n: sum(
        replica.role == api.cluster.REPLICA_ROLE_LEADER for replica in n.status().replicas))
    inspect_files(victim.data, "shards/*/[0-9]*/*.ldb", pathlib.Path.unlink)
    shell.run("flotilla backup create second && flotilla backup verify second")
    assert victim.has_logged("replica_failed")
    wait_until(lambda: victim.has_logged("snapshot_installed"), "a peer has repaired it")
    other = next(n for n in cluster.nodes if n is not victim)
    for i in range(16):
        assert get(other, i) == b"v" * 100_000


def modes_below(path: pathlib.Path) -> set[int]:
    found = [path.stat(), *inspect_files(path, "**", pathlib.Path.stat).values()]
    return {stat.S_IMODE(one.st_mode) for one in found}


def test_data_backups_and_bundles_are_private_and_exports_follow_the_umask(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster()
    new, open_to_all, of_a_group = cluster.nodes
    for node, mode in ((open_to_all, 0o755), (of_a_group, 0o750)):
        node.data.mkdir(parents=True)
        node.data.chmod(mode)
    for node in cluster.nodes:
        node.start(umask=0o022)
    cluster.wait_until_ready()
    Shell(program, new, tmp_path).run(
        "umask 022 && flotilla put k v && flotilla backup create backup"
        " && flotilla debug bundle bundle.tar && flotilla export keys.jsonl")
    for private in (new.data, open_to_all.data, tmp_path / "backup"):
        assert modes_below(private) == {0o700, 0o600}
    assert open_to_all.has_logged("data_folder_restricted")
    assert modes_below(of_a_group.data) == {0o750, 0o700, 0o600}
    assert modes_below(tmp_path / "bundle.tar") == {0o600}
    assert modes_below(tmp_path / "keys.jsonl") == {0o644}

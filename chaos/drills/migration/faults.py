"""Faults under which a copy could report success although its sides differ.

Each takes an empty folder and an empty target. It returns the exit code that would end the
migration, and the keys that differ by a comparison of its own.
"""

import concurrent.futures
import json
import pathlib
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

from chaos.clusters import etcd
from chaos.clusters.grpc_cluster import slot_of
from chaos.clusters.node import wait_until_ready
from chaos.clusters.processes import stop, wait_until
from chaos.clusters.redis_server import RedisServer
from chaos.drills.migration.redis_cluster import begin_move, redis_cluster
from chaos.drills.migration.sides import flotilla, store_of
from chaos.drills.migration.stores import EtcdStore, Row, Store, differences
from chaos.drills.migration.target import Target
from chaos.drills.stage import require

ROWS = {b"app/%d" % number: Row(b"old") for number in range(200)}
LATER_ROWS = {b"app/1": Row(b"new"), b"app/later": Row(b"new")}
PREFIX = ("--prefix", "app/")


class Outcome(NamedTuple):
    code: int
    different: list[bytes]

    @property
    def is_false_success(self) -> bool:
        return self.code == 0 and bool(self.different)


def finish(rows: Mapping[bytes, Row], target: Target, *words: str) -> Outcome:
    code = target.copy("--finish", *words, code=None).returncode
    return Outcome(code, differences(rows, target.dump()))


def replace_folder(folder: pathlib.Path, saved: pathlib.Path) -> None:
    shutil.rmtree(folder)
    saved.rename(folder)


def lose_later_rows(source: Store, target: Target, put_back: Callable[[], None]) -> Outcome:
    """The copier must stop, stay stopped, and leave the target as it is."""
    with target.following(source.url, *PREFIX) as copier:
        source.write(LATER_ROWS)
        target.await_copy(*PREFIX)
        put_back()
        require(copier.wait(60) == 1, target.notes())
    for _ in range(len(LATER_ROWS) + 1):
        source.write({b"app/other": Row(b"")})
    target.copy("--from", source.url, "--follow", *PREFIX, code=1)
    require(target.dump() == ROWS | LATER_ROWS, "the copier has repeated the source's loss")
    return finish(source.dump(), target, *PREFIX)


def etcd_goes_back(folder: pathlib.Path, target: Target) -> Outcome:
    with etcd.EtcdCluster(etcd.debian_program(), folder, nodes=1) as cluster:
        source, data = EtcdStore(cluster.endpoints), folder / "etcd1" / "data"
        source.write(ROWS)
        shutil.copytree(data, folder / "saved")

        def put_back() -> None:
            cluster.kill(0)
            replace_folder(data, folder / "saved")
            cluster.restart(0)

        return lose_later_rows(source, target, put_back)


def redis_goes_back(folder: pathlib.Path, target: Target) -> Outcome:
    with RedisServer(folder) as server:
        source = store_of(server)
        source.write(ROWS)
        source.client.save()

        def put_back() -> None:
            server.kill()
            server.start()

        return lose_later_rows(source, target, put_back)


def take_snapshot(source: Target, saved: pathlib.Path) -> Callable[[], None]:
    """Returns what puts the single node back to its present data."""
    node, = source.nodes
    node.terminate()
    shutil.copytree(node.data, saved)
    wait_until_ready([node.start()])

    def put_back() -> None:
        node.kill()
        replace_folder(node.data, saved)
        wait_until_ready([node.start()])

    return put_back


def flotilla_goes_back(folder: pathlib.Path, target: Target) -> Outcome:
    with flotilla(folder, 1) as source:
        source.write(ROWS)
        return lose_later_rows(source, target, take_snapshot(source, folder / "saved"))


def etcd_goes_back_unseen(folder: pathlib.Path, target: Target) -> Outcome:
    """The copier is down until etcd has passed its former revision."""
    with etcd.EtcdCluster(etcd.debian_program(), folder, nodes=1) as cluster:
        source, data = EtcdStore(cluster.endpoints), folder / "etcd1" / "data"
        source.write(ROWS)
        shutil.copytree(data, folder / "saved")
        with target.following(source.url, *PREFIX) as copier:
            for _ in range(5):
                source.write({b"other": Row(b"")})
            target.await_copy(*PREFIX)
            stop(copier)
        cluster.kill(0)
        replace_folder(data, folder / "saved")
        cluster.restart(0)
        for number in range(10):
            source.write({b"app/late%d" % number: Row(b"new")})
        with target.following(source.url, *PREFIX):
            target.await_note("resuming")
            return finish(source.dump(), target, *PREFIX)


def target_is_recovered(folder: pathlib.Path, _: Target) -> Outcome:
    with (flotilla(folder / "source", 1) as source,
          flotilla(folder / "target", 3, "--shards=3", "--replicas=1") as target):
        source.write(ROWS)
        with target.following(source.url) as copier:
            target.await_copy()
            stop(copier)

        def run(*words: object) -> str:
            return subprocess.run([*target.command, *map(str, words)], check=True, text=True,
                                  capture_output=True).stdout

        owners = [json.loads(line)["leader_node_id"] for line in run(
            "locate", "--json", "{flotilla-copy}", *map(bytes.decode, ROWS)).splitlines()]
        lost = next(owner for owner in owners if owner != owners[0])
        left = [node for number, node in enumerate(target.nodes, 1) if number != lost]
        for node in target.nodes:
            node.terminate()
        run("debug", "recover", *(node.data for node in left), "--apply", "--lost", lost,
            "--allow-empty")
        wait_until_ready([node.start() for node in left])
        recovered = Target(left)
        require(recovered.complete_until() == 0, "--status vouches for a recovered target")
        with recovered.following(source.url):
            recovered.await_note("resuming")
            return finish(ROWS, recovered)


def target_loses_a_key(folder: pathlib.Path, target: Target) -> Outcome:
    with RedisServer(folder) as server:
        source = store_of(server)
        source.write(ROWS)
        with target.following(source.url):
            target.await_copy()
            target.client.delete("app/7")
            return finish(ROWS, target)


def slot_moves_under_a_hash(folder: pathlib.Path, target: Target) -> Outcome:
    with redis_cluster(folder) as members, concurrent.futures.ThreadPoolExecutor(1) as pool:
        # The scan of the last node has ended by the time that its keys are read.
        taker, giver = sorted(members[:2], key=lambda member: member.server.endpoint)
        key = b"{b}users" if giver is members[0] else b"{a}users"
        rows = {key: Row({b"user%d" % number: b"1" for number in range(200_000)})}
        giver.write(rows)
        copied = pool.submit(target.copy, "--from", giver.url, code=None)
        wait_until(lambda: copied.done() or target.client.keys("*.tmp-*"), "the hash is read")
        begin_move(slot_of(key), giver, taker, rows)
        for member in (taker, giver):
            member.call("cluster", "setslot", slot_of(key), "node", taker.id)
        code = copied.result().returncode
        require(target.client.hlen(key) in (0, 200_000), "the target has a part of the hash")
        return Outcome(code, differences(rows, target.dump()))


def failover_interrupts_a_move(folder: pathlib.Path, target: Target) -> Outcome:
    with redis_cluster(folder, "--cluster-require-full-coverage", "no") as members:
        giver, taker, successor = members
        moved = {b"{b}%d" % number: Row(b"1") for number in range(8)}
        rows = moved | {b"{b}stays%d" % number: Row(b"1") for number in range(20)}
        giver.write(rows)
        successor.call("cluster", "replicate", giver.id)
        with target.following(giver.url):
            target.await_copy()
            begin_move(slot_of(b"b"), giver, taker, moved)
            wait_until(lambda: successor.client.info()["master_link_status"] == "up"
                       and successor.keys() == rows.keys() - moved.keys(), "the replica follows")
            successor.call("cluster", "failover", "takeover")
            target.await_note("--cluster fix")
            require(target.dump() == rows, "the copier has deleted keys that Redis still has")
            subprocess.run(["redis-cli", "--cluster", "fix", taker.server.endpoint,
                            "--cluster-yes"], capture_output=True, check=False)
            return finish(rows, target)


def source_freezes(folder: pathlib.Path, target: Target) -> Outcome:
    """Only the writes before complete_until count, in a database without watches."""
    with flotilla(folder, 3) as source:
        ours, database = source.database(3), ("--database", "3")
        acknowledged: dict[bytes, float] = {}

        def write() -> bool:
            key = b"%d" % len(acknowledged)
            ours.client.set(key, "1")
            acknowledged[key] = time.time()
            return target.complete_until(*database) > acknowledged[b"0"]

        with target.following(ours.url):
            wait_until(write, "a write is copied")
            for node in source.nodes:
                assert node.process is not None
                node.process.send_signal(signal.SIGSTOP)
            wait_until(lambda: target.status(*database)["lag_ms"] > 3000, "the copier waits")
            code = target.copy("--finish", "--force", "--timeout=5s", *database).returncode
        until, copied = target.complete_until(*database), target.database(3).dump()
        return Outcome(code, [key for key, when in acknowledged.items()
                              if when < until and key not in copied])


# The flag says whether the migration must succeed in the end.
FAULTS: dict[Callable[[pathlib.Path, Target], Outcome], bool] = {
    etcd_goes_back: False, redis_goes_back: False, flotilla_goes_back: False,
    etcd_goes_back_unseen: True, target_is_recovered: True, target_loses_a_key: True,
    slot_moves_under_a_hash: False, failover_interrupts_a_move: True, source_freezes: True}

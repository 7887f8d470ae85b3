"""`flotilla debug recover` on real nodes that have lost their majority for good."""

import binascii
import contextlib
import datetime
import functools
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import NO_BALANCER, ONE_SHARD, GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import connect
from shell import Shell
from small_disks import as_root, small_disk

# Every shard grows back by two snapshots, which a test must wait for.
FEW_SHARDS = ("--shards=4",)
MakeCluster = Callable[..., GrpcCluster]
Json = dict[str, Any]


class Tool:
    def __init__(self, program: pathlib.Path) -> None:
        self._program = program.parent / "flotilla"

    def run(self, *args: object, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([self._program, *map(str, args)], capture_output=True, text=True,
                              timeout=120, check=False)
        assert code in (None, done.returncode), done
        return done

    def recover(self, *args: object) -> Json:
        return json.loads(self.run("debug", "recover", "--json", *args).stdout)

    def refusal(self, *args: object, code: int) -> str:
        return self.run("debug", "recover", *args, code=code).stderr

    def scan(self, node: Node) -> dict[str, str]:
        lines = self.run("--endpoints", node.client, "--timeout=30s", "-o", "json", "scan").stdout
        return {row["key"]: row["value"] for row in map(json.loads, lines.splitlines())}

    def tolerates_a_failure(self, node: Node) -> bool:
        asked = self.run("--endpoints", node.client, "cluster", "health", "--json", code=None)
        health = json.loads(asked.stdout)
        return health["state"] == "healthy" and health["failures_tolerated"] == 1


class Writer(threading.Thread):
    """Puts new keys until it is stopped, and notes when each was acknowledged."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self._kv = node.kv
        self.ending = threading.Event()
        self.acknowledged: list[tuple[str, float, int]] = []  # key, time, version

    def run(self) -> None:
        for number in itertools.takewhile(lambda _: not self.ending.is_set(), itertools.count()):
            key = f"key{number}"
            try:
                reply = self._kv.Put(api.kv.PutRequest(key=key.encode(), value=key.encode()),
                                     timeout=2)
            except grpc.RpcError:
                continue
            self.acknowledged.append((key, time.time(), reply.version))

    def await_more(self, count: int) -> None:
        wanted = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= wanted, "writes are acknowledged")


@pytest.fixture
def tool(program: pathlib.Path) -> Tool:
    return Tool(program)


def slot_of(key: str) -> int:
    return binascii.crc_hqx(key.encode(), 0) % 16384


def is_in_doubt(report: Json, key: str, acknowledged: float) -> bool:
    slot = slot_of(key)
    shard, = (each for each in report["shards"]
              if each["shard_id"] != 0 and each["first_slot"] <= slot <= each["last_slot"])
    return acknowledged > datetime.datetime.fromisoformat(shard["committed_time"]).timestamp()


def contents(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    """RESERVE is large, and holds nothing."""
    return {path: path.read_bytes() for path in folder.rglob("*")
            if path.is_file() and path.name != "RESERVE"}


def put(node: Node, key: str) -> int:
    with connect(node) as client:
        return client.put(key, key)


def await_catching_up(node: Node, other: Node) -> None:
    goal = {replica.shard_id: replica.commit_index for replica in other.status().replicas}
    wait_until(lambda: all(replica.applied_index >= goal.get(replica.shard_id, 0)
                           for replica in node.status().replicas), "the node has caught up")


def test_one_of_three_nodes_brings_back_all_that_the_report_promises(
        make_cluster: MakeCluster, tool: Tool, add_node: Callable[..., Node]) -> None:
    cluster = make_cluster(flags=(*FEW_SHARDS, "--test.lose-unsynced")).start()
    survivor, *lost = cluster.nodes
    writer = Writer(lost[0])
    writer.start()
    writer.await_more(100)
    tool.run("--endpoints", survivor.client, "shard", "split", 1)
    for count in (300, 50):
        writer.await_more(count)
        await_catching_up(survivor, lost[0])
    # The survivor fails first, so that acknowledged writes are really gone.
    survivor.kill()
    writer.await_more(100)
    writer.ending.set()
    writer.join()
    for node in lost:
        node.kill()
        shutil.rmtree(node.data)

    before = contents(survivor.data)
    report = tool.recover(survivor.data)
    text = tool.run("debug", "recover", survivor.data).stdout
    for words in ("node 1 becomes its only voter", "later entries kept: ", "MAY BE TORN",
                  "--apply --lost 2,3"):
        assert words in text
    for wrong in ([], ["--lost", "2"], ["--lost", "1,2,3"], ["--lost", "two,3"]):
        assert "--lost 2,3" in tool.refusal(survivor.data, "--apply", *wrong, code=2)
    assert contents(survivor.data) == before
    assert [shard["fate"] for shard in report["shards"]] == ["revived"] * 6
    assert tool.recover(survivor.data, "--apply", "--lost", "2,3") == {**report, "applied": True}
    assert not tool.recover(survivor.data, "--apply", "--lost", "2,3")["needed"]

    wait_until(survivor.start().is_ready, "the survivor serves")
    newcomers = [add_node(number, [survivor], FEW_SHARDS).start() for number in (4, 5)]
    for node in lost:
        tool.run("--endpoints", survivor.client, "node", "remove", node.number)
    wait_until(lambda: tool.tolerates_a_failure(survivor), "the shards have grown back", 120)
    survivor.kill()
    found = tool.scan(newcomers[0])
    promised = {key: key for key, at, _ in writer.acknowledged if not is_in_doubt(report, key, at)}
    assert len(promised) >= 300
    assert promised.items() <= found.items()
    assert len(found) < len(writer.acknowledged)
    assert put(newcomers[0], "new") > max(version for _, _, version in writer.acknowledged)


def test_lost_nodes_that_come_back_stop(cluster: GrpcCluster, tool: Tool) -> None:
    survivor, *lost = cluster.nodes
    cluster.stop()
    assert not tool.recover(survivor.data, lost[0].data, "--apply")["needed"]
    tool.recover(survivor.data, "--apply", "--lost", "2,3")
    assert "has missed" in tool.refusal(survivor.data, lost[0].data, code=2)
    wait_until(survivor.start().is_ready, "the survivor serves")
    for node in lost:
        node.start()
    for node in lost:
        assert node.process.wait(timeout=60) == 3
        assert "recovered without this node" in node.log.read_text()
    put(survivor, "k")


def test_copies_of_a_folder_leave_the_cluster_alone(
        make_cluster: MakeCluster, add_node: Callable[..., Node], tool: Tool) -> None:
    cluster = make_cluster().start()
    original = cluster.nodes[2]
    original.kill()
    plain, recovered = (add_node(place, cluster.nodes, ["--node-id=3"]) for place in (4, 5))
    for copy in (plain, recovered):
        shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("RESERVE"))
    tool.recover(recovered.data, "--apply", "--lost", "1,2")
    wait_until(recovered.start().is_ready, "the recovered copy serves")
    wait_until(original.start().is_ready, "the original is back")
    wait_until(lambda: tool.tolerates_a_failure(original), "its peers are connected to it")
    plain.start()
    wait_until(lambda: not plain.running, "the plain copy stops", 60)
    assert f"already runs at {original.peer}" in plain.log.read_text()
    assert all(node.running for node in (*cluster.nodes, recovered))
    put(original, "k")


def test_a_damaged_replica_is_passed_over_and_surveys_carry_the_plan(
        make_cluster: MakeCluster, tool: Tool, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=ONE_SHARD).start()
    put(cluster.leader(), "k")
    for node in cluster.nodes:
        retry(lambda: node.kv.Get(api.kv.GetRequest(key=b"k"), timeout=5))
    cluster.stop()
    damaged, whole, _ = cluster.nodes
    for table in (damaged.data / "shards/1").rglob("*.ldb"):
        with table.open("r+b") as file:
            file.write(b"\xff" * 16)
    surveys = [tmp_path / f"{number}.survey" for number in (1, 2)]
    for node, survey in zip((damaged, whole), surveys):
        tool.run("debug", "recover", node.data, "--save-survey", survey)
    assert "lack node 1" in tool.refusal(damaged.data, "--surveys", surveys[1], code=2)
    for node in (damaged, whole):
        report = tool.recover(node.data, "--surveys", *surveys, "--apply", "--lost", "3")
        assert [(each["shard_id"], each["node_id"]) for each in report["damaged"]] == [(1, 1)]
        assert [(each["fate"], each.get("node_id")) for each in report["shards"]] == [
            ("revived", 2), ("kept", None)]
    damaged.start()
    wait_until(whole.start().is_ready, "the survivors serve")
    wait_until(lambda: damaged.has_logged("replica_removed"), "the damaged replica has gone")
    assert tool.scan(damaged) == {"k": "k"}


# The log is trimmed early, so that the tables have the only copy of most rows.
FLUSH_OFTEN = (*ONE_SHARD, "--log.flush-after=1MiB", "--log.segment-size=1MiB", "--log.budget=4MiB")


def fill_tables(cluster: GrpcCluster) -> dict[str, str]:
    """Writes each key twice, and stops the cluster. Returns the second values."""
    rows = {}
    with connect(cluster.leader()) as client:
        for turn, number in itertools.product(("old", "new"), range(60)):
            key = f"k{number:02}"
            rows[key] = f"<{turn} {key}>{os.urandom(25_000).hex()}"
            client.put(key, rows[key])
        # Three times the log's budget, or its entries might make up for the damage.
        for _ in range(24):
            rows["padding"] = os.urandom(250_000).hex()
            client.put("padding", rows["padding"])
    for node in cluster.nodes:
        wait_until(functools.partial(tables_with, node, "<new k30>"), "the rows are flushed")
        await_catching_up(node, cluster.leader())
    cluster.stop()
    return rows


def tables_with(node: Node, text: str) -> list[pathlib.Path]:
    found = []
    for table in (node.data / "shards/1").rglob("*.ldb"):
        with contextlib.suppress(FileNotFoundError):
            if text.encode() in table.read_bytes():
                found.append(table)
    return found


def damage_value(node: Node, key: str) -> None:
    for table in tables_with(node, f"<new {key}>"):
        table.write_bytes(table.read_bytes().replace(f"<new {key}>".encode(), b"<bad row>"))


@pytest.mark.parametrize("by_surveys", [False, True])
def test_a_shard_is_assembled_from_three_damaged_replicas(
        make_cluster: MakeCluster, tool: Tool, tmp_path: pathlib.Path, by_surveys: bool) -> None:
    cluster = make_cluster(flags=FLUSH_OFTEN).start()
    rows = fill_tables(cluster)
    for node, key in zip(cluster.nodes, ("k05", "k06", "k20")):
        damage_value(node, key)
    runs = [[node.data for node in cluster.nodes]]
    if by_surveys:
        surveys = [tmp_path / f"{node.number}.survey" for node in cluster.nodes]
        runs = [[node.data] for node in cluster.nodes]
        for run, survey in zip(runs, surveys):
            others = [shutil.copytree(node.data, tmp_path / f"copy-{survey.stem}-{node.number}",
                                      ignore=shutil.ignore_patterns("RESERVE"))
                      for node in cluster.nodes if node.data != run[0] and survey == surveys[0]]
            run += ["--copies", *others] if others else []
            tool.run("debug", "recover", *run, "--save-survey", survey)
            run += ["--surveys", *surveys]
    for run in runs:
        shard = tool.recover(*run, "--apply")["shards"][0]
        assert (shard["assembled"], shard["may_be_missing"]) == (True, "nothing")
    for node in cluster.nodes:
        node.start()
    assert tool.scan(cluster.leader()) == rows


@pytest.mark.parametrize("remedy", ["recover", "put the tables back"])
def test_a_restart_does_not_make_damaged_replicas_healthy(
        make_cluster: MakeCluster, tool: Tool, remedy: str) -> None:
    cluster = make_cluster(flags=FLUSH_OFTEN).start()
    rows = fill_tables(cluster)
    sound = {}
    for node, key in zip(cluster.nodes, ("k05", "k06", "k20")):
        sound |= {table: table.read_bytes() for table in tables_with(node, f"<new {key}>")}
        damage_value(node, key)
        node.start()
    endpoints = "--endpoints", ",".join(node.client for node in cluster.nodes)

    def have_all_failed() -> bool:
        tool.run(*endpoints, "--timeout=1s", "scan", code=None)
        return all(node.has_logged("replica_failed") for node in cluster.nodes)

    wait_until(have_all_failed, "every replica has met its damage")
    wait_until(lambda: all(any(node.data.rglob("DAMAGED")) for node in cluster.nodes), "the marks")
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    health = tool.run(*endpoints, "cluster", "health", code=None).stdout
    assert health.count("damaged before the node restarted") == 3, health
    wait_until(lambda: cluster.nodes[0].has_logged("replica_table_check_failed"), "a check fails")
    if remedy == "recover":
        cluster.stop()
        assert tool.recover(*(node.data for node in cluster.nodes), "--apply")["applied"]
        cluster.start()
    else:
        # The stop may have left a second copy of the row in an unfinished or obsolete table, which
        # the start has deleted. If a table in use were gone, the replica would not become sound.
        for table in filter(pathlib.Path.exists, sound):
            with table.open("r+b") as file:
                file.write(sound[table])
        wait_until(lambda: tool.tolerates_a_failure(cluster.nodes[0]), "all replicas are sound")
    assert tool.scan(cluster.nodes[0]) == rows
    wait_until(lambda: not any(any(node.data.rglob("DAMAGED")) for node in cluster.nodes),
               "the marks are gone")


@as_root
def test_a_recovery_checks_the_space_first_and_needs_no_more_than_the_shard_takes(
        make_cluster: MakeCluster, tool: Tool, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(size=1, flags=FLUSH_OFTEN).start()
    node, = cluster.nodes
    fill_tables(cluster)
    damage_value(node, "k05")
    with small_disk(tmp_path / "disk", 60) as disk:
        data = shutil.copytree(node.data, disk / "data", ignore=shutil.ignore_patterns("RESERVE"))
        apply = (data, "--apply", "--accept-loss", tool.recover(data)["loss_code"])
        other = disk / "other"
        other.write_bytes(bytes(shutil.disk_usage(disk).free - 2**20))
        before = contents(data)
        assert "larger volume" in tool.run("debug", "recover", *apply, code=None).stderr
        assert contents(data) == before
        other.unlink()
        assert tool.recover(*apply)["applied"]


def test_a_node_that_missed_a_split_keeps_the_last_rows_of_the_child(
        make_cluster: MakeCluster, tool: Tool) -> None:
    cluster = make_cluster(flags=FLUSH_OFTEN).start()
    leader, other, away = cluster.leader_first()
    assert slot_of("b") < 8192 <= slot_of("a")
    put(leader, "a")
    await_catching_up(away, leader)
    away.terminate()
    tool.run("--endpoints", leader.client, "shard", "split", 1, "--at", 8192)
    with connect(leader) as client:
        for _ in range(24):
            client.put("b", os.urandom(250_000).hex())
            client.put("{a}padding", os.urandom(250_000).hex())
    cluster.stop()
    # A split while a node is down may skip ids.
    child_id, = {int(each.name) for each in (leader.data / "shards").iterdir()} - {1, 10**9}
    for node in (leader, other):
        for manifest in (node.data / "shards" / str(child_id)).rglob("MANIFEST-*"):
            manifest.unlink()
    for node in cluster.nodes:
        node.start()
    for _ in range(50):
        put(cluster.leader(), "b")
    cluster.stop()
    report = tool.recover(*(node.data for node in cluster.nodes))
    child, = (each for each in report["shards"] if each["shard_id"] == child_id)
    assert (child["fate"], child.get("node_id")) == ("revived", away.number)


def test_rows_that_no_replica_has_are_named_and_need_consent(
        make_cluster: MakeCluster, tool: Tool) -> None:
    cluster = make_cluster(size=1, flags=FLUSH_OFTEN).start()
    node, = cluster.nodes
    rows = fill_tables(cluster)
    damage_value(node, "k05")
    before = contents(node.data)
    text = tool.run("debug", "recover", node.data).stdout
    assert 'LOST: keys after "k04" through "k05"' in text
    code = tool.recover(node.data)["loss_code"]
    assert text.endswith(f"--apply --accept-loss {code}\n")
    for wrong in ([], ["--allow-empty"], ["--accept-loss", "00000000"]):
        assert code in tool.refusal(node.data, "--apply", *wrong, code=2)
    assert contents(node.data) == before
    tool.recover(node.data, "--apply", "--accept-loss", code)
    wait_until(node.start().is_ready, "the node serves")
    del rows["k05"]
    assert tool.scan(node) == rows


def test_a_failed_replica_of_the_metadata_shard_raises_an_alert_on_a_ready_node(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(size=1, flags=ONE_SHARD).start()
    node, = cluster.nodes
    cluster.stop()
    shutil.rmtree(node.data / "shards/1000000000")
    wait_until(node.start().is_ready, "the node serves")
    assert 'flotilla_replica_failed{shard="0"} 1' in node.get_page("/metrics")[1]


def test_a_shard_of_which_nothing_is_left_needs_its_own_consent(
        make_cluster: MakeCluster, tool: Tool) -> None:
    cluster = make_cluster(flags=("--shards=3", "--replicas=1", *NO_BALANCER)).start()
    keys = [f"key{number}" for number in range(30)]
    for key in keys:
        put(cluster.nodes[0], key)
    cluster.stop()
    survivors = cluster.nodes[:2]
    folders = [node.data for node in survivors]
    assert "NO REPLICA SURVIVES" in tool.run("debug", "recover", *folders).stdout
    assert "--allow-empty" in tool.refusal(*folders, "--apply", "--lost", "3", code=2)
    report = tool.recover(*folders, "--apply", "--lost", "3", "--allow-empty")
    assert [each["fate"] for each in report["shards"]] == ["kept", "kept", "emptied", "kept"]
    for node in survivors:
        node.start()
    cluster.wait_until_ready()
    first_lost = report["shards"][2]["first_slot"]
    assert set(tool.scan(survivors[0])) == {
        key for key in keys if slot_of(key) < first_lost}
    for key in keys:
        put(survivors[0], key)


def test_a_cluster_whose_users_are_lost_stays_closed_until_their_copies_are_removed(
        make_cluster: MakeCluster, tool: Tool, program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(size=2, flags=("--shards=2", "--replicas=1", "--tls.mode=accept",
                                          f"--tls.dir={tmp_path}/certs", *NO_BALANCER))
    # Node N has the N-th half of the ring.
    lost = cluster.nodes[slot_of("system") // 8192]
    survivor, = (node for node in cluster.nodes if node is not lost)
    shell = Shell(program, survivor, tmp_path)
    shell.run("flotilla cert ca && flotilla cert client root && "
              "for n in 1 2; do flotilla cert node $n 127.0.0.1; done")
    cluster.start()
    root = "flotilla --certs certs --user root"
    shell.run(f"{root} user add root --role admin --no-password && {root} auth enable")
    saved = survivor.data / "ACCESS"
    wait_until(lambda: b"root" in saved.read_bytes(), "the survivor has saved the users")
    cluster.stop()
    report = tool.recover(survivor.data, "--apply", "--lost", lost.number, "--allow-empty")
    assert [each["fate"] for each in report["shards"] if each.get("holds_users")] == ["emptied"]
    survivor.start()
    wait_until(lambda: 'flotilla_raft_is_leader{shard="2"} 1' in shell.run(
        f"{root} debug bundle b.tar >&2 && tar xOf b.tar; true").stdout, "the survivor leads")
    shell.run(f"{root} --timeout 2s get k", code=4)
    health = shell.run(f"{root} cluster health", code=4).stdout
    assert health.startswith("unavailable:") and "refuses all keys" in health
    for said in health, shell.run(f"{root} cluster status", code=4).stdout:
        assert "delete the file ACCESS" in said
    survivor.kill()
    saved.unlink()
    wait_until(survivor.start().is_ready, "the survivor serves")
    put(survivor, "k")


def test_bad_input_is_refused_and_changes_nothing(
        shared_node: Node, tool: Tool, tmp_path: pathlib.Path) -> None:
    assert "lock" in tool.refusal(shared_node.data, code=1)
    for path in (tmp_path, tmp_path / "absent"):
        assert "not a data directory" in tool.refusal(path, "--apply", code=2)
    assert os.listdir(tmp_path) == []
    (tmp_path / "text").write_text("this is no survey")
    assert "not a survey" in tool.refusal(tmp_path, "--surveys", tmp_path / "text", code=1)
    (tmp_path / "IDENTITY").write_text("another program's")
    assert "nor its copy is usable: IDENTITY is damaged" in tool.refusal(tmp_path, code=1)
    assert not (tmp_path / "LOCK").exists()

"""A machine returns from an old snapshot, and elects a leader with a node that had been away."""

import json
import pathlib
import re
import shutil
import signal
from collections.abc import Callable

import pytest
import redis

from chaos.clusters import processes
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node, wait_until_ready
from chaos.clusters.processes import wait_until
from resp import add_redis_ports
from shell import Shell


def metric(node: Node, name: str) -> float:
    page = node.get_page("/metrics")[1]
    return float(re.findall(rf"^{re.escape(name)} (\S+)$", page, re.MULTILINE)[0])


def problems(shell: Shell) -> list[dict[str, str]]:
    return json.loads(shell.run("flotilla cluster health --json || true").stdout)["problems"]


def take_snapshot(cluster: GrpcCluster, folder: pathlib.Path) -> None:
    """Copies the first node's directory. The third node stays away, and misses later writes."""
    restored, witness, absent = cluster.nodes
    absent.terminate()
    restored.terminate()
    shutil.copytree(restored.data, folder / "snapshot")
    wait_until_ready([restored.start(), witness])


def return_to_snapshot(node: Node, folder: pathlib.Path) -> None:
    node.kill()
    shutil.rmtree(node.data)
    (folder / "snapshot").rename(node.data)


def wait_for_commit(cluster: GrpcCluster, node: Node) -> None:
    commit = cluster.leader().status().replicas[0].commit_index
    wait_until(lambda: node.status().replicas[0].commit_index >= commit, "it is committed")


def write_the_lost_keys(node: Node) -> None:
    with redis.Redis(*node.redis.rsplit(":", 1)) as store:
        store.set("changed", "new")
        store.delete("deleted")
        store.rpush("queue", "a", "b")
        store.hset("hash", mapping={"f": "1", "g": "2"})
        store.set("expiring", "1", ex=3600)
    with redis.Redis(*node.redis.rsplit(":", 1), db=3) as store:
        store.set("elsewhere", "1")


@pytest.mark.parametrize("witness_leaves", ["stopped", "frozen"])
def test_the_only_copy_of_lost_writes_is_kept_and_can_be_put_back(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path, tmp_path: pathlib.Path,
        witness_leaves: str) -> None:
    cluster = make_cluster(3, ["--shards=1", "--balance=false"])
    add_redis_ports(cluster)
    restored, witness, absent = cluster.nodes
    cluster.start()
    shell = Shell(program, restored, tmp_path)
    shell.run("for key in changed deleted same; do flotilla put $key old || exit; done")
    take_snapshot(cluster, tmp_path)
    shell.run("flotilla get same")
    write_the_lost_keys(witness)
    wait_for_commit(cluster, witness)

    if witness_leaves == "frozen":
        witness.process.send_signal(signal.SIGSTOP)
    else:
        witness.terminate()
    return_to_snapshot(restored, tmp_path)
    wait_until_ready([restored.start(), absent.start()])
    shell.run("flotilla put later 1")
    if witness_leaves == "frozen":
        witness.process.send_signal(signal.SIGCONT)
    else:
        witness.start()

    wait_until(lambda: {each["kind"] for each in problems(shell)} == {"writes_may_be_missing"},
               "the shard is whole again, and only the alarm is left")
    kept = witness.data / "kept/1-1"
    assert any(f"flotilla kept diff {kept}" in each["text"] for each in problems(shell))
    witness.kill()
    wait_until_ready([witness.start()])
    assert metric(witness, 'flotilla_replicas_contradicted{shard="1"}') == 1
    assert f"{kept}\t1\tcontradicted\t" in shell.run(f"flotilla kept list {witness.data}").stdout

    exported = map(json.loads, shell.run(f"flotilla kept export {kept}").stdout.splitlines())
    assert {row["key"]: row.get("value") or row.get("list") for row in exported} == {
        "changed": "new", "same": "old", "queue": ["a", "b"], "hash": None, "expiring": "1",
        "elsewhere": "1"}
    assert shell.run(f"flotilla kept diff {kept}", code=3).stdout.splitlines() == [
        "different\t0\tchanged", "only_served\t0\tdeleted", "only_kept\t0\texpiring",
        "only_kept\t0\thash", "only_served\t0\tlater", "only_kept\t0\tqueue",
        "only_kept\t3\telsewhere"]

    shell.run(f"flotilla kept restore {kept}")
    assert shell.run("flotilla get changed").stdout.strip() == "old"
    shell.run(f"flotilla kept restore {kept} --overwrite --prefix changed")
    shell.run("flotilla del deleted && flotilla del later")
    assert shell.run(f"flotilla kept diff {kept}").stdout == ""

    assert "not a kept replica" in shell.run(f"flotilla kept discard {witness.data}", 3).stderr
    shell.run(f"flotilla kept list {witness.data} -o plain | cut -f1 | "
              "xargs -n1 flotilla kept discard")
    wait_until(lambda: not problems(shell), "the cluster is healthy")
    wait_until(lambda: metric(witness, "flotilla_replicas_kept") == 0, "the gauge is back at 0")


def test_a_watch_that_has_seen_lost_writes_lists_its_keys_again(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--shards=1", "--balance=false"]).start()
    restored, witness, absent = cluster.nodes
    shell = Shell(program, restored, tmp_path)
    output = tmp_path / "watch.txt"

    def watched() -> set[str]:
        since_reset = output.read_text().rpartition("RESET")[2]
        return set(re.findall(r"^PUT\t(\S+)", since_reset, re.MULTILINE))

    shell.run("flotilla put k/old 1")
    watch = processes.start([program.with_name("flotilla"), f"--endpoints={restored.client}",
                             "watch", "--prefix", "k/", "--initial"], output)
    try:
        wait_until(lambda: watched() == {"k/old"}, "the watch has listed its keys")
        take_snapshot(cluster, tmp_path)
        shell.run("flotilla put k/lost 1")
        wait_until(lambda: "k/lost" in watched(), "the watch has seen the write")
        wait_for_commit(cluster, witness)

        # It resumes once the new history has passed its cursor.
        watch.send_signal(signal.SIGSTOP)
        witness.terminate()
        return_to_snapshot(restored, tmp_path)
        wait_until_ready([restored.start(), absent.start()])
        shell.run("for i in $(seq 10); do flotilla put k/$i 1 || exit; done")
        watch.send_signal(signal.SIGCONT)
        wait_until(lambda: "k/10" in watched(), "the watch follows the new history")
        witness.start()
        served = set(shell.records())
        assert "k/lost" not in served
        wait_until(lambda: watched() == served, "the watch has the keys that are served")
    finally:
        watch.kill()
        watch.wait()


def test_versions_and_cursors_of_a_lost_history_never_become_valid_again(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--shards=1", "--balance=false"]).start()
    restored, witness, absent = cluster.nodes
    shell = Shell(program, restored, tmp_path)
    watch = "flotilla watch --prefix k --cursor-file cursor --limit 1"

    def version_after_puts(count: int) -> int:
        last = shell.run(f"for i in $(seq {count}); do flotilla put k $i --json; done | tail -1")
        return int(json.loads(last.stdout)["version"])

    take_snapshot(cluster, tmp_path)
    lost_version = version_after_puts(20)
    shell.run(f"{watch} --initial")
    wait_for_commit(cluster, witness)

    witness.terminate()
    return_to_snapshot(restored, tmp_path)
    wait_until_ready([restored.start(), absent.start()])
    assert version_after_puts(1) < lost_version
    shell.run("flotilla shard split 1")
    witness.start()
    wait_until(lambda: {each["kind"] for each in problems(shell)} == {"writes_may_be_missing"},
               "the shards are whole again, and only the alarm is left")
    wait_until(lambda: version_after_puts(1) > lost_version + 1000, "the shard has skipped")
    shell.run("flotilla watch --prefix k --initial --limit 1")
    version_after_puts(25)
    shell.run(watch, code=8)


def test_a_start_deletes_no_state_while_the_one_that_the_log_names_is_missing(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    """The log may be older than the directory shards/, if the two are on different volumes."""
    node = make_cluster(1, ["--shards=1"]).start().nodes[0]
    node.terminate()
    (named,) = (node.data / "shards/1").iterdir()
    newer = named.rename(named.with_name("99"))
    node.start()
    wait_until(lambda: node.has_logged("replica_failed"), "the replica has failed")
    assert (newer / "CURRENT").exists()

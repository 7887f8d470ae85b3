"""What `cluster health`, `cluster status`, the console and the metrics say about real nodes."""

import json
import os
import pathlib
import re
import shutil
import time
from collections.abc import Callable
from typing import Any

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from shell import Shell
from process.test_start import as_root, small_disk
from web import call

MakeCluster = Callable[..., GrpcCluster]
LAST_BACKUP = "flotilla_backup_last_success_timestamp_seconds"


def health_of(shell: Shell) -> Any:
    return json.loads(shell.run("flotilla cluster health --json || [ $? = 4 ]").stdout)


def kinds_of(findings: list[dict[str, Any]]) -> set[str]:
    return {finding["kind"] for finding in findings}


def metric(node: Node, name: str) -> float:
    value, = re.findall(rf"^{name} (\S+)$", node.get_page("/metrics")[1], re.MULTILINE)
    return float(value)


def test_a_pipe_gets_a_sentence_that_begins_with_the_released_words(
        cluster: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    shell = Shell(program, cluster.nodes[0], tmp_path)
    said = "healthy\n1 further node may fail, whichever it is, without causing an outage\n"
    wait_until(lambda: shell.run("flotilla cluster health || true").stdout.startswith(said), said)


def test_a_recovered_cluster_lacks_replicas_and_its_removed_nodes_disappear(
        cluster: GrpcCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    survivor = cluster.nodes[0]
    shell = Shell(program, survivor, tmp_path)
    wait_until(lambda: len(survivor.status().directory.nodes) == 3, "all have registered")
    shell.run("flotilla backup create backup")
    assert metric(survivor, LAST_BACKUP) > 0
    cluster.stop()
    shell.run(f"flotilla debug recover {survivor.data} --apply --lost 2,3")
    wait_until(survivor.start().is_ready, "the survivor serves")
    assert metric(survivor, LAST_BACKUP) == 0, "a recovery calls for a new backup"

    wait_until(lambda: "no_target" in shell.run("flotilla cluster plan --json || true").stdout,
               "the new leader can plan", 60)
    said = shell.run("flotilla node remove 2 --no-wait && flotilla node remove 3 --no-wait").stderr
    assert "no node is available for 17 new replicas; add a node" in said
    wait_until(lambda: len(survivor.status().directory.nodes) == 1, "the others are removed", 60)
    status = json.loads(shell.run("flotilla cluster status --wait 30s --json").stdout)
    assert [node.get("node_id") for node in status["nodes"]] == [1]
    assert status["warnings"] == [
        "replicas are missing from 16 shards and the metadata shard; add 2 nodes"]
    assert {(line["node"], line["peer"]) for line in survivor.log_events()
            if line["event"] == "node_forgotten"} == {(1, 2), (1, 3)}
    for health in health_of(shell), call(survivor, "GET", "/v1/cluster").json["health"]:
        assert health["state"] == "degraded"
        assert kinds_of(health["problems"]) == {"shard_short_of_voters", "under_replicated"}


def test_a_cluster_says_what_its_bootstrap_waits_for(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    first, second, _ = make_cluster().nodes
    shell = Shell(program, first.start(), tmp_path)
    wait_until(lambda: second.peer in json.dumps(health_of(shell)), "it names a missing node")
    state, cause, *rest = shell.run("flotilla cluster health", 4).stdout.splitlines()
    assert state == "unavailable:" and "not bootstrapped yet" in cause
    assert "no replica" not in "".join(rest)


def test_only_a_backup_that_succeeded_is_recorded_and_it_outlasts_a_restart(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    node = make_cluster(1, ONE_SHARD).start().nodes[0]
    shell = Shell(program, node, tmp_path)
    shell.run("flotilla put k v && ! flotilla backup create - >/dev/full")
    assert metric(node, LAST_BACKUP) == 0
    for command in ("flotilla backup create backup", "flotilla backup create - >backup.tar"):
        shell.run("flotilla incr n")
        began = time.time()
        shell.run(command)
        recorded = node.status().last_backup_unix_ms
        assert began - 1 <= recorded / 1000 <= time.time()
        node.kill()
        wait_until(node.start().is_ready, "it is back")
        assert call(node, "GET", "/v1/cluster").json["last_backup_unix_ms"] == recorded
        assert abs(metric(node, LAST_BACKUP) - recorded / 1000) < 1
    node.kill()
    (node.data / "LAST_BACKUP").write_bytes(os.urandom(40))
    wait_until(node.start().is_ready, "a damaged record does no harm")
    assert metric(node, LAST_BACKUP) == 0


@as_root
def test_a_filling_disk_is_reported_while_writes_still_work(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    with small_disk(tmp_path / "disk", 200) as disk:
        flags = [*ONE_SHARD, "--replicas=1", "--min-free-space=8MiB"]
        cluster = make_cluster(1, flags, disk).start()
        node = cluster.nodes[0]
        shell = Shell(program, node, tmp_path)
        wait_until(lambda: health_of(shell)["state"] == "healthy", "it is healthy")
        assert "warnings" not in health_of(shell)
        wait_until(lambda: any(node.data.glob("log/spare-*")), "the log has taken its space")
        (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - (24 << 20)))
        wait_until(lambda: kinds_of(health_of(shell).get("warnings", [])) == {"disk_nearly_full"},
                   "health warns")
        assert "nearly full" in shell.run("flotilla put k v && flotilla cluster health").stderr
        wait_until(lambda: shutil.disk_usage(disk)[1:] == (
            metric(node, "flotilla_disk_used_bytes"), metric(node, "flotilla_disk_free_bytes")),
            "the metrics agree with the file system")
        assert metric(node, "flotilla_disk_min_free_bytes") == 8 << 20
        cluster.stop()

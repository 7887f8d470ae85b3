"""`flotilla cluster settings` changes a cluster while it serves, and shards split by themselves."""

import functools
import itertools
import json
import pathlib
from collections.abc import Callable
from typing import Any

import grpc

from chaos.clusters.grpc_cluster import GrpcCluster, retry, shard_of
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]


def output(shell: Shell, command: str) -> Any:
    return json.loads(shell.run(f"flotilla {command} --json").stdout)


def shards(shell: Shell) -> list[dict[str, Any]]:
    listed: list[dict[str, Any]] = output(shell, "shard list")["shards"]
    return listed


def accepts_a_large_value(node: Node, key: bytes) -> bool:
    """The condition fails, so nothing is stored."""
    request = api.kv.CompareAndSwapRequest(condition={"key": key, "value": b"other"},
                                           value=bytes((2 << 20) + 1))
    try:
        return not retry(lambda: node.kv.CompareAndSwap(request, timeout=10)).succeeded
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.INVALID_ARGUMENT, error
        return False


def raise_limits(shell: Shell, nodes: list[Node]) -> None:
    """The command returns once the change is durable. Nodes and shards adopt it afterwards."""
    shell.run("flotilla cluster settings --max-value-size 6MiB --max-command-size 8MiB")
    key_of_shard = {shard_of(key): key for key in (b"%d" % number for number in range(1000))}
    for key, node in zip(key_of_shard.values(), itertools.cycle(nodes)):
        wait_until(functools.partial(accepts_a_large_value, node, key), "the limit is raised", 5)


def puts_large_over_http(shell: Shell, node: Node) -> bool:
    """HTTP has no sessions, so the put may fail if the leader changes. No other error may occur."""
    body, _, status = shell.run("curl -sS -w '\\n%{http_code}' -X PUT --data-binary @large "
                                f"http://{node.http}/v1/keys/h").stdout.rpartition("\n")
    assert status == "200" or json.loads(body)["error"]["reason"] == "LEADERSHIP_LOST", body
    return status == "200"


def test_a_raised_limit_applies_on_every_port_and_after_a_restart(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=["--http.keys=true"])
    add_redis_ports(cluster)
    cluster.start()
    node = cluster.nodes[0]
    shell = Shell(program, node, tmp_path)
    value = bytes(5 << 20)
    (tmp_path / "large").write_bytes(value)
    opened_before = Wire(node.redis_port)
    assert opened_before("set", "r", value).startswith(b"-ERR")
    shell.run("flotilla put k < large", code=2)

    raise_limits(shell, cluster.nodes)
    shell.run("flotilla put k < large && flotilla get k -o raw | cmp - large")
    assert opened_before("set", "r", value) == b"+OK\r\n"
    assert opened_before("eval", "return #redis.call('get', KEYS[1])", "1", "r") == b":5242880\r\n"
    wait_until(lambda: puts_large_over_http(shell, node), "the put over HTTP succeeds", 20)
    refused = shell.run("flotilla cluster settings --max-value-size 1MiB", code=2)
    assert "cannot be lowered" in refused.stderr

    cluster.stop()
    cluster.start()
    assert output(shell, "cluster settings")["max_value_size_bytes"] == 6 << 20
    shell.run("flotilla put again < large")


def test_a_backup_with_raised_limits_is_restored_once_the_new_cluster_has_them_too(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    old, new = (Shell(program, make_cluster(1, folder=tmp_path / name).start().nodes[0], tmp_path)
                for name in ("old", "new"))
    (tmp_path / "large").write_bytes(bytes(5 << 20))
    old.run("flotilla put small 1 && flotilla backup create b")
    raise_limits(old, [old.node])
    old.run("flotilla put k < large && flotilla backup create b")

    assert "flotilla cluster settings" in new.run("flotilla backup restore b", code=1).stderr
    assert not new.records()
    raise_limits(new, [new.node])
    new.run("flotilla backup restore b")
    new.run("flotilla get small && flotilla get k -o raw | cmp - large")


def test_replicas_follow_the_setting_and_avoid_shared_hosts(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(size=6, flags=["--shards=6"])
    for node in cluster.nodes:
        node.flags += [f"--host-id=m{max(node.number, 2)}", f"--zone=z{max(node.number, 2) % 3}"]
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    shell.run("flotilla put kept 1")

    def are_placed(replicas: int) -> bool:
        return all(
            len(shard["replicas"]) == replicas and shard["leader_node_id"] in (3, 6) and
            len({max(replica["node_id"], 2) for replica in shard["replicas"]
                 if replica["role"] != "learner"}) == replicas for shard in shards(shell))

    shell.run("flotilla cluster settings --leader-zone mars", code=3)
    for replicas in (5, 3):
        shell.run(f"flotilla cluster settings --replicas {replicas} --leader-zone z0")
        wait_until(lambda: are_placed(replicas), f"shards have {replicas} replicas", 90, pause=0.5)
    assert shell.run("flotilla get kept").stdout.strip() == "1"


def test_a_large_shard_is_split_once_and_the_plan_says_why(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    shell = Shell(program, make_cluster(flags=["--shards=1"]).start().nodes[0], tmp_path)
    assert output(shell, "cluster settings")["split_size_bytes"] == 256 << 20
    shell.run("flotilla cluster settings --split-size 2MiB")
    rows = (json.dumps({"key": f"k{i}", "value": "v" * 1000}) for i in range(3000))
    (tmp_path / "rows.jsonl").write_text("\n".join(rows))
    shell.run("for pass in 1 2 3; do flotilla import rows.jsonl; done")
    splits = wait_until(lambda: output(shell, "cluster plan").get("recent_splits"), "a split", 90,
                        pause=0.5)
    assert [split["cause"] for split in splits] == ["size"]
    assert splits[0]["reason"].endswith("KiB, above the limit of 2048 KiB")
    assert len(shell.records()) == 3000 and len(shards(shell)) == 2

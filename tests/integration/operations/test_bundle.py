"""`flotilla debug bundle`: what it holds, what it never holds, and how long it takes."""

import base64
import json
import os
import pathlib
import signal
import subprocess
import tarfile
import time
from collections.abc import Callable

from chaos.clusters.grpc_cluster import GrpcCluster, knows_no_leader, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]
OVERVIEWS = {f"{name}.{form}" for name in ("health", "status", "nodes", "shards")
             for form in ("txt", "json")}


def files_of(*nodes: int) -> set[str]:
    return {f"nodes/{node}/{name}" for node in nodes
            for name in ("status.json", "settings.txt", "metrics.txt", "log.jsonl")}


def unpack(path: pathlib.Path) -> dict[str, str]:
    with tarfile.open(path) as archive:
        return {member.name.removeprefix("flotilla-bundle/"):
                archive.extractfile(member).read().decode() for member in archive}


def missing_in(files: dict[str, str]) -> set[str]:
    return {gap["what"] for gap in json.loads(files["manifest.json"])["missing"]}


def test_a_bundle_describes_every_node_from_one_address(
        program: pathlib.Path, shared_cluster: GrpcCluster, tmp_path: pathlib.Path) -> None:
    shell = Shell(program, shared_cluster.nodes[0], tmp_path)
    shell.run("flotilla shard split 1")
    summary = json.loads(shell.run("flotilla debug bundle --json").stdout)
    assert summary["nodes"] == 3 and summary["missing"] == []
    shell.run(f"tar xf {summary['file']} && test -s flotilla-bundle/nodes/3/log.jsonl")
    files = unpack(tmp_path / summary["file"])
    assert set(files) == {"manifest.json", "operations.json"} | OVERVIEWS | files_of(1, 2, 3)
    version = subprocess.check_output([program, "--version"], text=True).split()[1]
    assert json.loads(files["manifest.json"])["node_versions"] == dict.fromkeys("123", version)
    assert len(json.loads(files["operations.json"])["operations"]) == 1
    assert len(json.loads(files["nodes.json"])["nodes"]) == 3
    for node in shared_cluster.nodes:
        own = f"nodes/{node.number}/"
        assert json.loads(files[own + "status.json"])["node_id"] == str(node.number)
        assert f"\nlisten-peer={node.peer}\n" in files[own + "settings.txt"]
        assert "\nflotilla_node_ready 1\n" in files[own + "metrics.txt"]
        events = [json.loads(line) for line in files[own + "log.jsonl"].splitlines()]
        assert events[0] == node.log_events()[0]


def test_dead_and_frozen_nodes_cost_one_timeout_and_are_listed(
        program: pathlib.Path, cluster: GrpcCluster, tmp_path: pathlib.Path) -> None:
    alive, frozen, dead = cluster.nodes
    shell = Shell(program, alive, tmp_path)
    wait_until(lambda: len(alive.status().directory.nodes) == 3, "the directory lists all")
    frozen.process.send_signal(signal.SIGSTOP)
    dead.kill()
    wait_until(lambda: knows_no_leader(alive), "the majority is missed")
    began = time.monotonic()
    said = shell.run("flotilla --timeout 3s debug bundle out.tar").stdout
    assert time.monotonic() - began < 3 * 3
    files = unpack(tmp_path / "out.tar")
    assert set(files) == {"manifest.json"} | OVERVIEWS | files_of(1)
    assert missing_in(files) == {f"node 2 at {frozen.client}", f"node 3 at {dead.client}",
                                 "operations.json"}
    assert said.count("missing: ") == 3
    assert json.loads(files["health.json"])["state"] == "unavailable"

    cluster.stop()
    shell.run("flotilla debug bundle none.tar", code=4)
    assert f"node at {alive.client}" in missing_in(unpack(tmp_path / "none.tar"))


def test_a_file_that_cannot_be_written_is_reported(shell: Shell) -> None:
    for path in ("absent/out.tar", "/dev/full"):
        assert "cannot write" in shell.run(f"flotilla debug bundle {path}", code=1).stderr


def start_with_users(program: pathlib.Path, make_cluster: MakeCluster,
                     folder: pathlib.Path) -> tuple[Node, Shell]:
    """One node that logs all that it can: every request is slow, and gRPC is tracing."""
    node, = make_cluster(size=1, flags=(
        f"--tls.dir={folder}/certs", "--tls.mode=accept", "--log-level=debug", "--log-stages",
        "--slow-request=1us")).nodes
    shell = Shell(program, node, folder)
    shell.run("flotilla cert ca && flotilla cert node 1 127.0.0.1 && flotilla cert client root")
    node.start(env=dict(os.environ, GRPC_VERBOSITY="debug", GRPC_TRACE="http"))
    wait_until(node.is_ready, "the node is ready")
    return node, shell


def test_a_bundle_holds_no_data_and_no_secret_and_is_for_administrators(
        program: pathlib.Path, make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    node, shell = start_with_users(program, make_cluster, tmp_path)
    retry(lambda: node.kv.Put(api.kv.PutRequest(key=b"MARKER-key", value=b"MARKER-value"),
                              metadata=[("x-request-id", "MARKER-request")], timeout=5))
    root = "flotilla --certs certs --user root"
    shell.run(f"{root} user add root --role admin --no-password && {root} auth enable")
    shell.run(f"echo MARKER-password | {root} user add MARKER-user")
    token = shell.run(f"{root} user token create MARKER-user").stdout.split()[0]
    user = "FLOTILLA_PASSWORD=MARKER-password flotilla --certs certs --user MARKER-user"
    shell.run(f"{user} get MARKER-key", code=5)
    shell.run(f"FLOTILLA_TOKEN={token} flotilla --certs certs get MARKER-key", code=5)

    shell.run(f"{root} debug bundle admin.tar")
    log = unpack(tmp_path / "admin.tar")["nodes/1/log.jsonl"]
    events = [json.loads(line) for line in log.splitlines()]
    assert {each["request_id"] for each in events if "request_id" in each} == {"(withheld)"}
    assert {each["message"] for each in events if each["event"] == "grpc"} == {"(withheld)"}
    assert "MARKER-request" in node.log.read_text()
    archive = (tmp_path / "admin.tar").read_text()
    private_key = (tmp_path / "certs/node-1.key").read_text().splitlines()[1]
    basic = base64.b64encode(b"MARKER-user:MARKER-password").decode()
    for secret in ("MARKER", token, basic, private_key, "argon2"):
        assert secret not in archive

    shell.run(f"{user} debug bundle user.tar")
    assert missing_in(unpack(tmp_path / "user.tar")) == files_of(1) - {"nodes/1/status.json"}
    shell.run("flotilla debug bundle stranger.tar", code=5)
    assert not (tmp_path / "stranger.tar").exists()

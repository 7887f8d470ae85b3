"""`backup restore --live` undoes a delete in a cluster that stays in use."""

import json
import pathlib
import subprocess
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports, encode
from shell import Shell

RESTORE = "flotilla backup restore b --live"


@pytest.fixture
def live(program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
         tmp_path: pathlib.Path) -> tuple[GrpcCluster, Shell]:
    cluster = make_cluster()
    add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    shell.environment["TMPDIR"] = str(tmp_path)
    shell.environment["FLOTILLA_ENDPOINTS"] = ",".join(node.client for node in cluster.nodes)
    return cluster, shell


def counts(output: str) -> tuple[int, ...]:
    row = json.loads(output)
    return tuple(row[name] for name in ("restored", "overwritten", "skipped", "expired"))


def test_a_deleted_prefix_comes_back_and_newer_keys_stay(live: tuple[GrpcCluster, Shell]) -> None:
    cluster, shell = live
    redis = Wire(cluster.nodes[0].redis_port)

    def restore(options: str) -> tuple[int, ...]:
        return counts(shell.run(f"{RESTORE} --at {before} --prefix u/ {options} --json").stdout)

    shell.run("seq 100 | sed 's|.*|u/&,v&|' | flotilla import && flotilla put other kept && "
              "flotilla put u/lease x --ttl 1h")
    redis("HSET", "u/hash", "z", b"\xff", "a", "", "m", 3)
    # This hash exceeds the largest command.
    redis.pipeline([["HSET", "u/large", n, "x" * 50_000] for n in range(100)])
    redis("EXPIRE", "u/large", 3600)
    redis("SET", "u/brief", "x", "EX", 3)
    before = shell.run("flotilla backup create b -o raw").stdout
    # On a slow machine the key expires before the backup, and then counts as nothing.
    expired = int(shell.run("flotilla backup verify b --prefix u/brief -o raw").stdout)
    old_version = json.loads(shell.run("flotilla get u/2 -o json").stdout)["version"]
    shell.run("flotilla del --prefix u/1 && flotilla del --prefix u/l && flotilla del u/2 && "
              "flotilla del u/hash && flotilla del other && flotilla backup create b && "
              "flotilla put u/1 newer")
    wait_until(lambda: redis("EXISTS", "u/brief") == b":0\r\n", "the key has expired")

    assert "choose a time before it" in shell.run(f"{RESTORE} --prefix u/l").stderr
    stored = shell.records()
    assert restore("--dry-run") == (15, 0, 88, expired)
    assert shell.records() == stored
    assert restore("") == (15, 0, 88, expired)
    assert restore("") == (0, 0, 103, expired)
    assert shell.records() == {**{f"u/{n}": f"v{n}" for n in range(2, 101)}, "u/1": "newer",
                               "u/lease": "x", "u/hash": None, "u/large": None}
    assert json.loads(shell.run("flotilla get u/2 -o json").stdout)["version"] > old_version

    assert restore("--to-prefix old/") == (103, 0, 0, expired)
    redis("HSET", "u/large", "added", "later")
    assert restore("--overwrite") == (103, 103, 0, expired)
    for prefix in "u/", "old/":
        assert redis("MGET", prefix + "1") == encode("v1")
        assert redis("HGETALL", prefix + "hash") == encode("z", b"\xff", "a", "", "m", 3)
        assert redis("HLEN", prefix + "large") == b":100\r\n"
        for key in "lease", "large":
            assert 3300 < int(redis("TTL", prefix + key)[1:]) <= 3660

    refused = shell.run(f"{RESTORE} --at {before} --prefix u/ --to-prefix {'x' * 4092}", 2).stderr
    assert "too long" in refused and "shorter --to-prefix" in refused
    assert redis("DBSIZE") == b":206\r\n"
    # These keys have the largest size, so a temporary key cannot be longer.
    assert restore(f"--to-prefix {'x' * 4091}") == (103, 0, 0, expired)
    assert redis("HLEN", "x" * 4091 + "large") == b":100\r\n"


def test_the_counts_are_exact_through_a_split_and_a_dead_node(
        live: tuple[GrpcCluster, Shell]) -> None:
    cluster, shell = live
    shell.run("seq 30000 | sed 's/.*/k&,v&/' | flotilla import && flotilla backup create b")
    cluster.wait_until_operable()
    command = [*RESTORE.split(), "--prefix", "k", "--to-prefix", "new/", "--json"]
    with subprocess.Popen(command, cwd=shell.folder, env=shell.environment, text=True,
                          stdout=subprocess.PIPE) as restore:
        wait_until(lambda: shell.records("flotilla scan new/ --limit 1"), "the restore has begun")
        shell.run("flotilla shard split 16")
        cluster.nodes[1].kill()
        assert counts(restore.communicate(timeout=120)[0]) == (30_000, 0, 0, 0)
    assert shell.records("flotilla scan new/") == {f"new/{n}": f"v{n}" for n in range(1, 30_001)}


def test_rights_on_the_keys_are_enough_and_are_needed(live: tuple[GrpcCluster, Shell]) -> None:
    cluster, shell = live
    root = "FLOTILLA_USER=root FLOTILLA_PASSWORD=secret-word"
    ada = "FLOTILLA_USER=ada FLOTILLA_PASSWORD=other-word"
    Wire(cluster.nodes[0].redis_port).pipeline(
        [["HSET", "shop/h", n, "x" * 100_000] for n in range(6)] + [["HSET", "bank/h", "f", "v"]])
    shell.run("flotilla backup create b && flotilla export all && flotilla del --all && "
              "flotilla role add shop --read shop/ --write shop/ && "
              "echo secret-word | flotilla user add root --role admin && "
              "echo other-word | flotilla user add ada --role shop && "
              f"{root} flotilla auth enable")
    assert counts(shell.run(f"{ada} {RESTORE} --prefix shop/ --json").stdout) == (1, 0, 0, 0)
    shell.run(f"{ada} flotilla export own --prefix shop/ && {ada} flotilla import own")
    assert "may read and write" in shell.run(f"{ada} {RESTORE} --prefix bank/", 5).stderr
    shell.run(f"{ada} {RESTORE} --prefix bank/ --dry-run", 5)
    shell.run(f"{ada} flotilla import all", 5)
    shell.run(f"{RESTORE} --prefix shop/", 5)
    assert shell.records(f"{root} flotilla scan bank/") == {}


@pytest.mark.parametrize("options", [
    "--live", "--live --prefix ''", "--live --prefix a --to-prefix ''", "--live --all --prefix a",
    "--dry-run", "--overwrite", "--prefix a --to-prefix b", "--live --all --no-users"])
def test_an_ambiguous_command_line_is_refused(program: pathlib.Path, options: str) -> None:
    refused = subprocess.run(f"{program.with_name('flotilla')} backup restore none {options}",
                             shell=True, capture_output=True, text=True, check=False)
    assert refused.returncode == 2 and "--" in refused.stderr

"""Redis's own ways to move data lead to `flotilla copy`, and mix no databases."""

import pathlib
from collections.abc import Iterator

import pytest

from bench.suite import redis_load
from chaos.clusters.grpc_cluster import GrpcCluster
from resp import Wire
from shell import Shell

OK = b"+OK\r\n"
COPY = "flotilla copy --from redis://HOST:PORT"
AOF = "appendonlydir/*.incr.aof"


@pytest.fixture
def shell(program: pathlib.Path, redis_cluster: GrpcCluster, wires: list[Wire],
          tmp_path: pathlib.Path) -> Shell:
    return Shell(program, redis_cluster.nodes[0], tmp_path)


@pytest.fixture
def source(tmp_path: pathlib.Path) -> Iterator[Wire]:
    """A real Redis that has saved two databases in the shell's directory."""
    with redis_load.redis(tmp_path) as server:
        wire = Wire(server.ports[0])
        wire.pipeline([["set", "a", "0"], ["select", 1], ["set", "a", "1"], ["flushdb"],
                       ["select", 0], ["set", "b", "0"], ["select", 1]])
        wire.transaction(["set", "b", "1"], ["set", "c", "1"])
        wire.transaction(["select", 0], ["set", "d", "0"], ["set", "e", "0"])
        assert wire("save") == OK
        yield wire


def test_import_recognizes_every_file_of_redis(shell: Shell, source: Wire) -> None:
    shell.run(f"(printf '#TS:1700000000\\r\\n'; cat {AOF}) >stamped; tr -d '\\r' <{AOF} >unix;"
              "iconv -f cp437 -t utf-16 dump.rdb >powershell")
    for file in ("dump.rdb", AOF, "appendonlydir/*.rdb", "appendonlydir/*.manifest", "stamped",
                 "unix", "powershell"):
        for command in (f"flotilla import {file}", f"cat {file} | flotilla import --format tab",
                        f"flotilla import {file} --encoding windows-1252"):
            assert COPY in shell.run(command, code=2).stderr, command
    assert shell.records() == {}


def test_a_replayed_aof_keeps_its_databases(shell: Shell, source: Wire, wires: list[Wire]) -> None:
    shell.run(f"redis-cli -p {shell.node.redis_port} --pipe <{AOF}")
    assert shell.records() == dict.fromkeys("abde", "0")
    assert wires[0].pipeline([["select", 1], ["dbsize"], ["get", "b"]]) == [
        OK, b":2\r\n", b"$1\r\n1\r\n"]


def test_commands_that_move_data_point_to_copy(shell: Shell, source: Wire,
                                               wires: list[Wire]) -> None:
    assert COPY in source("migrate", "127.0.0.1", shell.node.redis_port, "a", 0, 20_000).decode()
    assert source("exists", "a") == b":1\r\n"
    for name in "RESTORE", "restore-asking", "MIGRATE", "REPLICAOF", "slaveof", "psync":
        reply = wires[0](name, "no", "one").decode()
        assert reply.startswith(f"-ERR unknown command '{name}', ") and COPY in reply

"""Clients that block on lists, sorted sets and streams."""

import pathlib
import socket
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports, encode
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]
NIL = b"*-1\r\n"


def beside(wire: Wire) -> Wire:
    return Wire(wire.socket.getpeername()[1])


def count_blocked(wire: Wire) -> int:
    return int(wire("info", "clients").split(b"blocked_clients:")[1].split()[0])


def block(observer: Wire, command: str, worker: Wire | None = None) -> Wire:
    """Returns a connection to the observer's node once it is blocked."""
    worker, before = worker or beside(observer), count_blocked(observer)
    worker.socket.sendall(command.encode() + b"\r\n")
    wait_until(lambda: count_blocked(observer) > before, f"{command} blocks", pause=0.002)
    return worker


@pytest.mark.parametrize("command, write, reply", [
    ("blpop a b 0", "rpush b 1 2", encode("b", 1)),
    ("brpop {a}1 {a}2 {a}2 0", "rpush {a}2 1 2", encode("{a}2", 2)),
    ("blmpop 0 2 a b right count 2", "rpush b 1 2 3", b"*2\r\n$1\r\nb\r\n" + encode(3, 2)),
    ("blmove a b left right 0", "rpush a 1 2", b"$1\r\n1\r\n"),
    ("brpoplpush a {a}b 0", "rpush a 1 2", b"$1\r\n2\r\n"),
    ("bzpopmin a b 0", "zadd b 1 x 2 y", encode("b", "x", 1)),
    ("bzpopmax a 0", "zadd a 1 x 2 y", encode("a", "y", 2)),
    ("bzmpop 0 2 a b max", "zadd a 1 x 2 y", b"*2\r\n$1\r\na\r\n*1\r\n" + encode("y", 2)),
    ("blpop a 0", "rename list a", encode("a", "x")),
    ("blpop a 0", "eval redis.call('lpush','a',7) 0", encode("a", 7)),
    ("xread block 0 streams a s 0 $", "xadd s 2-0 f w",
     b"*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n2-0\r\n" + encode("f", "w")),
])
def test_a_write_on_another_node_wakes_the_client(wires: list[Wire], command: str, write: str,
                                                  reply: bytes) -> None:
    wires[1].pipeline([["rpush", "list", "x"], ["xadd", "s", "1-0", "f", "v"]])
    worker = block(wires[0], command + "\r\nping")
    assert not wires[1](*write.split()).startswith(b"-")
    assert [worker.read(), worker.read()] == [reply, b"+PONG\r\n"]
    assert count_blocked(wires[0]) == 0


def test_what_does_not_block(wires: list[Wire]) -> None:
    wire = wires[0]
    wire.pipeline([["rpush", "b", 1], ["rpush", "c", 2], ["set", "text", 3]])
    assert wire("blpop", "a", "text", "b", 0).startswith(b"-WRONGTYPE")
    assert wire("blpop", "a", "c", "b", "text", 0) == encode("c", 2)
    assert wire("blpop", "a", "b", -1) == b"-ERR timeout is negative\r\n"
    assert wire.transaction(["blpop", "a", 0]) == b"*1\r\n" + NIL
    assert wire("xread", "streams", "a", 0) == NIL


def test_the_clients_of_a_node_are_served_in_order(wires: list[Wire]) -> None:
    workers = [block(wires[0], "blpop other q 0" if i % 2 else "blpop q 0") for i in range(12)]
    for first, end in (0, 1), (1, 8), (8, 12):
        wires[1]("rpush", "q", *range(first, end))
        for i in range(first, end):
            assert workers[i].read() == encode("q", i)


def test_many_workers_move_from_one_list_to_their_own(wires: list[Wire]) -> None:
    workers = [block(wires[0], f"blmove q worker-{i} left left 0") for i in range(100)]
    wires[1]("rpush", "q", *range(100))
    # Moves that conflicted with each other would finish in any order, or time out.
    assert [int(worker.read().split()[1]) for worker in workers] == list(range(100))
    moved = wires[2].pipeline([["lrange", f"worker-{i}", 0, -1] for i in range(100)])
    assert moved == [encode(i) for i in range(100)]


def test_other_types_and_databases_leave_a_client_blocked(wires: list[Wire]) -> None:
    worker = block(wires[0], "select 3\r\nblpop q 0")
    wires[1].pipeline([["rpush", "q", "of 0"], ["select", 3], ["zadd", "q", 1, "x"]])
    assert wires[1]("bzpopmin", "q", 0) == encode("q", "x", 1)
    wires[1]("rpush", "q", "of 3")
    assert [worker.read(), worker.read()] == [b"+OK\r\n", encode("q", "of 3")]


def test_a_client_that_has_gone_takes_nothing(wires: list[Wire]) -> None:
    gone, worker = block(wires[0], "blpop q 0\r\nset later 1"), block(wires[0], "blpop q 0")
    gone.socket.shutdown(socket.SHUT_WR)
    assert gone.read() == b""
    wires[1]("rpush", "q", 1)
    assert worker.read() == encode("q", 1)
    assert wires[1]("exists", "later") == b":0\r\n"


def test_client_unblock(wires: list[Wire]) -> None:
    worker = beside(wires[0])
    number = int(worker("client", "id")[1:])
    for reason, reply in ("timeout", NIL), ("error", b"-UNBLOCKED"):
        assert wires[0]("client", "unblock", number) == b":0\r\n"
        block(wires[0], "bzpopmin q 0", worker)
        assert b" flags=b " in wires[0]("client", "list", "id", number)
        assert wires[0]("client", "unblock", number, reason) == b":1\r\n"
        assert worker.read().startswith(reply)


def test_waiting_outlasts_a_split_and_a_leader_but_not_the_own_node(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--shards=1"])
    add_redis_ports(cluster)
    cluster.start().wait_until_operable()
    leader, node, _ = cluster.leader_first()
    wire = Wire(node.redis_port)
    upper, lower, last = (block(wire, f"blpop {key} 0") for key in "abc")
    Shell(program, node, tmp_path).run("flotilla shard split 1")
    wire("rpush", "a", 1)
    assert upper.read() == encode("a", 1)
    leader.kill()
    assert wire("rpush", "b", 1, 2) == b":2\r\n"
    assert lower.read() == encode("b", 1)
    assert wire("llen", "b") == b":1\r\n"
    assert node.terminate() == 0
    assert last.read().startswith(b"-CLUSTERDOWN")


def test_a_revocation_ends_the_wait(make_cluster: MakeCluster, program: pathlib.Path,
                                    tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1, ["--shards=1"])
    port, = add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    shell.run("""flotilla role add jobs --read jobs/ --write jobs/
        echo secret-word | flotilla user add root --role admin
        echo other-word | flotilla user add ada --role jobs""")
    shell.environment |= {"FLOTILLA_USER": "root", "FLOTILLA_PASSWORD": "secret-word"}
    shell.run("flotilla auth enable")
    root, ada = Wire(port), Wire(port)
    assert root("auth", "root", "secret-word") == ada("auth", "ada", "other-word") == b"+OK\r\n"
    assert ada("blpop", "jobs/a", "hidden", 0).startswith(b"-NOPERM")
    block(root, "blpop jobs/a 0", ada)
    shell.run("flotilla role revoke jobs --write jobs/")
    assert ada.read().startswith(b"-NOPERM")

"""Where the Redis port goes beyond one Redis: slots, shards, limits and clocks."""

import concurrent.futures
import os
import pathlib
import re
import time
from collections.abc import Callable, Iterator

import pytest
import redis

from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.hardware import HOUR, WallClock
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE
import web
from resp import Wire, add_redis_ports, encode
from shell import Shell

OK = b"+OK\r\n"
Served = tuple[Shell, list[int]]


@pytest.fixture(scope="module", name="served")
def _served(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    folder = tmp_path_factory.mktemp("redis")
    cluster = GrpcCluster(program, folder, flags=["--http.keys"])
    ports = add_redis_ports(cluster)
    yield Shell(program, cluster.start().nodes[0], folder), ports
    cluster.stop()


@pytest.fixture(name="wire")
def _wire(served: Served) -> Wire:
    wire = Wire(served[1][0])
    assert wire("flushall") == OK
    return wire


@pytest.fixture(name="client")
def _client(wire: Wire) -> redis.Redis:
    return redis.Redis(*wire.socket.getpeername(), decode_responses=True)


def test_the_manual_lists_every_command(wire: Wire) -> None:
    named = set(re.findall(r"[A-Z]+", (SOURCE / "docs/redis.md").read_text()))
    known = set(re.findall(r"[A-Z]+", wire("command", "list").decode().upper()))
    assert "HSET" in known and known <= named


def test_help_names_the_subcommands_that_take_a_key(wire: Wire) -> None:
    assert wire("xinfo", "HELP").endswith(b"+STREAM\r\n+GROUPS\r\n+HELP\r\n")
    assert wire.transaction(["memory", "help"]).endswith(b"+USAGE\r\n+HELP\r\n")


@pytest.mark.parametrize("write", ["append k {}", "hset k {} v", "rpush k {}", "sadd k {}",
                                   "zadd k 1 {}", "xadd k * f {}"])
def test_memory_usage_follows_the_size_of_a_key(wire: Wire, write: str) -> None:
    for first, end in (0, 2), (2, 500):
        wire.pipeline([list(write.format(f"{n:0100}").split()) for n in range(first, end)])
        usage = wire("memory", "usage", "k")
        assert 100 * end < int(usage[1:]) < 300 * end
        assert wire("eval_ro", "return redis.call('MEMORY', 'USAGE', 'k')", 0) == usage


def test_both_ports_see_the_same_keys(wire: Wire, served: Served) -> None:
    assert wire("set", "n", 1) == OK
    assert served[0].run("flotilla incr n").stdout == "2\n"
    assert wire("get", "n") == b"$1\r\n2\r\n"


@pytest.mark.parametrize("end", [253_402_300_799_000, 2**63 - 1])
def test_a_far_expiry_passes_every_port(wire: Wire, served: Served, end: int) -> None:
    shell = served[0]
    assert wire("set", "redis", "v", "pxat", end) == OK
    shell.run("flotilla export far.json && flotilla del redis && flotilla import far.json")
    seconds = end // 1000 - int(time.time()) - 10
    shell.run(f"flotilla put tool v --ttl {seconds}s")
    while (put := web.call(shell.node, "PUT", f"/v1/keys/http?ttl={seconds}s", b"v")).status != 200:
        assert put.failure[1] == "LEADERSHIP_LOST"
    for key in ("redis", "tool", "http"):
        assert abs(int(wire("pexpiretime", key)[1:]) - end) < 600_000
        assert abs(int(wire("ttl", key)[1:]) - seconds) < 600


def test_a_watch_sees_the_write_of_another_node(wire: Wire, served: Served) -> None:
    transaction = [["multi"], ["incr", "n"], ["exec"]]
    assert wire.pipeline([["watch", "n"], *transaction])[-1] == b"*1\r\n:1\r\n"
    wire("watch", "n")
    Wire(served[1][1])("set", "n", 1)
    assert wire.pipeline(transaction)[-1] == b"*-1\r\n"


def test_a_scan_returns_each_key_once_while_shards_split(
        client: redis.Redis, served: Served) -> None:
    keys = sorted(f"k{i}" for i in range(3000))
    client.mset(dict.fromkeys([*keys, "other"], 1))
    scan = client.scan_iter(match="k*", count=100)
    seen = [next(scan)]
    served[0].run("flotilla shard split 1 && flotilla shard split 2")
    assert sorted([*seen, *scan]) == keys
    assert client.dbsize() == 3001
    assert client.keys("*r") == ["other"]
    assert client.exists(client.randomkey())


def test_a_large_hash_is_scanned_in_pages(client: redis.Redis) -> None:
    fields = {f"f{i}": str(i) for i in range(5000)}
    client.hset("h", mapping=fields)
    assert len(client.hscan("h", count=50)[1]) == 50
    assert sorted(client.hscan_iter("h", count=50)) == sorted(fields.items())


def test_moved_follows_the_leader(make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
                                  tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=NO_BALANCER)
    ports = add_redis_ports(cluster)
    shell, wire = Shell(program, cluster.start().nodes[0], tmp_path), Wire(ports[0])
    assert wire("client", "redirect", "on") == OK
    assert wire("cluster", "keyslot", "{06S}") == b":0\r\n"
    for node, reply in (2, b"-MOVED 0 127.0.0.1:%d\r\n" % ports[1]), (1, b"$-1\r\n"):
        shell.run(f"flotilla shard transfer 1 {node}")
        wait_until(lambda: wire("get", "{06S}") == reply, "the node knows the leader")


def test_moved_leads_to_no_loop_while_the_leader_changes(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(flags=[*NO_BALANCER, "--redis.redirect"])
    ports = add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    wires = {port: Wire(port) for port in ports}

    def count_hops(port: int) -> int:
        hops = 0
        while hops < 16 and (reply := wires[port]("get", "{06S}")).startswith(b"-MOVED"):
            hops, port = hops + 1, int(reply.rpartition(b":")[2])
        return hops

    most = 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        transfers = pool.submit(lambda: [shell.run(f"flotilla shard transfer 1 {node}")
                                         for node in [2, 3, 1] * 3])
        while not transfers.done():
            most = max(most, *map(count_hops, wires))
        transfers.result()
    # Each hop reaches a later leader. redis-py gives up after 16 hops.
    assert 1 <= most <= 10


def test_a_command_beyond_the_limits_fails_alone(wire: Wire) -> None:
    replies = wire.pipeline([["incr", "k"], ["set", "k", "v" * (3 << 20)], ["set", "", 1],
                             ["set", "k", "v" * (9 << 20)], ["setrange", "k", 1 << 30, 1],
                             ["incr", "k"]])
    assert [reply[:2] for reply in replies] == [b":1", b"-E", b"-E", b"-E", b"-E", b":2"]


def test_large_replies_keep_their_order_for_a_late_reader(wire: Wire, served: Served) -> None:
    wire("set", "{t}big", "v" * 900_000)
    wire.socket.sendall((encode("get", "{t}big") + encode("incr", "{t}n")) * 40)
    other = Wire(served[1][0])
    wait_until(lambda: other("get", "{t}n") == b"$2\r\n40\r\n", "all have run")
    for count in range(1, 41):
        assert len(wire.read()) > 900_000
        assert wire.read() == b":%d\r\n" % count


def test_without_a_majority_even_readonly_ends(make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(flags=["--request.default-timeout=2s"])
    port = add_redis_ports(cluster)[0]
    cluster.start()
    wire = Wire(port)
    assert wire.pipeline([["set", "k", 1], ["readonly"]]) == [OK, OK]
    for node in cluster.nodes[1:]:
        node.kill()
    wait_until(lambda: wire("get", "k").startswith(b"-CLUSTERDOWN"), "its state is too old")
    assert wire("set", "k", 2).startswith(b"-CLUSTERDOWN")


@pytest.mark.parametrize("flags, counted", [((), 24 * HOUR), (("--expiry.max-outage=1m",), 60)])
def test_deadlines_ignore_the_wall_clock_and_survive_a_restart(
        make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path, flags: tuple[str, ...],
        counted: int) -> None:
    cluster, clock = make_cluster(1, flags), WallClock(tmp_path / "clock")
    (node,), (port,) = cluster.nodes, add_redis_ports(cluster)
    environment = os.environ | clock.variables
    wait_until(node.start(env=environment).is_ready, "it serves")
    wire = Wire(port)
    wire("set", "long", 1, "ex", counted + 940)
    for jump in 5 * HOUR, -5 * HOUR:
        sent = time.monotonic()
        wire("set", "short", 1, "px", 500)
        clock.set(jump)
        wait_until(lambda: wire("exists", "short") == b":0\r\n", "it expires")
        assert time.monotonic() - sent >= 0.5
    clock.set(0)
    wire("set", "{long}other", 0)  # the outage counts from the last entry of that shard
    node.kill()
    clock.set(24 * HOUR)
    wait_until(node.start(env=environment).is_ready, "it serves again")
    wire = Wire(port)
    wire("set", "other", 1)
    assert 880 < int(wire("ttl", "long")[1:]) <= 940, "the outage counts once, up to its limit"

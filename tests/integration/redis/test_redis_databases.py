"""Redis's numbered databases have separate keys and permissions."""

import pathlib
from collections.abc import Callable

import pytest

import web
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports, encode

MakeCluster = Callable[..., GrpcCluster]
OK = b"+OK\r\n"


def start_node(make_cluster: MakeCluster, folder: pathlib.Path) -> tuple[GrpcCluster, Wire]:
    cluster = make_cluster(1, ["--shards=2"], folder)
    (port,) = add_redis_ports(cluster)
    return cluster.start(), Wire(port)


def test_each_database_has_its_own_keys(wires: list[Wire]) -> None:
    wire = wires[0]
    for database in 0, 1, 15:
        assert wire("select", database) == OK
        assert wire("dbsize") == b":0\r\n" and wire("randomkey") == b"$-1\r\n"
        wire.transaction(["set", "a", database], ["incrby", "b", database])
        wire("eval", "redis.call('append', KEYS[1], redis.call('get', KEYS[2]))", 2, "a", "b")
        wire("rpush", f"list{database}", "x")
    for database in 0, 1, 15:
        assert wire.pipeline([["select", database], ["mget", "a", "b"], ["keys", "l*"]])[1:] == [
            encode(str(database) * 2, database), encode(f"list{database}")]
    assert wire("scan", 0, "type", "list").endswith(encode("list15"))
    assert b" db=15 " in wire("client", "info")
    assert wire("config", "get", "databases") == encode("databases", 16)
    wait_until(lambda: b"db15:keys=3," in wire("info", "keyspace"), "INFO counts the keys")
    assert wire.pipeline([["flushdb"], ["dbsize"], ["reset"], ["dbsize"]])[1::2] == [
        b":0\r\n", b":3\r\n"]
    assert wire.pipeline([["flushall"], ["select", 1], ["dbsize"]])[-1] == b":0\r\n"


@pytest.mark.parametrize("failing", [
    [["select", 16]], [["select", -1]], [["select", "x"]],
    [["multi"], ["del", "a"], ["select", 1], ["exec"]]])
def test_no_key_is_reached_after_a_failed_select(wires: list[Wire],
                                                 failing: list[list[object]]) -> None:
    wire = wires[0]
    assert wire.pipeline([["set", "a", "0"], *failing])[-1].startswith(b"-")
    for reply in wire.pipeline([["get", "a"], ["del", "a"], ["rename", "a", "b"], ["FLUSHDB"],
                                ["blpop", "b", 1], ["eval", "redis.call('del', 'a')", 0]]):
        assert b"the last SELECT has failed" in reply
    assert wire.pipeline([["select", 0], ["get", "a"]]) == [OK, b"$1\r\n0\r\n"]


def test_nothing_crosses_databases(wires: list[Wire]) -> None:
    wire = wires[0]
    wire.pipeline([["select", 1], ["set", "a", "1"]])
    script = "redis.call('select', ARGV[1]) return redis.call('set', 'b', '1')"
    assert wire("eval", script, 0, 0).startswith(b"-ERR")
    assert wire("copy", "a", "b", "db", 0).startswith(b"-ERR")
    assert wire("copy", "a", "b", "DB", 1) == b":1\r\n"
    assert wire("eval", script, 0, 1) == OK
    assert wire.pipeline([["watch", "a"], ["select", 0]]) == [OK, OK]
    assert b"another database" in wire.transaction(["set", "a", "0"])
    assert wire("dbsize") == b":0\r\n"


def test_watches_and_blocking_pops_stay_in_their_database(wires: list[Wire]) -> None:
    wire, other = wires[:2]
    wire("select", 1)
    for database, outcome in (0, b"*1\r\n+PONG\r\n"), (1, b"*-1\r\n"):
        wire("watch", "a")
        other.pipeline([["select", database], ["set", "a", "changed"]])
        assert wire.transaction(["ping"]) == outcome
    wire.socket.sendall(encode("blpop", "jobs", 0))
    other.pipeline([["select", 0], ["rpush", "jobs", 0], ["select", 1], ["rpush", "jobs", 1]])
    assert wire.read() == encode("jobs", 1)


def test_a_grant_counts_in_one_database(make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    cluster, ada = start_node(make_cluster, tmp_path)
    node = cluster.nodes[0]
    ada.pipeline([["select", 2], ["set", "secret", "2"], ["select", 1]])
    web.add_users(node)
    web.as_root(node, "role", "grant", "shop", "--read", "", "--write", "")
    assert ada("auth", "ada", web.ADA_PASSWORD) == OK
    for reply in ada.pipeline([["get", "a"], ["set", "a", "1"], ["keys", "*"], ["watch", "a"],
                               ["flushdb"], ["eval", "return redis.call('get', 'a')", 0]]):
        assert b"in database 1" in reply
    web.as_root(node, "role", "grant", "shop", "--database", 1, "--administer", "")
    assert "shop\tadminister\t\t1\n" in web.as_root(node, "role", "list")
    assert ada("script", "flush").startswith(b"-NOPERM")
    assert b"db2" not in ada("info", "keyspace")
    assert ada("set", "a", "1" * 2000) == OK
    hot_keys = web.tool(node, "shard", "hot-keys", "--json", FLOTILLA_USER="ada",
                        FLOTILLA_PASSWORD=web.ADA_PASSWORD)
    assert '"database":1' in hot_keys and "secret" not in hot_keys
    web.as_root(node, "user", "limit", "ada", "--stored", 1000)
    wait_until(lambda: ada("set", "b", "1").startswith(b"-QUOTA"), "the quota counts database 1")
    assert ada.pipeline([["flushall"], ["dbsize"]]) == [OK, b":0\r\n"]
    assert ada.pipeline([["auth", "root", web.ROOT_PASSWORD], ["select", 2], ["dbsize"]]) == [
        OK, OK, b":1\r\n"]


def test_a_restore_keeps_the_databases_apart(make_cluster: MakeCluster,
                                             tmp_path: pathlib.Path) -> None:
    old, wire = start_node(make_cluster, tmp_path / "old")
    for database in 0, 1, 15:
        wire.pipeline([["select", database], ["set", "a", database], ["hset", "b", database, "v"]])
    web.tool(old.nodes[0], "backup", "create", tmp_path / "backup")
    new, wire = start_node(make_cluster, tmp_path / "new")
    web.tool(new.nodes[0], "backup", "restore", tmp_path / "backup")
    for database in 0, 1, 15:
        assert wire.pipeline([["select", database], ["mget", "a"], ["hkeys", "b"]]) == [
            OK, encode(database), encode(database)]

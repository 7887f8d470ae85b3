"""MULTI, WATCH and commands of several keys across slots, beside other clients.

The keys a, b and c are in three shards. test_redis_replies.py compares the replies with Redis's.
"""

import concurrent.futures

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, encode, integers

ABORTED = b"*-1\r\n"


def test_a_transaction_has_a_thousand_commands(wires: list[Wire]) -> None:
    for keys in [f"k{i}" for i in range(1000)], [f"{{t}}{i}" for i in range(1000)]:
        assert wires[0].transaction(*(["incr", key] for key in keys)) == integers(*[1] * 1000)
        assert wires[1].transaction(*(["get", key] for key in keys)) == encode(*[1] * 1000)


def test_nodes_retry_conflicts_and_nobody_sees_half_a_transaction(wires: list[Wire]) -> None:
    def count(wire: Wire) -> list[bytes]:
        replies = []
        for _ in range(30):
            replies.append(wire.transaction(["incr", "a"], ["hincrby", "b", "f", 1], ["incr", "c"]))
            read = wire.transaction(["get", "c"], ["hget", "b", "f"], ["get", "a"])
            assert read == encode(*[read.split()[-1]] * 3)
        return replies

    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert set().union(*pool.map(count, wires)) == {integers(n, n, n) for n in range(1, 91)}


@pytest.mark.parametrize("queued", [["incr", "n"], ["eval", "redis.call('incr', 'n')", 1, "n"],
                                    ["get", "n"], ["ping"]])
@pytest.mark.parametrize("change", [
    ["set", "a", 1], ["del", "a"], ["expire", "a", 100], ["hset", "b", "f", 2], ["set", "c", 1],
    ["rename", "b", "x"], ["eval", "redis.call('hset', 'b', 'g', 1)", 1, "b"]])
def test_a_change_of_a_watched_key_in_another_shard_aborts(
        wires: list[Wire], change: list[object], queued: list[object]) -> None:
    wires[0].pipeline([["set", "a", 1], ["hset", "b", "f", 1], ["watch", "a", "b"], ["watch", "c"]])
    wires[1](*change)
    assert wires[0].transaction(queued) == ABORTED
    assert wires[0].transaction(["incr", "n"], ["incr", "m"]) == integers(1, 1)


def test_reads_and_writes_without_effect_abort_nothing(wires: list[Wire]) -> None:
    wires[0].pipeline([["set", "a", 1], ["watch", "a", "b"]])
    assert wires[1].transaction(["setnx", "a", 2], ["del", "b"], ["incr", "c"]) == integers(0, 0, 1)
    assert wires[1]("eval", "return redis.call('incrby', 'c', redis.call('get', 'a'))",
                    2, "a", "c") == b":2\r\n"
    assert wires[0].transaction(["incr", "b"], ["incr", "c"]) == integers(1, 3)


def test_a_ttl_from_a_transaction_follows_a_rename_and_ends(wires: list[Wire]) -> None:
    wires[0].transaction(["hset", "a", "f", 1], ["pexpire", "a", 300], ["rename", "a", "b"],
                         ["set", "c", 1, "ex", 1000])
    assert wires[0]("rename", "c", "a") == b"+OK\r\n"
    assert 900 < int(wires[1]("ttl", "a")[1:]) <= 1001
    wait_until(lambda: wires[1]("exists", "b") == b":0\r\n", "it expires")


def test_one_of_several_competing_commands_wins(wires: list[Wire]) -> None:
    def race(commands: list[list[object]]) -> int:
        for wire, words in zip(wires, commands):
            wire.socket.sendall(encode(*words))
        replies = [wire.read() for wire in wires]
        assert sorted(replies) == [b":0\r\n", b":0\r\n", b":1\r\n"]
        return replies.index(b":1\r\n")

    for _ in range(10):
        winner = race([["msetnx", "a", n, "b", n, "c", n] for n in range(3)])
        assert wires[0]("mget", "a", "b", "c") == encode(*[winner] * 3)
        winner = race([["renamenx", key, "x"] for key in "abc"])
        assert wires[0]("exists", "abc"[winner]) == b":0\r\n"
        assert wires[0]("del", "a", "b", "c", "x") == b":3\r\n"


def test_too_much_data_across_slots_gets_advice_after_the_released_text(wires: list[Wire]) -> None:
    reply = wires[0].transaction(*(["setrange", key, 900_000, "v"] for key in range(20)))
    assert reply.startswith(b"-EXECABORT Transaction discarded because it handles too much data. ")
    assert b"hash tag" in reply


@pytest.mark.parametrize("scan, add", [("hscan", "hset"), ("sscan", "sadd"), ("zscan", "zadd")])
def test_matching_a_long_pattern_counts_as_handling_data(wires: list[Wire], scan: str,
                                                         add: str) -> None:
    for member in (f"{number:01100}" for number in range(100)):
        words = {"hset": [member, 1], "sadd": [member], "zadd": [1, member]}[add]
        assert wires[0](add, scan, *words) == b":1\r\n"

    def scan_often(pattern: str) -> bytes:
        return wires[0].transaction(*[[scan, scan, 0, "match", pattern]] * 50)

    assert scan_often("*b").startswith(b"*50\r\n")
    assert b"handles too much data" in scan_often(f"*{'a' * 1000}b")


STRINGS = [f"{{a}}{i}" for i in range(11)]


def fill_beyond_the_reply_limit(wire: Wire) -> list[str]:
    for key in STRINGS:
        wire("set", key, "v" * 1_000_000)
        wire("hset", "a", key, "v" * 1_000_000)
        wire("rpush", "{a}list", "v" * 1_000_000)
    wire("set", "b", "v")
    return [*STRINGS, "a", "{a}list", "b"]


@pytest.mark.parametrize("commands", [
    [["hgetall", "a"], ["del", "a"]],
    [["hgetall", "a"], ["del", "b"]],
    [["lrange", "{a}list", 0, -1], ["del", "b"]],
    [["hgetall", "a"], ["eval", "return redis.call('del', KEYS[1])", 1, "a"]],
    [["eval", "return redis.call('hgetall', 'a')", 0], ["del", "a"]],
    [["eval", "return {redis.call('getdel', 'b'), redis.call('hgetall', 'a')}", 0]],
    [["mget", *STRINGS], ["del", *STRINGS]],
    [["getdel", key] for key in STRINGS]])
def test_a_transaction_whose_replies_do_not_fit_writes_nothing(
        wires: list[Wire], commands: list[list[object]]) -> None:
    keys = fill_beyond_the_reply_limit(wires[0])
    assert wires[1].transaction(*commands)[:10].startswith((b"-EXECABORT", b"-ERR"))
    assert wires[2]("exists", *keys) == b":%d\r\n" % len(keys)


def test_a_read_only_transaction_reports_the_reply_that_does_not_fit(wires: list[Wire]) -> None:
    fill_beyond_the_reply_limit(wires[0])
    for read in ["hlen", "a"], ["eval", "return 11", 0]:
        assert wires[1].transaction(read, ["hgetall", "a"]).startswith(b"*2\r\n:11\r\n-ERR")


def test_a_script_that_handles_a_size_error_may_write(wires: list[Wire]) -> None:
    fill_beyond_the_reply_limit(wires[0])
    script = "if redis.pcall('hgetall', 'a').err then return redis.call('del', 'b') end"
    assert wires[1]("eval", script, 0) == b":1\r\n"


def test_a_grpc_call_whose_replies_do_not_fit_writes_nothing(
        wires: list[Wire], redis_cluster: GrpcCluster) -> None:
    fill_beyond_the_reply_limit(wires[0])
    call = {"commands": [{"words": [name, b"a"]} for name in (b"hgetall", b"del")]}
    request = api.kv.PipelineRequest(operations=[{"id": 1, "redis_write": call}])
    result, = (result for response in redis_cluster.nodes[0].kv.Pipeline(iter([request]), 10)
               for result in response.results)
    assert result.HasField("error")
    assert wires[1]("hlen", "a") == b":11\r\n"


def test_a_transaction_beyond_the_size_limit_writes_nothing(wires: list[Wire]) -> None:
    reply = wires[0].transaction(*(["set", key, "v" * 900_000] for key in range(20)))
    assert reply.startswith((b"-ERR", b"-EXECABORT"))
    assert wires[1]("dbsize") == b":0\r\n"

"""Scripts and transactions as large as those of job queues, and the limits beyond."""

import re

import pytest

from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from resp import Wire, encode

JOBS = 10_000
IDS = [f"{number * 7919 % 10007:x}-job" for number in range(JOBS)]
OK = b"+OK\r\n"


def metric(node: Node, series: str) -> int:
    found = re.search(rf"^{re.escape(series)} (\S+)$", node.get_page("/metrics")[1], re.MULTILINE)
    return int(float(found.group(1)))


def enqueue(wire: Wire, tag: str = "") -> None:
    commands = [command for job in IDS for command in (
        ["hset", f"{tag}job:{job}", "data", "x" * 600, "state", "queued"],
        ["rpush", f"{tag}queue", job])]
    assert wire.transaction(*commands).startswith(b"*%d\r\n" % (2 * JOBS))


@pytest.mark.parametrize("tag", ["", "{q}"])
def test_one_transaction_enqueues_all_jobs_and_one_script_removes_them(wires, tag):
    enqueue(wires[0], tag)
    assert wires[1]("lrange", f"{tag}queue", 0, -1) == encode(*IDS)
    empty = """local count = 0
        while true do
          local id = redis.call('lpop', KEYS[1])
          if not id then return count end
          count = count + redis.call('del', ARGV[1] .. id)
          count = count + redis.call('del', ARGV[1] .. id .. ':dependents')
        end"""
    assert wires[1]("eval", empty, 1, f"{tag}queue", f"{tag}job:") == b":%d\r\n" % JOBS
    assert wires[2]("dbsize") == b":0\r\n"


@pytest.mark.parametrize("tag", ["", "{q}"])
def test_a_transaction_notices_a_change_of_any_of_its_many_watched_keys(wires, tag):
    keys = [f"{tag}job:{job}" for job in IDS]
    assert wires[0]("watch", *keys) == OK
    assert wires[0].transaction(["set", f"{tag}done", 1]) == b"*1\r\n" + OK
    assert wires[0]("watch", *keys) == OK
    assert wires[1]("set", keys[-1], "changed") == OK
    assert wires[0].transaction(["set", f"{tag}done", 2]) == b"*-1\r\n"
    assert wires[2]("get", f"{tag}done") == b"$1\r\n1\r\n"


def test_keys_that_are_fetched_in_vain_do_not_count_towards_a_limit(wires):
    for number in range(101, 119):
        assert wires[0]("set", f"p:{number}", "x" * 2_000_000) == OK
    script = """for i = 1, 100 do redis.call('get', 'p:' .. i) end
        local bytes = 0
        for _, key in ipairs(ARGV) do bytes = bytes + #redis.call('get', key) end
        return bytes"""
    for key in "abcdef":
        assert wires[0]("set", key, "x" * 2_000_000) == OK
    assert wires[0]("eval", script, 0, *"abcdef") == b":12000000\r\n"


LONG = "x" * (3 << 20)
HALF = "x" * (1 << 19)
REFUSALS = {
    "key": ("max-key-size", [["get", "k" * 5000]]),
    "value": ("max-value-size", [["set", "k", LONG]]),
    "growing value": ("max-value-size", [["setrange", "k", 1 << 22, "x"]]),
    "value in a transaction": ("max-value-size", [["multi"], ["setrange", "k", 1 << 22, "x"],
                                                  ["exec"]]),
    "command": ("max-command-size", [["rpush", "k", *[HALF] * 9]]),
    "transaction": ("transaction-size", [["multi"], *[["set", "k", HALF]] * 32, ["exec"]]),
    "written rows": ("transaction-size", [
        ["multi"], *(["setrange", key, 1_000_000, "x"] for key in range(18)), ["exec"]]),
    "keys": ("transaction-size", [["multi"], *(["incr", key] for key in range(131_073)), ["exec"]]),
    "watched keys": ("transaction-size", [["watch", *range(131_073)]]),
    "writes of a script": ("transaction-size", [
        ["eval", "for i = 1, 33 do redis.call('set', 'k', ARGV[1]) end", 0, HALF]]),
    "reply": ("reply-size", [["eval", "return string.rep('x', 11 * 2^20)", 0]]),
    "instructions": ("script", [["eval", "while true do end", 0]]),
}


@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_refusal_is_counted_and_logged_with_its_limit(redis_cluster, wires, refusal):
    limit, commands = REFUSALS[refusal]
    node = redis_cluster.nodes[0]
    series = f'flotilla_redis_limit_refusals_total{{limit="{limit}"}}'
    before = metric(node, series)
    assert b"-E" in b"".join(wires[0].pipeline(commands))
    assert metric(node, series) == before + 1
    assert wires[1]("dbsize") == b":0\r\n"
    wait_until(lambda: any(event["event"] == "redis_limit_exceeded" and event["limit"] == limit
                           for event in node.log_events()), "the refusal is logged")

"""A limit that Redis lacks must not make a transaction lose elements."""

import pytest

from resp import Wire


def test_a_size_error_discards_the_transaction(wires: list[Wire]) -> None:
    wire = wires[0]
    element = b"x" * 2**20
    for _ in range(11):
        wire("rpush", "{t}list", element)
    wire("sadd", "{t}set", element)
    transactions: list[list[list[object]]] = [
        [["lrange", "{t}list", 0, -1], ["ltrim", "{t}list", 11, -1]],
        [["lpop", "{t}list", 6], ["lpop", "{t}list", 5]],
        [["sunionstore", "{t}union", *["{t}set"] * 33], ["del", "{t}set"]]]
    # In one slot, across shards, and on copies.
    endings: list[list[object]] = [["ping"], ["mset", "a", 1, "b", 1], ["eval", "return 1", 0]]
    for commands in transactions:
        for ending in endings:
            assert wire.transaction(*commands, ending)[:1] == b"-"
            assert wire.pipeline([["llen", "{t}list"], ["exists", "{t}set", "a", "b"]]) == [
                b":11\r\n", b":1\r\n"]


@pytest.mark.parametrize("store", [
    "'hset', 'results', job, half .. half", "'set', half, job", "'append', 'log', half",
    "'xadd', 'events', '*', job, half, 'more', half"])
def test_a_script_that_cannot_store_its_result_keeps_the_job(wires: list[Wire], store: str) -> None:
    wires[0].pipeline([["rpush", "jobs", 1], ["set", "log", "x" * 1_200_000]])
    script = "local job, half = redis.call('lpop', 'jobs'), redis.call('get', 'log')"
    assert wires[0]("eval", f"{script} redis.call({store})", 0).startswith(b"-ERR")
    assert wires[0]("llen", "jobs") == b":1\r\n"


def test_no_hash_tag_is_advised_for_a_limit_that_applies_within_a_slot(wires: list[Wire]) -> None:
    wires[0].pipeline([["set", "a", "x" * 2**20], ["sadd", "b", "x" * 2**20]])
    reads: list[object] = ["mget", *"a" * 6]
    for reply in (wires[0].transaction(["copy", "a", "c"], reads, reads),
                  wires[0].transaction(["copy", "a", "c"], ["srandmember", "b", -11])):
        assert b"10 MiB" in reply and b"hash tag" not in reply

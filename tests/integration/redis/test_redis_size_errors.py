"""A limit that Redis lacks must not make a transaction lose elements."""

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

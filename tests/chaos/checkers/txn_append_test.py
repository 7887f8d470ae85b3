"""Each class of anomaly is found and named, and a serializable store is never blamed."""

import json
import random
import re

import pytest
from notation import history
from planted import Planted, assert_only_mended_is_valid

from chaos.checkers import txn_append
from chaos.history import Operation


def steps(text: str) -> str:
    """Expands <x+1 y:1,2> to a transaction that appends 1 to x, and reads y as 1 and 2."""
    def expand(match: re.Match[str]) -> str:
        found = re.findall(r"(\w)([+:])(\S*)", match[1])
        return json.dumps([["append", key, rest] if sign == "+"
                           else ["read", key, re.findall(r"\w+", rest)]
                           for key, sign, rest in found])

    return re.sub(r"<(.*?)>", expand, re.sub(r"txn (<.*?>) \| ok$", r"txn \1 | ok \1", text,
                                             flags=re.MULTILINE)).replace("txn ", "batch-lists - ")


def planted(reason: str, text: str, wrong: str, right: str) -> Planted:
    assert text.count(wrong) == 1
    return Planted(reason, steps(text), steps(text), steps(text.replace(wrong, right)))


PLANTED = [
    planted("G0:", """
        A txn <x+1 y+1> | info
        B txn <x+2 y+2> | info
        C txn <x:1,2 y:2,1> | ok""", "y:2,1", "y:1,2"),
    planted("G1a:", """
        A txn <x+1 y+1> | fail TXN_CONFLICT
        B read-list x | ok ["1"]""", "fail TXN_CONFLICT", "info"),
    planted("G1b:", """
        A txn <x+1 x+2> | info
        B read-list x | ok ["1"]""", '["1"]', '["1","2"]'),
    planted("G1c:", """
        A txn <x+1 y:> |
        B txn <y+1 x:1> | ok
        A | ok <x+1 y:1>""", "y:1", "y:"),
    planted("G-single:", """
        A txn <x+1 y+1> | info
        B snapshot-get - ["x","y"] | ok {"x":"1,","y":null}""", "null", '"1,"'),
    planted("G-single:", """
        A txn <x+1 y+1> | info
        B snapshot-scan - {"from":"a","to":"z"} | ok {"x":"1,"}""", '"to":"z"', '"to":"y"'),
    # Write skew, which snapshot isolation allows.
    planted("G2:", """
        A txn <x: y+1> |
        B txn <y: x+1> | ok
        A | ok <x: y+1>""", "ok <x: ", "ok <x:1 "),
    # A long fork: two readers see two plain writes in opposite orders.
    planted("G2:", """
        A append x 1 | info
        B append y 1 | info
        C txn <x:1 y:> | ok
        D txn <x: y:1> | ok""", "<x: y:1>", "<x:1 y:1>"),
    planted("G0-realtime:", """
        A txn <x+1 y+1> | ok
        B append x 2 | ok
        C read-list x | ok ["2","1"]""", '"2","1"', '"1","2"'),
    planted("G1c-realtime:", """
        A read-list x | ok ["1"]
        B txn <x+1 y+1> | ok""", '["1"]', "[]"),
    # A plain read misses an acknowledged transaction that has not finished in its shard.
    planted("G-single-realtime:", """
        A txn <x+1 y+1> | ok
        D append z 1 | ok
        B read-list y | ok []
        C read-list y | ok ["1"]""", "[]", '["1"]'),
    # Two plain reads in a row see half of a transaction.
    planted("G-single-realtime:", """
        A txn <x+1 y+1> | info
        B read-list x | ok ["1"]
        B read-list y | ok []
        C read-list y | ok ["1"]""", "[]", '["1"]'),
    planted("G2-realtime:", """
        A txn <x: y+1> |
        B append x 1 | ok
        C read-list y | ok []
        A | ok <x: y+1>""", "[]", '["1"]'),
    planted("lost:", """
        A txn <x+1 y+1> | ok
        B txn <x: y:> | ok""", "y+1> | ok", "y+1> | info"),
    planted("torn:", """
        A txn <x+1 y+1> | info
        B read-list x | ok ["1"]
        B read-list y | ok []""", "[]", '["1"]'),
    planted("repeated:", """
        A txn <x+1 y+1> | ok
        B read-list x | ok ["1","1"]""", '"1","1"', '"1"'),
    planted("invented:", """
        B read-list x | ok ["7"]""", '"7"', ""),
    planted("order:", """
        A append x 1 | info
        B append x 2 | info
        C read-list x | ok ["1"]
        C read-list x | ok ["2","1"]""", '"2","1"', '"1","2"'),
    planted("internal:", """
        A txn <x+1 x: y+1> | ok""", "x: ", "x:1 "),
    planted("internal:", """
        A txn <x:1 x+1> | ok""", "x:1", "x:"),
]


@pytest.mark.parametrize("case", PLANTED, ids=str)
def test_an_anomaly_is_found(case: Planted) -> None:
    assert_only_mended_is_valid(txn_append.check, case)


def test_a_cycle_is_explained_edge_by_edge() -> None:
    finding, = txn_append.check(history(steps("""
        A txn <x+1 y+1> | ok
        D append z 1 | ok
        B txn <y:> |
        C read-list y | ok ["1"]
        C append y 2 | info
        B | ok <y:>""")))
    assert finding.reason == (
        "G-single-realtime: each of 2 transactions must precede the next, in a cycle: "
        "T4 read y without '1', which T0 appended; T0 ended before T4 began")
    assert finding.events == (0, 1, 4, 9)


def serial_history(seed: int, length: int, stale_at: int = -1) -> list[Operation]:
    """Transactions take effect in turn, each at some moment of its call. The one at `stale_at`
    instead reads a list without an element that was acknowledged long before."""
    chance, lists, operations = random.Random(seed), {}, []
    for turn in range(length):
        outcome = chance.choices(("ok", "info", "fail"), (8, 1, 1))[0]
        applies = outcome == "ok" or outcome == "info" and chance.random() < 0.5
        told = []
        for step in range(chance.randint(1, 5)):
            key = f"{turn // 80}/{chance.randrange(6)}"
            elements = lists.setdefault(key, [])
            if chance.random() < 0.4:
                told.append(["read", key, list(elements)])
                continue
            told.append(["append", key, f"{turn}.{step}"])
            if applies:
                elements.append(told[-1][2])
        if turn == stale_at:
            outcome, told = "ok", [["read", "0/0", lists["0/0"][:1]]]
            for elements in lists.values():
                elements[:] = [each for each in elements if not each.startswith(f"{turn}.")]
        begin = (turn - chance.randrange(8)) * 2 * length + turn
        end = (turn + chance.randrange(8)) * 2 * length + length + turn
        operations.append(Operation(
            turn, "txn-append", "batch-lists", None, told, outcome, told, None, None, begin,
            None if outcome == "info" else end, begin, end))
    return sorted(operations, key=lambda operation: operation.invoked_as)


def test_a_serializable_store_is_valid() -> None:
    for seed in range(50):
        assert list(txn_append.check(serial_history(seed, 300))) == [], f"seed {seed}"


def test_one_stale_read_in_a_long_history_has_a_short_explanation() -> None:
    *_, finding = txn_append.check(serial_history(1, 3000, stale_at=2900))
    assert finding.reason.startswith("G-single-realtime: each of 2 transactions")

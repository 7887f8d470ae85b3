"""A lock or a record that outlives the load fails the run, and so do missing metrics."""

from chaos import demands, leftovers

CLEAN = 'flotilla_txn_locks{shard="1"} 0\nflotilla_txn_records{shard="1"} 0\n'


def test_only_gauges_above_zero_are_left() -> None:
    assert leftovers.count({"node1": CLEAN}) == {}
    left = leftovers.count({"node1": CLEAN, "node2": CLEAN + 'flotilla_txn_locks{shard="2"} 3\n'})
    assert left == {'node2 has flotilla_txn_locks{shard="2"}': 3}
    assert [finding.verdict for finding in demands.leftovers(left, 1)] == ["invalid"]


def test_silence_is_no_proof() -> None:
    assert leftovers.count({"node1": CLEAN, "node2": ""}) == {"node2 has no metrics": 1}
    assert leftovers.count({"node1": CLEAN.replace("records", "other")}) == {
        "no node has flotilla_txn_records": 1}

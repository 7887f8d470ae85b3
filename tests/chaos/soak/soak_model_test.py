"""The model agrees with a store that runs its commands, and notices one that does not."""

import pytest

from chaos.soak.model import Expected, Model, Rows, abridge, compare, hash_text

MODEL = Model(groups=3)


def replay(position: int, expired_before: int | None = None) -> Rows:
    rows: Rows = {}
    for at in range(position):
        for name, key, *words in MODEL.commands(at):
            if name == "SET":
                rows[abridge(key)] = abridge(words[0])
            elif name == "HSET":
                rows[abridge(key)] = abridge(hash_text(zip(words[::2], words[1::2])))
            elif name == "DEL" or expired_before is None or at < expired_before:
                rows.pop(abridge(key), None)
    return rows


def kinds(expected: Expected, *copies: Rows) -> list[str]:
    return [each.kind for each in compare(expected, {str(n): c for n, c in enumerate(copies)})]


@pytest.mark.parametrize("position", [0, 1, 3, 4, 29, 250])
def test_the_commands_lead_to_the_expected_rows(position: int) -> None:
    assert MODEL.at(position, position) == Expected(replay(position), {})


def test_trees_join_the_data_in_their_first_pass() -> None:
    model = Model(groups=3, trees_from=2)
    keys: set[str] = set()
    for position in range(60):
        assert model.at(position, position).rows.keys() == keys
        assert position >= 6 or model.commands(position) == MODEL.commands(position)
        for name, key, *_ in model.commands(position):
            (keys.discard if name in ("DEL", "PEXPIRE") else keys.add)(abridge(key))
    assert keys > replay(60).keys()


def test_a_missing_key_or_an_old_value_is_lost() -> None:
    old, rows = replay(9), replay(12)
    missing, stale, *_ = (key for key in rows if old.get(key, rows[key]) != rows[key])
    del rows[missing]
    rows[stale] = old[stale]
    assert kinds(MODEL.at(12, 12), rows, rows, rows) == ["lost", "lost"]


def test_a_deleted_key_on_all_replicas_is_revived() -> None:
    old, rows = replay(9), replay(12)
    key = min(old.keys() - rows.keys())
    rows[key] = old[key]
    assert kinds(MODEL.at(12, 12), rows, rows, rows) == ["revived"]


def test_a_key_that_is_wrong_on_one_replica_has_also_diverged() -> None:
    rows, expected = replay(12), MODEL.at(12, 12)
    assert kinds(expected, rows, rows, rows) == []
    assert kinds(expected, rows, rows, rows | {min(rows): "other"}) == ["lost", "diverged"]
    assert kinds(expected, rows, rows | {"register/1": "x"}, rows) == ["revived", "diverged"]


def test_a_key_may_outlive_its_ttl_only_until_that_is_known_to_have_ended() -> None:
    rows = replay(15, expired_before=9)
    assert kinds(MODEL.at(15, settled=9), rows, replay(15)) == []
    assert set(kinds(MODEL.at(15, settled=10), rows)) == {"revived"}


def test_an_export_or_a_backup_is_of_the_time_when_it_was_taken() -> None:
    rows = replay(10)
    for expect in (MODEL.of_snapshot, MODEL.of_backup):
        assert kinds(expect(rows, 9, 12, 9), rows) == []
        assert "lost" in kinds(expect(rows, 11, 12, 9), rows)
        assert "lost" in kinds(expect(rows, 6, 9, 6), rows)


def test_only_a_backup_may_have_a_write_without_an_earlier_one_of_another_slot() -> None:
    tag = MODEL.counter(2).rpartition("/")[2]
    rows = ({key: value for key, value in replay(9).items() if tag not in key}
            | {key: value for key, value in replay(12).items() if tag in key})
    assert kinds(MODEL.of_backup(rows, 9, 12, 9), rows) == []
    assert "lost" in kinds(MODEL.of_snapshot(rows, 9, 12, 9), rows)

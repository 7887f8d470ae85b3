"""A run that broke nothing, or left the cluster broken, is no pass."""

import json
import pathlib

from chaos import demands, told_by_nodes
from chaos.schedule import Episode

END = 60_000
GOOD = {"lost": 0, "repeated": 0}


def verdicts(episodes: list[Episode], steady: dict[str, int]) -> list[str]:
    return [finding.verdict for finding in demands.findings(episodes, steady, END)]


def test_what_was_observed_and_healed_is_no_finding() -> None:
    assert verdicts([Episode(["kill"], 10, 20, 30)], GOOD) == []


def test_a_run_without_a_fault_that_took_hold_is_void() -> None:
    assert verdicts([], GOOD) == ["void"]
    assert verdicts([Episode(["kill"], 10, 20, 30, observed=False)], GOOD) == ["void"]


def test_a_cluster_that_does_not_recover_has_broken_a_promise() -> None:
    assert verdicts([Episode(["kill"], 10, 20, 30, healed=False)], GOOD) == ["invalid"]


def test_steady_writes_count() -> None:
    assert verdicts([Episode(["kill"], 10, 20, 30)], {"lost": 1, "repeated": 2}) == ["invalid"] * 2


def test_the_periods_cover_the_run() -> None:
    episodes = [Episode(["kill"], 10, 20, 30), Episode(["pause"], 40, 50, 55)]
    for some in ([], episodes[:1], episodes):
        periods = demands.periods(some, END)
        assert (periods[0].begin, periods[-1].end) == (0, END)
        assert all(one.end == other.begin for one, other in zip(periods, periods[1:]))


def test_progress_is_due_once_a_fault_has_lasted_and_only_with_all_majorities() -> None:
    step = demands.PROGRESS_NS
    periods = demands.progress_periods([
        Episode(["link"], 0, 3 * step + 5, lasting=True), Episode(["kill"], 0, 3 * step),
        Episode(["disk"], 0, 3 * step, lasting=True, majorities=False)])
    assert [(each.begin, each.end) for each in periods] == [(step, 2 * step), (2 * step, 3 * step)]
    found = demands.steady_progress(periods, lambda begin, _: 6000 if begin == step else 900)
    assert [(each.verdict, each.begin) for each in found] == [("invalid", step)]


def test_elections_and_steps_are_found_in_logs(tmp_path: pathlib.Path) -> None:
    lines = [{"ts": f"2026-01-01T00:00:{second:02}.500Z", "event": event, "node": 2, **fields}
             for second, event, fields in (
                 (1, "role_changed", {"shard": 3, "role": "leader", "term": 4}),
                 (2, "role_changed", {"shard": 3, "role": "follower", "term": 5}),
                 (3, "step_begun", {"step": "split shard 3", "cause": "size"}),
                 (50, "role_changed", {"shard": 3, "role": "leader", "term": 6}))]
    text = "".join(json.dumps(line) + "\n" for line in lines)
    (tmp_path / "node2.jsonl").write_text(text + '{"ts":"2026-01-01T00:00:04.0')
    assert told_by_nodes.marks(tmp_path, "2026-01-01T00:00:00.000+00:00", 10_000_000_000) == {
        "elections": [{"time": 1_500_000_000, "node": 2, "shard": 3, "term": 4}],
        "shard_operations": [{"time": 3_500_000_000, "kind": "size", "text": "split shard 3"}]}

"""The harness itself: a fault that does nothing, or a caller that forgets, must not pass unseen."""

import itertools
import json
import pathlib
from unittest import mock

import pytest

from chaos import demands, history, judge
from chaos.callers import Caller, Callers
from chaos.calls import Call, Reply, tag_of
from chaos.compose_test import InTurn
from chaos.connectivity import all_have_majorities, has_majority
from chaos.faults import KINDS
from chaos.options import BadOption, Options
from chaos.workloads import WORKLOADS
from chaos.workloads.workload import Keys, Workload


class Book(Workload):
    """Writes one key, and reads it in the end."""

    name = "book"

    def next(self) -> Call:
        return self.call("write", "k", self.mark())

    def last(self) -> list[Call]:
        return [self.call("read", "k")]


class Moody:
    """A store that answers, refuses, is silent and fails in turn."""

    def __init__(self) -> None:
        self.calls = 0

    def perform(self, call: Call) -> Reply:
        self.calls += 1
        if self.calls % 4 == 0:
            raise RuntimeError("a defect")
        return Reply(("ok", "fail", "info")[self.calls % 4 - 1], value=call.value)

    def close(self) -> None:
        pass


@pytest.fixture(name="recorder")
def fixture_recorder(tmp_path: pathlib.Path) -> history.Recorder:
    return history.Recorder(tmp_path / "history.jsonl", {"seed": 1})


def test_a_process_ends_with_what_nobody_knows(
        tmp_path: pathlib.Path, recorder: history.Recorder) -> None:
    moody = Moody()
    with Callers([Caller(Book(1), moody)], recorder, per_second=5000) as callers:
        callers.begin()
        while moody.calls < 40:
            pass
        callers.end()
        callers.ask_last()
    recorder.close()
    operations = history.pair(history.read_events(tmp_path / "history.jsonl"))
    assert len(operations) == moody.calls
    unknown = {}
    for operation in operations:
        assert operation.process not in unknown, "it goes on after an info"
        if operation.type == "info":
            unknown[operation.process] = operation.error
    assert "RuntimeError: a defect" in unknown.values()
    assert operations[-1].f == "read" and operations[-1].happened


def test_a_caller_that_stays_disconnected_voids_the_run(recorder: history.Recorder) -> None:
    deaf = mock.Mock(**{"perform.return_value": Reply("fail", error="NOT_CONNECTED")})
    with Callers([Caller(Book(1), deaf)], recorder, per_second=5000) as callers:
        callers.begin()
        assert callers.left_unanswered(0.05) == 1
        deaf.perform.return_value = Reply("ok")
        assert callers.left_unanswered(30) == 0
    found = demands.findings([], {"lost": 0, "repeated": 0}, 1, unanswered=1)
    assert ("callers", "void") in [(finding.checker, finding.verdict) for finding in found]


def test_the_wait_for_traffic_ends_with_the_slowest_workload(recorder: history.Recorder) -> None:
    fast = mock.Mock(**{"perform.return_value": Reply("ok")})
    slow = mock.Mock(**{"perform.side_effect": itertools.cycle(
        [Reply("fail", error="CONFLICT")] * 9 + [Reply("ok")])})
    with Callers([Caller(Book(1), fast), Caller(Book(2), slow)], recorder, 5000) as callers:
        callers.begin()
        for _ in range(2):
            before = slow.perform.call_count
            callers.await_traffic(20, seconds_min=0, seconds_max=30)
            assert slow.perform.call_count - before >= 190


def test_events_are_in_order_and_say_all_that_the_format_asks_for(
        tmp_path: pathlib.Path, recorder: history.Recorder) -> None:
    call = Call("stale", "read", "k", read="stale")
    recorder.invoke(1, call)
    recorder.complete(1, call, Reply("ok", value="v", version=7, staleness_ms=3, node="node1"))
    recorder.note("kill-start", ["node1"], True)
    recorder.close()
    lines = (tmp_path / "history.jsonl").read_text().splitlines()
    header, invoke, completion, fault = map(json.loads, lines)
    assert header["format"] == history.FORMAT
    assert [event["index"] for event in (invoke, completion, fault)] == [0, 1, 2]
    assert invoke["time"] <= completion["time"] <= fault["time"]
    assert completion | {"version": 7, "staleness_ms": 3, "read": "stale"} == completion
    assert (fault["process"], fault["observed"]) == (history.NEMESIS, True)


@pytest.mark.parametrize("lines", [
    "", "nothing\n", '{"format":"another/1"}\n', '{"format":"flotilla-history/1"}\n{"index":0,\n'])
def test_what_is_no_history_is_refused(tmp_path: pathlib.Path, lines: str) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(lines)
    with pytest.raises(history.BadHistory):
        list(history.read_events(path))


def test_keys_are_replaced_after_so_many_calls() -> None:
    workload = Book(1)
    keys = Keys("k", at_once=3, calls=10)
    picked = [keys.pick(workload.random) for _ in range(300)]
    assert set(picked) <= set(keys.all)
    assert max(map(picked.count, keys.all)) <= 11
    assert len(keys.all) > 20


@pytest.mark.parametrize("kind", WORKLOADS.values())
def test_no_write_is_like_another_one(kind: type[Workload]) -> None:
    workload = kind(3)
    written = [(call.key, str(call.value)) for call in (workload.next() for _ in range(2000))
               if call.f in ("write", "add", "append", "cas")]
    assert len(set(written)) == len(written)


def test_a_majority_must_be_connected_all_with_all() -> None:
    everybody = {1, 2, 3, 4, 5}
    assert has_majority(everybody, lambda a, b: {a, b} <= {1, 2, 3})
    # Each hears its neighbours, and no three hear each other.
    assert not has_majority(everybody, lambda a, b: (a - b) % 5 in (1, 4))
    shard = {"replicas": [{"node_id": 1, "role": "leader"}, {"node_id": 2, "role": "voter"},
                          {"node_id": 3, "role": "voter"}, {"node_id": 4, "role": "learner"}]}
    assert all_have_majorities([shard], {2, 3}, lambda a, b: True)
    assert not all_have_majorities([shard], {3, 4, 5}, lambda a, b: True)


def test_the_hash_tag_is_what_stands_in_the_first_braces() -> None:
    assert [tag_of(key) for key in ("{a}/b", "x{a}{b}", "{}x", "{a", "a")] == [
        "a", "a", "{}x", "{a", "a"]


def test_percentiles_are_values_that_were_measured() -> None:
    assert judge.percentiles([5, 1, 3]) == {"n": 3, "p50": 3, "p99": 5, "max": 5}
    assert judge.percentiles([]) == {"n": 0, "p50": None, "p99": None, "max": None}


def test_the_worst_verdict_counts() -> None:
    assert judge.worst(["valid", "unknown", "void"]) == "unknown"
    assert judge.worst([]) == "void"


def test_options_name_what_there_is() -> None:
    options = Options.read({"FAULTS": "kill, pause", "WORKLOADS": "bank", "MINUTES": "0.5"})
    assert options.faults == (KINDS["kill"], KINDS["pause"])
    assert options.workloads == (WORKLOADS["bank"],)
    assert options.seconds == 30
    for wrong in ({"FAULTS": "kil"}, {"TARGET": "moon"}, {"MINUTES": "-1"}, {"RATE": "fast"},
                  {"NODES": "2"}, {"TARGET": "compose", "FLAGS": "--shards=1"}):
        with pytest.raises(BadOption):
            Options.read(wrong)


def test_every_container_is_broken_once_and_leaders_first() -> None:
    class Leaders:
        """The second node leads, whatever happens."""

        def leader(self) -> int:
            return 2

    in_turn = InTurn(lambda scene, node: node)
    assert [in_turn(Leaders()) for _ in range(3)] == [2, 1, 3]

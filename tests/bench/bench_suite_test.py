"""The benchmarks' own arithmetic, and each way of calling against real nodes."""

import collections
import json
import pathlib
from xml.etree import ElementTree

import pytest

from bench.suite import full, headline, picture
from bench.suite.case import Case, Report
from bench.suite.measure import measure


def round_where_flotilla_wins(times: float) -> headline.Round:
    ours = collections.defaultdict(lambda: 1 / times, per_s=100 * times)
    theirs = collections.defaultdict(lambda: 1.0, per_s=100)
    return {name: theirs if case.store == "etcd" else ours
            for name, case in headline.cases().items()}


def test_every_ratio_is_a_median_and_above_one_when_flotilla_is_better() -> None:
    line = json.loads(headline.last_line("etcd", [*map(round_where_flotilla_wins, (2, 50, 4))]))
    assert {value for name, value in line.items() if name.endswith("_ratio")} == {4}
    assert (line["rounds"], line["put256_per_s"]) == (3, 400)


def test_a_result_is_reused_only_if_whole_and_of_the_same_build(tmp_path: pathlib.Path) -> None:
    results = full.Results(tmp_path, "one")
    results.save("a", Case(), {"per_s": 1})
    assert results.find("a", Case())
    assert not results.find("a", Case(callers=1))
    assert not full.Results(tmp_path, "two").find("a", Case())
    (tmp_path / "a.json").write_text('{"per', encoding="ascii")
    assert not results.find("a", Case())


def test_a_cliff_shows_in_the_figure_and_the_picture() -> None:
    report: Report = {"seconds": [{"per_s": rate, "p99_ms": 0} for rate in (100, 25, 100)],
                      "events": [(1, "split")]}
    assert full.slowest_second(report) == 0.25
    line = ElementTree.fromstring(picture.over_time("<a>", report)).findall(".//{*}polyline")[0]
    assert [float(point.split(",")[1]) for point in line.attrib["points"].split()] == [0, 120, 0]


@pytest.mark.parametrize("store,workload", [("unary", "ycsb-f"), ("flotilla", "ycsb-e")])
def test_an_open_loop_keeps_its_rate(store: str, workload: str) -> None:
    report = measure(Case(store=store, workload=workload, filled=True, keys=100, rate=100,
                          warm_up=0, seconds=2))
    assert report["started"] == pytest.approx(200, rel=0.5)


def test_the_shards_of_a_node_share_their_syncs() -> None:
    assert 0 < measure(Case(warm_up=0, seconds=2))["syncs"] < 0.1

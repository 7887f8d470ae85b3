"""The arithmetic, picture and settings of `make bench-real`, and that it hides no failure."""

import binascii
import json
import os
import shutil
import signal
import types
from xml.etree import ElementTree

import pytest

from bench.suite import real, real_figures, rounds, targets
from bench.suite.case import Case, Report
from bench.suite.measure import measure_on


def at(*rates: float, p99_ms: float = 1) -> list[Report]:
    return [{"per_s": rate, "p99_ms": p99_ms, "server_cpu_us": 100, "case": {"keys": 5}}
            for rate in rates]


def test_a_ratio_is_the_median_of_the_rounds_and_above_one_when_flotilla_is_better() -> None:
    assert real_figures.figures({
        "put256": at(200, 900, 400), "put256 etcd": at(100, 100, 50), "unary256": at(50, 50, 50),
        "put5k": at(5000, p99_ms=2), "put5k etcd": at(5000, p99_ms=6),
    }) == {"put256_ratio": 8, "unary256_ratio": 0.5, "put5k_cores": 0.5, "put5k_p99_ratio": 3}


def test_a_share_counts_the_slow_runs_too() -> None:
    assert real_figures.figures({
        "no_ttl": at(100, 100, 100), "ttl_present": at(100, 10, 100), "put_ttl": at(50, 50, 50),
    }) == {"ttl_present_share": 0.7, "put_ttl_share": 0.5}


def test_the_last_line_has_the_long_runs_figures_and_null_for_what_was_left_out() -> None:
    rates = [400] * 10 + [200] * 199 + [20] + [100] * 30
    line = json.loads(real_figures.last_line("etcd 3", {"sustained": [{
        "seconds": at(*rates), "started": 2_000_000, "bytes_written": 15_000,
        "case": {"value_bytes": 984}}]}))
    assert line == dict.fromkeys(real_figures.LAST_LINE) | {
        "anchor": "etcd 3", "sustained_gb": 2, "sustained_last_share": 0.25,
        "sustained_slowest_second": 0.1, "write_amplification": 5}


def test_the_picture_has_the_weakest_load_and_a_line_at_one() -> None:
    runs = {"scan1": at(50), "scan1 etcd": at(100), "get_3m": at(400), "get_3m etcd": at(100)}
    svg = ElementTree.fromstring(real_figures.beside_etcd("etcd", "<a>", runs) or "")
    one = float(svg.findall(".//{*}path")[-1].attrib["d"][1:].split()[0])
    assert [float(bar.attrib["width"]) / one for bar in svg.findall("{*}g/{*}rect")] == [4, 0.5]


def test_the_keys_with_a_ttl_reach_every_shard_at_any_scale() -> None:
    case = real.Runner(rounds=1, scale=0.001).scaled(real.KEYS_WITH_TTL)
    keys = range(case.first_key, case.first_key + case.keys)
    assert len({binascii.crc_hqx(b"%016d" % key, 0) % 16384 // 1024 for key in keys}) == 16
    assert case.first_key >= real.LARGE.keys


@pytest.mark.parametrize("text", ["0", "-1", "2", "nan", "half"])
def test_a_bad_scale_is_refused(text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SCALE", text)
    with pytest.raises(RuntimeError, match="SCALE must be"):
        real.scale_setting()


def test_an_unknown_group_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ONLY", "ttl,tll")
    with pytest.raises(RuntimeError, match="not tll"):
        rounds.chosen(real.GROUPS)


def test_the_space_that_is_needed_depends_on_the_groups(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda _: types.SimpleNamespace(free=10e9))
    real.require_space(["scan1"], 1)
    real.require_space(["sustained"], 0.1)
    with pytest.raises(RuntimeError, match="10 GB free"):
        real.require_space(["scan1", "sustained"], 1)


def test_a_node_that_has_ended_fails_the_run() -> None:
    case = Case(keys=100).fill()
    with targets.fresh(case) as target:
        assert measure_on(target, case, 0)["operations"] == 100
        os.kill(target.pids[0], signal.SIGKILL)
        with pytest.raises(RuntimeError, match="a server has ended"):
            measure_on(target, case, 0)


def test_scale_out_compares_twelve_nodes_with_three_and_with_a_cluster_that_grew() -> None:
    runs = {"put on 3 nodes": at(10), "put on 12 nodes": at(40),
            "put on 3 + 9 nodes": [{"per_s": 30, "growth_failures": 2}],
            "get on 3 nodes": at(100), "get on 12 nodes": at(200)}
    assert real_figures.figures(runs) == {
        "scaleout_put": 4, "scaleout_get": 2, "grown_share": 0.75, "growth_failures": 2}
    svg = ElementTree.fromstring(real_figures.scale_out("a machine", runs) or "")
    assert len(svg.findall("{*}g/{*}rect")) == 3

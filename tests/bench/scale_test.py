"""The scale test notices what it is meant to notice."""

import json
import subprocess

import pytest

from bench.suite import scale
from bench.suite.rounds import conclude
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, plan

WITHIN = {"largest_shard_over_limit": 1.5, "lost": 0, "peak_rss_over_budget": 1, "restart_s": 9.99,
          "slowest_second": 0.5}


def test_the_tenths_of_a_fill_cover_every_second():
    assert scale.tenths([1, 3] * 5 + [8] * 10) == [2] * 5 + [8] * 5
    assert scale.tenths([4, 5]) == [4, 5]


def test_missing_changed_and_surplus_keys_count_as_lost(tmp_path):
    with LocalCluster(plan(tmp_path, 1), ["--log.segment-size=4MiB"]) as cluster:
        def load(*arguments):
            output = subprocess.check_output(
                [PROGRAMS / "load_generator", "--scale", *arguments, "--keys=101",
                 f"--endpoints={cluster.endpoints[0]}"], timeout=60)
            return json.loads(output.splitlines()[-1])

        load("fill")
        assert load("verify") == {"intact": 101, "lost": 0}
        assert load("read")["lost"] == 0
        assert load("verify", "--half-deleted")["lost"] == 50
        load("delete-half")
        assert load("verify", "--half-deleted") == {"intact": 51, "lost": 0}
        assert load("read")["lost"] == 50
        first, second = cluster.client.run("scan", "--keys-only", "--limit=2").split()
        cluster.client.run("del", first)
        cluster.client.run("put", second, "another value")
        cluster.client.run("put", "big/surplus", "x")
        assert load("verify", "--half-deleted") == {"intact": 49, "lost": 3}


def test_the_slowest_second_is_never_rounded_up():
    assert scale.slowest_second([1000, 499, 1000]) == 0.49
    assert scale.slowest_second([0, 0, 1000]) == 0


@pytest.mark.parametrize("name, value", [
    ("largest_shard_over_limit", 1.51), ("lost", 1), ("peak_rss_over_budget", 1.01),
    ("restart_s", 10.01), ("slowest_second", 0.49)])
def test_each_missed_bound_fails_the_run(name, value, capsys):
    assert conclude(WITHIN, scale.MINIMA, scale.MAXIMA) == 0
    assert conclude(WITHIN | {name: value}, scale.MINIMA, scale.MAXIMA) == 1
    *_, missed, last = capsys.readouterr().out.splitlines()
    assert missed.startswith(f"MISSED: {name}")
    assert json.loads(last)[name] == value


@pytest.mark.parametrize("text", ["0", "-1", "nan", "inf", "5GB"])
def test_a_bad_size_is_refused(text, monkeypatch):
    monkeypatch.setenv("SIZE_GB", text)
    with pytest.raises(RuntimeError, match="SIZE_GB must be"):
        scale.size_setting()

"""The arithmetic of the benchmark beside Redis, and what it makes of error replies."""

import json
import pathlib
import subprocess

import pytest

from bench.suite import beside_redis, redis_collections, redis_load, redis_scripts


def round_with(ours: float, theirs: float) -> beside_redis.Round:
    return {name + way: {"per_s": per_s, "server_cpu_us": 1200 / per_s}
            for name in (*beside_redis.CASES, *beside_redis.SCRIPTS)
            for way, per_s in (("", ours), (" redis", theirs), (" --cluster", 1))}


def test_the_last_line_has_the_medians_of_one_port_and_of_each_rounds_own_ratio() -> None:
    line = beside_redis.last_line([round_with(100, 50), round_with(200, 400), round_with(900, 300)])
    assert json.loads(line) == {"set_per_s": 200, "set_ratio": 2, "get_per_s": 200, "get_ratio": 2,
                                "set_p16_ratio": 2, "get_p16_ratio": 2, "cpu_us_per_set": 6,
                                "lock_ratio": 2, "limiter_ratio": 2}


@pytest.mark.parametrize("case, script, wrong, complaint", [
    ("lock", "ACQUIRE", "return 1", "could not acquire and release"),
    ("lock", "RELEASE", "return 1", "still exist"),
    ("limiter", "HIT", "redis.call('incr', KEYS[1]) return 1", "1 different counts"),
    ("limiter", "HIT", "return redis.call('incr', 'other')", "ended at $"),
    ("limiter", "HIT", "return {err = 'TRYAGAIN later'}", "TRYAGAIN")])
def test_a_script_that_skips_its_work_fails_the_run(
        tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, case: str, script: str, wrong: str,
        complaint: str) -> None:
    with redis_load.redis(tmp_path) as server:
        assert beside_redis.SCRIPTS[case](server, 0)["per_s"] > 0
        monkeypatch.setattr(redis_scripts, script, wrong)
        with pytest.raises(RuntimeError, match=complaint):
            beside_redis.SCRIPTS[case](server, 0)


def test_a_cost_ratio_compares_the_cpu_time_with_that_of_the_base_case() -> None:
    reports = {"pop_cost base": {"per_s": 9, "server_cpu_us": 20},
               "pop_cost": {"per_s": 9, "server_cpu_us": 30}}
    assert json.loads(beside_redis.last_line([reports])) == {"pop_cost_ratio": 1.5}


def test_an_element_that_stays_in_the_queue_fails_the_run(tmp_path: pathlib.Path) -> None:
    with redis_load.redis(tmp_path) as server:
        server.ask("lpush", "queue", "extra")
        with pytest.raises(RuntimeError, match="is 1 instead of 0"):
            redis_collections.queue(server, 0)


def test_an_error_reply_fails_the_run(tmp_path: pathlib.Path) -> None:
    with redis_load.redis(tmp_path) as server:
        assert redis_load.load(server, "set", 1, 256)["per_s"] > 0
        subprocess.run([*server.command("redis-cli"), "config", "set", "maxmemory", "1"],
                       check=True)
        with pytest.raises(RuntimeError, match="OOM"):
            redis_load.load(server, "set", 1, 256)


def test_an_error_that_redis_benchmark_forgives_fails_the_run() -> None:
    table = '"test","rps","p50_latency_ms","p99_latency_ms"\n"SET","9","1","2"\n'
    assert redis_load.report_of(subprocess.CompletedProcess([], 0, table))["per_s"] == 9
    with pytest.raises(RuntimeError, match="CLUSTERDOWN"):
        redis_load.report_of(
            subprocess.CompletedProcess([], 0, f"Error from server: CLUSTERDOWN\n{table}"))

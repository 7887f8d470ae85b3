"""The arithmetic of the benchmark beside Redis, and what it makes of error replies."""

import json
import pathlib
import subprocess

import pytest

from bench.suite import beside_redis, redis_load


def round_with(ours: float, theirs: float) -> beside_redis.Round:
    return {name + way: {"per_s": per_s, "server_cpu_us": 1200 / per_s}
            for name in beside_redis.CASES
            for way, per_s in (("", ours), (" redis", theirs), (" --cluster", 1))}


def test_the_last_line_has_the_medians_of_one_port_and_of_each_rounds_own_ratio() -> None:
    line = beside_redis.last_line([round_with(100, 50), round_with(200, 400), round_with(900, 300)])
    assert json.loads(line) == {"set_per_s": 200, "set_ratio": 2, "get_per_s": 200, "get_ratio": 2,
                                "set_p16_ratio": 2, "get_p16_ratio": 2, "cpu_us_per_set": 6}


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

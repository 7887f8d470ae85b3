"""The wall clock of running processes jumps by hours, or their machine is suspended."""

import functools
import os
import pathlib
import subprocess

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, retry
from chaos.clusters.hardware import HOUR, WallClock
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import STABLE_LEADERS


@pytest.fixture
def clocks(tmp_path):
    """A wall clock for each node number."""
    return functools.cache(lambda number: WallClock(tmp_path / f"clock{number}"))


def start(node, clocks):
    node.start(env=dict(os.environ, **clocks(node.number).variables))


def stamp(node):
    return node.log_events()[-1]["ts"]


def test_the_start_time_of_a_process_does_not_follow_its_clock(make_cluster, clocks):
    node = make_cluster(1).nodes[0]
    start(node, clocks)

    def start_time():
        lines = node.get_page("/metrics")[1].splitlines()
        return [line for line in lines if line.startswith("process_start_time_seconds ")]

    first = wait_until(start_time, "it serves its metrics")
    clocks(node.number).set(HOUR)
    assert start_time() == first


def test_wall_clocks_that_jump_by_hours_disturb_nothing(make_cluster, clocks):
    # Any change of a role fails the test, so there is nothing else that could cause one.
    cluster = make_cluster(flags=[*ONE_SHARD, *STABLE_LEADERS])
    for node in cluster.nodes:
        start(node, clocks)
    cluster.wait_until_ready()
    leader = cluster.leader()
    session = retry(lambda: leader.kv.OpenSession(api.kv.OpenSessionRequest(), timeout=5))

    def role_changes():
        return [line for node in cluster.nodes for line in node.log_events()
                if line["event"] == "role_changed"]

    def increment(node, number):
        header = api.kv.RequestHeader(session_token=session.session_token, sequence=number)
        request = api.kv.IncrementRequest(header=header, key=b"count", delta=1)
        return retry(lambda: node.kv.Increment(request, timeout=5)).value

    before = role_changes()
    number = 0
    for offset in (5 * HOUR, -3 * HOUR, 0):
        for jumping in cluster.nodes:
            clocks(jumping.number).set(offset)
            for node in cluster.nodes:
                number += 1
                assert increment(node, number) == number
    # Nobody timed out, nobody campaigned, no session expired: the first try of the last one again.
    assert increment(leader, number) == number
    assert cluster.leader() is leader
    assert role_changes() == before


def test_the_jump_reaches_the_process(make_cluster, clocks):
    """That the test above tests something: log lines carry the wall clock."""
    node = make_cluster(1).nodes[0]
    start(node, clocks)
    wait_until(node.is_ready, "it is ready")
    before = stamp(node)
    clocks(node.number).set(48 * HOUR)
    node.process.terminate()
    assert node.process.wait(timeout=30) == 0
    assert stamp(node)[:10] > before[:10]


def test_the_lag_of_a_stale_read_includes_a_suspension(make_cluster, tmp_path):
    source = pathlib.Path(__file__).parents[1] / "cli" / "suspended.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "suspended.so", source], check=True)
    cluster = make_cluster(flags=ONE_SHARD)
    node, *others = cluster.nodes
    node.wrapper = ["env", f"LD_PRELOAD={tmp_path}/suspended.so", f"SUSPENDED={tmp_path}/asleep"]
    cluster.start()
    hour_ms = HOUR * 1000
    get = api.kv.GetRequest(key=b"k", consistency=api.kv.READ_CONSISTENCY_STALE)
    wait_until(lambda: node.kv.Get(get, timeout=20).state.lag_ms < hour_ms, "the lag is known")

    # Its peers would confirm at once that the node has missed nothing.
    for other in others:
        other.kill()
    (tmp_path / "asleep").write_bytes(bytes(HOUR))
    assert hour_ms <= node.kv.Get(get, timeout=20).state.lag_ms < 2 * hour_ms

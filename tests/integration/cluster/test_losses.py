"""Processes that die as if the power were cut, and stores that are broken on purpose."""

import pathlib
from collections.abc import Callable
from typing import Any, Optional

import grpc
import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster, open_session, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from elections import connect
from process.test_start import USAGE, complaint_of, loopback_flags, run

FORGETFUL = "--test.lose-unsynced"
CONSENT = "--i-want-to-lose-data"
WRITES = 300


def put(node: Node, key: bytes, timeout: float = 5) -> None:
    node.kv.Put(api.kv.PutRequest(key=key, value=b"of " + key), timeout=timeout)


def get(node: Node, key: bytes) -> Optional[bytes]:
    reply = retry(lambda: node.kv.Get(api.kv.GetRequest(key=key), timeout=5))
    return reply.row.value if reply.HasField("row") else None


def key(i: int) -> bytes:
    return b"key%d" % i


def write_all(cluster: GrpcCluster, first: int, last: int) -> None:
    with connect(*cluster.nodes) as client:
        for i in range(first, last):
            client.put(key(i), b"of " + key(i))


def missing(cluster: GrpcCluster, last: int) -> list[int]:
    with connect(*cluster.nodes) as client:
        entries = client.get_many(map(key, range(last)))
    return [i for i, entry in enumerate(entries) if not entry or entry.value != b"of " + key(i)]


def kill_all(cluster: GrpcCluster) -> None:
    for node in cluster.running:
        node.process.kill()
    cluster.stop()


def test_a_node_that_loses_what_it_has_not_synced_loses_nothing_acknowledged(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    # Small enough that segments are recycled and tables flushed and compacted.
    cluster = make_cluster(3, [FORGETFUL, "--log.segment-size=64KiB",
                               "--log.flush-after=16KiB", "--engine.memtable=64KiB"]).start()
    for round_ in range(1, 5):
        write_all(cluster, WRITES * (round_ - 1), WRITES * round_)
        kill_all(cluster)
        cluster.start()
        assert not missing(cluster, WRITES * round_)
    assert cluster.nodes[0].has_logged("unsynced_is_lost")
    assert not cluster.nodes[0].has_logged("log_group_suspect")


def test_what_such_a_node_leaves_serves_without_it_and_is_cleaned_up(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(1, [FORGETFUL]).start()
    node = cluster.nodes[0]
    write_all(cluster, 0, 10)
    kill_all(cluster)
    assert (node.data / "UNSYNCED").exists()
    node.flags.remove(FORGETFUL)
    cluster.start()
    assert not missing(cluster, 10)
    assert not (node.data / "UNSYNCED").exists()


def test_without_syncs_a_power_cut_loses_acknowledged_writes(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(3, [FORGETFUL]).start()
    write_all(cluster, 0, 10)
    kill_all(cluster)
    for node in cluster.nodes:
        node.flags += ["--test.break=no-fsync", CONSENT]
    cluster.start()
    write_all(cluster, 10, 20)
    assert not missing(cluster, 20), "nothing is lost yet"
    kill_all(cluster)
    cluster.start()
    assert missing(cluster, 20) == list(range(10, 20))
    assert cluster.nodes[0].has_logged("broken_on_purpose")


def test_without_syncs_from_the_start_nothing_is_left(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(3, [FORGETFUL, "--test.break=no-fsync", CONSENT]).start()
    write_all(cluster, 0, 10)
    kill_all(cluster)
    cluster.start()
    assert missing(cluster, 10) == list(range(10))


def test_with_stale_reads_a_node_answers_alone(make_cluster: Callable[..., GrpcCluster]) -> None:
    cluster = make_cluster(3, ["--test.break=stale-reads", CONSENT]).start()
    lonely = cluster.nodes[0]
    retry(lambda: put(lonely, b"k"))
    wait_until(lambda: get(lonely, b"k"), "it has applied the write")
    for other in cluster.nodes[1:]:
        other.kill()
    wait_until(lambda: not lonely.is_ready(), "it knows that nobody leads")
    asked = api.kv.GetRequest(key=b"k", consistency=api.kv.READ_CONSISTENCY_LINEARIZABLE)
    assert lonely.kv.Get(asked, timeout=5).row.value == b"of k"


@pytest.mark.parametrize("flags, counted", [((), 1), (("--test.break=no-sessions", CONSENT), 3)])
def test_without_sessions_a_retry_takes_effect_again(
        make_cluster: Callable[..., GrpcCluster], flags: tuple[str, ...], counted: int) -> None:
    node = make_cluster(1, flags).start().nodes[0]
    token = open_session(node, b"n")
    request = api.kv.IncrementRequest(
        header=api.kv.RequestHeader(session_token=token, sequence=1), key=b"n", delta=1)
    answers: list[Any] = [node.kv.Increment(request, timeout=5) for _ in range(3)]
    assert answers[-1].value == counted


def test_a_quorum_of_one_acknowledges_what_another_leader_lacks(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    # With patient leaders, so that this one still leads when it is asked.
    cluster = make_cluster(
        3, [*ONE_SHARD, "--test.break=quorum-of-one", CONSENT, "--raft.election-ticks=40"]).start()

    def is_acknowledged_by_the_leader_alone() -> bool:
        leader = cluster.leader()
        others = [node for node in cluster.nodes if node is not leader]
        for other in others:
            other.kill()
        try:
            put(leader, b"k", timeout=1)
            acknowledged = True
        except grpc.RpcError:
            acknowledged = False
        leader.kill()
        for other in others:
            other.start()
        for other in others:
            wait_until(other.is_ready, "the others go on")
        assert get(others[0], b"k") is None
        leader.start()
        cluster.wait_until_ready()
        return acknowledged

    wait_until(is_acknowledged_by_the_leader_alone, "a leader still leads when it is asked")
    assert get(cluster.nodes[0], b"k") is None
    retry(lambda: put(cluster.nodes[0], b"after"))


def test_nothing_is_broken_without_consent(program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    flags = loopback_flags(tmp_path / "data")
    file = tmp_path / "node.yaml"
    file.write_text("test: {break: no-fsync}\n")
    for given, environment in ((["--test.break=stale-reads"], {}),
                               ([f"--config={file}"], {}),
                               ([], {"FLOTILLA_TEST_BREAK": "no-sessions"})):
        text = complaint_of(run(program, *flags, *given, env=environment), USAGE)
        assert CONSENT in text
        assert not (tmp_path / "data").exists()
    checked = run(program, *flags, CONSENT, "--print-config")
    assert "# test.break: " in checked.stdout, "alone it does nothing"

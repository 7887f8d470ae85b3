"""The C++ client library against real nodes that are killed under it."""

import os
import pathlib
import signal
import subprocess
import threading
import time
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.node import Node

TEST_SECONDS = 12


@pytest.fixture(scope="module")
def client_test(program):
    """The C++ program with the tests (client_test.cc)."""
    found = program.parents[1] / "tests/integration/client_integration_test"
    assert found.exists(), f"{found} is not built"
    return found


def run(client_test, cluster, test_filter):
    endpoints = ",".join(node.client for node in cluster.nodes)
    environment = {**os.environ, "FLOTILLA_ENDPOINTS": endpoints,
                   "FLOTILLA_TEST_SECONDS": str(TEST_SECONDS)}
    done = subprocess.run([client_test, f"--gtest_filter={test_filter}"], env=environment,
                          capture_output=True, text=True, timeout=240, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "[  PASSED  ]" in done.stdout and " 0 tests." not in done.stdout, done.stdout
    return done.stdout


def test_the_client_keeps_its_contract_on_a_real_cluster(client_test, shared_cluster):
    run(client_test, shared_cluster, "RealCluster/*:RealClusterContract.*")


def test_the_child_of_a_fork_leaves_its_parent_alone(
        client_test: pathlib.Path, shared_cluster: GrpcCluster,
        monkeypatch: pytest.MonkeyPatch) -> None:
    # A child cannot free the memory of its parent's threads.
    monkeypatch.setenv("LSAN_OPTIONS", "detect_leaks=0")
    run(client_test, shared_cluster, "ClientAfterFork.*")


def test_the_quickstart_of_the_manual_works(program, shared_node):
    said = subprocess.check_output([program.with_name("quickstart"), shared_node.client],
                                   text=True, timeout=60)
    assert "renamed" in said and "ship/1 = Grace" in said


def test_nothing_is_lost_or_repeated_while_leaders_are_killed(client_test, cluster):
    failures = []

    def kill_leaders():
        try:
            for _ in range(2):
                time.sleep(TEST_SECONDS / 4)
                victim = cluster.leader()
                victim.kill()
                time.sleep(1)
                victim.start()
        except Exception as failure:  # pylint: disable=broad-except
            failures.append(failure)

    killer = threading.Thread(target=kill_leaders)
    killer.start()
    try:
        print(run(client_test, cluster, "ClientUnderKills.*"))
    finally:
        killer.join()
    assert not failures


def run_while_a_node_fails(client_test: pathlib.Path, node: Node, failure: signal.Signals,
                           **environment: str) -> None:
    assert node.process is not None
    with subprocess.Popen([client_test, "--gtest_filter=ClientWhoseNodeFails.*"], text=True,
                          env={**os.environ, **environment},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as running:
        try:
            assert running.stdout is not None
            before = ""
            while (line := running.stdout.readline()) != "ready\n":
                assert line, before
                before += line
            node.process.send_signal(failure)
            said = running.communicate("\n", timeout=120)[0]
        finally:
            running.kill()
            node.kill()
    assert "[  PASSED  ] 1 test." in said, said


def test_a_watch_and_a_lock_move_away_from_a_stopped_node(
        client_test: pathlib.Path, make_cluster: Callable[..., GrpcCluster]) -> None:
    node = make_cluster().start().leader()
    run_while_a_node_fails(client_test, node, signal.SIGSTOP, FLOTILLA_ENDPOINTS=node.client)

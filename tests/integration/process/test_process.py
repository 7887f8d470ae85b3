"""A node among other programs: who reads its log, and what a terminal, a script or a service
manager sends to it."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, retry
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api

MakeCluster = Callable[..., GrpcCluster]


def put(node: Node, key: bytes = b"k") -> None:
    retry(lambda: node.kv.Put(api.kv.PutRequest(key=key, value=b"v"), timeout=5))


def metric(node: Node, name: str) -> str:
    found = re.search(rf"^{name} (\S+)$", node.get_page("/metrics")[1], re.MULTILINE)
    assert found is not None, name
    return found[1]


def state_of(process: subprocess.Popen) -> str:
    """As ps shows it: "T" is a process that was stopped."""
    stat = pathlib.Path(f"/proc/{process.pid}/stat").read_text()
    return stat.rsplit(")", 1)[1].split()[0]


@contextlib.contextmanager
def full_pipe() -> Iterator[tuple[int, int]]:
    """A pipe that takes nothing more until somebody reads it."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, b"\n" * 4096)
    os.set_blocking(writer, True)
    try:
        yield reader, writer
    finally:
        os.close(reader)
        os.close(writer)


def test_a_node_serves_and_stops_when_nobody_reads_its_log(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    with full_pipe() as (_, writer):
        cluster.nodes[0].start(stderr=writer)
        for node in cluster.nodes[1:]:
            node.start()
        cluster.wait_until_ready()
        # Elections and lost peers are what it talks about most.
        cluster.nodes[1].kill()
        for key in (b"a", b"b", b"c"):
            put(cluster.nodes[0], key)
        assert cluster.nodes[0].get_page("/livez")[0] == 200
        began = time.monotonic()
        assert cluster.nodes[0].terminate() == 0
        assert time.monotonic() - began < 12


def test_a_reader_that_comes_back_gets_every_line(make_cluster: MakeCluster) -> None:
    node = make_cluster(1).nodes[0]
    with full_pipe() as (reader, writer):
        node.start(stderr=writer)
        wait_until(node.is_ready, "it serves")
        assert node.process is not None
        node.process.send_signal(signal.SIGTERM)
        text = bytearray()
        while b'"event":"stopped"' not in text:
            text += os.read(reader, 4096)
        assert node.process.wait(timeout=30) == 0
    events = [json.loads(line)["event"] for line in text.decode().splitlines() if line]
    assert events[0] == "starting" and events[-1] == "stopped", events
    assert "log_lines_lost" not in events


@pytest.mark.parametrize("how", ["closed", "reader gone", "full disk"])
def test_a_node_without_a_log_serves(make_cluster: MakeCluster, how: str) -> None:
    node = make_cluster(1).nodes[0]
    if how == "closed":
        node.wrapper = ["sh", "-c", 'exec "$0" "$@" <&- >&- 2>&-']
        node.start()
        node.wrapper = []
    elif how == "reader gone":
        reader, writer = os.pipe()
        node.start(stderr=writer)
        os.close(reader)
        os.close(writer)
    else:
        with open("/dev/full", "wb") as full:
            node.start(stderr=full)
    wait_until(node.is_ready, "it serves")
    put(node)
    assert node.terminate() == 0
    assert node.start() and wait_until(node.is_ready, "nothing else went there")


@pytest.mark.parametrize("name", ["SIGHUP", "SIGUSR1", "SIGUSR2"])
def test_signals_that_ask_for_nothing_leave_a_node_running(
        make_cluster: MakeCluster, name: str) -> None:
    node = make_cluster(1).start().nodes[0]
    assert node.process is not None
    node.process.send_signal(signal.Signals[name])
    wait_until(lambda: node.has_logged("signal_ignored"), "it says so")
    put(node)
    assert node.terminate() == 0


def test_a_node_survives_its_terminal(make_cluster: MakeCluster) -> None:
    node = make_cluster(1).nodes[0]
    ours, terminal = os.openpty()
    # The first terminal that a session's leader opens becomes its /dev/tty.
    node.wrapper = ["sh", "-c", f'exec "$0" "$@" <>{os.ttyname(terminal)} </dev/tty']
    node.start(stdin=terminal, stdout=terminal, stderr=terminal)
    os.close(terminal)
    wait_until(node.is_ready, "it serves")
    os.close(ours)  # the window is closed: a hang-up, and errors for whoever writes to it
    for key in (b"a", b"b", b"c"):
        put(node, key)
    assert node.terminate() == 0


@pytest.fixture
def stopping(make_cluster: MakeCluster) -> Node:
    """A leader that was asked to stop, and takes seconds, because nobody takes over."""
    cluster = make_cluster(flags=["--stop-timeout=3s"]).start()
    leader, *followers = cluster.leader_first()
    assert leader.process is not None
    for node in followers:
        assert node.process is not None
        node.process.send_signal(signal.SIGSTOP)
    return leader


def test_a_stop_that_is_suspended_goes_on_afterwards(stopping: Node) -> None:
    assert stopping.process is not None
    stopping.process.send_signal(signal.SIGTERM)
    wait_until(lambda: stopping.has_logged("stopping"), "it stops")
    stopping.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: state_of(stopping.process) == "T", "it is suspended")
    stopping.process.send_signal(signal.SIGCONT)
    assert stopping.process.wait(timeout=30) == 0
    assert not stopping.has_logged("stop_forced")


def test_a_request_that_a_script_passes_on_is_one_request(stopping: Node) -> None:
    assert stopping.process is not None
    # From a stranger, as from a service manager, then from its parent.
    subprocess.run(["kill", "-TERM", str(stopping.process.pid)], check=True)
    wait_until(lambda: stopping.has_logged("stop_asked"), "it is asked")
    stopping.process.send_signal(signal.SIGTERM)
    assert stopping.process.wait(timeout=30) == 0
    assert not stopping.has_logged("stop_forced")


def test_the_start_time_never_changes(make_cluster: MakeCluster) -> None:
    node = make_cluster(1).start().nodes[0]
    assert node.process is not None
    first = metric(node, "process_start_time_seconds")
    folder = pathlib.Path(f"/proc/{node.process.pid}")
    ticks = int((folder / "stat").read_text().rsplit(")", 1)[1].split()[19])
    age = time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")
    assert abs(time.time() - age - float(first)) < 1
    assert metric(node, "process_start_time_seconds") == first


def may_get_huge_pages(pid: int) -> bool:
    return "THP_enabled:\t1" in pathlib.Path(f"/proc/{pid}/status").read_text()


def has_asked_for_huge_pages(pid: int) -> bool:
    return bool(re.search(r"(?m)^VmFlags:.* hg", pathlib.Path(f"/proc/{pid}/smaps").read_text()))


@pytest.mark.skipif(not may_get_huge_pages(os.getpid()), reason="huge pages are disabled")
def test_only_a_busy_node_with_a_large_budget_gets_huge_pages(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(2)
    large, small = cluster.nodes
    large.flags += ["--memory=1GiB"]
    small.flags += ["--memory=1023MiB"]
    cluster.start()
    assert large.process is not None and small.process is not None
    pid = large.process.pid
    wait_until(lambda: not may_get_huge_pages(pid), "an idle node suspends huge pages")

    def is_resumed_under_load() -> bool:
        for key in range(16):
            retry(lambda key=key: large.kv.Put(
                api.kv.PutRequest(key=b"%d" % key, value=bytes(1 << 20)), timeout=10))
        return may_get_huge_pages(pid)

    wait_until(is_resumed_under_load, "a busy node resumes huge pages", pause=0)
    assert has_asked_for_huge_pages(pid)
    assert not has_asked_for_huge_pages(small.process.pid)

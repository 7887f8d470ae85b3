"""A node's ports are its own, and its command line has each flag once."""

import json
import pathlib
import subprocess
import sys

import pytest

from chaos.clusters import addresses, node, processes
from chaos.clusters.python_api import SOURCE

# Each process takes a tenth of all ports, so a choice by chance alone would soon repeat one.
TAKE_PORTS = ("import sys; from chaos.clusters import addresses\n"
              "print(addresses.free_ports(1200), flush=True); sys.stdin.read()")


def test_living_processes_never_get_the_same_port() -> None:
    owners = [subprocess.Popen([sys.executable, "-B", "-c", TAKE_PORTS], cwd=SOURCE,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(3)]
    ports = [port for owner in owners for port in json.loads(owner.stdout.readline())]
    ports += addresses.free_ports(100)
    for owner in owners:
        owner.communicate()
    assert len(set(ports)) == len(ports)


def test_a_later_flag_replaces_an_earlier_one(tmp_path: pathlib.Path) -> None:
    one, = node.plan(tmp_path, 1)
    one.flags = ["--shards=1", "--node-id=7", "--shards=2", "--replicas", "3", "--spare", "3"]
    assert [word for word in one.command if word.startswith(("--node-id", "--shards"))] == [
        "--node-id=7", "--shards=2"]
    assert one.command[-4:] == one.flags[-4:]


def test_a_node_that_ends_fails_the_wait_at_once(tmp_path: pathlib.Path) -> None:
    one, = node.plan(tmp_path, 1)
    one.wrapper = ["sh", "-c", "echo no luck; exit 5"]
    with pytest.raises(RuntimeError, match="node 1 ended with 5:\nno luck"):
        node.wait_until_ready([one.start()])


def test_a_line_that_is_still_being_written_is_no_event(tmp_path: pathlib.Path) -> None:
    (tmp_path / "log").write_text('{"event":"a"}\nnot JSON\n{"event":"b","fields":{}')
    assert node.events_in(tmp_path / "log") == [{"event": "a"}]


def test_a_line_that_a_kill_cut_short_hides_no_later_event(tmp_path: pathlib.Path) -> None:
    log = tmp_path / "log"
    for cut in (b'{"event":"b","fields":{}', b'{"event":"\xc3'):
        log.write_bytes(b'{"event":"a"}\n' + cut)
        assert processes.start(["echo", '{"event":"c"}'], log).wait() == 0
        assert node.events_in(log) == [{"event": "a"}, {"event": "c"}]


def test_the_demos_need_only_the_standard_library(tmp_path: pathlib.Path) -> None:
    imports = "from chaos.demos import demo, lasting_cluster, reshard_demo"
    python = processes.start([sys.executable, "-B", "-S", "-c", imports], tmp_path / "log",
                             cwd=SOURCE)
    assert python.wait() == 0, processes.tail(tmp_path / "log")

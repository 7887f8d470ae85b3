"""The programs of client/examples, on a default cluster."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

import pytest

from chaos.clusters import processes
from chaos.clusters.local_cluster import LocalCluster
from chaos.clusters.node import PROGRAMS, plan


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with LocalCluster(plan(tmp_path_factory.mktemp("examples"))) as nodes:
        yield nodes


def run(cluster, program, *arguments, text=""):
    return subprocess.run([PROGRAMS / program, *arguments], input=text, text=True, timeout=60,
                          env={**os.environ, "FLOTILLA_ENDPOINTS": ",".join(cluster.endpoints)},
                          capture_output=True, check=False)


@contextlib.contextmanager
def running(cluster: LocalCluster, log: pathlib.Path, program: str,
            *arguments: object) -> Iterator[None]:
    """Ends the program with SIGKILL."""
    environment = {**os.environ, "FLOTILLA_ENDPOINTS": ",".join(cluster.endpoints)}
    with processes.start([PROGRAMS / program, *arguments], log, env=environment) as process:
        try:
            yield
            assert process.poll() is None, log.read_text()
        finally:
            process.kill()


def test_a_check_renews_a_session_which_then_expires(cluster):
    token = run(cluster, "session_store", "login", "ada").stdout.strip()
    assert re.fullmatch("[0-9a-f]{32}", token)
    assert run(cluster, "session_store", "check", token, "1").stdout == "ada\n"
    processes.wait_until(lambda: not cluster.client.rows("session/"), "the session expires")
    refused = run(cluster, "session_store", "check", token)
    assert (refused.returncode, refused.stderr) == (1, "error: no such session\n")


def test_a_bulk_load_stores_every_line(cluster):
    rows = {f"load/{number}": f"a\tvalue of {number}" for number in range(1000)}
    done = run(cluster, "bulk_load", text="\n".join(map("\t".join, rows.items())))
    assert (done.returncode, done.stdout) == (0, "1000 keys stored\n")
    assert cluster.client.rows("load/") == rows


@pytest.mark.parametrize("bad_line", ["no tab", "\tan empty key"])
def test_a_bulk_load_names_the_line_that_failed(cluster, bad_line):
    done = run(cluster, "bulk_load", text=f"a\t1\nb\t2\n{bad_line}\nc\t3\n")
    assert (done.returncode, done.stdout) == (1, "2 keys stored\n")
    assert done.stderr.startswith("error: line 3: INVALID_ARGUMENT")


def test_the_bank_notices_money_from_nowhere(cluster):
    cluster.client.run("put", "account/0", "101")
    done = run(cluster, "bank")
    cluster.client.run("del", "--prefix", "account/")
    assert done.returncode == 1 and "the total is 1001" in done.stderr


def test_a_reload_never_shows_half_a_change(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    log = tmp_path / "log"
    with running(cluster, log, "config_reload", "{shop}/"):
        processes.wait_until(lambda: log.read_text() == "settings:\n", "the mirror opens")
        for number in range(10):
            puts = [{"put": "{shop}/" + name, "value": str(number)} for name in "ab"]
            cluster.client.run("txn", json.dumps({"then": puts}))
        processes.wait_until(lambda: "a=9 b=9" in log.read_text(), "the last change shows")
    shown = re.findall(r"settings: a=(\d)(?: b=(\d))?", log.read_text())
    assert shown == sorted(shown) and all(a == b for a, b in shown)


def test_a_killed_feed_has_every_change_once(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    feed, log = tmp_path / "feed", tmp_path / "log"
    command = ("change_feed", "feed/", feed)
    with running(cluster, log, *command):
        processes.wait_until(lambda: log.read_text() == "started\n", "the feed starts")
        assert "temporarily unavailable" in run(cluster, *command).stderr
    expected = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for turn in range(5):
            rows = [f"feed/{number}\t{turn}" for number in range(1000)]
            expected += [f"PUT\t{row}" for row in rows]
            load = pool.submit(run, cluster, "bulk_load", text="\n".join(rows))
            with running(cluster, log, *command):
                processes.wait_until(lambda: f"\t{turn}\n" in feed.read_text(), "the feed grows",
                                     pause=0.001)
            assert load.result().returncode == 0
            # A kill rarely hits the moment between the lines and the position.
            with feed.open("a") as torn:
                torn.write("PUT\tfeed/0\tunfinished\nPUT\tfe")
    expected += [f"DELETE\tfeed/{number}" for number in range(1000)]
    cluster.client.run("del", "--prefix", "feed/")
    with running(cluster, log, *command):
        processes.wait_until(lambda: feed.read_text().count("DELETE") >= 1000, "the feed ends")

    def by_key(lines: list[str]) -> list[str]:
        return sorted(lines, key=lambda line: line.split("\t")[1])

    assert by_key(feed.read_text().splitlines()) == by_key(expected)


def test_a_feed_keeps_a_file_that_is_not_its_own(cluster: LocalCluster,
                                                 tmp_path: pathlib.Path) -> None:
    (tmp_path / "notes").write_text("mine")
    done = run(cluster, "change_feed", "feed/", tmp_path / "notes")
    assert done.returncode == 1 and "does not match" in done.stderr
    assert (tmp_path / "notes").read_text() == "mine"


def test_two_banks_keep_the_total_while_a_node_is_killed(cluster):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        banks = [pool.submit(run, cluster, "bank", "2") for _ in range(2)]
        processes.wait_until(lambda: set(cluster.client.rows("account/").values()) - {"100"},
                             "money moves")
        cluster.kill(1)
    cluster.start(1)
    for bank in banks:
        done = bank.result()
        assert re.fullmatch(r"[1-9]\d* transfers; the total is still 1000\n", done.stdout), done
    assert sum(map(int, cluster.client.rows("account/").values())) == 1000

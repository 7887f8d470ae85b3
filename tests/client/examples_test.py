"""The programs of client/examples, on a default cluster."""

import concurrent.futures
import os
import re
import subprocess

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
    cluster.client.run("put", "{bank}/0", "101")
    done = run(cluster, "bank")
    cluster.client.run("del", "--prefix", "{bank}/")
    assert done.returncode == 1 and "the total is 1001" in done.stderr


def test_two_banks_keep_the_total_while_a_node_is_killed(cluster):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        banks = [pool.submit(run, cluster, "bank", "2") for _ in range(2)]
        processes.wait_until(lambda: set(cluster.client.rows("{bank}/").values()) - {"100"},
                             "money moves")
        cluster.kill(1)
    cluster.start(1)
    for bank in banks:
        done = bank.result()
        assert re.fullmatch(r"[1-9]\d* transfers; the total is still 1000\n", done.stdout), done
    assert sum(map(int, cluster.client.rows("{bank}/").values())) == 1000

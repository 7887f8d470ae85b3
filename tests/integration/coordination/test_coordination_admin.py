"""What administrators see of leases, locks and watches, and how users share their limits."""

import json
import pathlib
import shlex
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import web
from chaos.clusters.grpc_cluster import NO_BALANCER, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from elections import STABLE_LEADERS
from plain_calls import Caller, login, prefix, refusal
from shell import Shell

AS_ADA = f"FLOTILLA_USER=ada FLOTILLA_PASSWORD={shlex.quote(web.ADA_PASSWORD)} flotilla"


@pytest.fixture(scope="module")
def nodes(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    cluster = GrpcCluster(program, tmp_path_factory.mktemp("admin"), 3,
                          ["--shards=3", "--watch.max-count=4", "--http.keys", *STABLE_LEADERS])
    try:
        web.add_users(cluster.start().nodes[0])
        yield cluster.nodes
    finally:
        cluster.stop()


@pytest.fixture
def root(program: pathlib.Path, nodes: list[Node], tmp_path: pathlib.Path) -> Shell:
    shell = Shell(program, nodes[0], tmp_path)
    shell.environment.update(FLOTILLA_USER="root", FLOTILLA_PASSWORD=web.ROOT_PASSWORD)
    return shell


def ada_at(node: Node) -> Caller:
    return Caller(node, login("ada", web.ADA_PASSWORD))


def listed(shell: Shell, command: str) -> list[dict[str, Any]]:
    return list(map(json.loads, shell.run(f"flotilla {command} --json").stdout.splitlines()))


def page_of(node: Node, path: str = "/v1/coordination") -> Any:
    return web.call(node, "GET", path, headers=web.basic("root", web.ROOT_PASSWORD)).json


def test_an_administrator_sees_who_holds_a_lock_and_passes_it_on(
        nodes: list[Node], root: Shell) -> None:
    ada, key = ada_at(nodes[1]), b"shop/{l}"
    holder, waiter = ada.grant(key), ada.grant(key)
    token = ada.lock(holder, key)
    ada.attach(holder, key + b"/not-a-lock")
    waiting = ada.queue_for(key, [waiter])
    held, queued = listed(root, "locks")
    assert (held["key"], held["state"], held["user"], held["token"]) == (
        key.decode(), "held", "ada", token)
    assert queued["state"] == "waiting" and waiter.hex().endswith(queued["lease"])
    assert f"token {token}, user ada" in root.run("flotilla lock shop/{l} --no-wait", 3).stderr
    (lock,) = page_of(nodes[2])["locks"]["items"]
    assert (lock["holder"]["token"], lock["waiters"][0]["lease"]) == (str(token), queued["lease"])
    assert page_of(nodes[2], "/v1/cluster")["coordination"] == {
        "leases": 2, "lock_waiters": 1, "watches": 0, "missing_nodes": []}
    assert listed(root, "locks --limit 1") == [held]
    assert root.run("flotilla locks --limit 2").stderr == ""

    root.run(f"{AS_ADA} lease revoke {held['lease']}", 3)
    assert root.run(f"flotilla lease revoke {held['lease']}").stdout == "2\n"
    assert next(waiting).lock.acquired
    assert root.run(f"flotilla lease revoke {waiter.hex()}").stdout == "1\n"
    line = f"RevokeLeases lease: {held['lease']}"
    wait_until(lambda: any(line in (node.data / "audit.jsonl").read_text() for node in nodes),
               "the revocation is audited")


def test_all_leases_of_a_user_are_listed_and_revoked_in_pages(
        nodes: list[Node], root: Shell) -> None:
    web.as_root(nodes[0], "user", "add", "eve", "--role", "shop", stdin=web.ADA_PASSWORD)
    keys = [b"shop/k"] * 1001 + [b"shop/%d" % number for number in range(20)]
    granted = Caller(nodes[0], login("eve", web.ADA_PASSWORD)).pipeline(
        {"grant_lease": {"key": key, "ttl_ms": 600_000}} for key in keys)
    ids = sorted(result.grant_lease.lease_id.hex()[-38:] for result in granted)
    other = ada_at(nodes[0]).grant(b"shop/k")
    root.run("flotilla user remove eve")
    assert sorted(row["lease"] for row in listed(root, "lease list --owner eve")) == ids
    cut = root.run("flotilla lease list --limit 7")
    assert len(cut.stdout.splitlines()) == 7 and "the first 7 rows" in cut.stderr
    shown = page_of(nodes[1])["leases"]
    assert (len(shown["items"]), shown["has_more"], shown["failures"]) == (200, True, [])
    assert listed(root, "lease revoke-all eve") == [{"revoked": len(keys), "deleted": 0}]
    assert ada_at(nodes[0]).revoke(other).found


def test_the_watches_of_one_user_leave_room_and_all_are_listed(
        nodes: list[Node], root: Shell) -> None:
    feeds = [ada_at(nodes[1]).watch(**prefix(b"shop/")) for _ in range(4)]
    assert refusal(lambda: ada_at(nodes[1]).watch(key=b"shop/k"))[1] == "QUOTA_EXCEEDED"
    feeds += [Caller(node, login("root", web.ROOT_PASSWORD)).watch(key=b"k") for node in nodes[1:]]
    assert [(row["node"], row["user"], row["from"]) for row in listed(root, "watches")] == [
        *[(2, "ada", "shop/")] * 4, (2, "root", "k"), (3, "root", "k")]
    assert [row["node"] for row in page_of(nodes[0])["watches"]["items"]] == [2] * 5 + [3]
    assert "the first 5 rows" in root.run("flotilla watches --limit 5").stderr
    on_terminal = root.run("script -qec 'flotilla watches' /dev/null").stdout
    assert "prefix shop/" in on_terminal and "key k" in on_terminal
    for feed in feeds:
        feed.cancel()


def test_other_users_may_neither_list_nor_revoke(root: Shell) -> None:
    for command in ("lease list", "lease revoke-all root", "locks", "watches"):
        assert "may not administer" in root.run(f"{AS_ADA} {command}", 5).stderr
    for headers, status in ((None, 401), (web.basic("ada", web.ADA_PASSWORD), 403)):
        assert web.call(root.node, "GET", "/v1/coordination", headers=headers).status == status


def test_a_lock_on_an_ordinary_key_fails_without_waiting(root: Shell) -> None:
    assert "NOT_A_LOCK" in root.run("flotilla put doc text && flotilla lock doc", 3).stderr


def test_waiting_for_a_lock_is_no_latency(nodes: list[Node]) -> None:
    node, key = nodes[2], b"shop/busy"
    ada = ada_at(node)
    holder, waiter = ada.grant(key), ada.grant(key)

    def seconds() -> list[float]:
        page = web.call(node, "GET", "/metrics", headers=web.basic("ada", web.ADA_PASSWORD))
        samples = dict(line.rsplit(" ", 1) for line in page.body.decode().splitlines())
        return [float(samples[f"flotilla_{name}"])
                for name in ('request_seconds_sum{op="lock"}', "lock_wait_seconds_sum")]

    before, began = seconds(), time.monotonic()
    assert ada.lock(holder, key) and not ada.lock(waiter, key, wait_ms=500)
    took = time.monotonic() - began
    latency, queued = (now - then for now, then in zip(seconds(), before))
    assert latency > 0 and queued > 0 and 0.499 < latency + queued < took + 0.001
    ada.revoke(holder)


def test_an_unavailable_shard_does_not_hide_the_leases_of_later_ones(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--shards=2", "--http.keys", *NO_BALANCER]).start()
    shell = Shell(program, cluster.nodes[0], tmp_path)
    shell.run("flotilla cluster status --wait 60s && flotilla shard transfer 2 1")
    shell.run("flotilla shard remove-replica 1 1")
    lease = shell.run("flotilla lease grant a --ttl 10m").stdout.strip()
    cluster.nodes[2].kill()
    (line,) = shell.run("flotilla lease list --json --timeout 3s", code=4).stdout.splitlines()
    assert lease.endswith(json.loads(line)["lease"])
    assert "watches of node 3" in shell.run("flotilla watches", code=4).stderr
    page = web.call(cluster.nodes[0], "GET", "/v1/coordination").json
    assert len(page["leases"]["items"]) == 1 and page["leases"]["failures"]
    assert page["watches"]["failures"][0].startswith("node 3 did not answer")
    wait_until(lambda: "warning: some shards have no leader" in
               shell.run("flotilla locks --timeout 500ms", code=4).stderr, "it explains the wait")

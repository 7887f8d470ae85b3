"""Which keys `flotilla shard hot-keys` and /v1/hot-keys name, and to whom."""

import contextlib
import json
import pathlib
import shlex
import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import web
from chaos.clusters.grpc_cluster import NO_BALANCER, ONE_SHARD, GrpcCluster, retry
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api
from resp import Wire, add_redis_ports
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]
ODD_KEY = b"\xff\0\x1b[2J\n<script>".ljust(4096, b"x")


@contextlib.contextmanager
def repeating(step: Callable[[], object]) -> Iterator[None]:
    """Keeps the keys hot however slow the machine is. The step has run once on entry."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(0.1):
            step()

    step()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


def by_key(output: str) -> dict[bytes, Any]:
    return {web.bytes_of(row["key"]): row for row in map(json.loads, output.splitlines())}


def hot_keys(shell: Shell, arguments: object = "") -> dict[bytes, Any]:
    return by_key(shell.run(f"flotilla shard hot-keys {arguments} --json").stdout)


def test_every_port_and_node_counts(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(3, ["--shards=3", "--http.keys", *NO_BALANCER])
    ports = add_redis_ports(cluster)
    first, second, _ = cluster.start().nodes
    web.healthy_view(first)
    redis, shell = Wire(ports[2]), Shell(program, first, tmp_path)
    txn = api.kv.TxnRequest(conditions=[{"key": b"if", "version": 0}],
                            then=[{"put": {"key": b"then"}}])

    def step() -> None:
        for node in cluster.nodes * 2:
            web.call(node, "GET", "/v1/keys/everywhere")
        redis.pipeline([["get", "on one"]] * 4)
        web.call(second, "PUT", web.path_of(ODD_KEY), b"")
        retry(lambda: second.kv.Txn(txn, timeout=20))
        redis.transaction(["incr", "multi"], ["get", "exec"])
        redis("eval", "return redis.call('incr', KEYS[1])", 1, "script")

    with repeating(step):
        wait_until(lambda: list(hot_keys(shell))[:2] == [b"everywhere", b"on one"], "rates add up")
        assert {key: "r" * (row["reads_per_second"] > 0) + "w" * (row["writes_per_second"] > 0)
                for key, row in hot_keys(shell).items()} == {
            b"everywhere": "r", b"on one": "r", ODD_KEY: "w", b"if": "r", b"then": "w",
            b"multi": "w", b"exec": "r", b"script": "rw"}
        table = shell.run("flotilla shard hot-keys -o table").stdout
        assert len(table.splitlines()) == 9 and "\x1b" not in table
        cut = shell.run("flotilla shard hot-keys --limit 2")
        assert len(cut.stdout.splitlines()) == 2 and "the first 2 keys" in cut.stderr
        items = web.call(second, "GET", "/v1/hot-keys").json["items"]
        assert ODD_KEY in [web.bytes_of(item["key"]) for item in items]
    for query in ("limit=101", "limit=-1", "last_slot=16384", "first_slot=2&last_slot=1", "x=1"):
        assert web.call(first, "GET", f"/v1/hot-keys?{query}").status == 400, query
    assert "shard 77" in shell.run("flotilla shard hot-keys 77", 3).stderr


def test_keys_follow_a_split_and_a_node_that_hangs_is_named(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    first, _, third = make_cluster(3, ["--shards=1", "--http.keys", *NO_BALANCER]).start().nodes
    web.healthy_view(first)
    shell = Shell(program, first, tmp_path)
    # Their slots are 15495 and 3300.
    with repeating(lambda: [web.call(first, "GET", f"/v1/keys/{key}?timeout=1s") for key in "ab"]):
        assert set(hot_keys(shell, 1)) == {b"a", b"b"}
        shell.run("flotilla shard split 1 && flotilla shard transfer 1 2")
        child = int(shell.run("flotilla locate a -o raw").stdout)
        assert [list(hot_keys(shell, shard)) for shard in (1, child)] == [[b"b"], [b"a"]]
        third.process.send_signal(signal.SIGSTOP)
        partial = shell.run("flotilla shard hot-keys --json", 4)
        assert by_key(partial.stdout)[b"a"]["shard"] == child
        assert "sent to node 3 are not counted" in partial.stderr
        third.kill()
        (failure,) = web.call(first, "GET", "/v1/hot-keys").json["failures"]
        assert failure.startswith("node 3 did not answer")


def test_a_key_is_named_only_to_those_who_may_read_it(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    first, second = make_cluster(2, [*ONE_SHARD, "--http.keys"]).start().nodes
    web.add_users(first)
    wait_until(lambda: second.get_page("/v1/hot-keys")[0] == 401, "a user is needed")
    root, ada = web.basic("root", web.ROOT_PASSWORD), web.basic("ada", web.ADA_PASSWORD)
    shell = Shell(program, first, tmp_path)
    shell.run("flotilla shard hot-keys", 5)
    shell.environment.update(FLOTILLA_USER="root", FLOTILLA_PASSWORD=web.ROOT_PASSWORD)
    as_ada = f"FLOTILLA_USER=ada FLOTILLA_PASSWORD={shlex.quote(web.ADA_PASSWORD)} flotilla"

    def step() -> None:
        for node in (first, second):
            for user, key in ((root, "payroll"), (root, "payroll"), (root, "shop/a"), (ada, "no")):
                web.call(node, "GET", f"/v1/keys/{key}", headers=user)

    with repeating(step):
        assert list(hot_keys(shell)) == [b"payroll", b"shop/a"]
        hers = shell.run(f"{as_ada} shard hot-keys --limit 1 -o raw")
        assert (hers.stdout, hers.stderr) == ("shop/a", "")
        for path in ("/v1/hot-keys", "/v1/cluster", "/v1/slow-requests", "/metrics"):
            page = web.call(second, "GET", path, headers=ada)
            assert page.status == 200 and b"payroll" not in page.body
            assert (b"shop/a" in page.body) == (path == "/v1/hot-keys")
        bundle = shell.run("flotilla debug bundle >&2 && tar -xOf *.tar*").stdout
        assert "flotilla_build_info" in bundle and "payroll" not in bundle
    assert "payroll" not in (first.data / "audit.jsonl").read_text()


def test_the_http_port_names_no_keys_unless_it_serves_them(make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ONE_SHARD).start().nodes[0]
    for path in ("/v1/hot-keys", "/v1/coordination"):
        assert web.call(node, "GET", path).failure == (403, "DISABLED", None)

"""The command-line tool against real nodes."""

import json
import signal
import subprocess

import pytest

from chaos.clusters.grpc_cluster import SHARDS, shard_of
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports


@pytest.fixture
def flotilla(program, shared_cluster):
    """Runs a command on the shared cluster; returns the finished process."""
    endpoints = ",".join(node.client for node in shared_cluster.nodes)

    def run(*args, stdin="", on=endpoints, timeout=60):
        return subprocess.run(
            [program.parent / "flotilla", "--endpoints", on, *args], input=stdin,
            capture_output=True, text=True, timeout=timeout, check=False)

    yield run
    run("del", "--from", "", "--to", "~")


def output_of(done):
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_every_data_command_works(flotilla):
    assert flotilla("put", "greeting", "hello").returncode == 0
    assert output_of(flotilla("get", "greeting")) == "hello\n"
    assert output_of(flotilla("append", "greeting", " there")).strip().isdigit()
    swapped = flotilla("cas", "greeting", "hi", "--if-value", "hello there")
    assert output_of(swapped).startswith("true\t")
    assert flotilla("cas", "greeting", "x", "--if-absent").returncode == 3
    assert output_of(flotilla("incr", "n", "--by", "5")) == "5\n"
    assert output_of(flotilla("incr", "n", "--by", "-7")) == "-2\n"
    assert output_of(flotilla("mget", "n", "greeting")) == "n\t-2\ngreeting\thi\n"
    assert output_of(flotilla("scan")) == "greeting\thi\nn\t-2\n"
    assert output_of(flotilla("scan", "--reverse", "--keys-only")) == "n\ngreeting\n"
    assert output_of(flotilla("scan", "--count")) == "2\n"
    row = json.loads(output_of(flotilla("get", "n", "--stale", "-o", "json")))
    assert row["value"] == "-2" and row["lag_ms"] >= 0
    assert output_of(flotilla("del", "n")) == "1\n"
    assert flotilla("get", "n").returncode == 3


def test_transactions_take_one_side(flotilla):
    txn = json.dumps({"if": [{"key": "{a}lock", "absent": True}],
                      "then": [{"put": "{a}lock", "value": "me"}, {"increment": "{a}n", "by": 2}],
                      "else": [{"append": "{a}log", "value": "busy"}]})
    assert flotilla("txn", txn).returncode == 0
    assert flotilla("txn", stdin=txn).returncode == 3
    assert output_of(flotilla("mget", "{a}lock", "{a}n", "{a}log")) == \
        "{a}lock\tme\n{a}n\t2\n{a}log\tbusy\n"


def test_keys_with_a_ttl_expire(flotilla):
    output_of(flotilla("put", "long", "v", "--ttl", "1h"))
    output_of(flotilla("put", "a", "v", "--ttl", "50ms"))
    output_of(flotilla("cas", "b", "v", "--if-absent", "--ttl", "50ms"))
    output_of(flotilla("txn", json.dumps({"then": [{"put": "c", "value": "v", "ttl": "50ms"}]})))
    wait_until(lambda: output_of(flotilla("scan")) == "long\tv\n", "the short-lived keys are gone")
    assert output_of(flotilla("get", "long", "--expiry")).endswith("Z\n")


def test_errors_say_what_why_and_what_to_do(flotilla):
    done = flotilla("incr", "word")
    flotilla("put", "word", "word")
    done = flotilla("incr", "word")
    assert done.returncode == 1
    assert [line.split(":")[0] for line in done.stderr.splitlines()] == ["error", "why", "try"]
    assert "NOT_A_NUMBER (not applied)" in done.stderr
    too_large = flotilla("put", "k" * 5000, "v")
    assert too_large.returncode == 2 and "INVALID_REQUEST" in too_large.stderr
    slots = flotilla("txn", '{"then":[{"delete":"a"}],"else":[{"delete":"b"}]}')
    assert slots.returncode == 2, slots.stderr


def test_keys_in_different_slots_are_named(flotilla):
    def error_of(*keys):
        done = flotilla("txn", json.dumps({"else": [{"delete": key} for key in keys]}))
        assert done.returncode == 2, done.stderr
        return done.stderr

    said = error_of("foo", "{foo}2", "bar")
    assert 'are in 12182 and 5061 (keys "foo" and "bar")' in said
    assert "only the part in braces then decides the slot" in said
    assert f'(keys "\\xff" and "{"k" * 100}"...)' in error_of({"base64": "/w=="}, "k" * 1000)


def test_the_operation_that_failed_is_named(flotilla):
    done = flotilla("txn", json.dumps({"then": [{"put": "{a}word", "value": "word"},
                                                {"increment": "{a}word"}]}))
    assert done.returncode == 1
    assert '(operation 1); failed: the 2nd operation of "then", on key "{a}word"\n' in done.stderr


def test_incr_says_that_a_key_holds_a_hash(flotilla, make_cluster):
    cluster = make_cluster(size=1)
    port, = add_redis_ports(cluster)
    node = cluster.start().nodes[0]
    assert Wire(port)("hset", "h", "field", "1") == b":1\r\n"
    done = flotilla("incr", "h", on=node.client)
    assert done.returncode == 1
    error, why, step = done.stderr.splitlines()
    assert error == 'error: incr "h": FAILED_PRECONDITION, NOT_A_NUMBER (not applied)'
    assert why.endswith("the key holds a Redis hash") and "HINCRBY" in step


def test_what_is_exported_can_be_imported(flotilla, tmp_path):
    records = [{"key": f"r/{i:05}", "value": "x" * (i % 300)} for i in range(5000)]
    text = "".join(json.dumps(record) + "\n" for record in records)
    assert "imported 5,000 records" in flotilla("import", stdin=text).stderr
    out = tmp_path / "out.jsonl"
    assert flotilla("export", "--prefix", "r/", str(out)).returncode == 0
    records[0]["export"], records[-1]["export_count"] = "begin", 5000
    assert [json.loads(line) for line in out.read_text().splitlines()] == records
    assert output_of(flotilla("del", "--prefix", "r/")) == "5000\n"
    assert flotilla("import", str(out)).returncode == 0
    assert output_of(flotilla("scan", "r/", "--count")) == "5000\n"


def test_an_export_whose_reader_leaves_ends_quietly(flotilla, program, shared_cluster):
    for i in range(4):
        output_of(flotilla("put", f"big{i}", stdin="v" * 500_000))
    with subprocess.Popen(
            [program.parent / "flotilla", "--endpoints", shared_cluster.nodes[0].client, "export"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE) as export:
        assert export.stdout.read(1)
        export.stdout.close()
        assert export.wait(60) == -signal.SIGPIPE
        assert export.stderr.read() == b""


def test_input_that_cannot_be_read_is_an_error(program, tmp_path):
    for command in (f"put k < {tmp_path}", "put k <&-", f"txn < {tmp_path}"):
        done = subprocess.run(f"{program.parent / 'flotilla'} {command}", shell=True,
                              capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 2, done.stderr
        assert "standard input cannot be read" in done.stderr


def test_scans_go_on_where_a_limit_ended_them(flotilla):
    for key in "abcde":
        flotilla("put", key, key)
    first = flotilla("scan", "--limit", "3", "--page-size", "2")
    assert output_of(first) == "a\ta\nb\tb\nc\tc\n"
    token = first.stderr.split()[-1]
    assert output_of(flotilla("scan", "--page-token", token)) == "d\td\ne\te\n"
    other_range = flotilla("scan", "--from", "b", "--page-token", token)
    assert other_range.returncode == 2, other_range.stderr


def test_the_cluster_describes_itself(flotilla, shared_cluster):
    def roles():
        # One address is enough.
        done = flotilla("cluster", "status", "--wait", "20s", "-o", "json",
                        on=shared_cluster.nodes[1].client)
        status = json.loads(output_of(done))
        assert status["healthy"] and status["problems"] == []
        assert [node["node_id"] for node in status["nodes"]] == [1, 2, 3]
        return sorted((replica["shard_id"], replica["role"])
                      for node in status["nodes"] for replica in node["replicas"])

    settled = [(shard + 1, role) for shard in range(SHARDS)
               for role in ("follower", "follower", "leader")]
    wait_until(lambda: roles() == settled, "no leader is being moved")


def test_each_error_gets_the_hint_for_its_cause(flotilla):
    for arguments, hint in (
            (["put", "k" * 5000, "v"], "docs/limitations.md"),
            (["txn", '{"then":[{"delete":"a"}],"else":[{"delete":"b"}]}'], "flotilla locate"),
            (["scan", "--from", "b", "--to", "a"], "flotilla scan --help"),
            (["scan", "--page-token", "AAAA"], "the scan that printed the token"),
            (["--user", "ada", "get", "k"], "--password-file"),
            (["--user", "ada", "user", "list"], "--password-file"),
            (["--user", "ada", "shard", "split", "1"], "--password-file"),
            (["--ca-file", "/does/not/exist", "get", "k"], "credentials")):
        assert hint in flotilla(*arguments).stderr.partition("try:")[2], arguments
    assert "HOST:PORT" in flotilla("get", "k", on="a:b:c").stderr.partition("try:")[2]


def test_locate_agrees_with_the_nodes(flotilla, shared_cluster):
    def names_the_leader(key):
        found = json.loads(output_of(flotilla("locate", key, "--json")))
        assert found["shard_id"] == shard_of(key.encode())
        assert [(each["node_id"], each["client_address"]) for each in found["replicas"]] == [
            (node.number, node.client) for node in shared_cluster.nodes]
        return found["leader_node_id"] == shared_cluster.leader(found["shard_id"]).number

    for key in ("greeting", "{cart}/1", "k\u00e4se"):
        wait_until(lambda: names_the_leader(key), "locate names the shard's leader")


def test_without_a_cluster_the_tool_says_so_in_time(flotilla):
    done = flotilla("put", "k", "v", "--timeout", "500ms", on="127.0.0.1:1", timeout=10)
    assert done.returncode == 4
    assert "UNREACHABLE (not applied)" in done.stderr


def test_without_a_majority_writes_fail_and_say_so(program, make_cluster):
    cluster = make_cluster().start()
    endpoints = ",".join(node.client for node in cluster.nodes)
    for node in cluster.followers(shard_of(b"k")):
        node.kill()
    done = subprocess.run(
        [program.parent / "flotilla", "--endpoints", endpoints, "--timeout", "3s", "put", "k", "v"],
        capture_output=True, text=True, timeout=30, check=False)
    # A write that reached a leader without followers may still be committed by them later.
    assert done.returncode in (4, 6), done.stderr
    done = subprocess.run(
        [program.parent / "flotilla", "--endpoints", endpoints, "cluster", "status"],
        capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 4 and "does not answer" in done.stdout


def test_the_log_of_a_node_can_be_printed(program, make_cluster):
    cluster = make_cluster(size=1).start()
    node = cluster.nodes[0]
    assert node.terminate() == 0
    folders = [path.parent for path in node.data.rglob("*.wal")]
    assert folders, list(node.data.rglob("*"))
    done = subprocess.run([program.parent / "flotilla", "debug", "wal", "dump", folders[0]],
                          capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 0 and done.stdout, done.stderr

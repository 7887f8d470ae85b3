"""Where scripts go beyond one Redis: other nodes, limits, users, watches and restarts.

The keys a, b and c are in three shards. test_redis_replies.py compares the replies with Redis's.
"""

import concurrent.futures
import contextlib
import hashlib
import pathlib
import select
import threading
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from coordination.plain_calls import Caller, prefix
from resp import Wire, add_redis_ports, encode, integers
from shell import Shell

OK = b"+OK\r\n"
MakeCluster = Callable[..., GrpcCluster]
# It loses an update unless its reads and writes are atomic.
COUNT = """local count
for _, key in ipairs(KEYS) do
  count = (redis.call('get', key) or 0) + 1
  redis.call('set', key, count)
end
return count"""
CALL = "return redis.call(unpack(ARGV))"
ENDLESS = "redis.call('set', KEYS[1], 'lost') while true do end"


def test_a_pipeline_of_a_thousand_scripts_and_commands_keeps_its_order(wires: list[Wire]) -> None:
    turn = [["eval", COUNT, 1, "a"]] * 18 + [["incr", "a"], ["eval", COUNT, 2, "b", "a"]]
    assert wires[0].pipeline(turn * 50) == [b":%d\r\n" % n for n in range(1, 1001)]


@pytest.mark.parametrize("keys", [["a"], ["b", "a"]])
def test_scripts_of_two_nodes_make_progress_under_constant_plain_writes(
        wires: list[Wire], keys: list[str]) -> None:
    stop = threading.Event()

    def increment() -> list[bytes]:
        # Some are always in flight, so a script never finds a quiet moment.
        wire, replies = wires[0], []
        wire.socket.sendall(encode("incr", "a") * 8)
        while not stop.is_set():
            replies.append(wire("incr", "a"))
        return replies + [wire.read() for _ in range(8)]

    def run_scripts(wire: Wire) -> list[bytes]:
        return [wire("eval", COUNT, len(keys), *keys) for _ in range(20)]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        plain = pool.submit(increment)
        try:
            replies = sum(pool.map(run_scripts, wires[1:]), [])
        finally:
            stop.set()
    replies += plain.result()
    assert set(replies) == {b":%d\r\n" % (n + 1) for n in range(len(replies))}


def test_slow_read_only_scripts_see_one_moment_of_busy_keys(wires: list[Wire]) -> None:
    script = "for i = 1, 5e7 do end return redis.call('get', 'a') - redis.call('get', 'b')"
    wires[0]("mset", "a", 0, "b", 0)
    writes = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(wires[1].pipeline, [["eval_ro", script, 2, "a", "b"]] * 5)
        while not reader.done():
            writes += 1
            assert wires[0].transaction(["incr", "a"], ["incr", "b"]) == integers(writes, writes)
    assert reader.result() == [b":0\r\n"] * 5


def test_a_script_may_announce_a_release_to_nobody(wires: list[Wire]) -> None:
    assert wires[0]("eval", CALL, 0, "publish", "channel", "free") == b":0\r\n"


def test_an_endless_script_delays_no_command_and_can_be_killed(
        wires: list[Wire], redis_cluster: GrpcCluster) -> None:
    wire, other = wires[0], Wire(redis_cluster.nodes[0].redis_port)

    def is_killed_after_other_commands() -> bool:
        """On a busy machine, the script may reach its limit first."""
        wire.socket.sendall(encode("eval", ENDLESS, 1, "a"))
        for _ in range(3):
            assert other("get", "a") == b"$-1\r\n"
            assert other("set", "{a}near", 1) == OK
        wait_until(lambda: other("script", "kill") == OK
                   or select.select([wire.socket], [], [], 0)[0], "it ends")
        return b"SCRIPT KILL" in wire.read()

    wait_until(is_killed_after_other_commands, "commands overtake the script")
    assert wire("eval", COUNT, 1, "a") == b":1\r\n"


@pytest.mark.parametrize("rest", ["while true do pcall(function() while true do end end) end",
                                  "local text = 'x' while true do text = text .. text end"])
def test_a_limit_discards_the_writes_of_that_script_alone(wires: list[Wire], rest: str) -> None:
    scripts = COUNT, f"redis.call('set', 'a', 100) {rest}", COUNT
    replies = wires[0].pipeline([["eval", script, 1, "a"] for script in scripts])
    assert [reply[:4] for reply in replies] == [b":1\r\n", b"-ERR", b":2\r\n"]


def test_a_script_with_too_many_keys_is_told_what_to_do(wires: list[Wire]) -> None:
    script = "for i = 1, 131073 do redis.call('del', '{a}' .. i) end"
    assert wires[0]("eval", script, 0).endswith(
        b"more than 131072 keys; nothing was written; divide the work among several calls\r\n")


@pytest.mark.parametrize("command", ["scan 0", "select 1", "flushall", "multi", "eval return 0"])
def test_a_script_cannot_call_every_command(wires: list[Wire], command: str) -> None:
    assert wires[0]("eval", CALL, 0, *command.split()).startswith(b"-ERR")


def test_undeclared_keys_keep_their_order_in_a_pipeline(wires: list[Wire]) -> None:
    turn = [["incr", "b"], ["eval", CALL, 1, "a", "incr", "b"], ["eval", CALL, 1, "c", "incr", "b"]]
    assert wires[0].pipeline(turn * 20) == [b":%d\r\n" % n for n in range(1, 61)]


def test_keys_in_a_script_covers_all_shards_and_its_own_writes(wires: list[Wire]) -> None:
    wires[0]("mset", "a", 1, "b", 1, "c", 1, "other", 1)
    script = "redis.call('rename', 'b', 'd') return redis.call('keys', '?')"
    assert wires[1]("eval", script, 0) == encode("a", "c", "d")


@contextlib.contextmanager
def repeating(wire: Wire, *commands: list[object]) -> Iterator[None]:
    """Keeps some of the commands in flight, so that a script never finds a quiet moment."""
    stop = threading.Event()

    def repeat() -> None:
        wire.socket.sendall(b"".join(encode(*words) for words in commands) * 4)
        while not stop.is_set():
            assert not wire.pipeline(list(commands))[-1].startswith(b"-")
        for _ in commands * 4:
            wire.read()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
    writer.result()


@pytest.mark.parametrize("command", ["eval", "eval_ro"])
def test_a_script_follows_a_chain_of_fields_in_a_busy_hash(wires: list[Wire], command: str) -> None:
    wires[0]("hset", "a", *(word for n in range(5000) for word in (f"{n}.", f"{n + 7}.")))
    script = "local at = '0.' for i = 1, 700 do at = redis.call('hget', 'a', at) end return at"
    with repeating(wires[0], ["hincrby", "a", "writes", 1]):
        assert wires[1](command, script, 1, "a") == b"$5\r\n4900.\r\n"


def test_workers_take_each_job_of_a_busy_queue_once(wires: list[Wire]) -> None:
    add = """for i = 1, ARGV[1] do
        local id = redis.call('incr', 'c')
        redis.call('rpush', 'a', id) redis.call('hset', 'job' .. id, 'id', id) end"""
    take = """local job = 'job' .. redis.call('lmove', 'a', 'b', 'left', 'right')
        local id = redis.call('hget', job, 'id') redis.call('del', job) return tonumber(id)"""
    peek = """local id = redis.call('lindex', 'a', -1)
        return redis.call('hget', 'job' .. id, 'id') - redis.call('get', 'c')"""
    wires[0]("eval", add, 0, 50)
    with repeating(wires[0], ["eval", add, 0, 1]), concurrent.futures.ThreadPoolExecutor() as pool:
        taken = sum(pool.map(lambda wire: [wire("eval", take, 0) for _ in range(15)], wires[1:]),
                    [])
        assert wires[1].pipeline([["eval_ro", peek, 0]] * 5) == [b":0\r\n"] * 5
    assert set(taken) == {b":%d\r\n" % n for n in range(1, 31)}
    assert wires[1]("lrange", "b", 0, -1) == encode(*range(1, 31))


def test_a_long_list_moves_by_elements_but_needs_a_hash_tag_to_move_whole(
        wires: list[Wire]) -> None:
    wire = wires[0]
    for _ in range(11):
        wire("rpush", "a", *["v" * 2000] * 800)
    wire("rpush", "a", "last")
    assert wire("rpoplpush", "a", "b") == b"$4\r\nlast\r\n"
    assert b"hash tag" in wire("rename", "a", "b")
    assert b"hash tag" in wire("eval", CALL, 0, "copy", "a", "c")
    assert wire("eval", CALL, 0, "rename", "a", "{a}new") == OK
    assert wire.transaction(["llen", "{a}new"], ["llen", "b"]) == integers(8800, 1)


def test_a_script_commits_the_random_choices_that_it_has_seen(wires: list[Wire]) -> None:
    wires[0]("sadd", "a", *range(2000))
    script = """redis.call('sadd', 'b', unpack(redis.call('spop', 'a', 100)))
        return redis.call('xadd', 'c', '*', 'f', 'v')"""
    assert wires[0]("eval", script, 0) in wires[1]("xrange", "c", "-", "+")
    assert wires[1].transaction(["sintercard", 2, "a", "b"], ["scard", "a"]) == integers(0, 1900)


def test_lua_gets_doubles_sets_and_null_arrays(wires: list[Wire]) -> None:
    wires[0].pipeline([["zadd", "a", "-inf", "m"], ["sadd", "b", "m"]])
    script = """assert(redis.call('zscore', 'a', 'm') == '-inf')
        assert(redis.call('blpop', 'c', 0) == false)
        redis.setresp(3)
        assert(redis.call('zscore', 'a', 'm').double == -math.huge)
        assert(redis.call('blpop', 'c', 0) == nil)
        return redis.call('smembers', 'b').set.m"""
    assert wires[0]("eval", script, 0) == b":1\r\n"


def test_a_script_reads_the_time_and_its_ttls_end(wires: list[Wire]) -> None:
    wire = wires[0]
    assert abs(int(wire("eval", CALL, 0, "time").split()[2]) - time.time()) < 60
    wire("set", "a", 1, "ex", 1000)
    assert 900 < int(wire("eval", CALL, 1, "a", "ttl", "a")[1:]) <= 1001
    began = time.monotonic()
    assert wire("eval", CALL, 1, "a", "pexpire", "a", 200) == b":1\r\n"
    wait_until(lambda: wires[1]("eval", CALL, 1, "a", "set", "a", 2, "nx") == OK, "it expires")
    assert time.monotonic() - began >= 0.2


def test_a_watch_sees_each_write_of_scripts_and_transactions(
        wires: list[Wire], redis_cluster: GrpcCluster) -> None:
    feed = Caller(redis_cluster.nodes[1]).watch(**prefix(b"w/"))
    wires[0].pipeline([["eval", COUNT, 1, "w/a"]] * 3)
    assert feed.take(3) == [("PUT", b"w/a", b"%d" % n) for n in (1, 2, 3)]
    wires[0]("eval", COUNT, 2, "w/a", "w/b")
    assert sorted(feed.take(2)) == [("PUT", b"w/a", b"4"), ("PUT", b"w/b", b"1")]
    wires[0].transaction(["del", "w/a"], ["incr", "w/b"])
    assert sorted(feed.take(2)) == [("DELETE", b"w/a", b""), ("PUT", b"w/b", b"2")]
    feed.cancel()


def test_a_restart_keeps_the_effects_and_forgets_the_script(
        wires: list[Wire], redis_cluster: GrpcCluster) -> None:
    script = """local now = table.concat(redis.call('time')) .. math.random()
        redis.call('set', 'a', now, 'ex', 1000) redis.call('hset', 'b', 'f', now)
        redis.call('incr', 'c') return now"""
    now = wires[0]("eval", script, 3, "a", "b", "c")
    redis_cluster.stop()
    for node in redis_cluster.start().nodes:
        wire = Wire(node.redis_port)
        assert wire.pipeline([["get", "a"], ["hget", "b", "f"], ["get", "c"]]) == [
            now, now, b"$1\r\n1\r\n"]
        assert 800 < int(wire("ttl", "a")[1:]) <= 1001
        sha = hashlib.sha1(script.encode()).hexdigest()
        assert wire("evalsha", sha, 3, "a", "b", "c").startswith(b"-NOSCRIPT")


def test_scripts_and_transactions_have_the_rights_and_the_quota_of_their_user(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1)
    port, = add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    Wire(port)("mset", "shown", 7, "hidden", 7, "inbox", 7)
    shell.run("""set -e
        flotilla role add shop --read own/ --write own/ --read shown --write inbox
        echo secret-word | flotilla user add root --role admin
        echo other-word | flotilla user add ada --role shop""")
    shell.environment |= {"FLOTILLA_USER": "root", "FLOTILLA_PASSWORD": "secret-word"}
    shell.run("flotilla auth enable")
    ada = Wire(port)
    for words in ["eval", "return 1", 0], ["script", "load", "return 1"]:
        assert ada(*words).startswith(b"-NOAUTH")
    assert ada("auth", "ada", "other-word") == OK
    assert ada("eval", COUNT, 2, "own/a", "own/b") == b":1\r\n"
    assert ada("eval_ro", CALL, 1, "shown", "get", "shown") == b"$1\r\n7\r\n"
    assert ada("eval", CALL, 0, "mget", "shown", "own/a") == encode(7, 1)
    assert ada.transaction(["strlen", "shown"], ["incr", "own/a"]) == integers(1, 2)
    for words in (["eval", CALL, 1, "hidden", "get", "hidden"], ["eval", COUNT, 1, "shown"],
                  ["eval", CALL, 1, "inbox", "get", "inbox"], ["rename", "shown", "own/c"],
                  ["eval", CALL, 0, "get", "hidden"], ["eval_ro", CALL, 0, "get", "inbox"],
                  ["eval", CALL, 0, "mset", "own/c", 1, "shown", 1], ["eval", CALL, 0, "keys", "*"],
                  ["rename", "inbox", "own/c"], ["msetnx", "own/c", 1, "hidden/new", 1]):
        assert b"NOPERM" in ada(*words), words
        assert b"NOPERM" in b"".join(ada.pipeline([["multi"], words, ["exec"]])), words
    assert shell.records() == {"shown": "7", "hidden": "7", "inbox": "7", "own/a": "2",
                               "own/b": "1"}

    ada("set", "own/large", "v" * 60_000)
    shell.run("flotilla user limit ada --stored=50kB")
    wait_until(lambda: ada("set", "own/c", 1).startswith(b"-QUOTA"), "the node measures")
    assert ada("eval", COUNT, 1, "own/a").startswith(b"-QUOTA")
    assert ada.transaction(["set", "own/a", 9], ["set", "own/b", 9]).startswith(b"-")
    assert ada("eval", CALL, 2, "own/a", "own/b", "mget", "own/a", "own/b") == encode(2, 1)
    assert ada("eval", CALL, 1, "own/a", "del", "own/a") == b":1\r\n"

    shell.run("flotilla user limit ada --requests=1")
    wait_until(lambda: ada("eval", "return 1", 0).startswith(b"-RATELIMIT"),
               "scripts without keys count too")

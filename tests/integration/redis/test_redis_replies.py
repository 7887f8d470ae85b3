"""Random commands go to Flotilla and to Debian's Redis, and must get the same bytes back."""

import io
import os
import pathlib
import random
import re
import socket
import subprocess
from collections.abc import Iterator

import pytest

import random_collections
from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports, read_reply

LARGEST = 2**63 - 1
# Every deadline is long past, or too far away for a test to see it come.
CHOICES: dict[str, list[object]] = {
    "KEY": ["{t}a", "{t}b", "{t}c"],
    "ANYKEY": ["{t}a", "{t}b", "x", "y", "z"],
    "FIELD": ["f", "g", "other", "", "a-]"],
    "VALUE": ["", "1", "-5", "007", " 1", "1.5", "text", b"\0\r\n\xff", LARGEST, -LARGEST - 1],
    "NUMBER": [0, 1, -1, 3, -100, "x", "+1", "1.0", LARGEST, -LARGEST - 1],
    "OFFSET": [0, 1, 7, -1, "x"],
    "FLOAT": ["0.1", "-1.5", "1e3", "inf", "nan", "x", " 1"],
    "NEVER": [0, -1, "x", LARGEST],
    "AT": [1, 0, -1, "x", 9_000_000_000_000, 9_000_000_000_700, 8_000_000_000_000],
    "SETTING": ["nx", "XX", "get", "keepttl", "persist", "ex"],
    "CONDITION": ["nx", "xx", "GT", "lt", "so"],
    "PATTERN": ["*", "?", "[f-g]", "[^f]*", "o*e?", "\\f", "*[\\]]", "[g-f"],
}
FORMS = """get KEY; set KEY VALUE; set KEY VALUE SETTING; set KEY VALUE SETTING SETTING;
set KEY VALUE pxat AT; set KEY VALUE SETTING exat AT; set KEY VALUE ex NEVER; setnx KEY VALUE;
setex KEY NEVER VALUE; psetex KEY NEVER VALUE; getset KEY VALUE; getdel KEY; getex KEY;
getex KEY SETTING; getex KEY pxat AT; getex KEY px NEVER; mget KEY KEY; mset KEY VALUE KEY VALUE;
msetnx KEY VALUE KEY VALUE; append KEY VALUE; strlen KEY; getrange KEY NUMBER NUMBER;
setrange KEY OFFSET VALUE; incr KEY; decr KEY; incrby KEY NUMBER; decrby KEY NUMBER;
incrbyfloat KEY FLOAT; del KEY KEY; unlink KEY; exists KEY KEY; touch KEY; type KEY;
rename KEY KEY; renamenx KEY KEY; expire KEY NEVER; pexpire KEY NEVER CONDITION; expireat KEY AT;
pexpireat KEY AT CONDITION; pexpireat KEY AT CONDITION CONDITION; persist KEY; expiretime KEY;
pexpiretime KEY; hset KEY FIELD VALUE; hset KEY FIELD VALUE FIELD VALUE; hmset KEY FIELD VALUE;
hsetnx KEY FIELD VALUE; hget KEY FIELD; hmget KEY FIELD FIELD; hdel KEY FIELD FIELD; hlen KEY;
hexists KEY FIELD; hstrlen KEY FIELD; hgetall KEY; hkeys KEY; hvals KEY; hincrby KEY FIELD NUMBER;
hincrbyfloat KEY FIELD FLOAT; hscan KEY 0 match PATTERN; hscan KEY 0 count NUMBER; ping;
echo VALUE; GET; hset KEY FIELD VALUE FIELD; nothing KEY; unwatch""".split(";")
OUTSIDE_OF_TRANSACTIONS = """mget ANYKEY ANYKEY ANYKEY; mset ANYKEY VALUE ANYKEY VALUE;
del ANYKEY ANYKEY; exists ANYKEY ANYKEY ANYKEY; mset KEY VALUE KEY; exec; discard; client nothing;
client; client setname FIELD; client getname; auth VALUE; hello 4; scan x""".split(";")
ON_KEYS = [form for form in FORMS if "unwatch" not in form]
# Two share a slot, two more a shard, and the last is in another shard.
SPREAD_KEYS: list[object] = ["{t}a", "{t}b", "b", "f", "c"]
# ARGV has `call` or `pcall`, the protocol, and then each command after the number of its words.
RUN_ALL = """redis.setresp(tonumber(ARGV[2]))
local replies, at = {}, 3
while ARGV[at] do
  replies[#replies + 1] = {redis[ARGV[1]](unpack(ARGV, at + 1, at + ARGV[at]))}
  at = at + ARGV[at] + 1
end
return replies"""


def commands(draw: random.Random) -> Iterator[list[object]]:
    def one(forms: list[str]) -> list[object]:
        return [draw.choice(CHOICES.get(word, [word])) for word in draw.choice(forms).split()]

    for _ in range(draw.randrange(1, 40)):
        yield one(FORMS + OUTSIDE_OF_TRANSACTIONS)
    yield ["multi"]
    for _ in range(draw.randrange(8)):
        yield one(FORMS + ["multi", "watch KEY"])
    yield one(["exec"] * 9 + ["discard"])


def atomic_commands(draw: random.Random, forms: list[str]) -> list[list[object]]:
    """Returns a script, a transaction with or without scripts, or a command of several keys."""
    keys = draw.sample(SPREAD_KEYS, draw.randint(1, 4))
    choices = CHOICES | {"KEY": keys}

    def some(forms: list[str]) -> list[list[object]]:
        return [[draw.choice(choices.get(word, [word])) for word in form.split()]
                for form in draw.choices(forms, k=draw.randint(1, 6))]

    def script() -> list[object]:
        return [draw.choice(["eval"] * 9 + ["eval_ro"]), RUN_ALL, len(keys), *keys,
                draw.choice(["call", "pcall", "pcall"]), draw.choice([2, 3]),
                *(word for words in some(forms) for word in (len(words), *words))]

    return draw.choice([
        [script()], [script(), *some(forms), script(), script()],
        [["multi"], *some(forms + ["mset KEY VALUE KEY", "ping", "unwatch"]), ["exec"]],
        [["watch", *keys], ["multi"], *some(forms), ["exec"]],
        [["multi"], script(), *some(forms), script(), ["exec"]],
        some(["rename KEY KEY", "renamenx KEY KEY", "msetnx KEY VALUE KEY VALUE"])])


def emptied(ports: list[int], protocol: int = 2) -> list[Wire]:
    wires = list(map(Wire, ports))
    for wire in wires:
        wire.pipeline([["hello", protocol], ["flushall"]])
    return wires


def compare(wires: list[Wire], batch: list[list[object]]) -> None:
    for words, got, wanted in zip(batch, *(wire.pipeline(batch) for wire in wires)):
        assert got == wanted, (words, batch)


def split(reply: bytes) -> list[bytes]:
    """Returns the items of an aggregate."""
    rest = io.BytesIO(reply.partition(b"\n")[2])
    return list(iter(lambda: read_reply(rest), b""))


def in_any_order(reply: bytes, width: int) -> object:
    """Sorts the innermost aggregate, by groups of `width` strings."""
    if reply[0] not in b"*~%":
        return reply
    head, items = reply.partition(b"\n")[0], split(reply)
    if all(item.startswith(b"$") for item in items):
        return head, sorted(items[at:at + width] for at in range(0, len(items), width))
    return head, sorted((in_any_order(item, width) for item in items), key=repr)


def defined_part(words: list[object], reply: bytes) -> object:
    """Leaves out what depends on how Redis holds a collection in memory."""
    name = str(words[0])
    if name.startswith(("z", "bz")):
        reply = reply.replace(b"$2\r\n-0\r", b"$1\r\n0\r").replace(b",-0\r", b",0\r")
    if name in ("smembers", "sunion", "sinter", "sdiff", "spop", "srandmember", "sscan", "zscan",
                "hgetall", "hrandfield"):
        has_pairs = name in ("zscan", "hgetall") or "withvalues" in words
        return in_any_order(reply, 2 if has_pairs else 1)
    if name == "xinfo":
        return re.sub(rb"(radix-tree-\w+\r\n):\d+", rb"\1", reply)
    return reply


def compare_in_mode(wires: list[Wire], mode: str, protocol: int, keys: list[object],
                    batch: list[list[object]]) -> None:
    # Redis 7.0 refuses most blocking commands in scripts.
    batch = [words for words in batch if mode == "multi" or not random_collections.blocks(words)]
    if mode == "plain":
        replies = [wire.pipeline(batch) for wire in wires]
    else:
        sent: list[list[object]] = [["multi"], *batch, ["exec"]]
        if mode == "script":
            # The order of a map in Lua is undefined.
            batch = [words for words in batch if (protocol, words[0]) != (3, "xinfo")]
            sent = [["eval", RUN_ALL, len(keys), *keys, "pcall", protocol,
                     *(word for words in batch for word in (len(words), *words))]]
        ours, theirs = (wire.pipeline(sent) for wire in wires)
        if ours == theirs:
            return
        assert ours[:-1] == theirs[:-1] and ours[-1][:1] == theirs[-1][:1] == b"*", (mode, batch)
        replies = [split(ours[-1]), split(theirs[-1])]
    for words, got, wanted in zip(batch, *replies, strict=True):
        if got != wanted:
            assert defined_part(words, got) == defined_part(words, wanted), (mode, words, batch)


def compare_scenario(wires: list[Wire], draw: random.Random, kind: str, protocol: int) -> None:
    keys = draw.choice([CHOICES["KEY"], draw.sample(SPREAD_KEYS, 3)])
    scenario = random_collections.Scenario(draw, kind, keys, draw.choice([3, 8, 8, 40, 1000]))
    compare(wires, [words for key in keys for words in scenario.fill(key)])
    for mode in draw.choices(["plain", "multi", "script"], k=6):
        declared = keys[:draw.choice([0, 1, 3, 3])]
        batch = [scenario.command() for _ in range(draw.randint(1, 12))]
        compare_in_mode(wires, mode, protocol, declared, batch)
    compare_in_mode(wires, "plain", protocol, keys, scenario.reads_of_everything())


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module", name="ports")
def _ports(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[int]]:
    folder = tmp_path_factory.mktemp("redis")
    cluster = GrpcCluster(program, folder)
    ours = add_redis_ports(cluster)[0]
    cluster.start()
    theirs, = free_ports(1)
    # redis-tools has the server under another name, and starts no service.
    with subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", str(theirs)],
                          executable="redis-check-rdb", cwd=folder,
                          env=os.environ | {"LC_ALL": "C"}) as redis:
        try:
            wait_until(lambda: accepts(theirs), "Redis listens")
            yield [ours, theirs]
        finally:
            redis.kill()
            cluster.stop()


@pytest.mark.parametrize("protocol", [2, 3])
def test_replies_equal_those_of_redis(ports: list[int], protocol: int) -> None:
    wires, draw = emptied(ports, protocol), random.Random(protocol)
    for _ in range(500):
        compare(wires, list(commands(draw)))


@pytest.mark.parametrize("protocol", [2, 3])
def test_scripts_and_transactions_across_slots_equal_those_of_redis(
        ports: list[int], protocol: int) -> None:
    wires, draw = emptied(ports, protocol), random.Random(protocol)
    state = [[read, key] for key in SPREAD_KEYS for read in ("get", "hgetall", "pexpiretime")]
    for _ in range(250):
        compare(wires, atomic_commands(draw, ON_KEYS) + state)


def test_large_hashes_in_scripts_and_transactions_equal_those_of_redis(ports: list[int]) -> None:
    wires, draw = emptied(ports), random.Random(1)
    # The fields of a large hash have no defined order.
    forms = [form for form in ON_KEYS
             if form.split()[0] not in ("hgetall", "hkeys", "hvals", "hscan")]
    fields = [word for number in range(1200) for word in (f"f{number}", number)]
    state = [words for key in SPREAD_KEYS for words in (
        ["hlen", key], ["hmget", key, "f0", "f1199", *CHOICES["FIELD"]], ["pexpiretime", key])]
    for _ in range(60):
        key = draw.choice(SPREAD_KEYS)
        for wire in wires:
            wire.pipeline([["del", key], ["hset", key, *fields]])
        compare(wires, atomic_commands(draw, forms) + state)


@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("kind", random_collections.FORMS)
def test_collections_equal_those_of_redis(ports: list[int], kind: str, protocol: int) -> None:
    wires, draw = emptied(ports, protocol), random.Random(f"{kind}{protocol}")
    for _ in random_collections.FORMS[kind].split(";"):
        compare_scenario(wires, draw, kind, protocol)


@pytest.mark.parametrize("protocol", [2, 3])
def test_small_collections_have_the_order_of_redis(ports: list[int], protocol: int) -> None:
    batch: list[list[object]] = [["sadd", "a", *range(400, -100, -1)], ["sadd", "b", 7, -500, 10]]
    batch += [["xadd", "x", ms, "f", "v"] for ms in range(1, 551)]
    batch += [list(line.split()) for line in """smembers a; sscan a 0 count 1; sunion a b;
        sinter a b; sdiff a b; srandmember b 3; spop b 3; zadd z 2 a -0 c 1.5 b; zscan z 0 count 1;
        hset h b 1 a 2 c 3; hrandfield h 3 withvalues; xtrim x maxlen ~ 451; xtrim x minid ~ 150;
        xtrim x maxlen ~ 0 limit 199; xadd x maxlen ~ 120 600 f v; xlen x; xtrim x maxlen ~ 0;
        sadd s m; srandmember s; srandmember s -3; spop s; spop s; srandmember s; zrem z a b;
        zrandmember z; zrandmember z -2 withscores; hdel h a b; hrandfield h; hrandfield s;
        hrandfield h -2 withvalues; xinfo stream; xinfo nothing x; xread noack streams x 0
        """.split(";")]
    compare(emptied(ports, protocol), batch)


@pytest.mark.parametrize("size", [5, 1500])
def test_random_members_are_distinct_and_vary(ports: list[int], size: int) -> None:
    ours, = emptied(ports[:1])
    pairs = [word for number in range(size) for word in (number, number)]
    ours.pipeline([["sadd", "s", *range(size)], ["zadd", "z", *pairs], ["hset", "h", *pairs]])
    members = set(split(ours("smembers", "s")))
    for name, key in ("srandmember", "s"), ("zrandmember", "z"), ("hrandfield", "h"):
        assert len(members & {ours(name, key) for _ in range(200)}) >= min(size, 150)
        assert len(members - set(split(ours(name, key, size - 1)))) == 1
        repeated = split(ours(name, key, -2 * size))
        assert len(repeated) == 2 * size and set(repeated) <= members
        assert ours(name, key, -LARGEST).startswith(b"-ERR the reply exceeds")
    popped = split(ours("spop", "s", 2)) + split(ours("eval", "return redis.call('spop','s',2)", 0))
    assert sorted(popped + split(ours("smembers", "s"))) == sorted(members)


def test_a_command_that_is_too_large_changes_nothing(ports: list[int]) -> None:
    ours, = emptied(ports[:1])
    large = [bytes([number]) * 1_000_000 for number in range(11)]
    for member in large:
        ours("sadd", "{t}s", member)
    assert ours("zunionstore", "{t}z", 1, "{t}s") == b":11\r\n"
    for line in "spop {t}s 10", "spop {t}s 11", "zpopmin {t}z 9", "zmpop 1 {t}z max count 11":
        assert ours(*line.split()).startswith(b"-ERR the elements exceed"), line
    for line in "smembers {t}s", "zrange {t}z 0 -1", "sort_ro {t}s alpha":
        assert ours(*line.split()).startswith(b"-ERR the reply exceeds"), line
    assert b"32 MiB" in ours("sunionstore", "{t}z", *["{t}s"] * 4)
    assert b"max-value-size" in ours("xadd", "x", "*", *large[:4])
    assert ours.pipeline([["scard", "{t}s"], ["zcard", "{t}z"], ["exists", "x"]]) == [
        b":11\r\n", b":11\r\n", b":0\r\n"]


def test_arguments_of_server_commands_are_checked_as_in_redis(ports: list[int]) -> None:
    ours, theirs = map(Wire, ports)
    for line in """client no-evict x; client no-evict ON; client no-evict; client list x;
            client list type x; client list type pubsub; client list id x; client list id 999999;
            client list id; function flush x; function flush ASYNC; function flush sync x;
            config set zset-max-listpack-entries 128 list-compress-depth 0;
            config set a b c; config resetstat x; config get; info nothing; flushall x; dbsize x;
            memory; memory x; memory x y; memory usage; memory USAGE absent SAMPLES 0;
            memory usage a x; memory usage a samples; memory usage a samples x;
            memory usage a samples -1; memory help x; xinfo help x;
            select x; wait x 0; wait 0 x; wait 0 -1; hello x; hello 2 x; hello 2 setname;
            hello 2 auth a; hello 4 auth a b; auth a b c; ping a b; time x; reset x""".split(";"):
        assert ours(*line.split()) == theirs(*line.split()), line


@pytest.mark.parametrize("sent", [
    "multi; set a 1; exec x; exec; get a", "exec x", "multi; set a 1; discard x; exec; get a",
    "watch a; set a 1; multi; exec x; multi; incr a; exec",
    "multi; set a 1; mset b 1 c; msetnx b 1 c; incr a; exec; mget a b c",
    "client no-evict x; client no-evict ON; client no-evict",
    "eval return; eval return x; eval return -1; eval return 2 a; eval ( 0; evalsha abc 0",
    "script; script nothing; script load; script load (; script flush x; script kill",
    "script flush; script load return; script exists 63143b6f8007b98c53ca2149822777b3566f9241 x;"
    "evalsha_ro 63143B6F8007B98C53CA2149822777B3566F9241 0; script flush async;"
    "evalsha 63143b6f8007b98c53ca2149822777b3566f9241 0",
    "script flush; multi; script load return; evalsha 63143b6f8007b98c53ca2149822777b3566f9241 0;"
    "exec",
    "multi; incr a; evalsha abc 0; eval ( 0; eval return 2 a; eval error('x') 0; incr b; exec"])
def test_odd_commands_get_the_replies_of_redis(ports: list[int], sent: str) -> None:
    compare(emptied(ports), [list(command.split()) for command in sent.split(";")])


@pytest.mark.parametrize("sent", [
    b"ping\r\n\r\necho 'a\\'b'\necho \"\\x41\\n b\"\r\n*0\r\n*-5\r\nping\n",
    b'echo "a"b\r\nping\r\n', b"*x\r\n", b"*3000000000\r\n", b"*1\r\nping\r\n", b"*1\r\n$-1\r\n",
    b"*1\r\n$600000000\r\n", b"quit\r\nping\r\n", b"POST / HTTP/1.1\r\n\r\nping\r\n",
    b"set k 1\r\nmulti\r\nincr k\r\nreset\r\nget k\r\n*2\r\n$3\r\nget"])
def test_typed_and_broken_input_ends_as_in_redis(ports: list[int], sent: bytes) -> None:
    ours, theirs = map(Wire, ports)
    for wire in ours, theirs:
        wire.socket.sendall(sent)
        wire.socket.shutdown(socket.SHUT_WR)
    assert ours.input.read() == theirs.input.read()

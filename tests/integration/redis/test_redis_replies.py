"""Random commands go to Flotilla and to Debian's Redis, and must get the same bytes back."""

import pathlib
import random
import socket
import subprocess
from collections.abc import Iterator

import pytest

from chaos.clusters.addresses import free_ports
from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from resp import Wire, add_redis_ports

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
                          executable="redis-check-rdb", cwd=folder) as redis:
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


def test_arguments_of_server_commands_are_checked_as_in_redis(ports: list[int]) -> None:
    ours, theirs = map(Wire, ports)
    for line in """client no-evict x; client no-evict ON; client no-evict; client list x;
            client list type x; client list type pubsub; client list id x; client list id 999999;
            client list id; function flush x; function flush ASYNC; function flush sync x;
            config set a b c; config resetstat x; config get; info nothing; flushall x; dbsize x;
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

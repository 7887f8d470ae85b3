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


def commands(draw: random.Random) -> Iterator[list[object]]:
    def one(forms: list[str]) -> list[object]:
        return [draw.choice(CHOICES.get(word, [word])) for word in draw.choice(forms).split()]

    for _ in range(draw.randrange(1, 40)):
        yield one(FORMS + OUTSIDE_OF_TRANSACTIONS)
    yield ["multi"]
    for _ in range(draw.randrange(8)):
        yield one(FORMS + ["multi", "watch KEY"])
    yield one(["exec"] * 9 + ["discard"])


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
    ours, theirs = map(Wire, ports)
    for wire in ours, theirs:
        wire.pipeline([["hello", protocol], ["flushall"]])
    draw = random.Random(protocol)
    for _ in range(500):
        batch = list(commands(draw))
        for words, got, wanted in zip(batch, ours.pipeline(batch), theirs.pipeline(batch)):
            assert got == wanted, (words, batch)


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

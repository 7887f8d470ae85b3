"""Publish/subscribe across nodes. The simulator adds lost messages and broken links."""

import contextlib
import functools
import pathlib
import random
import threading
import time
from collections.abc import Callable

import pytest
import redis

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.processes import wait_until
from chaos.clusters.redis_server import RedisServer
from resp import Wire, add_redis_ports, encode, integers
from shell import Shell

MakeCluster = Callable[..., GrpcCluster]

CALL = "return redis.call(unpack(ARGV))"
ONE = b":1\r\n"


def subscribed(wire: Wire, name: str, command: str = "subscribe") -> Wire:
    assert wire(command, name).endswith(ONE)
    return wire


def unread(wire: Wire, *commands: list[str]) -> list[bytes]:
    """Returns all that comes before the reply to a final PING."""
    wire.socket.sendall(b"".join(encode(*words) for words in (*commands, ["ping", "end"])))
    replies = []
    while not (reply := wire.read()).endswith(b"\nend\r\n"):
        assert reply, "the connection is closed"
        replies.append(reply)
    return replies


def test_three_nodes_answer_like_one_redis(wires: list[Wire], tmp_path: pathlib.Path) -> None:
    # Redis has no fixed order for patterns and for lists of channels, so those have one item.
    lines = """subscribe a; subscribe a b a; unsubscribe a; unsubscribe b a c; psubscribe [ab]*;
        punsubscribe; punsubscribe x; ssubscribe a; sunsubscribe; publish a 1; publish b 2;
        publish bc 3; publish c 4; spublish a 5; publish a; subscribe; ping; get a; nothing;
        client getname; reset; pubsub numsub; pubsub numsub a c; pubsub shardnumsub a; pubsub;
        pubsub numpat; pubsub channels a*; pubsub channels a b; pubsub shardchannels; hello 3;
        pubsub x""".split(";")
    draws = random.Random(1)
    with RedisServer(tmp_path) as server:
        pairs = [(ours, Wire(server.port)) for ours in wires]
        for _ in range(1000):
            ours, theirs = draws.choice(pairs)
            words = draws.choice(lines).split()
            got, wanted = ([reply for reply in unread(wire, words) if not reply.startswith(b"%7")]
                           for wire in (ours, theirs))
            assert got == wanted, words
    for wire in wires:
        unread(wire, ["reset"])


def test_a_pipeline_publishes_in_order_between_its_other_commands(wires: list[Wire]) -> None:
    subscribed(wires[1], "pipe")
    commands: list[list[object]] = [["publish", "pipe", n] if n % 1000 else ["incr", f"k{n}"]
                                    for n in range(3000)]
    assert wires[0].pipeline(commands) == [ONE] * 3000
    assert unread(wires[1]) == [encode("message", "pipe", n) for n in range(3000) if n % 1000]
    assert b"flags=P db=0 sub=1 psub=0" in Wire(wires[1].socket.getpeername()[1])(
        "client", "list", "type", "pubsub")


def test_transactions_and_scripts_publish_only_if_they_commit(wires: list[Wire]) -> None:
    wire, subscriber = wires[0], subscribed(wires[1], "t")
    assert wire.transaction(["publish", "t", 1], ["incr", "a"], ["incr", "b"]) == integers(1, 1, 1)
    assert wire.transaction(["publish", "t", 2], ["eval", CALL, 0, "publish", "t", 3],
                            ["publish", "t", 4]) == integers(1, 0, 1)
    wire("eval", "redis.call('publish', 't', 3 + redis.call('incr', 'a'))", 0)
    wire.pipeline([["watch", "a"], ["incr", "a"]])
    assert wire.transaction(["publish", "t", "aborted"]) == b"*-1\r\n"
    assert wire.transaction(["publish", "t", "aborted"], ["nothing"]).startswith(b"-EXECABORT")
    flood = "for i = 1, 100 do redis.call('publish', 't', ARGV[1]) end"
    assert b"max-command-size" in wire("eval", flood, 0, "x" * 500_000)
    assert unread(subscriber) == [encode("message", "t", n) for n in range(1, 6)]


def test_a_cluster_client_subscribes_and_publishes(redis_cluster: GrpcCluster) -> None:
    client = redis.RedisCluster("127.0.0.1", redis_cluster.nodes[0].redis_port)
    subscriber = client.pubsub()
    subscriber.subscribe("wide")
    assert next(subscriber.listen())["type"] == "subscribe"
    assert client.publish("wide", "text") == 1
    assert next(subscriber.listen())["data"] == b"text"


def test_subscribers_and_subscriptions_take_bounded_memory(wires: list[Wire]) -> None:
    subscribed(wires[0], "large")
    port = wires[0].socket.getpeername()[1]
    wire, fast = Wire(port), subscribed(Wire(port), "large")
    for _ in range(200):
        receivers = wire("publish", "large", b"x" * 1_000_000)
        assert len(fast.read()) > 1_000_000
        if receivers == ONE:
            break
    assert receivers == ONE
    assert b"-ERR" not in wires[0].input.read()

    assert b"at most 1024 bytes" in wire("subscribe", "fits", "x" * 1025)
    assert b"9000 patterns" in wire("psubscribe", *(f"*{n:01000}" for n in range(600)))
    assert wire("ping") == b"+PONG\r\n"


def test_one_connection_holds_a_quarter_of_a_million_subscriptions(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster(1, ["--memory=384MiB"])
    port, = add_redis_ports(cluster)
    cluster.start()
    wire = Wire(port)
    for first in range(0, 280_000, 10_000):
        names = [f"shop/session/{n:08}/*" for n in range(first, first + 10_000)]
        assert wire("psubscribe", *names).startswith(b"*3"), first
        for _ in names[1:]:
            wire.read()
    assert Wire(port)("publish", "shop/session/00123456/cart", "m") == ONE
    assert wire.read().startswith(b"*4\r\n$8\r\npmessage")
    assert b"request.max-input-size" in wire("subscribe", *range(100_000))
    assert wire("ping") == encode("pong", "")


def test_costly_patterns_and_long_transactions_hold_up_no_node(wires: list[Wire]) -> None:
    patterns = [f"*{'a' * 500}?{n}*" for n in range(490)]
    assert len(unread(wires[1], ["psubscribe", *patterns])) == len(patterns)
    burst = threading.Thread(target=wires[0].transaction, args=[["publish", "a" * 1024, 1]] * 300)
    burst.start()
    other = Wire(wires[1].socket.getpeername()[1])
    while burst.is_alive():
        began = time.monotonic()
        assert other("ping") == b"+PONG\r\n"
        assert time.monotonic() - began < 1
    unread(wires[1], ["reset"])


def test_many_connections_cannot_multiply_the_deliveries_of_complex_patterns(
        wires: list[Wire]) -> None:
    port = wires[0].socket.getpeername()[1]
    patterns = [f"*[a{n}]" for n in range(6000)]
    subscribers = [Wire(port) for _ in range(10)]
    # The first takes half of the user's share, and each further one an eighth of that.
    for wire in subscribers[:9]:
        assert len(unread(wire, ["psubscribe", *patterns])) == len(patterns)
    assert b"share of 12000 patterns" in subscribers[9]("psubscribe", *patterns)
    unread(subscribers[0], ["reset"])
    assert len(unread(subscribers[9], ["psubscribe", *patterns])) == len(patterns)
    for wire in subscribers:
        unread(wire, ["reset"])


def test_the_first_message_after_a_restart_reaches_the_other_nodes(
        make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    ports = add_redis_ports(cluster)
    publishing = cluster.start().nodes[0]
    cluster.wait_until_ready()
    subscriber = subscribed(Wire(ports[1]), "c")

    def has_published(number: int) -> bool:
        with contextlib.suppress(ConnectionError):
            return Wire(ports[0])("publish", "c", number).startswith(b":")
        return False

    for number in range(4):
        assert publishing.terminate() == 0
        publishing.start()
        wait_until(functools.partial(has_published, number), "the node publishes", pause=0.001)
        assert subscriber.read() == encode("message", "c", number)


@pytest.mark.parametrize("keeps", [True, False])
def test_a_setting_decides_whether_the_crash_of_a_publishing_node_disconnects(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path,
        keeps: bool) -> None:
    cluster = make_cluster()
    ports = add_redis_ports(cluster)
    publishing, _, idle = cluster.start().nodes
    if not keeps:
        Shell(program, publishing, tmp_path).run(
            "flotilla cluster settings --keep-subscribers false")

    def connect_publisher() -> Wire:
        cluster.wait_until_ready()
        wait_until(lambda: sum(node.connected for node in publishing.status().nodes) == 3,
                   "the node reaches its peers")
        return Wire(ports[0])

    subscriber = subscribed(Wire(ports[1]), "c")
    assert connect_publisher()("publish", "c", 0) == ONE
    assert publishing.terminate() == 0
    publishing.start()
    publisher = connect_publisher()
    idle.kill()
    for number in range(1, 500):
        assert publisher("publish", "c", number) == ONE
    assert unread(subscriber) == [encode("message", "c", number) for number in range(500)]
    publishing.kill()
    if keeps:
        idle.start()
        publishing.start()
        assert connect_publisher()("publish", "c", "again") == ONE
    assert subscriber.read() == (encode("message", "c", "again") if keeps else b"")


def test_channels_have_the_permissions_and_the_rate_of_their_user(
        make_cluster: MakeCluster, program: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1)
    port, = add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    anonymous = subscribed(Wire(port), "own/a")
    shell.run("""set -e
        flotilla role add shop --read own/ --write own/ --read shown
        flotilla role add writer --write inbox
        echo secret-word | flotilla user add root --role admin
        echo secret-word | flotilla user add ada --role shop --role writer""")
    shell.environment |= {"FLOTILLA_USER": "root", "FLOTILLA_PASSWORD": "secret-word"}
    shell.run("flotilla auth enable")

    def log_in(user: str) -> Wire:
        wire = Wire(port)
        assert wire("auth", user, "secret-word") == b"+OK\r\n"
        return wire

    ada, root = log_in("ada"), subscribed(log_in("root"), "hidden")
    for line in """subscribe own/a inbox; psubscribe *; psubscribe own*; psubscribe [ho]wn/;
            ssubscribe inbox; publish shown 1; spublish shown 1; pubsub numsub hidden""".split(";"):
        assert ada(*line.split()).startswith(b"-NOPERM"), line
    assert ada.transaction(["publish", "hidden", 1]).startswith(b"-EXECABORT")
    assert b"NOPERM" in ada("eval", CALL, 0, "publish", "hidden", 1)
    listener = subscribed(log_in("ada"), "own/*", "psubscribe")
    assert ada("publish", "own/a", 1) == ONE
    assert anonymous.read() == b""
    assert ada("pubsub", "channels") == encode()

    ada.pipeline([["multi"], ["publish", "own/a", 2]])
    shell.run("flotilla user revoke ada shop")
    assert listener.input.read() == encode("pmessage", "own/*", "own/a", 1)
    assert ada("exec").startswith(b"-NOPERM")
    shell.run("flotilla user limit ada --requests=1")
    wait_until(lambda: ada("publish", "inbox", 1).startswith(b"-RATELIMIT"), "messages count")
    assert unread(root) == []

"""Loads of Redis scripts: locks on many keys, a rate limiter on one, and counters on two.

redis-benchmark cannot release the lock that it took, and does not check its replies. These clients
do both. They share one thread and parse nothing but a number, to cost about as little as it does.
"""

import contextlib
import hashlib
import select
import socket
import time
from collections.abc import Generator, Sequence

from bench.suite import machine
from bench.suite.case import Report
from bench.suite.redis_load import CLIENTS, KEYS, Server

ACQUIRE = "return redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) and 1 or 0"
RELEASE = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0"
HIT = """local hits = redis.call('incr', KEYS[1])
if hits == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end
return hits"""
COUNT_BOTH = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"
# Nothing expires during a run.
TTL_MS = "3600000"
LIMITER_KEY = "limiter"
REPLY_SECONDS_MAX = 60

# Yields requests, and receives the integer reply to each.
Client = Generator[bytes, int, None]


def locks(server: Server, seconds: float) -> Report:
    """Counts pairs of an acquisition and a release. Each client has its own keys, so each fails
    only if the server is wrong."""
    def client(number: int) -> Client:
        key, token = number, f"owner{number}"
        acquire, release = (
            _request(*words).replace(b"######", b"%06d")
            for words in ((ACQUIRE, "lock:######", token, TTL_MS), (RELEASE, "lock:######", token)))
        while (began := time.monotonic()) < run.end:
            if (yield acquire % key) != 1 or (yield release % key) != 1:
                raise RuntimeError(f"{token} could not acquire and release lock {key}")
            run.latencies.append(time.monotonic() - began)
            key = key + CLIENTS if key + CLIENTS < KEYS else number

    run = _Run(server, (ACQUIRE, RELEASE))
    report = run.measure([client(number) for number in range(CLIENTS)], seconds)
    if held := server.ask("keys", "lock:*"):
        raise RuntimeError(f"released locks still exist: {held[:100]}")
    return report


def limiter(server: Server, seconds: float) -> Report:
    """Each hit must get a count of its own, and the key must end with the number of hits."""
    counts: list[int] = []

    def client() -> Client:
        hit = _request(HIT, LIMITER_KEY, TTL_MS)
        while (began := time.monotonic()) < run.end:
            counts.append((yield hit))
            run.latencies.append(time.monotonic() - began)

    server.ask("del", LIMITER_KEY)
    run = _Run(server, (HIT,))
    report = run.measure([client() for _ in range(CLIENTS)], seconds)
    stored = server.ask("get", LIMITER_KEY)
    if sorted(counts) != list(range(1, len(counts) + 1)) or stored != str(len(counts)):
        raise RuntimeError(f"{len(counts)} hits got {len(set(counts))} different counts, and the "
                           f"limiter ended at {stored}")
    return report


def two_counters(server: Server, keys: Sequence[str], by_script: bool, clients: int,
                 seconds: float) -> Report:
    """Increments both keys atomically, by a script or a MULTI, and checks as `limiter` does."""
    counts: list[int] = []
    commands = ([("eval", COUNT_BOTH, "2", *keys)] if by_script
                else [("multi",), *(("incr", key) for key in keys), ("exec",)])
    request = b"".join(command(*words) for words in commands)

    def client() -> Client:
        while (began := time.monotonic()) < run.end:
            counts.append((yield request))
            run.latencies.append(time.monotonic() - began)

    server.ask("del", *keys)
    run = _Run(server, ())
    report = run.measure([client() for _ in range(clients)], seconds)
    stored = {server.ask("get", key) for key in keys}
    if sorted(counts) != list(range(1, len(counts) + 1)) or stored != {str(len(counts))}:
        raise RuntimeError(f"{len(counts)} increments got {len(set(counts))} different counts, "
                           f"and the keys ended at {stored}")
    return report


def _request(script: str, key: str, *arguments: str) -> bytes:
    return command("evalsha", hashlib.sha1(script.encode()).hexdigest(), "1", key, *arguments)


def command(*words: str) -> bytes:
    bulks = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    return f"*{len(words)}\r\n{bulks}".encode()


class _Run:
    """Clients with one request in flight each, spread evenly over the server's ports."""

    def __init__(self, server: Server, scripts: Sequence[str]) -> None:
        self.end = float("inf")
        self.latencies: list[float] = []
        self._server = server
        for node in server.each_port():
            for script in scripts:
                node.ask("script", "load", script)

    def measure(self, clients: Sequence[Client], seconds: float) -> Report:
        server = self._server
        with contextlib.ExitStack() as stack:
            sockets = [stack.enter_context(socket.create_connection(
                (server.host, server.ports[number % len(server.ports)])))
                for number in range(len(clients))]
            others, cpu = machine.OtherWork(server.pids), server.cpu_seconds()
            began = time.monotonic()
            for connection, client in zip(sockets, clients):
                connection.sendall(next(client))
            self.end = began + seconds
            _converse(sockets, clients)
            took, cpu = time.monotonic() - began, server.cpu_seconds() - cpu
        ranked, count = sorted(self.latencies), len(self.latencies)
        return {"per_s": count / took, "p50_ms": 1e3 * ranked[count // 2],
                "p99_ms": 1e3 * ranked[count * 99 // 100], "other_work": others.share(),
                "server_cpu_us": 1e6 * cpu / count}


def _converse(sockets: Sequence[socket.socket], clients: Sequence[Client]) -> None:
    """Passes each reply to its client and sends the next request, until all clients have ended."""
    waiting = {each.fileno(): (each, client) for each, client in zip(sockets, clients)}
    with select.epoll() as poller:
        for descriptor in waiting:
            poller.register(descriptor, select.EPOLLIN)
        while waiting:
            if not (ready := poller.poll(REPLY_SECONDS_MAX)):
                raise RuntimeError(f"{len(waiting)} clients got no reply")
            for descriptor, _ in ready:
                connection, client = waiting[descriptor]
                reply = connection.recv(256)
                # Of the replies to a MULTI, the client gets the last number.
                if reply[:1] in (b"+", b"*") and b"-" not in reply:
                    if b":" not in reply:
                        continue
                    reply = reply[reply.rindex(b":"):]
                if reply[:1] != b":" or reply[-1:] != b"\n":
                    raise RuntimeError(f"a script replied {reply!r}")
                try:
                    connection.sendall(client.send(int(reply[1:])))
                except StopIteration:
                    poller.unregister(descriptor)
                    del waiting[descriptor]

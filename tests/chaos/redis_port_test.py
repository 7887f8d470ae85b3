"""What the history says of the Redis port's replies, and how such a history is judged."""

import pathlib
import socket
import threading

import pytest

from bench.suite import redis_load
from chaos import checkers, history, judge
from chaos.callers import ask
from chaos.calls import Call, Reply
from chaos.clients.redis_port import Connection, RedisClient, Words
from chaos.clients.redis_transactions import RedisTxnClient
from chaos.history import Recorder
from chaos.options import Options
from chaos.workloads.redis_port import RedisCounter
from chaos.workloads.redis_transactions import RedisAppend

PONG = b"+PONG\r\n"
INCREMENT = Call("redis-counter", "increment", "n", 1)
READ = Call("redis-counter", "read", "n")


def told(call: Call, replies: list[bytes]) -> Reply:
    """Asks a server that sends these replies and then hangs up."""
    def serve() -> None:
        with listener.accept()[0] as connection:
            for reply in replies:
                connection.recv(1024)
                connection.sendall(reply)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        client = RedisClient(lambda: {"node1": f"127.0.0.1:{listener.getsockname()[1]}"}, None, 1)
        try:
            return client.perform(call)
        finally:
            client.close()


@pytest.mark.parametrize("call,replies,outcome", [
    (INCREMENT, [PONG, b":12\r\n"], ("ok", 12)),
    (INCREMENT, [PONG, b":1"], ("info", None)),
    (INCREMENT, [PONG, b"-UNKNOWN perhaps\r\n"], ("info", None)),
    (INCREMENT, [PONG, b"-CLUSTERDOWN no leader\r\n"], ("fail", None)),
    (INCREMENT, [], ("fail", None)),
    (READ, [PONG, b"$2\r\n12\r\n"], ("ok", "12")),
    (READ, [PONG, b"$-1\r\n"], ("ok", None)),
    (READ, [PONG, b"$2\r\n1"], ("fail", None)),
])
def test_only_unknown_and_a_broken_connection_leave_a_write_open(
        call: Call, replies: list[bytes], outcome: tuple[str, object]) -> None:
    reply = told(call, replies)
    assert (reply.type, reply.value) == outcome


@pytest.mark.parametrize("reply,possible", [
    (Reply("ok", 1), ["1"]), (Reply("info"), [None, "1"]), (Reply("fail"), [None])])
@pytest.mark.parametrize("read", [None, "1", "2"])
def test_both_kinds_of_checkers_judge_a_counter_beside_expiring_keys(
        tmp_path: pathlib.Path, reply: Reply, possible: list[str | None], read: str | None) -> None:
    recorder = Recorder(tmp_path / "history.jsonl", {})
    for process, (call, answer) in enumerate([
            (Call("expiry", "write-expiring", "k", ["a", 0]), Reply("ok")), (INCREMENT, reply),
            (Call("expiry", "read-settled", "k", 5000), Reply("ok")), (READ, Reply("ok", read))]):
        recorder.invoke(process, call)
        recorder.complete(process, call, answer)
    recorder.close()
    judged = judge.judge_file(tmp_path / "history.jsonl")
    assert judged["workloads"] == {"expiry": "valid",
                                   "redis-counter": "valid" if read in possible else "invalid"}
    finders = {finding["checker"] for finding in judged["findings"] if 7 in finding["events"]}
    assert read in possible or finders >= {"counter", "linearizability"}


def test_a_counter_of_one_caller_is_left_after_an_unknown_outcome_and_read_in_the_end() -> None:
    workload = RedisCounter(1)
    alone = (call for call in iter(workload.next, None) if "alone" in str(call.key))
    first = next(alone)
    assert next(alone) != first
    workload.learn(first, Reply("ok"))
    assert next(alone) == first
    workload.learn(first, Reply("info"))
    assert next(alone) != first
    assert first.key in [call.key for call in workload.last()]


@pytest.mark.parametrize("is_watch_ignored", [False, True])
def test_redis_itself_passes_the_lists_unless_it_ignores_watch(
        tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, is_watch_ignored: bool) -> None:
    workload, recorder = RedisAppend(1), Recorder(tmp_path / "history.jsonl", {})
    scripts = (call for call in iter(workload.next, None) if call.f == "script-lists")
    send = Connection.ask

    def interfere(connection: Connection, *commands: Words, seconds: float = 0) -> object:
        if commands == (["MULTI"],):
            ask(recorder, rival, next(scripts))
            if is_watch_ignored:
                send(connection, ["UNWATCH"])
        return send(connection, *commands)

    monkeypatch.setattr(Connection, "ask", interfere)
    with redis_load.redis(tmp_path) as server:
        nodes = {"redis": f"{server.host}:{server.ports[0]}"}
        client, rival = (RedisTxnClient(lambda: nodes, None, seed) for seed in (1, 2))
        errors = {ask(recorder, client, workload.next()).error for _ in range(100)}
    recorder.close()
    assert errors - {None} == (set() if is_watch_ignored else {"WATCHED_KEY_CHANGED"})
    operations = history.pair(history.read_events(tmp_path / "history.jsonl"))
    assert bool(checkers.check(workload.name, operations)) == is_watch_ignored


def test_outages_count_against_times_to_live_only_while_wall_clocks_are_right() -> None:
    own = "--expiry.max-outage=5s"
    assert Options.read({"FAULTS": "kill"}).node_flags() == ()
    assert Options.read({"FAULTS": "kill,clock: jump"}).node_flags() == ("--expiry.max-outage=0s",)
    assert Options.read({"FLAGS": own}).node_flags() == (own,)

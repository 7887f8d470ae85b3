"""Callers who know one node and no shards: whatever happens, that node finds who serves them, and
they have their answers by their deadlines."""

import collections
import contextlib
import json
import signal
import subprocess
import threading
import time

import grpc
import pytest

from chaos.clusters.grpc_cluster import (NO_BALANCER, ONE_SHARD, SHARDS, knows_no_leader, retry,
                                         shard_of)
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import api, error_of

KEYS = [b"key%03d" % number for number in range(40)]
TIMEOUT = 3.0
# The answer leaves before the caller's library gives up, and needs a moment on a busy machine.
LATE = 0.5


def is_about_shards(error):
    return error is not None and error.reason in (
        api.error.REASON_WRONG_SHARD, api.error.REASON_NOT_LEADER, api.error.REASON_NO_LEADER)


class Callers:
    """For each node one caller of keys and one of ranges, without pause; a context manager."""

    def __init__(self, nodes):
        self.answers: collections.Counter[str] = collections.Counter()
        self.complaints: list[str] = []
        self._away: dict[int, int] = collections.Counter()  # times that a node went or came back
        self._served: dict[threading.Thread, int] = collections.Counter()
        self._stopped = threading.Event()
        self._threads = {threading.Thread(target=self._ask, args=(node, kind)): node
                         for node in nodes for kind in (self._ask_for_keys, self._scan)}

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopped.set()
        for thread in self._threads:
            thread.join()
        assert not self.complaints, self.complaints[:20]

    @contextlib.contextmanager
    def without(self, node):
        """Nothing is expected of a node meanwhile, except that what it says makes sense. It is back
        when each of its callers has been served again: gRPC does not connect at once."""
        self._away[node.number] += 1
        yield
        before = self._served.copy()
        callers = [thread for thread, asked in self._threads.items() if asked is node]
        wait_until(lambda: all(self._served[caller] > before[caller] for caller in callers),
                   "its callers are served again")
        self._away[node.number] += 1

    def go_on(self, count=100):
        """Until so many more calls have succeeded, at every node that is there."""
        goal = sum(self.answers.values()) + count
        wait_until(lambda: sum(self.answers.values()) >= goal, "callers are served", 60)

    def _ask_for_keys(self, _, kv, turn):
        key = KEYS[turn % len(KEYS)]
        calls = (
            lambda: kv.Put(api.kv.PutRequest(key=key, value=key), timeout=TIMEOUT),
            lambda: kv.Get(api.kv.GetRequest(key=key), timeout=TIMEOUT),
            lambda: kv.Increment(api.kv.IncrementRequest(key=b"n" + key, delta=1), timeout=TIMEOUT),
            lambda: kv.BatchGet(api.kv.BatchGetRequest(keys=KEYS), timeout=TIMEOUT))
        calls[turn % len(calls)]()

    def _scan(self, node, kv, turn):
        request = api.kv.ScanRequest(start_key=b"key", end_key=b"kez", page_size=1 + turn % 50)
        pages = list(kv.Scan(request, timeout=TIMEOUT))
        found = [row.key for page in pages for row in page.rows]
        if found != KEYS:
            self.complaints.append(f"a scan at node {node.number} has {len(found)} rows")

    def _ask(self, node, kind):
        # Its own channel: that of the node is closed when it starts again.
        options = [("grpc.max_reconnect_backoff_ms", 200)]
        with grpc.insecure_channel(node.client, options) as channel:
            kv = api.kv_service.KvServiceStub(channel)
            turn = 0
            while not self._stopped.is_set():
                turn += 1
                began, away = time.monotonic(), self._away[node.number]
                try:
                    kind(node, kv, turn)
                    self.answers[node.number] += 1
                    self._served[threading.current_thread()] += 1
                except grpc.RpcError as failure:
                    here = away % 2 == 0 and away == self._away[node.number]
                    self._judge(node, failure, time.monotonic() - began, here)
                    time.sleep(0.01)

    def _judge(self, node, failure, seconds, here):
        error = error_of(failure)
        what = f"node {node.number} after {seconds:.2f} s: {failure.code()} {failure.details()}"
        if is_about_shards(error) or (here and (error is None or seconds > TIMEOUT + LATE)):
            self.complaints.append(what)


def operate(program, node, *args):
    command = [program.parent / "flotilla", "--endpoints", node.client, *map(str, args)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def shards(program, node):
    listed = json.loads(operate(program, node, "shard", "list", "--json").splitlines()[-1])
    return {shard["shard_id"]: shard for shard in listed["shards"]}


@pytest.fixture
def four_nodes(make_cluster):
    """Three nodes with all shards, and one that has none of them."""
    cluster = make_cluster(flags=NO_BALANCER).start()
    node = cluster.add_node(4, cluster.nodes, ["--initial-nodes=3", *NO_BALANCER]).start()
    wait_until(lambda: node.has_logged("cluster_joined"), "the newcomer joins")
    for key in KEYS:
        request = api.kv.PutRequest(key=key, value=key)
        retry(lambda: node.kv.Put(request, timeout=5))  # pylint: disable=W0640
    return cluster


def test_callers_hear_nothing_of_nodes_that_go(four_nodes):
    cluster = four_nodes
    with Callers(cluster.nodes) as callers:
        callers.go_on()
        leader = cluster.leader()
        with callers.without(leader):
            leader.kill()
            callers.go_on()
            leader.start()
            wait_until(leader.is_ready, "it is back")
        callers.go_on()
        leader = cluster.leader()
        with callers.without(leader):
            assert leader.terminate() == 0
            callers.go_on()
            leader.start()
            wait_until(leader.is_ready, "it is back")
        callers.go_on()
        leader = cluster.leader()
        with callers.without(leader):
            leader.process.send_signal(signal.SIGSTOP)
            callers.go_on()
            leader.process.send_signal(signal.SIGCONT)
            wait_until(leader.is_ready, "it is back")
        callers.go_on()


def test_callers_hear_nothing_of_shards_that_move_and_split(program, four_nodes):
    node = four_nodes.nodes[0]
    four_nodes.wait_until_operable()
    with Callers(four_nodes.nodes) as callers:
        callers.go_on()
        for shard in sorted({shard_of(key) for key in KEYS})[:3]:
            leader = shards(program, node)[shard]["leader_node_id"]
            operate(program, node, "shard", "move", shard, leader, 4)
            operate(program, node, "shard", "split", shard)
            operate(program, node, "shard", "move", shard, 4, leader)
        callers.go_on()
    assert len(shards(program, node)) == SHARDS + 3


@pytest.mark.parametrize("flags", [(), ONE_SHARD], ids=["defaults", "one shard"])
def test_without_a_majority_the_answer_comes_before_the_deadline(make_cluster, flags):
    asked, *others = make_cluster(flags=flags).start().nodes
    key = api.kv.PutRequest(key=b"k", value=b"v")
    retry(lambda: asked.kv.Put(key, timeout=5))
    for node in others:
        node.kill()

    def outcome_of(call):
        began = time.monotonic()
        with pytest.raises(grpc.RpcError) as caught:
            call()
        error = error_of(caught.value)
        assert error is not None and not is_about_shards(error), caught.value
        assert time.monotonic() - began < 1.1
        return error

    # Where it had led, it takes writes until it notices that it is alone.
    wait_until(lambda: outcome_of(lambda: asked.kv.Put(key, timeout=1)).outcome
               == api.error.OUTCOME_NOT_APPLIED, "it knows", 20)
    wait_until(lambda: knows_no_leader(asked), "all shards know", 20)
    calls = [lambda: asked.kv.Put(key, timeout=1),
             lambda: asked.kv.Get(api.kv.GetRequest(key=b"k"), timeout=1),
             lambda: list(asked.kv.Scan(api.kv.ScanRequest(), timeout=1))]
    if flags == ONE_SHARD:  # only there can a session be opened without naming a shard
        calls.append(lambda: asked.kv.OpenSession(api.kv.OpenSessionRequest(), timeout=1))
    for call in calls:
        error = outcome_of(call)
        assert error.reason == api.error.REASON_DEADLINE_EXCEEDED, error
        assert "majority" in error.message, error


def fill(node, count):
    """Puts small rows, many at once."""
    def messages():
        for first in range(0, count, 1000):
            message = api.kv.PipelineRequest()
            for number in range(first, min(count, first + 1000)):
                put = message.operations.add(id=number).put
                put.key, put.value = b"row%06d" % number, b"v"
            yield message
    written = 0
    for response in node.kv.Pipeline(messages(), timeout=60):
        assert not any(result.HasField("error") for result in response.results)
        written += len(response.results)
        if written == count:
            break
    assert written == count


def test_the_deadline_of_a_scan_is_that_of_all_its_pages(make_cluster):
    # With few shards, the node sends pages faster than Python reads them, and the time measured
    # below would be that of reading the backlog.
    node = make_cluster(size=1, flags=("--shards=64",)).start().nodes[0]
    fill(node, 20_000)
    request = api.kv.ScanRequest(page_size=1)
    request.header.timeout_ms = 50
    conclusive = []

    def five_scans_ended_between_pages():
        rows, began = 0, time.monotonic()
        with pytest.raises(grpc.RpcError) as caught:
            for page in node.kv.Scan(request):
                rows += len(page.rows)
        assert time.monotonic() - began < 0.2
        assert error_of(caught.value).reason == api.error.REASON_DEADLINE_EXCEEDED
        assert rows < 20_000
        # On a busy machine the first page alone may miss the deadline, which shows nothing.
        if rows > 0:
            conclusive.append(rows)
        return len(conclusive) == 5

    wait_until(five_scans_ended_between_pages, "scans that end between their pages")
    # A scan without a timeout takes as long as it needs.
    request = api.kv.ScanRequest(page_size=500)
    assert sum(len(page.rows) for page in node.kv.Scan(request)) == 20_000


def test_a_batch_of_gets_and_a_session_need_no_shard(four_nodes):
    newcomer = four_nodes.nodes[3]
    rows = newcomer.kv.BatchGet(api.kv.BatchGetRequest(keys=[*KEYS, b"absent"]), timeout=5).items
    assert [item.row.value for item in rows] == [*KEYS, b""]
    with pytest.raises(grpc.RpcError) as caught:
        newcomer.kv.OpenSession(api.kv.OpenSessionRequest(), timeout=5)
    assert caught.value.code() == grpc.StatusCode.INVALID_ARGUMENT

"""What is said of a write that failed is true of the write, not of one try of it."""

import concurrent.futures
import re
from typing import Any, Optional

import grpc
import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, knows_no_leader, open_session, retry, shard_of
from chaos.clusters.node import Node
from chaos.clusters.processes import wait_until
from chaos.clusters.python_api import SOURCE, api, error_of
from elections import kv


def increment(token: bytes, sequence: int, first_try: Optional[bool] = None,
              timeout_ms: int = 0) -> Any:
    """Of b"n" by one. `timeout_ms` shortens the wait for a node that has no majority."""
    header = api.kv.RequestHeader(session_token=token, sequence=sequence, timeout_ms=timeout_ms,
                                  first_try=first_try)
    return api.kv.IncrementRequest(header=header, key=b"n", delta=1)


def error_from(node: Node, request: Any) -> Any:
    """The flotilla.v1.Error with which the node refuses an increment."""
    with pytest.raises(grpc.RpcError) as refused:
        node.kv.Increment(request, timeout=10)
    error = error_of(refused.value)
    assert error is not None, refused.value
    return error


def leave_alone(cluster: GrpcCluster, node: Node) -> None:
    """Kills all others; returns when the node knows that nobody leads."""
    for other in cluster.nodes:
        if other is not node:
            other.kill()
    wait_until(lambda: knows_no_leader(node), "it knows that nobody leads")


def value_of(node: Node, key: bytes) -> Optional[bytes]:
    reply = retry(lambda: node.kv.Get(api.kv.GetRequest(key=key), timeout=5))
    return reply.row.value if reply.HasField("row") else None


def test_an_applied_write_is_never_denied_when_it_is_repeated(cluster: GrpcCluster) -> None:
    lonely = cluster.nodes[0]
    token = open_session(lonely, b"n")
    assert kv(lonely).Increment(increment(token, 1, first_try=True), timeout=5).value == 1
    for other in cluster.nodes[1:]:
        other.kill()
    # For one reason as long as it does not know that it is alone, for another one then.
    knew = False
    while not knew:
        knew = knows_no_leader(lonely)
        error = error_from(lonely, increment(token, 1, timeout_ms=500))
        assert error.outcome == api.error.OUTCOME_UNKNOWN, error

    cluster.nodes[1].start()
    answer = retry(lambda: lonely.kv.Increment(increment(token, 1), timeout=5))
    assert (answer.value, answer.replayed) == (1, True)
    assert value_of(lonely, b"n") == b"1"


def test_a_first_try_that_came_to_nothing_was_not_applied(cluster: GrpcCluster) -> None:
    lonely = cluster.nodes[0]
    token = open_session(lonely, b"n")
    leave_alone(cluster, lonely)
    error = error_from(lonely, increment(token, 1, first_try=True, timeout_ms=500))
    assert error.outcome == api.error.OUTCOME_NOT_APPLIED, error
    # Nobody can tell this one from a repeated one.
    error = error_from(lonely, increment(token, 2, timeout_ms=500))
    assert error.outcome == api.error.OUTCOME_UNKNOWN, error

    cluster.nodes[1].start()
    assert value_of(lonely, b"n") is None
    answer = retry(lambda: lonely.kv.Increment(increment(token, 1, first_try=True), timeout=5))
    assert (answer.value, answer.replayed) == (1, False)


def test_a_session_that_is_gone_says_nothing_of_earlier_tries(shared_cluster: GrpcCluster) -> None:
    node = shared_cluster.nodes[0]
    token = open_session(node, b"n")
    kv(node).Increment(increment(token, 1), timeout=5)
    kv(node).CloseSession(api.kv.CloseSessionRequest(
        header=api.kv.RequestHeader(session_token=token)), timeout=5)
    for sequence, first_try, outcome in ((1, None, api.error.OUTCOME_UNKNOWN),
                                         (2, False, api.error.OUTCOME_UNKNOWN),
                                         (3, True, api.error.OUTCOME_NOT_APPLIED)):
        error = error_from(node, increment(token, sequence, first_try))
        assert (error.reason, error.outcome) == (api.error.REASON_SESSION_UNKNOWN, outcome)


def test_what_is_refused_for_what_it_is_was_never_applied(shared_cluster: GrpcCluster) -> None:
    node = shared_cluster.nodes[0]
    token = open_session(node, b"n")
    kv(node).Put(api.kv.PutRequest(key=b"n", value=b"a word"), timeout=5)
    error = error_from(node, increment(token, 1))
    assert (error.reason, error.outcome) == (api.error.REASON_NOT_A_NUMBER,
                                             api.error.OUTCOME_NOT_APPLIED)
    request = increment(token, 2)
    request.key = b""
    error = error_from(node, request)
    assert (error.reason, error.outcome) == (api.error.REASON_INVALID_REQUEST,
                                             api.error.OUTCOME_NOT_APPLIED)
    kv(node).Delete(api.kv.DeleteRequest(key=b"n"), timeout=5)


def run_example(nodes: list[grpc.Channel]) -> dict[str, Any]:
    """Runs the exactly-once example of docs/api.md as it stands there; returns what it defines."""
    page = (SOURCE / "docs/api.md").read_text()
    section = page[page.index("## Exactly once"):]
    examples = re.findall(r"^```python\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    assert len(examples) == 1
    defined: dict[str, Any] = {"nodes": nodes}
    exec(compile(examples[0], "docs/api.md", "exec"), defined)  # pylint: disable=exec-used
    return defined


def kill_leaders(cluster: GrpcCluster, shard: int, times: int) -> None:
    for _ in range(times):
        victim = cluster.leader(shard)
        victim.kill()
        # The writes go on before the next one is killed.
        wait_until(lambda: cluster.leader(shard) is not victim, "another leads")  # noqa: B023
        victim.start()
        cluster.wait_until_ready()


def test_the_example_in_the_manual_counts_right_while_leaders_are_killed(
        cluster: GrpcCluster) -> None:
    nodes = [grpc.insecure_channel(node.client, [("grpc.max_reconnect_backoff_ms", 200)])
             for node in cluster.nodes]
    example = run_example(nodes)
    count = 1  # by the example itself
    with concurrent.futures.ThreadPoolExecutor() as pool:
        killing = pool.submit(kill_leaders, cluster, shard_of(b"visits"), 2)
        while not killing.done() or count < 100:
            operation = api.kv.PipelineOperation(
                increment=api.kv.IncrementRequest(key=b"visits", delta=1))
            answer = example["write"](nodes, example["token"], count + 1, operation)
            # What was not applied is wanted all the same.
            if answer.error.outcome != api.error.OUTCOME_NOT_APPLIED:
                count += 1
                assert answer.increment.value == count, answer
        killing.result()
    assert value_of(cluster.nodes[0], b"visits") == str(count).encode()
    for channel in nodes:
        channel.close()

"""Programs in other languages: they use generated stubs, and know nothing about shards."""

import concurrent.futures
import pathlib
import re
from collections.abc import Callable
from typing import Any

import grpc
import pytest

from chaos.clusters.grpc_cluster import GrpcCluster, shard_of
from chaos.clusters.node import Node
from chaos.clusters.python_api import SOURCE, api, error_of
from elections import STABLE_LEADERS, kv
from shell import Shell


def block_of_page(language: str, containing: str) -> str:
    page = (SOURCE / "docs/grpc.md").read_text()
    blocks: list[str] = re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    return next(block for block in blocks if containing in block)


def run_python_program(shell: Shell) -> None:
    """Follows the page: makes the stubs, and runs the program as it stands there."""
    shell.environment |= {"FLOTILLA_ENDPOINTS": shell.node.client, "FLOTILLA_SOURCE": str(SOURCE)}
    (shell.folder / "hello.py").write_text(block_of_page("python", "FLOTILLA_CERTS"))
    lines = block_of_page("console", "hello.py").splitlines()
    commands = [line.removeprefix("$ ") for line in lines if line.startswith(("$ ", "    "))]
    output = [line for line in lines if not line.startswith(("$ ", "    "))]
    script = "\n".join(["set -e", "PATH=/usr/bin:$PATH", *commands])
    assert shell.run(script).stdout.splitlines() == output


def test_the_python_program_runs_on_a_default_cluster(shell: Shell) -> None:
    run_python_program(shell)


def test_the_python_program_logs_in_over_tls(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    node = make_cluster(1, [f"--tls.dir={tmp_path / 'certs'}"]).nodes[0]
    shell = Shell(program, node, tmp_path)
    shell.run("flotilla cert ca && flotilla cert node 1 127.0.0.1 && flotilla cert client root")
    node.start()
    shell.environment |= {"FLOTILLA_ENDPOINTS": node.client, "FLOTILLA_CERTS": "certs",
                          "FLOTILLA_USER": "root", "FLOTILLA_TIMEOUT": "30s"}
    shell.run("""set -e
        flotilla cluster status --wait 60s
        flotilla user add root --role admin --no-password
        echo open-sesame | flotilla user add ada --role admin
        flotilla auth enable""")
    run_python_program(shell)
    shell.environment |= {"FLOTILLA_USER": "ada", "FLOTILLA_PASSWORD": "open-sesame"}
    run_python_program(shell)


def refusal_of(call: Callable[..., Any], request: Any) -> Any:
    with pytest.raises(grpc.RpcError) as refused:
        call(request, timeout=10)
    return error_of(refused.value)


def increment(token: bytes, key: bytes, sequence: int) -> Any:
    header = api.kv.RequestHeader(session_token=token, sequence=sequence, first_try=True)
    return api.kv.IncrementRequest(header=header, key=key, delta=1)


def test_a_session_is_opened_by_key_on_any_node(shared_cluster: GrpcCluster, shell: Shell) -> None:
    for number in range(12):
        key = b"{order/%d}total" % number
        opener, writer = (shared_cluster.nodes[(number + step) % 3] for step in (0, 1))
        token = kv(opener).OpenSession(api.kv.OpenSessionRequest(key=key), timeout=10).session_token
        for node in (writer, opener):
            assert kv(node).Increment(increment(token, key, 1), timeout=10).value == 1


def test_a_misused_session_is_explained(shared_node: Node) -> None:
    stub = kv(shared_node)
    assert "set `key`" in refusal_of(stub.OpenSession, api.kv.OpenSessionRequest()).message
    assert shard_of(b"a") != shard_of(b"b")
    token = stub.OpenSession(api.kv.OpenSessionRequest(key=b"a"), timeout=10).session_token
    error = refusal_of(stub.Increment, increment(token, b"b", 1))
    assert error.reason == api.error.REASON_SESSION_UNKNOWN
    assert error.outcome == api.error.OUTCOME_NOT_APPLIED
    assert "belongs to another shard" in error.message


def open_for_all_shards(node: Node) -> Any:
    opened = kv(node).OpenSession(api.kv.OpenSessionRequest(all_shards=True), timeout=10)
    assert opened.all_shards
    return opened.session_token


def test_one_session_serves_all_keys_and_transactions_on_any_node(
        shared_cluster: GrpcCluster, shell: Shell) -> None:
    token = open_for_all_shards(shared_cluster.nodes[0])
    for number in range(1, 40, 2):
        single = increment(token, b"left/%d" % number, number)
        both = api.kv.BatchRequest(header={"session_token": token, "sequence": number + 1})
        for key in (single.key, b"right/%d" % number):
            both.operations.add(increment={"key": key, "delta": 1})
        for node in shared_cluster.nodes:
            assert kv(node).Increment(single, timeout=10).value == 1
            assert [one.number for one in kv(node).Batch(both, timeout=10).results] == [2, 1]


def test_a_sequence_number_serves_only_the_write_that_has_used_it(
        shared_cluster: GrpcCluster) -> None:
    token = open_for_all_shards(shared_cluster.nodes[0])
    assert shard_of(b"a") != shard_of(b"b")

    def add(keys: list[bytes], sequence: int, delta: int) -> Any:
        return api.kv.BatchRequest(
            header={"session_token": token, "sequence": sequence},
            operations=[{"increment": {"key": key, "delta": delta}} for key in keys])

    def check(sequence: int) -> None:
        keys = [b"{a}reused", b"{b}reused"] if sequence > 1 else [b"{a}reused"]
        first, second, third = map(kv, shared_cluster.nodes)
        answer = first.Batch(add(keys, sequence, sequence), timeout=20)
        error = refusal_of(second.Batch, add(keys, sequence, -1))
        assert error.reason == api.error.REASON_INVALID_REQUEST
        assert error.outcome == api.error.OUTCOME_NOT_APPLIED and "different write" in error.message
        retry = third.Batch(add(keys, sequence, sequence), timeout=20)
        assert retry.replayed and retry.results == answer.results

    # Concurrent transactions on the same keys share their commits.
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(check, range(1, 65)))
    total = kv(shared_cluster.nodes[0]).Get(api.kv.GetRequest(key=b"{a}reused"), timeout=10)
    assert int(total.row.value) == sum(range(1, 65))


def test_a_damaged_or_foreign_token_for_all_shards_is_refused(
        shared_node: Node, make_cluster: Callable[..., GrpcCluster]) -> None:
    stub, token = kv(shared_node), open_for_all_shards(shared_node)
    flipped = [token[:at] + bytes([token[at] ^ 2]) + token[at + 1:] for at in range(len(token))]
    for damaged in (*flipped, token[:1], token[9:-4]):
        error = refusal_of(stub.Increment, increment(damaged, b"a", 1))
        assert error.reason == api.error.REASON_INVALID_REQUEST
    close = api.kv.CloseSessionRequest(header={"session_token": token})
    assert "cannot be closed" in refusal_of(stub.CloseSession, close).message
    retry = increment(open_for_all_shards(make_cluster(1).start().nodes[0]), b"a", 1)
    retry.header.first_try = False
    error = refusal_of(stub.Increment, retry)
    assert error.reason == api.error.REASON_SESSION_UNKNOWN
    assert error.outcome == api.error.OUTCOME_UNKNOWN


def test_a_range_is_deleted_page_by_page_through_any_node_across_a_split(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path,
        tmp_path: pathlib.Path) -> None:
    # The call takes no session, so a repeated page could not report what it had deleted.
    cluster = make_cluster(flags=STABLE_LEADERS).start()
    shell = Shell(program, cluster.nodes[0], tmp_path)
    keys = ["log", *(f"log/{number:03}" for number in range(300)), "log0"]
    (tmp_path / "rows.csv").write_text("key,value\n" + "".join(f"{key},v\n" for key in keys))
    shell.run("flotilla import rows.csv")
    request = api.kv.DeleteRangeRequest(start_key=b"log/", end_key=b"log0", page_size=64)
    pages: list[int] = []
    while not pages or request.page_token:
        page = cluster.nodes[len(pages) % 3].kv.DeleteRange(request, timeout=10)
        pages.append(page.deleted)
        request.page_token = page.next_page_token
        if len(pages) == 1:
            shell.run("flotilla shard split 1")
    assert sum(pages) == 300 and max(pages) <= 64
    assert list(shell.records()) == ["log", "log0"]


def test_a_range_deletion_without_a_majority_fails_in_time(
        make_cluster: Callable[..., GrpcCluster]) -> None:
    # A leader that has noticed the loss of its majority logs nothing, and so knows the outcome.
    survivor, *others = make_cluster(flags=STABLE_LEADERS).start().leader_first()
    for node in others:
        node.kill()
    error = refusal_of(survivor.kv.DeleteRange,
                       api.kv.DeleteRangeRequest(header={"timeout_ms": 300}, start_key=b"\0"))
    # The survivor leads a shard, and has logged that shard's part.
    assert error.outcome == api.error.OUTCOME_UNKNOWN


def test_a_lock_is_renewed_and_released_by_its_holder(shared_node: Node, shell: Shell) -> None:
    stub = kv(shared_node)
    stub.Put(api.kv.PutRequest(key=b"lock", value=b"ada", ttl_ms=60_000), timeout=10)
    before = stub.Get(api.kv.GetRequest(key=b"lock"), timeout=10).row
    renewed = stub.Expire(api.kv.ExpireRequest(key=b"lock", ttl_ms=3_600_000), timeout=10)
    after = stub.Get(api.kv.GetRequest(key=b"lock"), timeout=10).row
    assert (renewed.found, renewed.version, after.value) == (True, after.version, b"ada")
    assert after.expire_time_ms > before.expire_time_ms + 3_000_000

    def release(holder: bytes) -> Any:
        request = api.kv.CompareAndDeleteRequest(condition={"key": b"lock", "value": holder})
        return stub.CompareAndDelete(request, timeout=10)

    refused = release(b"grace")
    assert (refused.succeeded, refused.current_value) == (False, b"ada")
    assert release(b"ada").succeeded
    assert not stub.Expire(api.kv.ExpireRequest(key=b"lock", ttl_ms=1), timeout=10).found


@pytest.mark.parametrize("compare, cause", [
    ({"number": 1}, "relation"), ({"number": 1, "relation": 7}, "relation"),
    ({"relation": "RELATION_LESS"}, "operand")])
def test_an_incomplete_comparison_is_refused(shared_node: Node, compare: dict[str, Any],
                                             cause: str) -> None:
    request = api.kv.TxnRequest(conditions=[{"key": b"k", "compare": compare}])
    assert cause in refusal_of(shared_node.kv.Txn, request).message

"""Import stores nothing of etcd's files, says how to load them, and still reads similar ones."""

import json

import pytest

from shell import Shell

COPY = "flotilla copy --from etcd://HOST:PORT"
# From etcd 3.4.23: the output of `etcdctl get "" --prefix -w json`, and the start of a snapshot.
RESPONSE = (
    '{"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,'
    '"revision":5,"raft_term":2},"kvs":['
    '{"key":"L2FwcC9iaW5hcnk=","create_revision":4,"mod_revision":4,"version":1,"value":"/wA="},'
    '{"key":"L2FwcC9lbXB0eQ==","create_revision":3,"mod_revision":3,"version":1},'
    '{"key":"L2FwcC9uYW1l","create_revision":2,"mod_revision":2,"version":1,"value":"QWRh"},'
    '{"key":"L2FwcC93b3JrZXI=","create_revision":5,"mod_revision":5,"version":1,"value":"dXA=",'
    '"lease":7587899961619534600}],"count":4}')
SNAPSHOT = bytes.fromhex("0000000000000000 0400000000000000 edda0ced02000000 0010000000000000")
WITHOUT_LEASES = {"/app/binary": {"base64": "/wA="}, "/app/empty": "", "/app/name": "Ada"}


def refusal_of(shell: Shell, file: str) -> str:
    for command in f"cat {file} | flotilla import --format json", f"flotilla import {file}":
        said = shell.run(command, code=2).stderr
        assert COPY in said and "nothing was stored" in said, said
    assert shell.records() == {}
    return said


@pytest.mark.parametrize("through", ["cat", "jq .", "jq -S --tab .", "jq -s .", "jq .kvs",
                                     "jq -c .kvs", "jq .kvs[]", "jq -cS .kvs[]"])
def test_json_is_refused_with_a_command_that_imports_it(shell: Shell, through: str) -> None:
    shell.run(f"{through} <<<'{RESPONSE}' >FILE; sed 's/$/\\r/' FILE | iconv -t utf-16 >windows")
    refusal_of(shell, "windows")
    said = refusal_of(shell, "FILE")
    shell.run(said[said.index("jq -c"):].splitlines()[0])
    assert shell.records() == WITHOUT_LEASES


def test_a_response_beyond_the_longest_record_is_recognized(shell: Shell) -> None:
    response = json.loads(RESPONSE)
    response["kvs"] = [response["kvs"][0] | {"value": "AAAA" * 300_000}] * 45
    (shell.folder / "huge").write_text(json.dumps(response))
    refusal_of(shell, "huge")
    (shell.folder / "huge").unlink()


def test_a_record_that_comes_after_the_preview_of_a_pipe_is_recognized(shell: Shell) -> None:
    slow = f"(echo [; sleep 2.5; jq .kvs <<<'{RESPONSE}' | tail -n +2) | flotilla import"
    assert COPY in shell.run(slow, code=2).stderr
    assert shell.records() == {}


def test_a_response_behind_a_warning_is_recognized(shell: Shell) -> None:
    (shell.folder / "in").write_text(f'Defaulted container "etcd" out of: etcd, init\n{RESPONSE}')
    assert COPY in shell.run("flotilla import in", code=2).stderr


def test_a_snapshot_is_recognized(shell: Shell) -> None:
    (shell.folder / "db").write_bytes(SNAPSHOT.ljust(4096, b"\0"))
    assert "etcd snapshot" in refusal_of(shell, "db")


@pytest.mark.parametrize("change, note", [
    ("{key, value}", "look like base64"), ("[.key, .value] | @tsv", "look like base64"),
    ("(.key, .value) |= @base64d", "had a lease")])
def test_records_that_the_user_has_changed_are_stored_with_a_note(
        shell: Shell, change: str, note: str) -> None:
    command = f"jq -r '.kvs[] | select(.value) | {change}' <<<'{RESPONSE}' | flotilla import"
    assert note in shell.run(command).stderr
    assert len(shell.records()) == 3


@pytest.mark.parametrize("content, options, meant", [
    ("REDIS0011\tredis-ver\n", "", {"REDIS0011": "redis-ver"}),
    ("*2\ta\n$6\tb\n", "", {"*2": "a", "$6": "b"}),
    ("file a\tb seq 1 type b\n", "", {"file a": "b seq 1 type b"}),
    ('{"key":"name","value":"true","version":1,"lease":7}', "", {"name": "true"}),
    ('{"header":{"raft_term":2},"kvs":[],"key":"a","value":"1"}', "", {"a": "1"}),
    (json.dumps({"key": "a", "value": RESPONSE}), "", {"a": RESPONSE}),
    ('{"key":"name","value":"true","create_revision":2,"mod_revision":2}\n'
     '{"key":"a","value":"1","create_revision":3,"mod_revision":3}', "",
     {"name": "true", "a": "1"}),
    ('{"key":"YQ==","value":"MQ==","create_revision":2,"mod_revision":2}', "--key-column key",
     {"YQ==": "MQ=="}),
])
def test_similar_files_are_imported(shell: Shell, content: str, options: str,
                                    meant: dict[str, object]) -> None:
    (shell.folder / "in").write_text(content)
    assert "etcd" not in shell.run(f"flotilla import in {options}").stderr
    assert shell.records() == meant

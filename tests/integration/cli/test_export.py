"""An export is whole, or says that it is not and leaves the older one alone."""

import json
import pathlib
import subprocess
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from resp import Wire, add_redis_ports, encode
from shell import Shell

FILL = "seq 1000 | sed 's/.*/k&,v&/' | flotilla import"
UNREACHABLE = "flotilla --endpoints 127.0.0.1:1 --timeout 200ms"


@pytest.mark.parametrize("command, code", [
    (f"{UNREACHABLE} export backup", 4),
    ("trap '' XFSZ; ulimit -f 8; flotilla export backup", 1),  # as on a full disk
    ("ulimit -c 0 -f 8; flotilla export backup; exit $?", 153),  # killed while it writes
])
def test_a_failed_export_keeps_the_older_file(shell: Shell, command: str, code: int) -> None:
    shell.run(f"{FILL} && echo yesterday >backup")
    shell.run(command, code)
    assert shell.run("ls; cat backup").stdout == "backup\nyesterday\n"


def test_standard_output_is_said_to_be_incomplete(shell: Shell) -> None:
    assert "incomplete" in shell.run(f"{UNREACHABLE} export >backup", code=4).stderr
    assert "incomplete" in shell.run(f"{FILL}; flotilla export >/dev/full", code=1).stderr


def test_links_modes_and_descriptors_stay_what_they_are(shell: Shell) -> None:
    shell.run(f"{FILL} && install -m 600 /dev/null real && ln -s real link && flotilla export link")
    assert shell.run("readlink link; stat -c %a real; wc -l <real").stdout == "real\n600\n1000\n"
    shell.run("flotilla export /dev/stdout | cmp - real")
    shell.run("touch out; ln out same; flotilla export /dev/stdout >out; cmp same real")


def test_a_writable_file_in_a_closed_folder_is_filled(shell: Shell) -> None:
    shell.run(f"{FILL} && mkdir closed && touch closed/backup && chmod 555 closed")
    shell.run("[ $UID != 0 ] || plainly='setpriv --bounding-set=-dac_override --inh-caps=-all'; "
              "$plainly flotilla export closed/backup && flotilla export | cmp - closed/backup")


@pytest.mark.parametrize("options", ["", "--format tab --count"])
def test_import_checks_the_count(shell: Shell, options: str) -> None:
    shell.run(f"{FILL} && flotilla export backup {options} && flotilla del --all")
    for damage in "head -n 500", "head -c -3", "sed 7d":
        refused = shell.run(f"{damage} backup >part; flotilla import part", code=2)
        assert "incomplete" in refused.stderr
        shell.run("cat part | flotilla import --whole", code=2)
    shell.run("flotilla import --whole </dev/null", code=2)
    assert shell.records() == {}

    assert "999 of 1000" in shell.run("cat part | flotilla import").stderr
    shell.run("flotilla import --partial part")
    shell.run("cat backup backup | flotilla import --whole --skip 5")
    assert len(shell.records()) == 1000


def test_a_deadline_survives_export_and_import(shell: Shell) -> None:
    shell.run("flotilla put k v --ttl 1h && flotilla export backup && flotilla del --all")
    before = json.loads((shell.folder / "backup").read_text())
    after = json.loads(shell.run("flotilla import backup && flotilla get k -o json").stdout)
    assert after["expire_time_ms"] == pytest.approx(before["expire_time_ms"], abs=60_000)


def test_a_hash_never_passes_for_an_empty_string(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster()
    ports = add_redis_ports(cluster)
    shell = Shell(program, cluster.start().nodes[0], tmp_path)
    shell.run("flotilla put empty ''")
    assert Wire(ports[0])("hset", "h", "field", "v") == b":1\r\n"
    assert "Redis hash" in shell.run("flotilla get h", code=2).stderr
    assert json.loads(shell.run("flotilla get h --expiry -o json").stdout)["is_hash"]
    assert shell.records() == shell.records("flotilla mget empty h") == {"empty": "", "h": None}
    for options, note in ("--no-hashes", ""), ("--format tab", "tab cannot hold hashes"):
        exported = shell.run(f"flotilla export backup --count {options}")
        assert 'Redis collections left out: 1, first "h"' in exported.stderr
        assert note in exported.stderr
        assert shell.records("flotilla import backup --whole --dry-run") == {"empty": ""}


def test_the_largest_stream_entries_survive_export_and_import(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster(1, ["--max-value-size=8MiB", "--max-command-size=8MiB"])
    ports = add_redis_ports(cluster)
    shell, redis = Shell(program, cluster.start().nodes[0], tmp_path), Wire(ports[0])
    fields = ["field", "v" * 1_000_000] * 6
    assert redis("XADD", "stream", "1-1", *fields) == b"$3\r\n1-1\r\n"
    assert b"at most 32768 fields" in redis("XADD", "wide", "*", *["", ""] * 32_769)
    for count in 32_768, 20_000, 32_768, 4_000, 32_768:
        redis("XADD", "wide", "*", *["", ""] * count)
        redis("XADD", "binary", "*", *[b"\xff", b"\xfe"] * count)
    shell.run("flotilla export one && flotilla del --all && flotilla import one")
    assert redis("XLEN", "wide") == redis("XLEN", "binary") == b":5\r\n"
    assert redis("XRANGE", "stream", "-", "+") == b"*1\r\n*2\r\n$3\r\n1-1\r\n" + encode(*fields)


def test_hashes_survive_export_and_import_without_the_redis_port(
        shell: Shell, program: pathlib.Path, make_cluster: Callable[..., GrpcCluster],
        tmp_path: pathlib.Path) -> None:
    cluster = make_cluster()
    ports = add_redis_ports(cluster)
    source, redis = Shell(program, cluster.start().nodes[0], tmp_path), Wire(ports[0])
    redis("HSET", b"bin\xff", "z", b"\0\xfe\r\n", b"\x80", "", "a", "$1\r\n")
    redis("PEXPIRE", b"bin\xff", 3_600_000)
    redis.pipeline([["HSET", f"h{n}", "n", n] for n in range(200)] + [["SET", "h50x", "string"]])
    # This hash exceeds the largest command.
    redis.pipeline([["HSET", "large", n, f"{n}" * 20_000] for n in range(10, 130)])
    redis("HSET", "wide", *range(24_000))
    source.run("flotilla export one")

    # The shared cluster has no Redis port. Import replaces what is stored, and does not merge.
    shell.run("""echo '{"key":"large","hash":[["old",1]]}' | flotilla import && """
              "flotilla put h7 old && flotilla import one && flotilla export two")
    source.run("flotilla del --all && flotilla import two")
    assert redis("DBSIZE") == b":204\r\n"
    assert redis("HGETALL", b"bin\xff") == encode("z", b"\0\xfe\r\n", b"\x80", "", "a", "$1\r\n")
    assert 3400 < int(redis("TTL", b"bin\xff")[1:]) <= 3660
    assert redis.pipeline([["HLEN", "large"], ["HLEN", "wide"], ["TTL", "large"]]) == [
        b":120\r\n", b":12000\r\n", b":-1\r\n"]
    assert redis("HMGET", "large", 10, 129) == encode("10" * 20_000, "129" * 20_000)
    assert redis("HGETALL", "h7") == encode("n", 7)
    assert redis("MGET", "h50x") == encode("string")


@pytest.mark.parametrize("change", [("DEL", "wide"), ("SET", "wide", "string")])
def test_a_hash_that_vanishes_halfway_fails_the_export(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster], tmp_path: pathlib.Path,
        change: tuple[str, ...]) -> None:
    cluster = make_cluster(1)
    ports = add_redis_ports(cluster)
    shell, redis = Shell(program, cluster.start().nodes[0], tmp_path), Wire(ports[0])
    for first in range(0, 6000, 1000):
        names = range(first, first + 1000)
        redis("HSET", "wide", *(word for name in names for word in (name, "v" * 300)))
    with subprocess.Popen(["flotilla", "export"], env=shell.environment, bufsize=0,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as export:
        # The first part exceeds the pipe's buffer, so the export waits before it reads the second.
        assert export.stdout is not None
        begun = b""
        while b'"wide"' not in begun:
            begun += (piece := export.stdout.read(100))
            assert piece
        redis(*change)
        rest, said = export.communicate(timeout=60)
    assert export.returncode != 0 and b"was deleted or replaced while it was exported" in said
    (tmp_path / "half").write_bytes(begun + rest)
    shell.run("flotilla del --all; ! flotilla import half --partial")
    assert redis("EXISTS", "wide") == b":0\r\n"


LARGE_PART = {"key": "h", "hash": [[n, "v" * 200_000] for n in range(2)], "part": 1, "more": True}


@pytest.mark.parametrize("records, why", [
    ([LARGE_PART], 'part 2 of the hash "h" is missing'),
    ([LARGE_PART, {"key": "b", "value": "2"}], 'part 2 of the hash "h" is missing'),
    ([LARGE_PART, {"key": "h", "hash": [], "part": 3}], 'part 2 of the hash "h" is missing'),
    ([{"key": "h", "hash": [["f", "v"]], "part": 2}], 'part 1 of the hash "h" is missing'),
    ([{"key": "h", "hash": []}], "has no fields"),
    ([{"key": "h", "hash": {"f": "v"}}], "malformed"),
    ([{"key": "h", "hash": [["f", None]]}], "malformed"),
    ([{"key": "h", "hash": [["f", "v"]], "more": 1}], "malformed"),
    ([LARGE_PART, {"key": "h", "list": ["x"], "part": 2}], 'part 2 of the hash "h" is missing'),
    ([LARGE_PART, {**LARGE_PART, "part": 2, "redis_database": 1}], "part 2 of the hash"),
    ([{"key": "a", "value": "2", "redis_database": 16}], "from 0 to 15"),
    ([{"key": "a", "list": ["x"], "set": ["x"]}], "two types"),
    ([{"key": "a", "list": [["x"]]}], "malformed"),
    ([{"key": "a", "zset": [["m", 1.5], ["n", "nan"]]}], "not a number"),
    ([{"key": "a", "stream": [["1-1", "f"]]}], "malformed"),
    ([{"key": "a", "stream": [["2-0", "f", "v"], ["2-0", "f", "v"]]}], "out of order"),
])
def test_no_collection_is_imported_in_part(shell: Shell, records: list[object], why: str) -> None:
    # A record with a value is a string, whatever other fields it has.
    first = {"key": "a", "value": "1", "hash": "9f86d0"}
    (shell.folder / "in").write_text("".join(json.dumps(one) + "\n" for one in [first, *records]))
    refused = shell.run("flotilla import in", code=2).stderr
    assert why in refused and "--skip 1 continues" in refused
    assert shell.records() == {"a": "1"}

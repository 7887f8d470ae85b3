"""An export is whole, or says that it is not and leaves the older one alone."""

import json
import pathlib
from collections.abc import Callable

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from resp import Wire, add_redis_ports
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
    assert "not whole" in shell.run(f"{UNREACHABLE} export >backup", code=4).stderr
    assert "not whole" in shell.run(f"{FILL}; flotilla export >/dev/full", code=1).stderr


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
        assert "not whole" in refused.stderr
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
    for form in "json", "tab":
        exported = shell.run(f"flotilla export backup --count --format {form}")
        assert 'Redis hashes left out: 1, first "h"' in exported.stderr
        assert shell.records("flotilla import backup --whole --dry-run") == {"empty": ""}

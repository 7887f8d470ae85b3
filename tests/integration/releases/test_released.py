"""Flags, commands, metrics, messages and files that users rely on stay as they are.

tests/golden/surface.txt lists them, one a line. The programs may add to it. A run with
FLOTILLA_UPDATE_GOLDEN=1 takes the additions into the list, and keeps every line that it has.
"""

import os
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterator

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node
from chaos.clusters.python_api import SOURCE

GOLDEN = SOURCE / "tests/golden/surface.txt"
CALLS = ("put k v", "get k", "get missing", "incr k", "incr n", "append k w", "mget k n", "scan",
         "del n", "put", "shard split 77", "shard transfer 1 9", "node drain 9", "op show 9")


def output(*command: object) -> tuple[int, str]:
    result = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return result.returncode, result.stdout


def flags_of(program: pathlib.Path, *words: str) -> Iterator[str]:
    """Walks the help pages of a program and of all its commands."""
    _, text = output(program, *words, "--help")
    for flag in re.findall(r"^  ((?:-\w,)?--[\w.-]+)", text, re.MULTILINE):
        yield " ".join(("flag", program.name, *words, flag))
    if "SUBCOMMAND" in text:
        for command in re.findall(r"^  ([a-z]+)  ", text, re.MULTILINE):
            yield from flags_of(program, *words, command)


def messages_of(client: pathlib.Path, node: Node) -> Iterator[str]:
    for call in CALLS:
        code, text = output(client, "--endpoints", node.client, "-o", "plain", *call.split())
        yield f"message {call}: exit {code}, {text.replace(node.client, 'ADDRESS')!r}"


def metrics_of(node: Node) -> Iterator[str]:
    for family in re.findall(r"^# TYPE (.+)", node.get_page("/metrics")[1], re.MULTILINE):
        yield f"metric {family}"


def files_of(node: Node) -> Iterator[str]:
    for path in node.data.rglob("*"):
        # A spare segment is there only when its preparation was quick enough.
        if path.is_file() and not path.name.startswith("spare-"):
            yield "file " + re.sub(r"\d+", "N", str(path.relative_to(node.data)))


def log_events() -> Iterator[str]:
    """Reads the manual, which test_surface.py holds to the sources."""
    manual = (SOURCE / "docs/logging.md").read_text()
    for event in re.findall(r"^\| `(\w+)` \| (?:debug|info|warning|error)", manual, re.MULTILINE):
        yield f"event {event}"


def test_all_that_users_rely_on_is_still_there(
        program: pathlib.Path, make_cluster: Callable[..., GrpcCluster]) -> None:
    # The recorded messages hold the versions of one shard and the address of one node.
    node = make_cluster(1, ONE_SHARD).start().nodes[0]
    client = program.with_name("flotilla")
    found = {*flags_of(program), *flags_of(client), *messages_of(client, node),
             *metrics_of(node), *log_events()}
    node.terminate()
    found.update(files_of(node))
    promised = set(GOLDEN.read_text().splitlines())
    if os.environ.get("FLOTILLA_UPDATE_GOLDEN"):
        GOLDEN.write_text("".join(f"{line}\n" for line in sorted(promised | found)))
    assert promised
    assert promised - found == set()

"""Runs the Go library's tests, and the manual's Go examples, on real nodes and with -race."""

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable

import pytest

from chaos.clusters import processes
from chaos.clusters.environment import for_downloads
from chaos.clusters.grpc_cluster import GrpcCluster, shard_of
from chaos.clusters.node import wait_until_ready
from chaos.clusters.python_api import SOURCE
from releases.test_released_data import FLAGS, Store, unpack
from web import ADA_PASSWORD, tool

LIBRARY = SOURCE / "client" / "go"
PATH = f"{os.environ['PATH']}:/usr/local/go/bin:/usr/lib/go/bin"
# Each kind of cluster runs the Go tests whose names begin like this.
HEALTHY, FAULTS = "Test(Keys|Txn|Watch|Lease|Lock)", "TestFault"
LOGINS, OLD_CLUSTER, RESTORE = "TestLogin", "TestOldCluster", "TestRestore"
SMALL = "TestSmallMessages"

MakeCluster = Callable[..., GrpcCluster]
pytestmark = pytest.mark.skipif(
    subprocess.call([SOURCE / "scripts" / "go-client", "version"], env=for_downloads()) == 3,
    reason="Go is not installed, or too old")


class Operator:
    """Does to a cluster what the Go tests ask for."""

    def __init__(self, cluster: GrpcCluster, **login: str) -> None:
        self._cluster, self._login = cluster, login
        self._nodes = {node.number: node for node in cluster.nodes}

    def cli(self, *words: object, stdin: str = "") -> str:
        return tool(self._nodes[1], *words, stdin=stdin, **self._login)

    def metric(self, name: str) -> int:
        pages = "".join(node.get_page("/metrics")[1] for node in self._cluster.running)
        values = re.findall(rf"^{name}\b\S* (\d+)$", pages, re.MULTILINE)
        assert values
        return sum(map(int, values))

    def leases(self) -> int:
        return len(self.cli("lease", "list").splitlines())

    def split(self, key: str) -> None:
        self._cluster.wait_until_operable()
        self.cli("shard", "split", shard_of(key.encode()))

    def kill(self, *numbers: int) -> None:
        for number in numbers:
            self._nodes[number].kill()

    def start(self, *numbers: int) -> None:
        wait_until_ready([self._nodes[number].start() for number in numbers])

    def stop(self, number: int) -> None:
        assert self._nodes[number].terminate() == 0

    def pause(self, number: int) -> None:
        self._nodes[number].process.send_signal(signal.SIGSTOP)

    def resume(self, number: int) -> None:
        self._nodes[number].process.send_signal(signal.SIGCONT)

    def run(self, tests: pathlib.Path, names: str) -> None:
        log = self._nodes[1].folder.with_name("go.log")
        ours, theirs = socket.socketpair()
        with theirs:
            process = processes.start(
                [tests, "-test.v", "-test.timeout=150s", f"-test.run=^{names}"], log,
                pass_fds=[theirs.fileno()],
                env=dict(os.environ, CONTROL_SOCKET=str(theirs.fileno()), FLOTILLA_TIMEOUT="30s",
                         FLOTILLA_ENDPOINTS=self._nodes[1].client, **self._login))
        try:
            with ours, ours.makefile() as requests:
                for method, *arguments in map(json.loads, requests):
                    output = str(getattr(self, method)(*arguments))
                    ours.sendall(f"{json.dumps(output)}\n".encode())
            assert process.wait() == 0 and b"--- PASS" in log.read_bytes()
        finally:
            processes.stop(process)
            print(log.read_text(errors="replace"))


def shell(script: str, folder: pathlib.Path, **environment: str) -> str:
    return subprocess.run(["bash", "-ec", script], cwd=folder, check=True, text=True,
                          stdout=subprocess.PIPE,
                          env=dict(for_downloads(), PATH=PATH, GOWORK="off", **environment)).stdout


def blocks(page: str, language: str) -> list[str]:
    text = (SOURCE / page).read_text(encoding="utf-8")
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


@pytest.fixture(scope="module")
def tests(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    binary = tmp_path_factory.mktemp("go") / "tests"
    shell('go test -c -race -tags cluster -o "$BINARY"', LIBRARY, BINARY=str(binary))
    return binary


def test_every_go_test_gets_a_cluster() -> None:
    sources = [file.read_text(encoding="utf-8") for file in LIBRARY.glob("*_test.go")]
    tagged = "".join(text for text in sources if text.startswith("//go:build cluster"))
    left_out = rf"func (?!{HEALTHY}|{FAULTS}|{LOGINS}|{OLD_CLUSTER}|{RESTORE}|{SMALL})Test\w*"
    assert [found[0] for found in re.finditer(left_out, tagged)] == ["func TestMain"]


def test_healthy_cluster(tests: pathlib.Path, make_cluster: MakeCluster) -> None:
    Operator(make_cluster(3, ["--watch.history-size=64KiB"]).start()).run(tests, HEALTHY)


def test_faults(tests: pathlib.Path, cluster: GrpcCluster) -> None:
    Operator(cluster).run(tests, FAULTS)


def test_small_messages(tests: pathlib.Path, make_cluster: MakeCluster) -> None:
    flags = ["--max-message-size=3MiB", "--max-command-size=1MiB", "--max-value-size=512KiB"]
    Operator(make_cluster(1, flags).start()).run(tests, SMALL)


def test_old_cluster(tests: pathlib.Path, make_cluster: MakeCluster, program: pathlib.Path) -> None:
    cluster = make_cluster(1, FLAGS)
    unpack(SOURCE / "tests/golden/releases/1fd9ccd/data.tar.xz.base64", cluster.nodes[0].data)
    Store(program, cluster).wait_until_listed()
    root = Operator(cluster, FLOTILLA_USER="root", FLOTILLA_PASSWORD="password-of-root")
    root.run(tests, OLD_CLUSTER)


def test_restore(tests: pathlib.Path, make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    old, new = (make_cluster(1, folder=tmp_path / name).start() for name in ("old", "new"))
    Operator(old, EMPTY_CLUSTER=new.nodes[0].client).run(tests, RESTORE)


def test_logins(tests: pathlib.Path, make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    certs = tmp_path / "certs"
    cluster = make_cluster(1, [f"--tls.dir={certs}"])
    node = cluster.nodes[0]
    root = Operator(cluster, FLOTILLA_CERTS=str(certs), FLOTILLA_USER="root")
    for words in (["ca"], ["node", 1, node.host], ["client", "root"]):
        tool(node, "cert", *words, "--certs", certs)
    wait_until_ready([node.start()], authority=certs / "ca.crt")
    root.cli("role", "add", "shop", "--read", "shop/", "--write", "shop/", "--read", "prices/")
    root.cli("user", "add", "ada", "--role", "shop", stdin=ADA_PASSWORD)
    root.cli("user", "add", "root", "--role", "admin", "--no-password")
    root.cli("auth", "enable")
    processes.wait_until(lambda: node.get_page("/metrics", certs / "ca.crt")[0] == 401,
                         "a login is needed")
    root.run(tests, LOGINS)


def test_the_manual(make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    """Installs from a git URL, and runs the examples. A comment after a Println is its output."""
    examples = blocks("docs/go.md", "go")
    calls = "".join(f"check(func() error {{\n{example}return nil\n}}())\n" for example in examples)
    (tmp_path / "program").mkdir()
    (tmp_path / "program" / "main.go").write_text(f"""package main
        import ("context"; "errors"; "fmt"; "time"; "flotilla")
        func check(err error) {{ if err != nil {{ panic(err) }} }}
        func main() {{
            ctx := context.Background()
            client, err := flotilla.New(flotilla.Config{{}})
            check(err)
            {calls}
        }}""")
    # A new repository has the changes that are not committed yet.
    shutil.copytree(LIBRARY, tmp_path / "source" / "client" / "go")
    git = {"GIT_CONFIG_GLOBAL": str(tmp_path / "gitconfig"), "GIT_ALLOW_PROTOCOL": "file:https"}
    shell("git init -qb main; git add .; git -c user.name=test -c user.email= commit -qm test",
          tmp_path / "source", **git)
    install, any_url = blocks("docs/go.md", "sh")
    output = shell(f"go mod init program\n{any_url}{install}go run -race .", tmp_path / "program",
                   URL=(tmp_path / "source").as_uri(), FLOTILLA_TIMEOUT="30s",
                   FLOTILLA_ENDPOINTS=make_cluster(1).start().nodes[0].client, **git)
    assert output.splitlines() == re.findall(r"Println\(.*\) // (.*)", calls)


def test_the_example_without_the_library(make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    """Takes the library's versions of gRPC and Protobuf, which are compiled already."""
    (example,), commands = blocks("docs/grpc.md", "go"), blocks("docs/grpc.md", "sh")[-1]
    folder = tmp_path / "hello"
    folder.mkdir()
    (folder / "main.go").write_text(example)
    for name in ("go.mod", "go.sum"):
        shutil.copy(LIBRARY / name, folder)
    commands = commands.replace("grpc@latest", "grpc@v1.6.2").replace("@latest", "")
    commands = commands.replace("init hello && go mod tidy", "edit -module hello")
    output = shell(f"PATH=$GOBIN:$PATH\n{commands.replace('go run', 'go run -race')}", folder,
                   GOBIN=str(tmp_path / "bin"), FLOTILLA_SOURCE=str(SOURCE),
                   FLOTILLA_ENDPOINTS=make_cluster(1).start().nodes[0].client)
    assert output == "hello\n"

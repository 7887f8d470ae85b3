"""Uses the files of `make release`, in the directory $RELEASE. It needs root.

The tarball runs in a root without any library, as an ordinary user, and on a network of its own.
"""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator

import pytest
import redis

from chaos.clients.installation import install_python
from chaos.clusters import private_namespaces
from chaos.clusters.name_service import NameServer
from chaos.clusters.node import Node, wait_until_ready

RELEASE = pathlib.Path(os.environ.get("RELEASE", "out/release")).resolve()
PREFIX = "opt/with space"
ENVIRONMENT = ["PATH=/bin", "FLOTILLA_ENDPOINTS=node1:6170,node2:6170,node3:6170",
               "FLOTILLA_CERTS=/certs", "FLOTILLA_USER=root", "FLOTILLA_TIMEOUT=60s"]
HOST_FILES = {
    # The other nodes are in DNS.
    "etc/hosts": "127.0.0.11 node1\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\n",
    # These two name modules of another distribution, and would break all lookups and all TLS.
    "etc/nsswitch.conf": "hosts: resolve [UNAVAIL=return] files\n",
    "usr/lib/ssl/openssl.cnf": "config_diagnostics = 1\nopenssl_conf = a\n[a]\nproviders = b\n"
                               "[b]\nfips = c\n[c]\nactivate = 1\n",
    "foreign/libc.so.6": "not a library",
}


def released(pattern: str) -> pathlib.Path:
    path, = RELEASE.glob(pattern)
    return path


def run(*words: object, stdin: bytes = b"") -> str:
    return subprocess.run(list(map(str, words)), input=stdin, stdout=subprocess.PIPE, cwd=RELEASE,
                          check=True, timeout=300).stdout.decode().strip()


def inside(root: pathlib.Path, *variables: str) -> list[str]:
    return ["env", "-i", *ENVIRONMENT, *variables, "/usr/sbin/chroot", "--userspec=+6170:+6170",
            str(root)]


def cli(root: pathlib.Path, *words: object, stdin: bytes = b"") -> str:
    return run(*inside(root), "flotilla", *words, stdin=stdin)


@pytest.fixture(scope="module")
def root() -> Iterator[pathlib.Path]:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as scratch:
        root = pathlib.Path(scratch)
        os.chown(root, 6170, 6170)
        for name in (PREFIX, "bin", "dev", "etc", "foreign", "proc", "usr/lib/ssl"):
            (root / name).mkdir(parents=True)
        for name, text in HOST_FILES.items():
            (root / name).write_text(text)
        run("cp", "-a", "/dev/null", "/dev/urandom", root / "dev")
        run("tar", "-xf", released("*-linux-*"), "-C", root / PREFIX, "--strip-components=1")
        for name in ("flotilla", "flotillad"):
            (root / "bin" / name).symlink_to(f"/{PREFIX}/bin/{name}")
        shutil.copy("/bin/busybox", root / "bin" / "env")
        yield root


@pytest.fixture(scope="module")
def nodes(root: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    private_namespaces.enter()
    nodes = [Node(n, f"127.0.0.1{n}", 6170, 6171, 6172, tmp_path_factory.mktemp("node"),
                  name=f"node{n}", redis_port=6173) for n in (1, 2, 3)]
    # These two also show that the programs start without /proc.
    cli(root, "cert", "ca")
    cli(root, "cert", "client", "root")
    with contextlib.ExitStack() as stack:
        run("mount", "-t", "proc", "proc", root / "proc")
        stack.callback(run, "umount", root / "proc")
        names = stack.enter_context(contextlib.closing(NameServer()))
        names.addresses = {node.name: node.host for node in nodes[1:]}
        for node in nodes:
            cli(root, "cert", "node", node.number, node.name, node.host)
            node.wrapper, node.program = inside(root), pathlib.Path("flotillad")
            node.join = [other.advertised_peer for other in nodes]
            node.flags = [f"--data-dir=/{node.name}", "--tls.dir=/certs"]
            stack.callback(node.start().kill)
        wait_until_ready(nodes, authority=root / "certs/ca.crt")
        yield nodes


def test_every_file_has_its_checksum() -> None:
    assert set(run("sha256sum", "--check", "--strict", "SHA256SUMS").splitlines()) == {
        f"{path.name}: OK" for path in RELEASE.iterdir() if path.name != "SHA256SUMS"}


def test_the_image_loads_and_serves() -> None:
    image = run("docker", "load", "--quiet", "--input", released("*-image-*")).split()[-1]
    script = """flotillad --node-id=1 --data-dir=/var/lib/flotilla --join=127.0.0.1:6171 >&2 &
        flotilla cluster status --wait 60s >&2 && flotilla put ship Ada >&2 && flotilla get ship"""
    assert run("docker", "run", "--rm", "--network=none", "--entrypoint=sh", image,
               "-c", script) == "Ada"


def test_every_component_of_the_tarball_has_its_license(root: pathlib.Path) -> None:
    components = json.loads(released("tarball.cdx.json").read_text())["components"]
    licenses = set(os.listdir(root / PREFIX / "share/doc/flotilla/licenses"))
    assert {"libc6", "libssl3", "libleveldb-dev"} < {each["name"] for each in components} < licenses


def test_a_copied_launcher_says_what_to_do(root: pathlib.Path) -> None:
    shutil.copy(root / PREFIX / "bin/flotilla", root / "foreign")
    done = subprocess.run([*inside(root), "/foreign/flotilla"], capture_output=True, check=False)
    assert done.returncode == 127 and b"symbolic link" in done.stderr


@pytest.mark.parametrize("encoding, text", [("windows-1252", "5 €"), ("euc-jp", "艦隊"),
                                            ("utf-16", "Grüße")])
def test_import_converts(root: pathlib.Path, nodes: list[Node], encoding: str, text: str) -> None:
    rows = f"key,value\n{encoding},{text}\n"
    cli(root, "import", "--encoding", encoding, stdin=rows.encode(encoding))
    assert cli(root, "get", encoding) == text


@pytest.mark.parametrize("own", [[], ["GCONV_PATH=/foreign", "LD_LIBRARY_PATH=/foreign"]])
def test_a_child_gets_the_callers_environment(root: pathlib.Path, nodes: list[Node],
                                              own: list[str]) -> None:
    lines = run(*inside(root, *own), "flotilla", "lock", "job", "--", "env").splitlines()
    assert {line for line in lines if not line.startswith("FLOTILLA_")} == {"PATH=/bin", *own}


def test_scripts_have_their_libraries(root: pathlib.Path, nodes: list[Node]) -> None:
    with redis.Redis(nodes[0].host, 6173, ssl=True, ssl_ca_certs=root / "certs/ca.crt") as port:
        assert port.eval("return cjson.encode({bit.bor(1, 2)})", 0) == b"[3]"


def test_the_wheel_installs_and_writes(root: pathlib.Path, nodes: list[Node],
                                       tmp_path: pathlib.Path) -> None:
    python = install_python(tmp_path, str(released("*.whl")))
    run("env", *ENVIRONMENT, f"FLOTILLA_ENDPOINTS={nodes[0].client}",
        f"FLOTILLA_CERTS={root}/certs", python, "-I", "-c",
        "import flotilla; flotilla.Client().put('wheel', 'turns')")
    assert cli(root, "get", "wheel") == "turns"


def test_a_backup_verifies(root: pathlib.Path, nodes: list[Node]) -> None:
    cli(root, "backup", "create", "/backup")
    cli(root, "backup", "verify", "/backup", "--scratch", "/")


def test_nodes_are_killed_stopped_and_restarted(root: pathlib.Path, nodes: list[Node]) -> None:
    assert pathlib.Path(f"/proc/{nodes[0].process.pid}/comm").read_text() == "flotillad\n"
    nodes[0].kill()
    cli(root, "put", "ship", "Grace")
    wait_until_ready([nodes[0].start()], authority=root / "certs/ca.crt")
    assert nodes[1].terminate() == 0
    assert cli(root, "get", "ship") == "Grace"

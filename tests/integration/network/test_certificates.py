"""Certificates as other tools make them, and secrets as orchestrators hand them over."""

import base64
import contextlib
import dataclasses
import functools
import http.client
import os
import pathlib
import shlex
import ssl
import subprocess
import sys
from collections.abc import Callable, Iterator

import pytest

from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.hardware import DAY, HOUR, WallClock
from chaos.clusters.node import Node, loopback_node
from chaos.clusters.processes import wait_until
from shell import Shell

AUTHORITY = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign\n"
P256 = "ecparam -name prime256v1 -genkey"


def names_of(node: int) -> str:
    return ("subjectAltName=critical,IP:127.0.0.1,URI:spiffe://example.org/store,"
            f"DNS:node.flotilla.internal,DNS:node-{node}.flotilla.internal\n")


@dataclasses.dataclass
class Issuer:
    """Runs openssl in a folder that holds the authorities `root` and, below it, `team`."""

    folder: pathlib.Path

    @functools.cached_property
    def clock(self) -> WallClock:
        return WallClock(self.folder / "clock")

    def run(self, command: str) -> None:
        done = subprocess.run(["bash", "-ec", command], cwd=self.folder, capture_output=True,
                              text=True, check=False)
        assert done.returncode == 0, done.stderr

    def issue(self, name: str, extensions: str = names_of(1), *, by: str = "team", key: str = P256,
              subject: str | None = None, days: int = 90, age: int = 0, more: str = "") -> None:
        (self.folder / "extensions").write_text(extensions)
        subject = subject or f"/CN={name}"
        signer = f"-key {name}.key" if by == name else f"-CA {by}.crt -CAkey {by}.key"
        self.clock.set(-age)
        self.run(f"openssl {key} >{name}.key\n"
                 f"openssl req -new -key {name}.key -subj {subject} -out {name}.csr\n"
                 f"{shlex.join(self.clock.wrapper)} openssl x509 -req -in {name}.csr {signer} "
                 f"-days {days} -extfile extensions {more} -out {name}.crt")

    def flags(self, ca: str, cert: str, key: str) -> list[str]:
        return [f"--tls.{flag}={self.folder / name}"
                for flag, name in (("ca", ca), ("cert", cert), ("key", key))]


@pytest.fixture(scope="module")
def issuer(tmp_path_factory: pytest.TempPathFactory) -> Issuer:
    made = Issuer(tmp_path_factory.mktemp("certificates"))
    made.issue("root", AUTHORITY, by="root", days=2_900_000, age=400 * DAY)
    made.issue("team", AUTHORITY, by="root", days=36_500, age=400 * DAY)
    made.issue("good")
    return made


def test_nodes_with_files_of_every_form_make_a_cluster(
        issuer: Issuer, make_cluster: Callable[..., GrpcCluster], program: pathlib.Path) -> None:
    issuer.issue("one", key="genrsa -traditional 2048", subject="/", days=1)
    issuer.issue("two", names_of(2), key="ecparam -name secp521r1 -genkey", days=2_900_000)
    issuer.issue("three", names_of(3), key="genpkey -algorithm ed25519")
    issuer.issue("ada", "extendedKeyUsage=clientAuth", key="ecparam -name secp384r1 -genkey")
    issuer.run("""
        printf %s "$(cat root.crt)" "$(cat team.crt)" "$(cat one.key)" "$(cat one.crt)" >one.pem
        (openssl x509 -text -in two.crt; cat team.crt) | sed 's/$/\\r/' >two.pem
        openssl x509 -in three.crt -outform DER -out three.der
        openssl pkey -in three.key -outform DER -out three.key.der""")
    cluster = make_cluster(flags=["--tls.require-client-cert"])
    one, two, three = cluster.nodes
    one.flags += issuer.flags("team.crt", "one.pem", "one.pem")
    folder = shlex.quote(str(issuer.folder))
    two.wrapper = ["bash", "-c", f'cd {folder}; FLOTILLA_TLS_CA="$(cat team.crt)" exec "$@" '
                   "--tls.cert <(cat two.pem) --tls.key <(cat two.key)", "bash"]
    three.flags += issuer.flags("team.crt", "three.der", "three.key.der")
    for node in cluster.nodes:
        node.join = [f"https://{address}" for address in node.join]
        node.start()

    shell = Shell(program, one, issuer.folder)
    shell.environment["FLOTILLA_ENDPOINTS"] = f"https://{one.client}/"
    tool = "flotilla --ca-file <(cat team.crt) --cert-file ada.crt --key-file <(cat ada.key)"
    shell.run(f"{tool} cluster status --wait 60s")
    ada = ssl.create_default_context(cafile=issuer.folder / "root.crt")
    ada.load_verify_locations(issuer.folder / "team.crt")
    ada.load_cert_chain(issuer.folder / "ada.crt", issuer.folder / "ada.key")
    for node in cluster.nodes:
        shell.run(f"{tool} --endpoints https://{node.client} --timeout 30s incr visits")
        with contextlib.closing(http.client.HTTPSConnection(node.http, context=ada)) as page:
            page.request("GET", "/metrics")
            assert b"flotilla_certificate_warning_timestamp_seconds" in page.getresponse().read()
    assert shell.run(f"{tool} --timeout 30s get visits").stdout.strip() == "3"
    shell.environment["PYTHONPATH"] = str(pathlib.Path(__file__).parents[3] / "client" / "python")
    in_python = ("from flotilla import *; files = Credentials(ca_file='team.crt', "
                 "cert_file='ada.crt', key_file='ada.key'); "
                 "print(Client(credentials=files, timeout=30).get('visits').value)")
    assert shell.run(f'{sys.executable} -B -c "{in_python}"').stdout == "b'3'\n"
    assert not any(node.has_logged("certificate_refused") for node in cluster.nodes)


@pytest.fixture(scope="module")
def flawed(issuer: Issuer) -> Issuer:
    issuer.issue("server", names_of(1) + "extendedKeyUsage=serverAuth")
    issuer.issue("client", names_of(1) + "extendedKeyUsage=clientAuth")
    issuer.issue("expired", days=1, age=2 * DAY)
    issuer.issue("future", age=-2 * DAY)
    issuer.issue("small", key="genrsa 1024")
    issuer.issue("curve", key="ecparam -name secp256k1 -genkey")
    issuer.issue("digest", more="-sha1")
    issuer.issue("wildcard", "subjectAltName=DNS:*.flotilla.internal")
    issuer.run("""
        openssl pkey -in good.key -aes128 -passout pass:word -out pkcs8.key
        openssl ec -in good.key -aes128 -passout pass:word -out sec1.key
        openssl pkcs12 -export -in good.crt -inkey good.key -passout pass: -out good.p12
        head -n 3 good.crt >cut.crt
        sed 's/^/# /' good.crt >comment.crt
        base64 good.crt >base64.crt""")
    return issuer


def refusal_of_node(program: pathlib.Path, folder: pathlib.Path, flags: list[str]) -> str:
    node = loopback_node(folder, 1)
    node.program, node.flags = program, flags
    done = subprocess.run(node.command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2, done.stderr
    return done.stderr


@pytest.mark.parametrize("cert, key, cause", [
    ("good.crt", "pkcs8.key", "pkcs8.key: the key is encrypted"),
    ("good.crt", "sec1.key", "sec1.key: the key is encrypted"),
    ("good.crt", "team.key", "team.key does not belong to the certificate"),
    ("good.crt", "none.key", "none.key: No such file"),
    ("good.crt", "/dev/zero", "/dev/zero: the file is larger than"),
    ("good.p12", "good.p12", "PKCS#12"),
    ("good.csr", "good.key", "CERTIFICATE REQUEST"),
    ("cut.crt", "good.key", "the file is incomplete"),
    ("comment.crt", "good.key", "it holds no certificate"),
    ("base64.crt", "good.key", "second layer of base64"),
    ("server.crt", "server.key", "lacks the extended key usage clientAuth"),
    ("expired.crt", "expired.key", "has expired"),
    ("future.crt", "future.key", "is not yet valid"),
    ("small.crt", "small.key", "RSA with 1024 bits"),
    ("curve.crt", "curve.key", "secp256k1"),
    ("digest.crt", "digest.key", "signed with SHA1")])
def test_node_and_tool_name_the_cause_of_a_refusal(
        flawed: Issuer, program: pathlib.Path, tmp_path: pathlib.Path, cert: str, key: str,
        cause: str) -> None:
    assert cause in refusal_of_node(program, tmp_path, flawed.flags("team.crt", cert, key))
    shell = Shell(program, loopback_node(tmp_path, 1), flawed.folder)
    said = shell.run(f"flotilla --ca-file team.crt --cert-file {cert} --key-file {key} get k", 2)
    assert cause in said.stderr


@pytest.mark.parametrize("ca, name, cause", [
    ("team.crt", "client", "lacks the extended key usage serverAuth"),
    ("team.crt", "wildcard", "lacks the DNS name node-1.flotilla.internal"),
    ("root.crt", "good", 'issued by "/CN=team", which is neither a CA in')])
def test_a_node_refuses_what_its_peers_would(flawed: Issuer, program: pathlib.Path,
                                             tmp_path: pathlib.Path, ca: str, name: str,
                                             cause: str) -> None:
    flags = flawed.flags(ca, f"{name}.crt", f"{name}.key")
    assert cause in refusal_of_node(program, tmp_path, flags)


@pytest.mark.parametrize("folder", ["data-audit", "data/audit"])
def test_an_audit_file_in_a_missing_folder_is_refused(program: pathlib.Path, folder: str,
                                                      tmp_path: pathlib.Path) -> None:
    file = loopback_node(tmp_path, 1).data.parent / folder / "audit.jsonl"
    assert "the audit log" in refusal_of_node(program, tmp_path, [f"--audit.file={file}"])


def test_a_key_in_place_of_its_name_is_never_shown(issuer: Issuer, program: pathlib.Path,
                                                   tmp_path: pathlib.Path) -> None:
    key = (issuer.folder / "team.key").read_text()
    for text in (key, base64.b64encode(key.encode()).decode()):
        flags = [*issuer.flags("team.crt", "good.crt", "good.key"), f"--tls.key={text}"]
        said = refusal_of_node(program, tmp_path, flags)
        assert "(PEM text)" in said and text[-100:-60] not in said


def test_https_never_falls_back_to_plain_text(shell: Shell, shared_node: Node) -> None:
    for command in ("put k v", "cluster status", "node drain 1", "user list", "debug bundle",
                    "cluster upgrade --check", "backup create folder"):
        said = shell.run(f"flotilla --endpoints {shared_node.client},HTTPS://{shared_node.client} "
                         f"{command}", 2)
        assert "an https endpoint needs TLS" in said.stderr


def loads(node: Node) -> int:
    return sum(line["event"] == "certificate_loaded" for line in node.log_events())


def test_running_nodes_and_clients_follow_a_rotation_of_the_ca(
        make_cluster: Callable[..., GrpcCluster], program: pathlib.Path, tmp_path: pathlib.Path,
        request: pytest.FixtureRequest) -> None:
    flags = [*ONE_SHARD, f"--tls.dir={tmp_path}/certs", "--tls.require-client-cert"]
    nodes = make_cluster(flags=flags).nodes
    shell = Shell(program, nodes[0], tmp_path)
    shell.environment.update(FLOTILLA_ENDPOINTS=nodes[0].client, FLOTILLA_CERTS="certs",
                             FLOTILLA_USER="ada", FLOTILLA_TIMEOUT="30s")
    issue = "flotilla cert client ada && for n in 1 2 3; do flotilla cert node $n; done"
    shell.run(f"flotilla cert ca && {issue} && cp -r certs retired")
    for node in nodes:
        node.start()
    shell.run("flotilla cluster status --wait 60s")
    events = tmp_path / "events"
    with events.open("w") as output:
        watch = subprocess.Popen(["flotilla", "watch", "k", "--initial"], cwd=tmp_path,
                                 env=shell.environment, stdout=output)
    request.addfinalizer(watch.wait)
    request.addfinalizer(watch.kill)
    wait_until(lambda: "SYNCED" in events.read_text(), "the watch has begun", 60)

    for step in ("flotilla cert ca --rotate", issue, "flotilla cert ca --retire"):
        before = [(node, loads(node)) for node in nodes]
        shell.run(step)
        wait_until(lambda: all(loads(node) > count for node, count in before),
                   "the nodes take the new files", 60)
    shell.run("cat certs/ca.crt >>retired/ca.crt")
    refused = shell.run("flotilla --certs retired --timeout 1s get k", 4)
    assert "certificate" in refused.stderr

    # Only a new connection shows which files its two ends use.
    for node in nodes:
        node.kill()
        node.start()
        shell.run(f"flotilla --endpoints {node.client} cluster status --wait 60s")
        shell.run(f"flotilla put k {node.number}")
    wait_until(lambda: events.read_text().endswith("PUT\tk\t1\nPUT\tk\t2\nPUT\tk\t3\n"),
               "the watch reports every write", 60)


class Mount:
    """A secret as Kubernetes mounts it: read-only files behind a link that is swapped."""

    def __init__(self, issuer: Issuer, folder: pathlib.Path) -> None:
        self.issuer, self.folder = issuer, folder
        for name in ("ca.crt", "tls.crt", "tls.key"):
            (folder / name).symlink_to(f"..data/{name}")

    def swap(self, stem: str) -> None:
        files = self.folder / f"..{stem}"
        files.mkdir()
        for name, source in (("ca.crt", "team.crt"), ("tls.crt", f"{stem}.crt"),
                             ("tls.key", f"{stem}.key")):
            (files / name).write_bytes((self.issuer.folder / source).read_bytes())
            (files / name).chmod(0o444)
        (self.folder / "..new").symlink_to(files.name)
        os.replace(self.folder / "..new", self.folder / "..data")


@pytest.fixture(scope="module")
def mounted(issuer: Issuer, program: pathlib.Path,
            tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Mount, Node, Shell]]:
    mount = Mount(issuer, tmp_path_factory.mktemp("mount"))
    mount.swap("good")
    files = Issuer(mount.folder).flags("ca.crt", "tls.crt", "tls.key")
    single = GrpcCluster(program, tmp_path_factory.mktemp("node"), 1, files)
    shell = Shell(program, single.nodes[0].start(), issuer.folder)
    shell.environment["FLOTILLA_CA_FILE"] = "team.crt"
    try:
        shell.run("flotilla cluster status --wait 60s")
        yield mount, single.nodes[0], shell
    finally:
        single.stop()


@pytest.mark.parametrize("days, age, warns", [
    (1, 0, False), (1, 17 * HOUR, False), (1, 20 * HOUR, True), (90, 75 * DAY, False),
    (90, 77 * DAY, True), (2_900_000, 0, False)])
def test_the_warning_of_expiry_follows_the_lifetime(mounted: tuple[Mount, Node, Shell], days: int,
                                                    age: int, warns: bool) -> None:
    mount, node, shell = mounted
    before = loads(node)
    mount.issuer.issue(f"life{days}-{age}", days=days, age=age)
    mount.swap(f"life{days}-{age}")
    wait_until(lambda: loads(node) > before, "the node takes the new files", 60)
    report = shell.run("flotilla --timeout 30s cluster health -o json || true").stdout
    assert "healthy" in report or "degraded" in report
    assert ("certificate_expiring" in report) == warns
    assert not node.has_logged("certificate_refused")


def test_secrets_may_end_in_a_line_end(mounted: tuple[Mount, Node, Shell]) -> None:
    shell = mounted[2]
    shell.run("printf 'open sesame\\r\\n' | flotilla --timeout 30s user add ada --role admin")
    status = "--timeout 30s auth status"
    for login in ("FLOTILLA_USER=$'ada\\n' FLOTILLA_PASSWORD=$'open sesame\\r\\n' flotilla",
                  "flotilla --user ada --password-file <(echo open sesame)"):
        assert "ada" in shell.run(f"{login} {status}").stdout


def test_the_last_common_name_is_the_user(mounted: tuple[Mount, Node, Shell]) -> None:
    mount, _, shell = mounted
    mount.issuer.issue("grace", "extendedKeyUsage=clientAuth\n", subject="/CN=Users/CN=grace")
    shell.run("flotilla --timeout 30s user add grace --role admin --no-password")
    login = "FLOTILLA_CERT_FILE=grace.crt FLOTILLA_KEY_FILE=grace.key"
    assert "grace" in shell.run(f"{login} flotilla --timeout 30s auth status").stdout

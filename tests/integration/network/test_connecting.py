"""A client or node that cannot connect says why, at once, and without flooding a log."""

import contextlib
import dataclasses
import os
import pathlib
import shlex
import shutil
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from chaos.clusters.grpc_cluster import GrpcCluster
from chaos.clusters.hardware import DAY, WallClock
from chaos.clusters.node import Node, loopback_node, wait_until_ready
from chaos.clusters.processes import wait_until
from resp import add_redis_ports
from shell import Shell
from network.test_certificates import AUTHORITY, Issuer, names_of, refusal_of_node
from network.test_load_balancer import LoadBalancer

MakeCluster = Callable[..., GrpcCluster]

# One for each way in which the CLI and the library reach a cluster.
COMMANDS = ("put k v", "scan", "cluster status --wait 100s", "cluster health", "node drain 1",
            "shard split 1", "user list", "role add r", "backup create backup")
ROOT = "--ca-file ca.crt --cert-file root.crt --key-file root.key"
P384 = "ecparam -name secp384r1 -genkey"


@pytest.fixture(scope="module")
def issuer(tmp_path_factory: pytest.TempPathFactory) -> Issuer:
    made = Issuer(tmp_path_factory.mktemp("certificates"))
    for name in ("ca", "other"):
        made.issue(name, AUTHORITY, by=name, days=1000)
    for number in (1, 2, 3):
        made.issue(f"node{number}", names_of(number), by="ca", key=P384, days=1)
    made.issue("root", "extendedKeyUsage=clientAuth", by="ca", key=P384)
    made.issue("stranger", "extendedKeyUsage=clientAuth", by="other")
    return made


def tls_flags(issuer: Issuer, number: int) -> list[str]:
    return issuer.flags("ca.crt", f"node{number}.crt", f"node{number}.key")


@dataclasses.dataclass
class Nodes:
    """Two clusters of one node."""

    plain: Node
    secure: Node  # requires a client certificate
    shell: Shell


@pytest.fixture(scope="module")
def nodes(issuer: Issuer, program: pathlib.Path,
          tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    clusters = [GrpcCluster(program, tmp_path_factory.mktemp("node"), 1, flags)
                for flags in ([], [*tls_flags(issuer, 1), "--tls.require-client-cert"])]
    for cluster in clusters:
        add_redis_ports(cluster)
    plain, secure = (cluster.nodes[0] for cluster in clusters)
    try:
        plain.start()
        secure.start()
        wait_until_ready([plain])
        wait_until_ready([secure], authority=issuer.folder / "ca.crt")
        yield Nodes(plain, secure, Shell(program, secure, issuer.folder))
    finally:
        plain.kill()
        secure.kill()


def error_of(shell: Shell, flags: str, command: str, code: int = 4, wrapper: str = "") -> str:
    began = time.monotonic()
    said = shell.run(f"{wrapper} flotilla --timeout 100s {flags} {command}", code).stderr
    assert time.monotonic() - began < 30, f"{command} waited for its timeout"
    return said


def lines_of(node: Node, event: str) -> list[dict[str, Any]]:
    return [line for line in node.log_events() if line["event"] == event]


@pytest.mark.parametrize("command", COMMANDS)
def test_every_kind_of_command_fails_at_once_without_tls(nodes: Nodes, command: str) -> None:
    said = error_of(nodes.shell, "", command)
    assert "the node requires TLS; pass --certs" in said and "UNREACHABLE" not in said
    if command == "put k v":
        assert "UNAVAILABLE, HANDSHAKE_FAILED (not applied)" in said


def test_scripts_still_get_a_report_without_tls(nodes: Nodes) -> None:
    health = nodes.shell.run("flotilla cluster health -o json", 4).stdout
    assert '"state":"unavailable"' in health
    assert "requires TLS" in nodes.shell.run("flotilla cluster status", 4).stdout


@pytest.mark.parametrize("flags, cause", [
    ("--ca-file ca.crt --endpoints {plain.client}", "this client uses TLS, but the port does not"),
    ("--ca-file other.crt", 'comes from the CA "/CN=ca", which is not in'),
    (ROOT + " --endpoints localhost:{secure.client_port}", "not valid for localhost, only for IP"),
    ("--ca-file ca.crt", "the node requires a client certificate"),
    ("--ca-file ca.crt --cert-file stranger.crt --key-file stranger.key",
     'rejects the client certificate "/CN=stranger" (issued by "/CN=other"'),
    ("--ca-file ca.crt --endpoints {secure.peer}", "peer port always requires one; clients use"),
    ("--endpoints {plain.http}", "not a node's client port"),
    (ROOT + " --endpoints {secure.http}", "not a node's client port")])
def test_each_mismatch_is_named(nodes: Nodes, flags: str, cause: str) -> None:
    for command in ("get k", "user list"):
        said = error_of(nodes.shell, flags.format(plain=nodes.plain, secure=nodes.secure), command)
        assert "HANDSHAKE_FAILED" in said and cause in said


def test_the_peer_port_is_recognised_at_once(nodes: Nodes) -> None:
    said = error_of(nodes.shell, f"--endpoints {nodes.plain.peer}", "get k", 1)
    assert "check the address" in said


@pytest.mark.parametrize("flags, port, code", [
    ("--endpoints {plain.redis}", "Redis", 4),
    ("--ca-file ca.crt --endpoints {plain.redis}", "Redis", 4),
    (ROOT + " --endpoints {secure.redis}", "Redis", 4),
    ("--endpoints {plain.peer}", "peer", 1),
    (ROOT + " --endpoints {secure.peer}", "peer", 1)])
def test_another_port_of_the_node_is_named(nodes: Nodes, flags: str, port: str, code: int) -> None:
    flags = flags.format(plain=nodes.plain, secure=nodes.secure)
    for command in ("get k", "user list", "node list"):
        why, _, step = error_of(nodes.shell, flags, command, code).partition("try:")
        assert f"probably its {port} port" in why and "--listen-client (6170 by default)" in why
        assert "to the node's client port" in step


@pytest.mark.parametrize("command, code", [("cluster upgrade --check", 1), ("shard split 1", 4)])
def test_operations_do_not_blame_the_nodes_for_the_peer_port(nodes: Nodes, command: str,
                                                             code: int) -> None:
    said = error_of(nodes.shell, f"--endpoints {nodes.plain.peer}", command, code)
    assert "probably its peer port" in said and "to the node's client port" in said


def test_auth_enable_without_a_user_asks_for_one(nodes: Nodes) -> None:
    said = error_of(nodes.shell, f"--endpoints {nodes.plain.client}", "auth enable", 1)
    assert "add --user NAME of an administrator" in said


def test_an_expired_certificate_of_the_node_is_named(nodes: Nodes, issuer: Issuer) -> None:
    issuer.clock.set(2 * DAY)
    said = error_of(nodes.shell, ROOT, "get k", wrapper=shlex.join(issuer.clock.wrapper))
    assert '"/CN=node1" has expired: it is valid from' in said and "renew it" in said


def test_a_client_recovers_once_its_files_are_fixed(nodes: Nodes, issuer: Issuer,
                                                    program: pathlib.Path) -> None:
    shutil.copy(issuer.folder / "other.crt", issuer.folder / "current.crt")
    done = subprocess.run(
        [program.parents[1] / "tests/integration/client_integration_test",
         "--gtest_filter=ClientWithTheWrongCa.*"],
        env=dict(os.environ, FLOTILLA_ENDPOINTS=nodes.secure.client, FLOTILLA_CA_FILE="current.crt",
                 FLOTILLA_CERT_FILE="root.crt", FLOTILLA_KEY_FILE="root.key"),
        cwd=issuer.folder, capture_output=True, text=True, timeout=240, check=False)
    assert "[  PASSED  ] 1 test." in done.stdout, done.stdout + done.stderr


def test_a_misconfigured_node_among_good_ones_fails_no_call(nodes: Nodes) -> None:
    with LoadBalancer() as balancer:
        threading.Thread(target=balancer.serve_forever, args=(0.05,), daemon=True).start()
        balancer.deal_to(nodes.plain, nodes.secure)
        for endpoints in (f"{nodes.plain.client},{nodes.secure.client}", balancer.address):
            for command in ("put k v", "user list", "op list"):
                nodes.shell.run(f"flotilla --timeout 60s {ROOT} --endpoints {endpoints} {command}")
        balancer.shutdown()


def test_a_proxy_whose_node_is_down_is_no_tls_error(nodes: Nodes, tmp_path: pathlib.Path) -> None:
    with LoadBalancer() as balancer:
        threading.Thread(target=balancer.serve_forever, args=(0.05,), daemon=True).start()
        balancer.deal_to(loopback_node(tmp_path, 1))
        for flags in ("", ROOT):
            command = f"flotilla --timeout 500ms {flags} --endpoints {balancer.address} get k"
            assert "UNREACHABLE" in nodes.shell.run(command, 4).stderr
        balancer.shutdown()


def shake_hands(node: Node, issuer: Issuer, user: str, host: str = "127.0.0.1") -> bytes:
    """Connects from `host` with TLS 1.2, and returns the node's first byte of HTTP/2."""
    tls = ssl.create_default_context(cafile=issuer.folder / "ca.crt")
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    tls.set_alpn_protocols(["h2"])
    tls.load_cert_chain(issuer.folder / f"{user}.crt", issuer.folder / f"{user}.key")
    with socket.create_connection((node.host, node.client_port), 30, (host, 0)) as connection:
        with tls.wrap_socket(connection, server_hostname=node.host) as secured:
            return secured.recv(1)


def test_p384_certificates_work_with_tls_1_2(nodes: Nodes, issuer: Issuer) -> None:
    assert shake_hands(nodes.secure, issuer, "root")


def test_failed_handshakes_are_logged_with_the_address_and_limited(nodes: Nodes,
                                                                   issuer: Issuer) -> None:
    def lines_about(host: str) -> list[dict[str, Any]]:
        return [line for line in lines_of(nodes.secure, "handshake_failed")
                if line["address"].startswith(f"{host}:")]

    for host in ["127.0.0.2"] * 25 + ["127.0.0.3"]:
        with contextlib.suppress(OSError):
            shake_hands(nodes.secure, issuer, "stranger", host)
    last, = wait_until(lambda: lines_about("127.0.0.3"), "another host has a limit of its own")
    assert "certificate is rejected: unable to get local issuer" in last["why"]
    assert len(lines_about("127.0.0.2")) == 10
    assert not lines_of(nodes.secure, "grpc")


def test_a_wrong_password_fails_at_once(nodes: Nodes) -> None:
    shell = Shell(nodes.plain.program, nodes.plain, nodes.shell.folder)
    shell.run("echo right | flotilla --timeout 60s user add ada --role admin")
    shell.run("FLOTILLA_PASSWORD=right flotilla --timeout 60s --user ada auth enable")
    try:
        for command in COMMANDS:
            said = error_of(shell, "--user ada", command, 5, wrapper="FLOTILLA_PASSWORD=wrong")
            assert "UNAUTHENTICATED" in said and "password" in said
    finally:
        shell.run("FLOTILLA_PASSWORD=right flotilla --timeout 60s --user ada auth disable")


def wait_of(node: Node, words: str) -> dict[str, Any]:
    lines = wait_until(lambda: [line for line in lines_of(node, "waiting") if words in line["why"]],
                       f"node {node.number} logs {words!r}")
    return dict(lines[0])


def test_a_node_says_what_it_waits_for(make_cluster: MakeCluster, issuer: Issuer) -> None:
    cluster = make_cluster()
    one, two, three = cluster.nodes
    one.start()
    two.start()
    absent = f"waiting for {three.peer} (Connection refused)"
    line = wait_of(one, absent)
    assert line["why"] == absent and "--join" in line["try"]
    page = one.get_page("/readyz")[1]
    assert three.peer in page and line["try"] in page and one.peer not in page

    plain_flags, three.flags = three.flags, three.flags + tls_flags(issuer, 3)
    three.start()
    wait_of(one, f"{three.peer} (the handshake failed: the node closed the connection; it may "
                 "require TLS")
    wait_of(three, f"{one.peer} (the handshake failed: the port does not use TLS)")
    refusal = lines_of(three, "handshake_failed")[0]
    assert refusal["address"].startswith("127.0.0.1:") and "plain text" in refusal["why"]
    assert len(three.log_events()) < 40

    three.kill()
    three.flags = plain_flags
    three.start()
    cluster.wait_until_ready()
    two.kill()
    three.kill()
    quorum = (f"waiting for a quorum; cannot reach node 2 at {two.peer} (Connection refused), "
              f"node 3 at {three.peer} (Connection refused)")
    assert "disaster-recovery.md" in wait_of(one, quorum)["try"]
    page = one.get_page("/readyz")[1]
    assert quorum in page and one.peer not in page


def test_a_node_names_the_flaw_in_a_peers_certificate(make_cluster: MakeCluster,
                                                      issuer: Issuer) -> None:
    issuer.issue("old-ca", AUTHORITY, by="old-ca", days=1000, age=100 * DAY)
    issuer.issue("current", names_of(1), by="old-ca")
    issuer.issue("foreign", names_of(2), by="other")
    issuer.issue("outdated", names_of(3), by="old-ca", days=2, age=11 * DAY)
    one, two, three = make_cluster().nodes
    one.flags += issuer.flags("old-ca.crt", "current.crt", "current.key")
    two.flags += issuer.flags("other.crt", "foreign.crt", "foreign.key")
    three.flags += issuer.flags("old-ca.crt", "outdated.crt", "outdated.key")
    # A node refuses to start with a certificate that has expired by its own clock.
    three.wrapper = WallClock(three.folder / "clock", -10 * DAY).wrapper
    for node in one, two, three:
        node.start()
    failed = "(the handshake failed: the node's certificate"
    wait_of(one, f"{two.peer} {failed} was not issued by a trusted CA; use the same ca.crt")
    wait_of(one, f"{three.peer} {failed} has expired; check the clocks")
    wait_of(three, f"{one.peer} {failed} is not yet valid; check the clocks")


def check_config(program: pathlib.Path, folder: pathlib.Path,
                 flags: list[str]) -> subprocess.CompletedProcess[str]:
    node = loopback_node(folder, 1)
    node.program, node.flags = program, [*flags, "--check-config"]
    return subprocess.run(node.command, capture_output=True, text=True, timeout=60, check=False)


def test_check_config_refuses_what_a_start_refuses(program: pathlib.Path, issuer: Issuer,
                                                   tmp_path: pathlib.Path) -> None:
    for flags, cause in (([f"--tls.dir={tmp_path}/nope"], "nope/ca.crt: No such file"),
                         (tls_flags(issuer, 2), "not valid for node 1"),
                         (issuer.flags("other.crt", "node1.crt", "node1.key"), "neither a CA"),
                         ([f"--audit.file={tmp_path}/nope/audit"], "No such file"),
                         ([f"--audit.file={tmp_path}"], "Is a directory")):
        checked = check_config(program, tmp_path, flags)
        assert (checked.returncode, checked.stdout) == (2, "") and cause in checked.stderr
        assert refusal_of_node(program, tmp_path, flags).endswith(checked.stderr)
    good = check_config(program, tmp_path, [*tls_flags(issuer, 1), f"--audit.file={tmp_path}/a"])
    assert (good.returncode, good.stdout) == (0, "the settings are valid\n")
    assert not good.stderr and not list(tmp_path.iterdir())


def test_an_advertised_host_that_the_certificate_lacks_is_a_warning(
        program: pathlib.Path, issuer: Issuer, make_cluster: MakeCluster,
        tmp_path: pathlib.Path) -> None:
    flags = [*tls_flags(issuer, 1), "--advertise-client=127.0.0.2:6170"]
    cause = "advertises 127.0.0.2 (--advertise-client), but its certificate does not name"
    checked = check_config(program, tmp_path, flags)
    assert checked.returncode == 0 and checked.stderr.startswith("flotillad: warning: ")
    assert cause in checked.stderr and "flotilla cert node 1 127.0.0.2" in checked.stderr
    node = make_cluster(1, flags).nodes[0].start()
    wait_until(lambda: node.has_logged("started"), "it starts all the same")
    assert cause in lines_of(node, "host_not_in_certificate")[0]["why"]


def test_a_weak_ca_is_refused_when_it_is_loaded(program: pathlib.Path, issuer: Issuer,
                                                tmp_path: pathlib.Path) -> None:
    issuer.issue("weak", AUTHORITY, by="weak", key="genrsa 1024")
    issuer.issue("signed", by="weak")
    issuer.run("cat ca.crt weak.crt >both.crt")
    cause = '"/CN=weak" has a key of type RSA with 1024 bits'
    for ca in ("weak.crt", "both.crt"):
        flags = issuer.flags(ca, "signed.crt", "signed.key")
        assert cause in refusal_of_node(program, tmp_path, flags)
    shell = Shell(program, loopback_node(tmp_path, 1), issuer.folder)
    assert cause in shell.run("flotilla --ca-file weak.crt get k", 2).stderr

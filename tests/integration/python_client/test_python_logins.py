"""The Python library's settings, with TLS, users and renewed credentials."""

import pathlib
import re
import shutil
import warnings
from collections.abc import Iterator

import pytest

import flotilla
from chaos.clusters.grpc_cluster import ONE_SHARD, GrpcCluster
from chaos.clusters.node import Node, wait_until_ready
from chaos.clusters.processes import wait_until
from flotilla import Client, Credentials
from python_client.conftest import Run
from web import ADA_PASSWORD, tool


def certs_of(node: Node) -> pathlib.Path:
    return node.folder.parent / "certs"


def as_root(node: Node, *words: object, stdin: str = "") -> str:
    return tool(node, *words, stdin=stdin, FLOTILLA_CERTS=str(certs_of(node)), FLOTILLA_USER="root")


def connect(node: Node, **credentials: object) -> Client:
    return Client(node.client, timeout=30,
                  credentials=Credentials(**{"certs": certs_of(node), **credentials}))


def is_refused(node: Node, **credentials: object) -> bool:
    with connect(node, **credentials) as client:
        try:
            client.get("shop/k")
        except flotilla.Unauthenticated:
            return True
    return False


@pytest.fixture(scope="module")
def node(program: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    node, = GrpcCluster(program, tmp_path_factory.mktemp("tls"), 1, ONE_SHARD).nodes
    for words in (["ca"], ["node", 1, node.host], ["client", "root"]):
        tool(node, "--certs", certs_of(node), "cert", *words)
    node.flags.append(f"--tls.dir={certs_of(node)}")
    try:
        wait_until_ready([node.start()], authority=certs_of(node) / "ca.crt")
        as_root(node, "role", "add", "shop", "--read", "shop/", "--write", "shop/")
        as_root(node, "user", "add", "root", "--role", "admin", "--no-password")
        for user in ("ada", "bob"):
            as_root(node, "user", "add", user, "--role", "shop", stdin=ADA_PASSWORD)
        as_root(node, "auth", "enable")
        wait_until(lambda: is_refused(node), "a user is needed")
        yield node
    finally:
        node.kill()


@pytest.fixture
def shared_node(node: Node, monkeypatch: pytest.MonkeyPatch) -> Node:
    """Programs log in to the node with TLS."""
    monkeypatch.setenv("FLOTILLA_CERTS", str(certs_of(node)))
    monkeypatch.setenv("FLOTILLA_USER", "root")
    return node


def test_the_variables_of_the_cli(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    certs = certs_of(node)
    monkeypatch.setenv("FLOTILLA_ENDPOINTS", f" https://{node.client}/,\r\n")
    monkeypatch.setenv("FLOTILLA_TIMEOUT", "1m")
    token = as_root(node, "user", "token", "create", "root")
    wait_until(lambda: not is_refused(node, token=token), "the token is valid")
    for number, variables in enumerate([
            {"CERTS": certs, "USER": "root"},
            {"CERTS": certs, "USER": "ada", "PASSWORD": ADA_PASSWORD + "\r\n"},
            {"CA_FILE": certs / "ca.crt", "TOKEN": token},
            {"CA_FILE": certs / "ca.crt", "CERT_FILE": certs / "client-root.crt",
             "KEY_FILE": (certs / "client-root.key").read_text()}], start=1):
        with monkeypatch.context() as environment:
            for name, value in variables.items():
                environment.setenv(f"FLOTILLA_{name}", str(value))
            with Client() as client:
                assert client.increment("shop/logins") == number
            assert not re.search("ädä|PRIVATE|token=", repr(Credentials.from_environment()))


def test_a_login_alone_keeps_the_tls_settings_of_the_environment(
        node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FLOTILLA_CERTS", str(certs_of(node)))
    monkeypatch.setenv("FLOTILLA_USER", "ada")
    monkeypatch.setenv("FLOTILLA_PASSWORD", ADA_PASSWORD)
    assert not is_refused(node, certs=None, user="root")
    assert is_refused(node, certs=None, user="ada", password="wrong")
    monkeypatch.setenv("FLOTILLA_CERT_FILE", str(certs_of(node) / "client-root.crt"))
    monkeypatch.setenv("FLOTILLA_KEY_FILE", str(certs_of(node) / "client-root.key"))
    with pytest.raises(flotilla.InvalidRequest, match="user bob needs a password"):
        connect(node, certs=None, user="bob")
    monkeypatch.setenv("FLOTILLA_CERTS", "/nowhere")
    assert is_refused(node, certs=None, ca_file=certs_of(node) / "ca.crt")
    with pytest.raises(flotilla.InvalidRequest, match="cannot read /nowhere"):
        connect(node, certs=None, user="ada", password=ADA_PASSWORD)


def test_a_password_in_plain_text_to_another_host_gives_one_warning(node: Node) -> None:
    """A client that makes no call connects to nothing."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        login = {"user": "ada", "password": "secret"}
        Client("localhost,127.0.0.2,[::1]", credentials=Credentials(**login))
        Client("db1.test", credentials=Credentials(certs=certs_of(node), **login))
        Client("db1.test")
        assert not caught
        Client("localhost,db1.test,db2.test", credentials=Credentials(**login))
    warning, = caught
    assert "db1.test:6170 in plain text" in str(warning.message)


def test_a_user_with_one_connection_keeps_a_lock(node: Node) -> None:
    as_root(node, "user", "add", "eve", "--role", "shop", stdin=ADA_PASSWORD)
    as_root(node, "user", "limit", "eve", "--connections", 1)
    wait_until(lambda: not is_refused(node, user="eve", password=ADA_PASSWORD), "she may log in")
    with connect(node, user="eve", password=ADA_PASSWORD) as client:
        with client.lock("shop/eve", ttl=3) as lock:
            assert not lock.wait_lost(4)


def test_bad_settings(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    for text, credentials in {
            "cannot read": {"certs": node.folder}, "PEM": {"ca_file": node.log},
            "needs a password": {"user": "ada"}, "needs a user": {"password": "p"},
            "malformed": {"token": "a b"}, "key_file": {"cert_file": node.log},
            "do not match": {"user": "root", "key_file": certs_of(node) / "ca.key"}}.items():
        with pytest.raises(flotilla.InvalidRequest, match=text):
            connect(node, **credentials)
    for endpoints in ("", f"{node.client} {node.client}", f"{node.client}000",
                      f"https://{node.client}", f"redis://{node.client}",
                      f"http://ada:secret,@{node.client}"):
        with pytest.raises(flotilla.InvalidRequest, match="endpoint") as refusal:
            Client(endpoints)
        assert "secret" not in str(refusal.value)
    monkeypatch.setenv("FLOTILLA_TIMEOUT", "soon")
    with pytest.raises(flotilla.InvalidRequest, match="FLOTILLA_TIMEOUT"):
        Client(node.client)


def test_a_finalizer_connects_at_the_end_of_the_program(run: Run) -> None:
    assert run("""
        import flotilla

        class Last:
            def __del__(self):
                print(client.get("none"), flotilla.Client().get("none"))

        client, last = flotilla.Client(), Last()
        client.get("none")
        """) == "None None"


def test_a_fork_waits_until_no_thread_is_in_openssl(run: Run) -> None:
    assert run("""
        import os, threading, flotilla
        entered, forked, left = (threading.Event() for _ in range(3))

        def linger(frame, event, function):
            if event == "c_call" and function.__name__ == "do_handshake" and not entered.is_set():
                entered.set()
                forked.wait(0.2)
                left.set()

        threading.setprofile(linger)
        client = flotilla.Client()
        threading.Thread(target=client.get, args=["none"], daemon=True).start()
        assert entered.wait(30)
        if os.fork():
            forked.set()
            os.wait()
        else:
            print(left.is_set(), client.get("none"))
        """) == "True None"


def test_refusals(node: Node, tmp_path: pathlib.Path) -> None:
    assert is_refused(node, user="ada", password="wrong")
    with connect(node, user="ada", password=ADA_PASSWORD) as client:
        for call in (client.get, client.increment, client.watch, client.lock, client.scan):
            with pytest.raises(flotilla.PermissionDenied, match="NOT_APPLIED"):
                next(call("other"))
    tool(node, "--certs", tmp_path, "cert", "ca")
    for certs in (None, tmp_path):
        with connect(node, certs=certs) as client, pytest.raises(flotilla.Unavailable, match="TLS"):
            client.get("k", timeout=1)


def test_a_renewed_password_keeps_calls_watches_and_locks_going(
        node: Node, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "password"
    file.write_text(f"\ufeff{ADA_PASSWORD}\r\n")
    with (connect(node, user="bob", password_file=file) as client,
          client.lock("shop/lock") as lock, client.watch("shop/n") as watch):
        file.write_text("the next password")
        assert client.increment("shop/n") == 1
        as_root(node, "user", "passwd", "bob", stdin="the next password")
        wait_until(lambda: is_refused(node, user="bob", password=ADA_PASSWORD), "it has changed")
        assert client.increment("shop/n") == 2 and client.txn([lock.fence])
        wait_until(lambda: any(each.entry.value == b"2" for each in watch.next(30).events),
                   "the watch goes on")


def test_a_certificate_is_renewed_when_it_expires(node: Node, tmp_path: pathlib.Path) -> None:
    certs = shutil.copytree(certs_of(node), tmp_path / "certs")
    tool(node, "--certs", certs, "cert", "client", "ada", "--ttl", "4s")
    with (connect(node, certs=certs, user="ada") as client,
          connect(node, certs=shutil.copytree(certs, tmp_path / "old"), user="ada") as old):
        assert client.increment("shop/c") == 1 and old.get("shop/c")
        tool(node, "--certs", certs, "cert", "client", "ada")
        with pytest.raises((flotilla.Unauthenticated, flotilla.Unavailable)):
            wait_until(lambda: not old.get("shop/c", timeout=2), "the certificate expires")
        assert client.increment("shop/c") == 2

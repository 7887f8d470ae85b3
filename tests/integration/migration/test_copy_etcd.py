"""`flotilla copy` from a real etcd. ETCD names a program to use in place of Debian's."""

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

import pytest

from chaos.clusters import etcd, processes
from chaos.clusters.addresses import free_ports, http_get
from chaos.drills.migration.stores import EtcdStore, Row
from chaos.drills.migration.target import Target

ROWS = {b"app/\xff\0%d" % number: Row(bytes(range(number % 256))) for number in range(400)}
PREFIX = ("--prefix", "app/")


@pytest.fixture(scope="module")
def etcd_program() -> pathlib.Path:
    try:
        return pathlib.Path(os.environ.get("ETCD") or etcd.debian_program())
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("Debian's etcd cannot be downloaded")


@contextlib.contextmanager
def running(command: list[object], url: str, log: pathlib.Path) -> Iterator[str]:
    endpoint = url.removeprefix("http://")
    with processes.start(command, log) as process:
        try:
            processes.wait_until(lambda: http_get(endpoint, "/version"), "etcd listens")
            yield endpoint
        finally:
            process.kill()


def test_leases_compaction_and_a_replaced_store(etcd_program: pathlib.Path, tmp_path: pathlib.Path,
                                                target: Target) -> None:
    with etcd.EtcdCluster(etcd_program, tmp_path, nodes=1) as cluster:
        source = EtcdStore(cluster.endpoints)
        source.write(ROWS | {b"app0": Row(b"outside"), b"app/lock": Row(b"")})
        lease = source.call("lease/grant", TTL=600)["ID"]

        def follow(*words: str) -> str:
            with target.following(source.url, *PREFIX, *words) as copier:
                target.await_copy(*PREFIX)
                assert processes.stop(copier) == 0
            return target.notes()

        follow()
        source.call("kv/put", key=b"app/lock", lease=lease)
        source.write({b"app/new": Row(b"1"), b"app/" + b"k" * 4096: Row(b"too long")})
        source.write({b"app0": Row(b"the newest revision is outside the prefix")})
        notes = follow()
        assert "app/lock\tattached to a lease" in notes and "missed" not in notes
        assert target.dump() == ROWS | {b"app/new": Row(b"1")}
        assert target.status(*PREFIX)["skipped"] == 2

        revision = source.call("kv/deleterange", key=b"app/new")["header"]["revision"]
        source.call("kv/compaction", revision=revision, physical=True)
        assert "missed" in follow()
        assert target.dump() == ROWS

        cluster.kill(0)
        shutil.rmtree(tmp_path / "etcd1" / "data")
        cluster.restart(0)
        state = target.client.get("{flotilla-copy}state/app/")
        for writes in (0, int(revision) + 1):
            for _ in range(writes):
                source.write({b"app/other": Row(b"")})
            refusal = target.copy("--from", source.url, "--follow", *PREFIX, code=1).stderr
            assert "another store" in refusal and target.dump() == ROWS
            target.client.set("{flotilla-copy}state/app/", state)  # forgets the refusal
        revision = source.call("kv/put", key=b"app/other")["header"]["revision"]
        source.call("kv/compaction", revision=revision, physical=True)
        assert "lacks 400" in target.copy("--from", source.url, "--follow", *PREFIX, code=1).stderr
        follow("--force")
        assert target.dump() == source.dump()


def test_a_queue_drains_while_the_copier_is_down(etcd_program: pathlib.Path,
                                                 tmp_path: pathlib.Path, target: Target) -> None:
    with etcd.EtcdCluster(etcd_program, tmp_path, nodes=1) as cluster:
        source = EtcdStore(cluster.endpoints)
        source.write(ROWS)
        with target.following(source.url) as copier:
            target.await_copy()
            for row in (Row(b""), None):
                source.write({b"app/last job": row})
            target.await_copy()
            assert processes.stop(copier) == 0
        source.write(dict.fromkeys(ROWS))
        with target.following(source.url):
            target.await_note("resuming")
            target.copy("--finish")
    assert not target.dump()


def test_a_member_dies(etcd_program: pathlib.Path, tmp_path: pathlib.Path, target: Target) -> None:
    with etcd.EtcdCluster(etcd_program, tmp_path) as cluster:
        leader = cluster.leader_endpoint()
        endpoints = sorted(cluster.endpoints, key=lambda endpoint: endpoint == leader)
        source = EtcdStore(endpoints)
        source.write(ROWS)
        with target.following(source.url):
            target.await_copy()
            cluster.kill(cluster.endpoints.index(endpoints[0]))
            source.call("kv/deleterange", key=b"app/\xff\x001", range_end=b"app/\xff\x003")
            for number in range(5):
                source.write({b"large%d" % number: Row(b"x" * 2**20)})
            target.copy("--finish")
        assert target.dump() == source.dump()
        target.copy("--from", source.url, "--verify")


def test_a_learner_is_passed_over(etcd_program: pathlib.Path, tmp_path: pathlib.Path,
                                  target: Target) -> None:
    client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
    with etcd.EtcdCluster(etcd_program, tmp_path, nodes=1) as cluster:
        source = EtcdStore(cluster.endpoints)
        source.write(ROWS)
        added = source.call("cluster/member/add", peerURLs=[peer], isLearner=True)
        members = ",".join(f"{member.get('name', 'learner')}={member['peerURLs'][0]}"
                           for member in added["members"])
        with running([etcd_program, "--name=learner", "--data-dir", tmp_path / "learner",
                      "--listen-client-urls", client, "--advertise-client-urls", client,
                      "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                      "--initial-cluster", members, "--initial-cluster-state=existing"],
                     client, tmp_path / "learner.log") as learner:
            target.copy("--from", f"etcd://{learner},{cluster.endpoints[0]}")
    assert target.dump() == ROWS


def test_tls_and_a_revoked_token(etcd_program: pathlib.Path, tmp_path: pathlib.Path,
                                 certs: pathlib.Path, target: Target) -> None:
    secure = f"127.0.0.1:{free_ports(1)[0]}"
    cluster = etcd.EtcdCluster(etcd_program, tmp_path, nodes=1)
    cluster.flags = ["--listen-client-urls", f"http://{cluster.endpoints[0]},https://{secure}",
                     "--cert-file", certs / "node-1.crt", "--key-file", certs / "node-1.key",
                     "--bcrypt-cost=4"]
    with cluster:
        source = EtcdStore(cluster.endpoints)
        source.write(ROWS)
        for name in ("root", "ada"):
            source.call("auth/role/add", name=name)
            source.call("auth/user/add", name=name, password="first")
            source.call("auth/user/grant", user=name, role=name)
        source.call("auth/role/grant", name="ada", perm={"key": b"\0", "range_end": b"\0"})
        source.call("auth/enable")
        token = source.call("auth/authenticate", name="root", password="first")["token"]
        source.headers = {"Authorization": token}

        password = tmp_path / "password"
        password.write_text("first\n")
        tls = ("--from-ca-file", certs / "ca.crt", *PREFIX)
        target.copy("--from", f"etcds://{secure}", *tls, code=5)
        target.copy("--from", f"etcds://ada:wrong@{secure}", *tls, code=5)
        target.copy("--from", f"etcds://{secure}", "--from-ca-file", certs / "other/ca.crt", code=4)
        with target.following(f"etcds://ada@{secure}", "--from-password-file", password, *tls):
            target.await_copy(*PREFIX)
            password.write_text("second\n")
            source.call("auth/user/changepw", name="ada", password="second")
            source.write({b"app/late": Row(b"1")})
            target.copy("--finish", *PREFIX)
        assert target.dump() == source.dump()

"""The Python library as users get it: installed from a wheel, in programs of their own."""

import pathlib
import re
import shutil
import subprocess
import sys
import textwrap

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool

from chaos.clients.installation import PIP_OPTIONS, install_python
from chaos.clusters import python_api
from chaos.clusters.python_api import SOURCE, api
from flotilla import Client, EventType, Outcome, _codec, _schema
from python_client.conftest import Run


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    directory = tmp_path_factory.mktemp("wheel")
    source = shutil.copytree(SOURCE / "client" / "python", directory / "source",
                             ignore=shutil.ignore_patterns("build", "*.egg-info"))
    subprocess.run([sys.executable, "-m", "pip", "wheel", *PIP_OPTIONS, "--no-deps", source],
                   cwd=directory, check=True)
    version, = re.findall(r"Flotilla VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())
    wheel = directory / f"flotilla_client-{version}-py3-none-any.whl"
    assert wheel.exists(), "pyproject.toml and CMakeLists.txt must have the same version"
    return install_python(directory / "venv", str(wheel))


def test_the_schema_is_that_of_the_proto_files(tmp_path: pathlib.Path) -> None:
    files = [f"flotilla/v1/{name}.proto" for name in ("cluster", "watch")]
    subprocess.run(["protoc", "--include_imports", "-o", tmp_path / "set", *files,
                    "google/rpc/status.proto"], cwd=SOURCE / "proto", check=True)
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString((tmp_path / "set").read_bytes()).file:
        pool.Add(file)
    for name, fields in _codec.FIELDS.items():
        message = pool.FindMessageTypeByName(name if "google" in name else f"flotilla.v1.{name}")
        for ours in fields.values():
            field = message.fields_by_name[ours.name]
            scalar = descriptor_pb2.FieldDescriptorProto.Type.Name(field.type).lower()
            kind = (field.message_type.full_name.removeprefix("flotilla.v1.") if field.message_type
                    else re.sub(r"type_|\d+", "", scalar).replace("enum", "uint"))
            assert (ours.tag >> 3, ours.type, ours.is_repeated) == (
                field.number, kind, field.label == field.LABEL_REPEATED), field.full_name
    assert api.error.Reason.items() == [(f"REASON_{name}", number)
                                        for number, name in _schema.REASONS.items()]
    assert api.error.Outcome.items()[1:] == [(f"OUTCOME_{o.name}", o.value) for o in Outcome]
    assert api.watch.WatchEvent.Type.items()[1:] == [(f"TYPE_{t.name}", t.value) for t in EventType]


def test_the_codec_skips_fields_of_later_releases_and_refuses_cut_messages() -> None:
    unknown = b"\x78\x81\x01" + b"\x79" + bytes(8) + b"\x7a\x01x" + b"\x7d" + bytes(4)
    data = unknown + api.kv.KeyValue(key=b"key", version=2**64 - 1).SerializeToString()
    assert vars(_codec.decode("KeyValue", data)) == {"key": b"key", "version": 2**64 - 1}
    for size in (len(unknown) + 3, len(data) - 1):
        with pytest.raises(LookupError):
            _codec.decode("KeyValue", data[:size])


def test_the_wheel_has_the_license(python: pathlib.Path) -> None:
    installed, = python.parents[1].glob("lib/*/site-packages/flotilla_client-*/**/LICENSE")
    assert installed.read_text() == (SOURCE / "LICENSE").read_text()


def test_the_readme(run: Run) -> None:
    program, = re.findall(r"```python\n(.*?)```", (SOURCE / "README.md").read_text(), re.DOTALL)
    assert run(program) == "b'hello'"


def test_it_needs_no_other_package_and_hides_no_stubs(run: Run, tmp_path: pathlib.Path) -> None:
    protos = SOURCE / "proto"
    python_api._compile(protos, list(protos.glob("flotilla/v1/*.proto")), tmp_path)
    assert run("""
        import sys, flotilla
        flotilla.Client().put("k", "v")
        assert not {"grpc", "google.protobuf"} & set(sys.modules)
        from flotilla.v1 import kv_pb2, kv_service_pb2_grpc
        print(kv_pb2.GetRequest(key=b"k"))
        """) == 'key: "k"'


def test_users_get_the_types(python: pathlib.Path, tmp_path: pathlib.Path) -> None:
    program = textwrap.dedent("""
        from flotilla import AsyncClient, Client
        async def use(client: Client, aio: AsyncClient) -> bytes:
            client.put("k", 1)  # type: ignore[arg-type]
            client.get("k").value  # type: ignore[union-attr]
            with client.watch("k") as watch, client.lock("k", ttl=1) as lock:
                lock.token + next(watch).events[0].entry.key  # type: ignore[operator]
            async with aio.campaign("k", "v") as leader:
                await leader.proclaim(1)  # type: ignore[arg-type]
            return client.transact(lambda tx: tx.scan("k"))[0].key + next(client.scan()).key
        """)
    subprocess.run(["mypy", "--strict", "--python-executable", python, "-c", program],
                   cwd=tmp_path, check=True)


def test_ctrl_c_ends_a_wait_and_exit_releases_locks(run: Run, client: Client) -> None:
    assert run("""
        import signal, flotilla
        client = flotilla.Client()
        first, watch = client.lock("l"), client.watch("l")
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        signal.setitimer(signal.ITIMER_REAL, 0.3)
        try:
            client.lock("l", ttl=600)
        except KeyboardInterrupt:
            first.release()
        print(client.lock("l", ttl=600, wait=20).lost)
        """) == "False"
    assert client.get("l") is None


def test_a_signal_handler_may_release_a_lock_that_is_being_checked(
        run: Run, client: Client) -> None:
    assert run("""
        import signal, flotilla
        signal.alarm(50)
        signal.signal(signal.SIGVTALRM, lambda *_: lock.release())
        with flotilla.Client() as client:
            for _ in range(10):
                lock = client.lock("l", ttl=600)
                signal.setitimer(signal.ITIMER_VIRTUAL, 0.001)
                while not lock.lost:
                    pass
            print(client.get("l"))
        """) == "None"


def test_the_garbage_collector_may_end_a_block_on_a_thread_of_the_client(
        run: Run, client: Client) -> None:
    assert run("""
        import gc, signal, threading, flotilla
        signal.alarm(50)
        gc.disable()
        gc.freeze()
        threading.setprofile(lambda frame, *_: frame.f_code.co_name == "_attempt" and gc.collect())

        def work():
            with client.lock("l", ttl=600), client.watch("k"):
                yield

        with flotilla.Client() as client:
            cycle = [work()]
            next(cycle[0])
            cycle.append(cycle)
            del cycle
            print(client.lock("l", wait=20).lost)
        """) == "False"


def test_an_async_client_that_is_dropped_leaves_no_threads(run: Run) -> None:
    assert run("""
        import asyncio, gc, signal, threading, flotilla
        signal.alarm(50)
        asyncio.run(flotilla.AsyncClient().get("k"))
        client = flotilla.AsyncClient()
        asyncio.run(client.get("k"))
        del client
        gc.collect()
        for thread in threading.enumerate()[1:]:
            thread.join()
        print(threading.active_count())
        """) == "1"

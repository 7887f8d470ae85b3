"""The public API as Python modules, made from the .proto files for one run."""

from __future__ import annotations

import importlib
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

SOURCE = pathlib.Path(__file__).resolve().parents[2]
SYSTEM_PROTOS = pathlib.Path("/usr/share/grpc-proto")


def _compile(root: pathlib.Path, files: list[pathlib.Path], out: pathlib.Path) -> None:
    subprocess.run(
        ["protoc", f"--proto_path={root}", f"--python_out={out}", f"--grpc_out={out}",
         f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}",
         *(str(file.relative_to(root)) for file in files)],
        check=True)


def generate(out: pathlib.Path) -> None:
    """Compiles what a node speaks and makes it importable."""
    proto = SOURCE / "proto"
    _compile(proto, [*sorted((proto / "flotilla/v1").glob("*.proto")),
                     proto / "flotilla/tool/v1/backup.proto"], out)
    # Where gRPC's own definitions are installed, the tests show that ours are compatible.
    standard = SYSTEM_PROTOS if SYSTEM_PROTOS.exists() else proto
    _compile(standard, [standard / "grpc/health/v1/health.proto",
                        standard / "grpc/reflection/v1alpha/reflection.proto"], out)
    # The installed package "grpc" has the same name as the folder of the health protocol.
    (out / "grpc").rename(out / "grpc_protocols")
    for file in (out / "grpc_protocols").rglob("*.py"):
        file.write_text(file.read_text().replace("from grpc.", "from grpc_protocols."))
    sys.path.insert(0, str(out))
    # The Python library looks for stubs only when it is imported.
    if library := sys.modules.get("flotilla"):
        library.__path__.append(str(out / "flotilla"))


class Modules:
    """The generated modules by short names: api.kv.GetRequest, api.kv_service.KvServiceStub."""

    _PATHS = {
        "auth": "flotilla.v1.auth_pb2",
        "auth_service": "flotilla.v1.auth_pb2_grpc",
        "backup": "flotilla.tool.v1.backup_pb2",
        "backup_service": "flotilla.tool.v1.backup_pb2_grpc",
        "kv": "flotilla.v1.kv_pb2",
        "kv_service": "flotilla.v1.kv_service_pb2_grpc",
        "cluster": "flotilla.v1.cluster_pb2",
        "cluster_service": "flotilla.v1.cluster_service_pb2_grpc",
        "debug": "flotilla.v1.debug_pb2",
        "debug_service": "flotilla.v1.debug_pb2_grpc",
        "error": "flotilla.v1.error_pb2",
        "lease_service": "flotilla.v1.lease_service_pb2_grpc",
        "snapshot": "flotilla.v1.snapshot_pb2",
        "snapshot_service": "flotilla.v1.snapshot_pb2_grpc",
        "watch": "flotilla.v1.watch_pb2",
        "watch_service": "flotilla.v1.watch_pb2_grpc",
        "upgrade": "flotilla.v1.upgrade_pb2",
        "upgrade_service": "flotilla.v1.upgrade_pb2_grpc",
        "health": "grpc_protocols.health.v1.health_pb2",
        "health_service": "grpc_protocols.health.v1.health_pb2_grpc",
        "reflection": "grpc_protocols.reflection.v1alpha.reflection_pb2",
        "reflection_service": "grpc_protocols.reflection.v1alpha.reflection_pb2_grpc",
    }

    def __getattr__(self, name: str) -> Any:
        return importlib.import_module(self._PATHS[name])


api = Modules()


def error_of(rpc_error: Any) -> Any:
    """The flotilla.v1.Error in the details of a failed call, or None."""
    for key, value in rpc_error.trailing_metadata() or ():
        if key != "grpc-status-details-bin":
            continue
        # google.rpc.Status, read without its module: field 3 holds the details.
        from google.protobuf import any_pb2
        for number, field in _length_delimited_fields(value):
            if number != 3:
                continue
            detail = any_pb2.Any.FromString(field)
            error = api.error.Error()
            if detail.Is(error.DESCRIPTOR):
                detail.Unpack(error)
                return error
    return None


def _length_delimited_fields(data: bytes) -> Iterator[tuple[int, bytes]]:
    offset = 0

    def varint() -> int:
        nonlocal offset
        value = shift = 0
        while True:
            byte = data[offset]
            offset += 1
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value

    while offset < len(data):
        tag = varint()
        if tag & 7 == 0:
            varint()
            continue
        size = varint()
        yield tag >> 3, data[offset:offset + size]
        offset += size

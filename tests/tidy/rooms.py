"""Which sub-folder may include which, within one folder (docs/architecture.md)."""

import graphlib
import posixpath
from collections.abc import Iterator

from check import Check
from layering import ARROWS, PUBLIC_HEADERS
from source_tree import Finding, SourceTree

# A sub-folder may include itself and those listed. "." stands for the folder's own files.
ROOMS = {
    "base": {".": "", "net": ".", "posix": ". net"},
    "raft": {".": "", "member": ".", "roles": ". member", "core": ". member roles"},
    "storage": {".": "", "disks": "", "wal": ".", "leveldb": ".", "snapshot": ". leveldb"},
    "sharding": {".": "", "planner": "."},
    "kv": {
        "commands": "",
        ".": "commands",
        "redis": "commands",
        "redis/collections": "commands redis",
        "rows": ". commands redis",
        "sessions": ". commands rows",
        "restore": ". commands redis rows sessions",
        "apply": ". commands redis rows sessions restore",
        "metadata": ". commands",
    },
    "bench": {".": "", "load": "."},
    "chaos": {"hardware": "", "programs": ""},
    "node": {
        "api": "",
        "peer": "api",
        "requests": "api peer",
        "state": "api peer",
        "placement": "api peer requests",
        "transfer": "api",
        "scrub": "api peer state",
        "txn": "api requests",
        "replica/shared": "api peer requests state transfer txn",
        "replica/start": "api peer state replica/shared",
        "replica/serving": "api peer requests state txn replica/shared",
        "replica/members": "api peer replica/shared",
        "replica/snapshots": "api peer state transfer replica/shared",
        "replica/log": "api state replica/shared replica/snapshots",
        "replica/split": "api state replica/shared replica/start replica/serving "
                         "replica/members replica/log",
        "replica": "api peer state scrub replica/shared replica/start replica/serving "
                   "replica/members replica/snapshots replica/log replica/split",
        "recovery": "api peer state replica/start",
        ".": "api peer requests state placement txn replica replica/shared replica/start "
             "replica/log",
    },
    "server": {
        "core/codec": "",
        "core/system": "",
        "core/lua": "",
        "core/access": "core/codec core/system",
        "core/rpc": "core/access",
        "core/http": "core/access",
        "core/gateway": "core/access core/codec",
        "core/watch": "core/access core/codec core/gateway",
        "core/grpc": "core/access core/codec core/gateway core/rpc core/system core/watch",
        "core/rest": "core/access core/codec core/gateway core/http core/watch",
        "core/scripts": "core/access core/codec core/gateway core/lua",
        "core/redis": "core/access core/codec core/gateway core/lua core/scripts",
        "core": "core/access core/codec core/gateway core/grpc core/lua core/redis core/rest "
                "core/system core/watch",
        "config": "core core/codec",
        "process/logging": "core/codec",
        "process": "process/logging",
        "network/rpc": "core/access core/rpc",
        "network/sockets": "config core/codec core/rpc network/rpc",
        "network/otlp": "config core/gateway network/rpc process",
        "network/peer": "core/codec core/rpc network/rpc network/sockets",
        "network/http": "core/access core/http network/sockets process process/logging",
        "network/console": "config core/codec core/gateway core/grpc core/http core/rest core/rpc "
                           "core/watch network/peer network/rpc network/sockets",
        "network": "core/access core/codec core/grpc core/redis core/rpc network/peer "
                   "network/sockets",
        ".": "config core core/grpc core/rest network network/console network/http network/peer "
             "network/otlp network/rpc network/sockets process process/logging",
    },
    "client": {
        "calls": "",
        "coordination": "calls",
        "routing": "calls",
        "fanout": "calls routing",
        ".": "calls routing fanout",
        "admin": "",
        "wire": "routing",
        "shell/handles": "calls coordination",
        "shell": ". admin calls routing wire coordination shell/handles",
        "shell/transact": "calls shell/handles shell",
        "shell/fake": "calls coordination shell/handles shell",
        "examples": "",
    },
    "cli": {
        "io": "",
        "records": "io",
        "certs": "",
        "commands": "certs io records",
        "backup": "io records",
        "bundle": "io commands",
        "coordination": "io",
        "copy": "io coordination",
        ".": "io backup bundle commands coordination copy",
    },
}


def room_of(path: str) -> str:
    return posixpath.dirname(path).partition("/")[2] or "."


def find_forbidden_arrows(tree: SourceTree) -> Iterator[Finding]:
    for rooms in ROOMS.values():
        # Raises when the arrows themselves form a cycle.
        graphlib.TopologicalSorter({room: below.split() for room, below in rooms.items()}).prepare()
    for file in tree.in_folders(*ARROWS):
        if file.path.startswith(PUBLIC_HEADERS):
            continue
        room = room_of(file.path)
        below = ROOMS.get(file.folder, {".": ""}).get(room)
        if below is None:
            yield file.finding(1, "its sub-folder needs arrows in tests/tidy/rooms.py")
            continue
        for line, include in file.includes:
            is_own = include.startswith(file.folder + "/")
            if is_own and room_of(include) not in (room, *below.split()):
                yield file.finding(line, f"{file.folder}/{room} must not include {include}")


CHECKS = [
    Check(
        "sub-folders include only what their arrows allow",
        find_forbidden_arrows,
        bad=[
            {"node/replica/a.h": '#include "node/node.h"\n'},
            {"raft/a.h": '#include "raft/roles/leader.h"\n'},
            {"server/core/codec/a.cc": '#include "server/core/gateway/gateway.h"\n'},
            {"server/core/grpc/a.cc": '#include "server/network/rpc/grpc_loop.h"\n'},
            {"server/core/a.cc": '#include "server/process/version.h"\n'},
            {"kv/attic/a.cc": ""},
        ],
        good=[
            {"node/replica/a.h": '#include "node/api/options.h"\n#include "storage/log.h"\n'},
            {"raft/roles/a.h": '#include "raft/types.h"\n#include "raft/roles/b.h"\n'},
        ],
    ),
]

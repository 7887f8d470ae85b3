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
        "rows": ". commands redis",
        "sessions": ". commands rows",
        "restore": ". commands rows sessions",
        "apply": ". commands redis rows sessions restore",
        "directory": ". commands",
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
        "replica": "api peer requests state scrub transfer txn",
        "recovery": "api state replica",
        ".": "api peer requests state placement txn replica",
    },
    "server": {
        "config": "",
        "codec": "",
        "rpc": "access",
        "net": "config rpc",
        "system": "",
        "lua": "",
        "access": "codec system",
        "gateway": "access codec",
        "watch": "access codec gateway",
        "grpc": "access codec gateway net rpc system watch",
        "logging": "config",
        "process": "logging",
        "peer": "codec rpc net",
        "http": "access logging net process",
        "rest": "access codec config gateway http watch",
        "console": "codec gateway grpc http net peer rpc",
        "scripts": "access codec gateway lua",
        "redis": "access codec gateway lua scripts",
        ".": "config codec rpc system access gateway grpc redis net logging process peer "
             "http rest console watch",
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
        "shell/transact": "calls shell",
        "shell/fake": "calls coordination shell/handles shell",
        "examples": "",
    },
    "cli": {
        "io": "",
        "records": "io",
        "certs": "",
        "commands": "certs io records",
        "backup": "io",
        "bundle": "io commands",
        "coordination": "io",
        ".": "io backup bundle commands coordination",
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
            {"server/codec/a.cc": '#include "server/gateway/gateway.h"\n'},
            {"kv/attic/a.cc": ""},
        ],
        good=[
            {"node/replica/a.h": '#include "node/api/options.h"\n#include "storage/log.h"\n'},
            {"raft/roles/a.h": '#include "raft/types.h"\n#include "raft/roles/b.h"\n'},
        ],
    ),
]

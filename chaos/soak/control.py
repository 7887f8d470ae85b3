"""A server in which deleted keys come back, to show that the soak notices."""

import pathlib
import re
import shlex
import subprocess

from chaos.clusters.node import PROGRAMS
from chaos.soak.cluster import run_command

_SYMBOL = "_ZN7leveldb10Compaction17IsBaseLevelForKeyERKNS_5SliceE"


def link_server(output: pathlib.Path) -> pathlib.Path:
    """Repeats the build's link command without the option that makes LevelDB call
    storage/leveldb/leveldb_tombstones.cc. It compiles nothing, and leaves the build unchanged."""
    build = (PROGRAMS / "flotillad").resolve().parents[1]
    command = run_command(["ninja", "-C", build, "-t", "commands", "-s", "bin/flotillad"])
    for old, new in ((f"--wrap={_SYMBOL}", f"--defsym=__real_{_SYMBOL}={_SYMBOL}"),
                     ("-o bin/flotillad", f"-o {shlex.quote(str(output))}")):
        if old not in command:
            raise RuntimeError(f"the command that links flotillad lacks {old}")
        command = command.replace(old, new)
    subprocess.run(re.sub(r"-Wl,--dependency-file=\S+", "", command), shell=True, cwd=build,
                   check=True)
    return output

"""Builds and calls bench/go, the load generator with the Go clients of Flotilla and etcd."""

import shutil
import subprocess

from bench.suite.case import Case
from chaos.clusters.environment import for_downloads
from chaos.clusters.python_api import SOURCE

PROGRAM = SOURCE / "build" / "go" / "load_generator"


def build() -> bool:
    """Returns False if Go is not installed."""
    go = shutil.which("go") or shutil.which("go", path="/usr/local/go/bin:/usr/lib/go/bin")
    if go:
        subprocess.run([go, "build", "-o", PROGRAM], cwd=SOURCE / "bench" / "go",
                       env=for_downloads(), check=True)
    return bool(go)


def command(case: Case) -> list[str]:
    names = ("store", "callers", "keys", "value_bytes", "warm_up", "seconds")
    return [str(PROGRAM), *(f"--{name.replace('_', '-')}={getattr(case, name)}" for name in names)]

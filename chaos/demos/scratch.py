"""Runs a demo in a temporary folder, which is kept if something has gone wrong."""

from __future__ import annotations

import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable, Sized
from typing import Any, TypeVar

from chaos.clusters.local_cluster import temporary_parent

Problems = TypeVar("Problems", bound=Sized)


def run(name: str, show: Callable[[pathlib.Path], tuple[dict[str, Any], Problems]]
        ) -> tuple[dict[str, Any], Problems]:
    """Returns what `show` does: the demo's last line and its problems."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="flotilla-demo.", dir=temporary_parent()))
    kept = True
    try:
        line, problems = show(folder)
        kept = len(problems) > 0
        return line, problems
    except SystemExit:
        kept = False
        raise
    finally:
        if kept:
            print(f"{name}: what happened is in {folder}", file=sys.stderr)
        else:
            shutil.rmtree(folder)

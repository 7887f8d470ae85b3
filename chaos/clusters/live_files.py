"""Looks at the files of a running program, which may delete or rename any of them meanwhile."""

import contextlib
import glob
import pathlib
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


def inspect_files(folder: pathlib.Path, pattern: str,
                  look: Callable[[pathlib.Path], T]) -> dict[pathlib.Path, T]:
    """Returns what `look` says about each match, and leaves out those that vanish before it can."""
    found = {}
    # Path.glob raises an error if a folder vanishes while it is being listed.
    for name in glob.glob(pattern, root_dir=folder, recursive=True, include_hidden=True):
        # A file of /proc fails with the second error once its thread has ended.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found[folder / name] = look(folder / name)
    return found


def file_sizes(folder: pathlib.Path, pattern: str) -> dict[pathlib.Path, int]:
    return inspect_files(folder, pattern, lambda path: path.stat().st_size)

"""The seed that last caught each mutant, in a tracked file. A stale one only costs a search."""

import pathlib
import shutil
import threading
from collections.abc import Container
from typing import NamedTuple

HEADING = "# Written by make mutants: the world and the seed that last caught each mutant.\n"


class Catch(NamedTuple):
    world: str
    seed: int


class KnownSeeds:
    """Thread-safe. It forgets the mutants that are not among `names`."""

    def __init__(self, file: pathlib.Path, names: Container[str], drafts: pathlib.Path) -> None:
        self._file, self._draft = file, drafts / "seeds.new"
        self._lock = threading.Lock()
        rows = (line.split() for line in file.read_text().splitlines() if line[:1] not in "#")
        self._catches = {name: Catch(world, int(seed)) for name, world, seed in rows
                         if name in names}

    def get(self, name: str) -> Catch | None:
        return self._catches.get(name)

    def put(self, name: str, world: str, seed: int) -> None:
        with self._lock:
            self._catches[name] = Catch(world, seed)
            self._draft.write_text(HEADING + "".join(
                f"{each} {catch.world} {catch.seed}\n"
                for each, catch in sorted(self._catches.items())))
            shutil.move(self._draft, self._file)

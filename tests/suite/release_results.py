"""What the parts of the release check depend on, and the tracked file of their results."""

import dataclasses
import hashlib
import pathlib
from collections.abc import Sequence

from tests.suite import sources

RESULTS = "tests/suite/release_results.txt"
# The check itself writes these, and no verdict depends on them.
WRITTEN = (RESULTS, "tests/mutants/seeds.txt")
HEADING = """\
# Written by make release-check (docs/testing.md). A result holds while its inputs have this hash.
# part             result  inputs           commit   ended (UTC)         seconds
"""


@dataclasses.dataclass(frozen=True)
class Record:
    state: str
    inputs: str
    commit: str
    ended: str
    seconds: int


def is_input(path: str, pages: Sequence[str]) -> bool:
    """Every file is, except for the pages of the manual that begin with none of `pages`."""
    is_manual = path.startswith("docs/") or path.endswith(".md")
    return path not in WRITTEN and (not is_manual or path.startswith(tuple(pages)))


class Tree:
    """The last commit and the uncommitted changes, as they are at one moment."""

    def __init__(self) -> None:
        self.commit = "".join(sources.git("rev-parse", "HEAD"))
        listing = "\n".join(sources.git("ls-tree", "-rz", self.commit))
        self._entries = listing.split("\0")[:-1]
        status = sources.git("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all")
        self._changed = [entry[3:] for entry in "\n".join(status).split("\0")[:-1]]

    def inputs(self, pages: Sequence[str]) -> str | None:
        """Their hash, or None unless all are committed: some parts test the last commit."""
        if not self._entries or any(is_input(path, pages) for path in self._changed):
            return None
        entries = [entry for entry in self._entries if is_input(entry.partition("\t")[2], pages)]
        return hashlib.sha256("\0".join(entries).encode()).hexdigest()[:16]


class Results:
    """One line for each part. Git merges the file by keeping the lines of both sides."""

    def __init__(self, drafts: pathlib.Path) -> None:
        self._file = sources.ROOT / RESULTS
        self._draft = drafts / "results.new"

    def find(self, name: str, inputs: str | None) -> Record | None:
        """The latest result for these inputs, or else the latest for any."""
        records = [record for part, record in self._read() if part == name]
        records.sort(key=lambda record: (record.inputs == inputs, record.ended))
        return records[-1] if records else None

    def put(self, name: str, record: Record) -> None:
        rows = [row for row in self._read() if row[0] != name] + [(name, record)]
        self._draft.write_text(HEADING + "".join(
            f"{part:18} {each.state:7} {each.inputs} {each.commit:.8} {each.ended} "
            f"{each.seconds:7}\n" for part, each in sorted(rows, key=lambda row: row[0])))
        self._draft.replace(self._file)

    def _read(self) -> list[tuple[str, Record]]:
        rows = []
        for line in self._file.read_text().splitlines():
            if line and not line.startswith("#"):
                name, state, inputs, commit, ended, seconds = line.split()
                rows.append((name, Record(state, inputs, commit, ended, int(seconds))))
        return rows

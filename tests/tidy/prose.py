"""Rules for Markdown: prose is wrapped, and the source files that it names exist."""

import fnmatch
import re
from collections.abc import Iterator

from check import Check
from source_tree import Finding, SourceFile, SourceTree

COLUMNS_MAX = 100

FENCE = re.compile(r"\s*(`{3,}|~{3,})([^`]*)$")
SOURCE_PATH = re.compile(r"`(([\w.-]+)/[\w./*-]*\.(?:h|cc|py|proto))`")


def markdown_lines(tree: SourceTree) -> Iterator[tuple[SourceFile, int, str]]:
    """Yields every Markdown line outside fenced code, with its file and number."""
    for file in tree.files:
        if not file.path.endswith(".md"):
            continue
        open_fence = ""
        for number, line in enumerate(file.lines, start=1):
            fence = FENCE.match(line)
            if open_fence:
                if fence and fence[1].startswith(open_fence) and not fence[2].strip():
                    open_fence = ""
            elif fence:
                open_fence = fence[1]
            else:
                yield file, number, line


def find_long_lines(tree: SourceTree) -> Iterator[Finding]:
    for file, number, line in markdown_lines(tree):
        if len(line) > COLUMNS_MAX and not line.lstrip().startswith("|"):
            yield file.finding(number, f"{len(line)} columns; the limit is {COLUMNS_MAX}")


def find_stale_paths(tree: SourceTree) -> Iterator[Finding]:
    """Checks paths that begin with a top-level folder. A glob must match at least one file."""
    folders = {file.folder for file in tree.files}
    for file, number, line in markdown_lines(tree):
        for path, folder in SOURCE_PATH.findall(line):
            if folder in folders and not fnmatch.filter(tree.by_path, path):
                yield file.finding(number, f"no such file: {path}")


_FULL = "x" * COLUMNS_MAX
_SOURCES = {"raft/core/log.h": ""}

CHECKS = [
    Check(
        "prose in Markdown is wrapped",
        find_long_lines,
        bad=[
            {"README.md": f"{_FULL}x\n"},
            {"docs/a.md": f"```sh\nmake\n```\n- {_FULL}\n"},
        ],
        good=[
            {"docs/a.md": f"{_FULL}\n\n| {_FULL} |\n\n  ```sh\n  {_FULL}\n  ```\n"},
            {"docs/a.md": f"````\n```\n{_FULL}x\n```\n````\n"},
            {"docs/a.txt": f"{_FULL}x\n"},
        ],
    ),
    Check(
        "source files named in Markdown exist",
        find_stale_paths,
        bad=[
            {**_SOURCES, "README.md": "See `raft/log.h`.\n"},
            {**_SOURCES, "docs/a.md": "| `raft/core/log.h` | `raft/core/log.proto` |\n"},
            {**_SOURCES, "docs/a.md": "See `raft/log_*.cc`.\n"},
        ],
        good=[
            {**_SOURCES, "docs/a.md": "See `raft/core/log.h` and `raft/core/*.h`.\n"},
            {**_SOURCES, "docs/a.md": "`flotilla/client.h`, `other.h` and `raft/<name>.cc`\n"},
        ],
    ),
]

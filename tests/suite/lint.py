"""clang-tidy and clang-format on all C++ files, or on those whose content has changed.

The last line is "N passed, N failed, N skipped". clang-format counts once, and clang-tidy once for
each group of sources.
"""

import argparse
import collections
import pathlib
import re
import sys
import tempfile
from collections.abc import Mapping, Sequence

from tests.suite import sources
from tests.suite.job import ROOT
from tests.suite.sources import Source

CLANG_FORMAT = sources.llvm_tool("clang-format", 16)
CLANG_TIDY = [sources.llvm_tool("clang-tidy", 22), "--config-file=.clang-tidy", "--quiet",
              "--warnings-as-errors=*"]


def sources_that_cover(files: Sequence[str], compiled: Mapping[str, Source]) -> list[str]:
    """The sources among `files`, and for each header a source that includes it."""
    chosen = {path for path in files if path in compiled}
    for header in (path for path in files if path.endswith(".h")):
        users = [path for path in compiled if header in sources.includes(path)]
        if chosen.isdisjoint(users):
            chosen.update(users[:1])
    return [path for path in compiled if path in chosen]


def tidy_commands(paths: Sequence[str], compiled: Mapping[str, Source],
                  scratch: pathlib.Path) -> dict[str, list[str]]:
    """Most of the time goes into parsing the libraries' headers, which a group reads only once.

    Sources keep the groups and the order of the unity build, where they are known to compile.
    """
    groups = collections.defaultdict(list)
    for path in paths:
        groups[compiled[path]].append(path)
    commands: dict[str, list[str]] = {}
    for source, members in sorted(groups.items(), key=lambda item: -len(item[1])):
        # Some checks see only the main file, so the texts are copied and not included.
        joined = scratch / f"{len(commands)}.cc"
        joined.write_text("".join(f'#line 1 "{path}"\n{(ROOT / path).read_text()}'
                                  for path in members))
        commands[f"clang-tidy {members[0]} and {len(members) - 1} more"] = [
            *CLANG_TIDY, str(joined), "--", *source.flags]
    return commands


def with_source_positions(output: str) -> str:
    """clang-tidy ignores #line, and names the position in the joined file."""
    def position(found: re.Match[str]) -> str:
        lines = pathlib.Path(found[1]).read_text().split("\n")[:int(found[2])]
        marks = [(i, line) for i, line in enumerate(lines) if line.startswith('#line 1 "')]
        start, mark = marks[-1]
        return f"{mark[9:-1]}:{len(lines) - start - 1}"

    return re.sub(r"(\S*flotilla-lint\.\w+/\d+\.cc):(\d+)", position, output)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--changed", action="store_true", help="only the files that changed")
    parser.add_argument("paths", nargs="*", help="only the files whose path begins like this")
    arguments = parser.parse_args()
    files = [path for path in sources.cpp_files() if path.startswith(tuple(arguments.paths) or "")]
    if arguments.changed:
        files = sorted(sources.changed_files().intersection(files))
    compiled = sources.compiled_sources()
    with tempfile.TemporaryDirectory(prefix="flotilla-lint.") as scratch:
        commands = tidy_commands(sources_that_cover(files, compiled), compiled,
                                 pathlib.Path(scratch))
        if files:
            commands["clang-format"] = [CLANG_FORMAT, "--dry-run", "-Werror", *files]
        counts = sources.run_all(commands, with_source_positions)
    print(counts)
    return 1 if counts.failed else 0


if __name__ == "__main__":
    sys.exit(main())

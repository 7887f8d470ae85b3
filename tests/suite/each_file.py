"""Compiles alone each C++ file that a change can affect, with clang's thread-safety analysis.

A unity build hides a missing include, because an earlier source of the group may have it. A header
with a source of its own needs no pass, since that source includes it first. The last line is
"N passed, N failed, N skipped", counting files. With --all it compiles every file.
"""

import collections
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence

from tests.suite import sources
from tests.suite.counts import Counts
from tests.suite.header_groups import LARGE_HEADERS, Headers, groups
from tests.suite.job import ROOT

CLANG = [sources.llvm_tool("clang++", 16), "-std=c++20", "-Wno-everything", "-Wthread-safety",
         "-Werror"]
INCLUDE_FOLDERS = ["-I.", "-Iclient/include", f"-isystem{sources.BUILD}/generated"]

UNGUARDED_ACCESS = """
#include "base/mutex.h"
struct Counter {
  void Increment() { ++count; }
  flotilla::Mutex mu;
  int count ABSL_GUARDED_BY(mu) = 0;
};
"""


def analysis_works() -> Counts:
    done = subprocess.run([*CLANG, "-fsyntax-only", "-I.", "-xc++", "-"], cwd=ROOT, text=True,
                          input=UNGUARDED_ACCESS, capture_output=True, check=False)
    if "requires holding mutex" in done.stderr:
        return Counts(passed=1)
    print(f"{done.stderr}FAILED: the analysis overlooks an access without the lock")
    return Counts(failed=1)


def may_precompile(path: str) -> Headers:
    """A source tests its own header, so only the large library headers may be read before it."""
    own = f"{path[:-3]}.h"
    if not path.endswith(".cc") or own not in sources.includes(path):
        return sources.includes(path)
    return sources.includes(own) | (sources.includes(path) & LARGE_HEADERS)


def check(flags: Mapping[str, Sequence[str]], scratch: pathlib.Path) -> Counts:
    """Compiles each file with its flags. Only files with the same macros can share headers."""
    by_macros: dict[frozenset[str], dict[str, Headers]] = collections.defaultdict(dict)
    for path, words in flags.items():
        macros = frozenset(word for word in words if word.startswith("-D"))
        by_macros[macros][path] = may_precompile(path)
    precompile: dict[str, list[str]] = {}
    commands = {}
    for headers, members in (group for files in by_macros.values() for group in groups(files)):
        use = []
        if headers:
            text = scratch / f"{len(precompile)}.h"
            text.write_text("".join(f"#include <{header}>\n" for header in sorted(headers)))
            precompile[f"the headers of {members[0]}"] = [
                *CLANG, *flags[members[0]], "-fpch-instantiate-templates", "-xc++-header",
                str(text), "-o", f"{text}.pch"]
            use = ["-include-pch", f"{text}.pch"]
        for path in members:
            commands[path] = [*CLANG, *flags[path], *use, "-fsyntax-only", "-xc++", path]
    # If this fails, it prints the error, and the files of that group fail too.
    sources.run_all(precompile)
    return sources.run_all(commands)


def main() -> int:
    compiled = sources.compiled_sources()
    changed = set(sources.cpp_files()) if sys.argv[1:] == ["--all"] else sources.changed_files()
    flags = {path: compiled[path].flags if path in compiled else INCLUDE_FOLDERS
             for path in sources.cpp_files()
             if (path in compiled or path.endswith(".h") and f"{path[:-2]}.cc" not in compiled)
             and not changed.isdisjoint([path, *sources.includes(path)])}
    with tempfile.TemporaryDirectory(prefix="flotilla-includes.") as scratch:
        counts = analysis_works() + check(flags, pathlib.Path(scratch))
    print(counts)
    return 1 if counts.failed else 0


if __name__ == "__main__":
    sys.exit(main())

"""Compiles alone each C++ file that a change can affect, with clang's thread-safety analysis.

A unity build hides a missing include, because an earlier source of the group may have it. A header
with a source of its own needs no pass, since that source includes it first. The last line is
"N passed, N failed, N skipped", counting files.
"""

import collections
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterable

from tests.suite import sources
from tests.suite.counts import Counts
from tests.suite.job import ROOT

CLANG = ["clang++-16", "-std=c++20", "-Wno-everything", "-Wthread-safety", "-Werror"]
INCLUDE_FOLDERS = ["-I.", "-Iclient/include", f"-isystem{sources.BUILD}/generated"]

# Parsing these takes most of a small file's time, so they are precompiled. A file gets only those
# that it includes anyway.
LARGE_HEADERS = frozenset([
    "absl/container/flat_hash_map.h", "absl/status/statusor.h", "chrono", "gmock/gmock.h",
    "grpcpp/grpcpp.h", "gtest/gtest.h", "nlohmann/json.hpp", "CLI/CLI.hpp"])
FILES_PER_PRECOMPILED_MIN = 4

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


def precompile(sets: Iterable[frozenset[str]], scratch: str) -> dict[frozenset[str], str]:
    """Returns a precompiled header for each set that is frequent enough."""
    precompiled, commands = {}, {}
    for number, (headers, count) in enumerate(collections.Counter(sets).items()):
        if headers and count >= FILES_PER_PRECOMPILED_MIN:
            text = pathlib.Path(scratch, f"{number}.h")
            text.write_text("".join(f"#include <{header}>\n" for header in sorted(headers)))
            precompiled[headers] = f"{text}.pch"
            commands[str(text)] = [*CLANG, "-fpch-instantiate-templates", "-xc++-header", str(text),
                                   "-o", precompiled[headers]]
    sources.run_all(commands)
    return precompiled


def main() -> int:
    compiled = sources.compiled_sources()
    changed = sources.changed_files()
    files = [path for path in sources.cpp_files()
             if (path in compiled or path.endswith(".h") and f"{path[:-2]}.cc" not in compiled)
             and not changed.isdisjoint([path, *sources.includes(path)])]
    large = {path: sources.includes(path) & LARGE_HEADERS for path in files}
    with tempfile.TemporaryDirectory(prefix="flotilla-includes.") as scratch:
        precompiled = precompile(large.values(), scratch)
        commands = {}
        for path in files:
            best = max((each for each in precompiled if each <= large[path]), key=len, default=None)
            commands[path] = [
                *CLANG, *(compiled[path].flags if path in compiled else INCLUDE_FOLDERS),
                *(["-include-pch", precompiled[best]] if best else []), "-fsyntax-only", "-xc++",
                path]
        counts = analysis_works() + sources.run_all(commands)
    print(counts)
    return 1 if counts.failed else 0


if __name__ == "__main__":
    sys.exit(main())

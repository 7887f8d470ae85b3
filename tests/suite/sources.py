"""The C++ files of the tree and their compiler flags, for the checks that clang runs on them."""

import concurrent.futures
import dataclasses
import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable, Mapping, Sequence

from tests.suite.counts import Counts
from tests.suite.job import CORES, ROOT as ROOT

BUILD = ROOT / "build" / "release"
# Fewer page faults save clang a fifth of its time.
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


@dataclasses.dataclass(frozen=True)
class Source:
    # The file that the compiler is given: a unity group, or the source itself.
    group: str
    # What decides how the text reads: include folders, macros and the language.
    flags: tuple[str, ...]


def llvm_tool(name: str, version: int) -> str:
    """The version that CI uses, or else the system's."""
    return shutil.which(f"{name}-{version}") or name


def git(*words: str) -> list[str]:
    """Returns the lines of the output, or none if the command fails."""
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    return done.stdout.splitlines() if done.returncode == 0 else []


def cpp_files() -> list[str]:
    listed = git("ls-files", "--cached", "--others", "--exclude-standard", "*.cc", "*.h")
    return [path for path in listed if (ROOT / path).exists()]


def changed_files() -> set[str]:
    """What differs from the upstream branch or, on that branch itself, from the last release.

    A file that has only moved is unchanged. If the history lacks the release, all have changed.
    """
    base = git("merge-base", "HEAD", "@{upstream}")
    if not base or base == git("rev-parse", "HEAD"):
        base = git("merge-base", "HEAD", (ROOT / "RELEASES").read_text().split()[-1])
    if not base:
        return set(cpp_files())
    changes = [line.split("\t") for line in git("diff", "--name-status", "-M", base[0])]
    return {change[-1] for change in changes if change[0] != "R100"} | set(
        git("ls-files", "--others", "--exclude-standard"))


@functools.cache
def includes(path: str) -> frozenset[str]:
    """All that a file includes, also through our own headers. Those appear by their path."""
    found: set[str] = set()
    for name in re.findall(r'^#include ["<](.*)[">]', (ROOT / path).read_text(), re.MULTILINE):
        ours = [header for header in (name, f"client/include/{name}") if (ROOT / header).is_file()]
        found |= {ours[0], *includes(ours[0])} if ours else {name}
    return frozenset(found)


def compiled_sources() -> dict[str, Source]:
    """Generates the headers that clang needs, and returns our sources in the build's order."""
    subprocess.run(["scripts/build", "release", "flotilla_generated_headers"], cwd=ROOT,
                   stdout=subprocess.DEVNULL, check=True)
    ours = {str(ROOT / path): path for path in cpp_files()}
    sources: dict[str, Source] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"].replace("-isystem ", "-isystem"))
        flags = tuple(word for word in words if word.startswith(("-I", "-isystem", "-D", "-std="))
                      and not word.startswith("-D_FORTIFY_SOURCE"))
        group = entry["file"]
        members = (re.findall(r'#include "(.*)"', pathlib.Path(group).read_text())
                   if "/Unity/" in group else [group])
        for member in members:
            if path := ours.get(os.path.normpath(member)):
                sources.setdefault(path, Source(group, flags))
    return sources


def run_all(commands: Mapping[str, Sequence[str]], reword: Callable[[str], str] = str) -> Counts:
    """Runs named commands on all cores, each as one test. `reword` edits what a failure says."""
    def run(name: str) -> Counts:
        done = subprocess.run(commands[name], cwd=ROOT, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False,
                              env={**os.environ, **HUGE_PAGES})
        if done.returncode == 0:
            return Counts(passed=1)
        print(f"{reword(done.stdout)}FAILED: {name}", flush=True)
        return Counts(failed=1)

    with concurrent.futures.ThreadPoolExecutor(CORES) as pool:
        return sum(pool.map(run, commands), Counts())

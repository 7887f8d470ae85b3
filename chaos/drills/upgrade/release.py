"""Builds the flotillad of every release from git history, once. Exit code 3: the history lacks one.

The drill builds what is missing by itself. Run this module to do so ahead of it.
"""

import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
NOT_HERE = 3


@dataclasses.dataclass(frozen=True)
class Release:
    commit: str
    # The newest cluster version that it supports. Each release adds one.
    version: int

    @property
    def name(self) -> str:
        return self.commit[:7]

    @property
    def programs(self) -> pathlib.Path:
        return ROOT / "build" / f"released-{self.name}"


COMMITS = [line for line in (ROOT / "RELEASES").read_text().splitlines() if line[:1] != "#"]
RELEASES = [Release(commit, version) for version, commit in enumerate(COMMITS, start=1)]
NEWEST_VERSION = RELEASES[-1].version + 1
CHOSEN = RELEASES[-1:] if os.environ.get("FROM") == "last" else RELEASES


def build_all() -> int:
    for release in CHOSEN:
        if (release.programs / "flotillad").exists():
            continue
        archive = subprocess.run(["git", "-C", ROOT, "archive", release.commit],
                                 capture_output=True, check=False)
        if archive.returncode != 0:
            print(f"upgrade-test: the git history here lacks the release {release.commit}; "
                  "clone the repository in full, or run git fetch --unshallow", file=sys.stderr)
            return NOT_HERE
        print(f"building flotillad of release {release.name}; later runs reuse it", flush=True)
        source = release.programs / "source"
        source.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
        compile_server(source).rename(release.programs / "flotillad")
        shutil.rmtree(source)
    return 0


def compile_server(source: pathlib.Path) -> pathlib.Path:
    """Compiling costs more than running, so this takes the faster compiler and no optimisation."""
    build = source / "build"
    subprocess.run(["cmake", "-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Quick",
                    "-DCMAKE_CXX_COMPILER=clang++-16",
                    "-DCMAKE_CXX_FLAGS_QUICK=-O0 -DNDEBUG -w -pthread",
                    f"-DCMAKE_PROJECT_INCLUDE={HERE / 'unity.cmake'}"],
                   stdout=subprocess.DEVNULL, check=True)
    jobs = str(len(os.sched_getaffinity(0)))
    subprocess.run(["ninja", "-C", build, "-j", jobs, "flotillad"], check=True)
    return build / "bin" / "flotillad"


if __name__ == "__main__":
    sys.exit(build_all())

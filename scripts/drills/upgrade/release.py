"""Builds the flotillad of the last release from git history, once."""

import os
import pathlib
import shutil
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
COMMITS = [line for line in (ROOT / "RELEASES").read_text().splitlines() if line[:1] != "#"]
COMMIT = COMMITS[0]
NAME = COMMIT[:7]


class NotInHistory(Exception):
    pass


def programs() -> pathlib.Path:
    """Returns the folder that holds the release's flotillad."""
    folder = ROOT / "build" / f"released-{NAME}"
    if not (folder / "flotillad").exists():
        source = folder / "source"
        check_out(source)
        print(f"building flotillad of release {NAME}; later runs reuse it", flush=True)
        compile_server(source).rename(folder / "flotillad")
        shutil.rmtree(source)
    return folder


def check_out(source: pathlib.Path) -> None:
    archive = subprocess.run(["git", "-C", ROOT, "archive", COMMIT], capture_output=True,
                             check=False)
    if archive.returncode != 0:
        raise NotInHistory(f"the git history here lacks the last release, {COMMIT}; "
                           "clone the repository in full, or run git fetch --unshallow")
    source.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)


def compile_server(source: pathlib.Path) -> pathlib.Path:
    """Goes without optimisation and debug information, because compiling is the larger cost."""
    build = source / "build"
    subprocess.run(["cmake", "-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Quick",
                    "-DCMAKE_CXX_FLAGS_QUICK=-O0 -DNDEBUG -w",
                    f"-DCMAKE_PROJECT_INCLUDE={HERE / 'precompile.cmake'}"],
                   stdout=subprocess.DEVNULL, check=True)
    jobs = str(len(os.sched_getaffinity(0)))
    subprocess.run(["ninja", "-C", build, "-j", jobs, "flotillad"], check=True)
    return build / "bin" / "flotillad"

"""The shipped files have the protections that cmake/FlotillaOptions.cmake asks for."""

import os
import pathlib
import re
import subprocess

import pytest

# How readelf shows each protection. A shared library is position-independent by nature.
MARKS = {
    "position-independent": r"Type:\s+DYN",
    "relro": r"GNU_RELRO",
    "bind-now": r"\(FLAGS\).*BIND_NOW|\(FLAGS_1\).*\bNOW\b",
    "no-executable-stack": r"GNU_STACK.* RW ",
    "canaries": r"\b__stack_chk_fail\b",
    "fortify": r"\b__\w+_chk\b",
}


def protections_of(path: pathlib.Path) -> set[str]:
    listing = subprocess.check_output(
        ["readelf", "--wide", "--file-header", "--segments", "--dynamic", "--dyn-syms", path],
        text=True, env=dict(os.environ, LC_ALL="C"))
    return {name for name, mark in MARKS.items() if re.search(mark, listing)}


def promised_by(build: pathlib.Path) -> set[str]:
    cache = (build / "CMakeCache.txt").read_text()
    if re.search(r"^FLOTILLA_SANITIZE:\w+=.", cache, re.M):
        return set(MARKS) - {"canaries", "fortify"}
    if re.search(r"^CMAKE_BUILD_TYPE:\w+=Debug$", cache, re.M):
        return set(MARKS) - {"fortify"}  # it needs the optimizer
    return set(MARKS)


@pytest.mark.parametrize("file", ["bin/flotillad", "bin/flotilla", "client/libflotilla_client.so"])
def test_a_shipped_file_is_hardened(program: pathlib.Path, file: str) -> None:
    build = program.parents[1]
    assert promised_by(build) - protections_of(build / file) == set()


def test_a_program_built_without_protections_shows_none(tmp_path: pathlib.Path) -> None:
    subprocess.run(["gcc", "-xc", "-", "-o", tmp_path / "bare", "-no-pie", "-fno-stack-protector",
                    "-Wl,-z,norelro,-z,lazy,-z,execstack"], input=b"int main() {}", check=True)
    assert protections_of(tmp_path / "bare") == set()

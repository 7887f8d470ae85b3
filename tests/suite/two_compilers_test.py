"""The release build links tests that clang has compiled with libraries that GCC has compiled."""

import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterable

import pytest

from tests.suite.sources import BUILD


def later_lambdas(files: Iterable[pathlib.Path]) -> set[str]:
    """The shared definitions that belong to any lambda but the first of its function."""
    symbols = subprocess.run(["nm", "--demangle", "--defined-only", "--extern-only", *files],
                             capture_output=True, text=True, check=True).stdout
    return {line.split(" ", 2)[2] for line in symbols.splitlines()
            if re.search(r"\)#(?!1\})\d+\}", line)}


@pytest.mark.skipif(not shutil.which("clang++-16"), reason="GCC has compiled the tests too")
def test_no_name_can_mean_two_lambdas() -> None:
    """GCC 12 numbers all lambdas of a function in one sequence, and clang each signature apart.

    If this fails, move the function from its header into a source.
    """
    in_libraries = later_lambdas(BUILD.rglob("libflotilla_*.a"))
    in_tests = later_lambdas(BUILD.rglob("*_test.dir/**/*.o"))
    assert in_libraries and in_tests
    assert in_libraries & in_tests == set()

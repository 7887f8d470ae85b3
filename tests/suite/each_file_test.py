"""Precompiled headers are shared among files, and hide no missing include of our own headers."""

import pathlib
from collections.abc import Iterator

import pytest

from tests.suite import each_file, sources
from tests.suite.header_groups import groups

USERS = {f"kv/user{i}.cc": '#include "kv/common.h"\n#include "kv/extra.h"\nExtra e;\n'
         for i in range(8)}
FILES = {
    **USERS,
    "kv/common.h": "#pragma once\nstruct Common {};\n",
    "kv/extra.h": "#pragma once\nstruct Extra {};\n",
    "kv/lacks.cc": '#include "kv/common.h"\nExtra e;\n',
    "kv/rows.h": '#pragma once\n#include "kv/common.h"\nextern Extra e;\n',
    "kv/rows.cc": '#include "kv/rows.h"\n#include "kv/extra.h"\n',
}


@pytest.fixture
def tree(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[pathlib.Path]:
    (tmp_path / "kv").mkdir()
    for path, text in FILES.items():
        (tmp_path / path).write_text(text)
    monkeypatch.setattr(sources, "ROOT", tmp_path)
    yield tmp_path
    sources.includes.cache_clear()


def test_files_with_the_same_headers_form_a_group() -> None:
    nodes = {f"node{i}": frozenset(["chrono", "node.h", f"own{i}.h"]) for i in range(9)}
    tests = {f"test{i}": frozenset(["gtest/gtest.h"]) for i in range(9)}
    assert dict(groups(nodes | tests)) == {frozenset(["chrono", "node.h"]): list(nodes),
                                           frozenset(["gtest/gtest.h"]): list(tests)}


def test_a_file_alone_gets_no_precompiled_header() -> None:
    assert list(groups({"one": frozenset(["chrono"])})) == [(frozenset(), ["one"])]


def test_a_missing_include_shows_in_a_source_and_in_its_header(
        tree: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
    counts = each_file.check({path: ["-I."] for path in FILES if path.endswith(".cc")}, tree)
    assert list(tree.glob("*.pch"))
    assert (counts.passed, counts.failed) == (len(USERS), 2)
    output = capsys.readouterr().out
    assert "FAILED: kv/lacks.cc" in output and "FAILED: kv/rows.cc" in output

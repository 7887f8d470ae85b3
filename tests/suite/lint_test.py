"""Which sources clang-tidy sees, and where it says that a finding is."""

import pathlib
import subprocess
from collections.abc import Iterator

import pytest

from tests.suite import lint, sources
from tests.suite.job import ROOT
from tests.suite.sources import Source

FILES = {
    "kv/deep.h": "int Deep();\n",
    "kv/rows.h": '#include "kv/deep.h"\n',
    "kv/clean.cc": "int Clean() { return 1; }\n",
    "kv/moved.cc": "int Moved() { return 2; }\n",
    "kv/rows.cc": '#include "kv/rows.h"\n\nint* Nothing() { return 0; }\n',
}
COMPILED = {path: Source("kv", ("-I.",)) for path in FILES if path.endswith(".cc")}


def git(*words: str) -> None:
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=", *words], cwd=sources.ROOT,
                   check=True, capture_output=True)


@pytest.fixture
def tree(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[pathlib.Path]:
    """A repository whose only commit is released."""
    (tmp_path / "kv").mkdir()
    for path, text in {**FILES, ".clang-tidy": (ROOT / ".clang-tidy").read_text()}.items():
        (tmp_path / path).write_text(text)
    for module in lint, sources:
        monkeypatch.setattr(module, "ROOT", tmp_path)
    git("init")
    git("add", ".")
    git("commit", "--no-gpg-sign", "--message=released")
    (tmp_path / "RELEASES").write_text(sources.git("rev-parse", "HEAD")[0])
    yield tmp_path
    sources.includes.cache_clear()


def test_an_edit_or_a_new_file_is_a_change_and_a_move_is_none(tree: pathlib.Path) -> None:
    git("mv", "kv/moved.cc", "kv/there.cc")
    (tree / "kv/clean.cc").write_text("int Clean() { return 3; }\n")
    (tree / "kv/new.cc").touch()
    assert sources.changed_files() & set(sources.cpp_files()) == {"kv/clean.cc", "kv/new.cc"}


def test_all_files_have_changed_if_the_history_lacks_the_release(tree: pathlib.Path) -> None:
    (tree / "RELEASES").write_text("0" * 40)
    assert sources.changed_files() == set(FILES)


def test_a_header_is_checked_through_a_source_that_reaches_it(tree: pathlib.Path) -> None:
    assert lint.sources_that_cover(["kv/deep.h"], COMPILED) == ["kv/rows.cc"]


def test_a_finding_in_a_group_names_its_own_file_and_line(
        tree: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
    scratch = tree / "flotilla-lint.x"
    scratch.mkdir()
    commands = lint.tidy_commands(list(COMPILED), COMPILED, scratch)
    assert len(commands) == 1
    assert sources.run_all(commands, lint.with_source_positions).failed == 1
    assert "kv/rows.cc:3:25: error: use nullptr" in capsys.readouterr().out

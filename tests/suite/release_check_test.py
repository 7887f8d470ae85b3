"""No check is left out, and only a pass on this very commit counts."""

import json
import pathlib
import re
from collections.abc import Callable

import pytest

from tests.suite import sources
from tests.suite.job import ROOT
from tests.suite.lint_test import git
from tests.suite.release_check import PARTS, ReleaseCheck

Check = Callable[..., tuple[int, int, int]]
# These targets, and the benchmarks, give no verdict on the tree.
TOOLS = {"setup", "build", "clean", "format", "up", "down", "image", "console-pictures",
         "check-history", "release-check"}


def test_every_checking_target_is_in_a_tier() -> None:
    targets = set(re.findall(r"^([a-z-]+): ", (ROOT / "Makefile").read_text(), re.MULTILINE))
    covered = set(re.findall(r"scripts/run (\S+)", " ".join(PARTS.values())))
    covered.add("package")  # the first step of make release
    assert covered <= targets
    assert {name for name in targets - covered if not name.startswith("bench")} == TOOLS


def commit() -> None:
    git("commit", "--no-gpg-sign", "--allow-empty", "--message=change")


@pytest.fixture
def check(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
          capsys: pytest.CaptureFixture[str]) -> Check:
    """Runs parts in a new repository. Returns the exit code, `failed` and `not_run`."""
    monkeypatch.setattr(sources, "ROOT", tmp_path / "tree")
    sources.ROOT.mkdir()
    git("init")
    commit()

    def run(*chosen: str, **parts: str) -> tuple[int, int, int]:
        code = ReleaseCheck(parts, tmp_path / "results").run(chosen or list(parts))
        last = json.loads(capsys.readouterr().out.splitlines()[-1])
        assert [last["commit"], last["parts"]] == [*sources.git("rev-parse", "HEAD"), len(parts)]
        return code, last["failed"], last["not_run"]

    return run


def test_it_resumes_with_what_failed_or_could_not_run(check: Check) -> None:
    assert check(a="true", b="false", c="exit 3", d="""echo '{"skipped":2}'""") == (1, 1, 2)
    assert check(a="false", b="true", c="true", d="""echo '{"skipped":[]}'""") == (0, 0, 0)


def test_a_pass_on_another_commit_does_not_count(check: Check) -> None:
    assert check(a="true", b="true") == (0, 0, 0)
    commit()
    assert check("a", a="false", b="true") == (1, 1, 1)


def test_a_pass_on_a_changed_tree_does_not_count(check: Check) -> None:
    assert check(a="true", b=f"touch {sources.ROOT}/new", c="true") == (1, 0, 3)
    (sources.ROOT / "new").unlink()
    assert check(a="false", b="false", c="false") == (1, 2, 0)

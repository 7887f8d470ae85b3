"""No check is left out, and only a pass on these very inputs counts."""

import json
import pathlib
import re
from collections.abc import Mapping

import pytest

from tests.suite import release_check, sources
from tests.suite.job import ROOT
from tests.suite.lint_test import git
from tests.suite.release_check import STAGES, Part
from tests.suite.release_results import HEADING, RESULTS

PARTS = {name: part for stage in STAGES for name, part in stage.items()}
# These targets, and the benchmarks, give no verdict on the tree.
TOOLS = {"setup", "build", "clean", "format", "up", "down", "image", "console-pictures",
         "check-history", "release-check", "sim-coverage"}


def test_every_checking_target_is_in_a_stage() -> None:
    targets = set(re.findall(r"^([a-z-]+): ", (ROOT / "Makefile").read_text(), re.MULTILINE))
    covered = set(re.findall(r"scripts/run (\S+)", " ".join(p.command for p in PARTS.values())))
    covered |= {"package", "test", "docs-test"}  # within make release, and the thorough suite
    assert covered <= targets
    assert {name for name in targets - covered if not name.startswith("bench")} == TOOLS
    assert len(PARTS) == sum(map(len, STAGES))


def test_every_focused_world_gets_fresh_seeds() -> None:
    worlds = (ROOT / "tests/simulation/worlds.cc").read_text()
    focused = re.findall(r'"(\w+)",\s+store_with\(\{k', worlds)
    assert sorted(focused) == sorted(release_check.FOCUSED_WORLDS.split())


def write(path: str, text: str = "text") -> None:
    (sources.ROOT / path).parent.mkdir(parents=True, exist_ok=True)
    (sources.ROOT / path).write_text(text)


def commit() -> None:
    git("add", "--all")
    git("commit", "--no-gpg-sign", "--allow-empty", "--message=change")


class Checker:
    """Runs stages in a new repository."""

    def __init__(self, directory: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
        self._directory, self._capsys = directory, capsys
        self.last_line = ""

    def __call__(self, *stages: Mapping[str, str | Part], **settings: str) -> tuple[int, int, int]:
        """Returns the exit code, `failed` and `not_run`."""
        code = release_check.check(
            [{name: Part(part) if isinstance(part, str) else part for name, part in stage.items()}
             for stage in stages], settings, self._directory)
        self.last_line = self._capsys.readouterr().out.splitlines()[-1]
        last = json.loads(self.last_line)
        return code, last["failed"], last["not_run"]


@pytest.fixture
def check(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
          capsys: pytest.CaptureFixture[str]) -> Checker:
    monkeypatch.setattr(sources, "ROOT", tmp_path / "tree")
    write(RESULTS, HEADING)
    write(".gitattributes", (ROOT / ".gitattributes").read_text())
    git("init", "--initial-branch=main")
    commit()
    return Checker(tmp_path / "reports", capsys)


def test_it_resumes_with_what_failed_or_could_not_run(check: Checker) -> None:
    skips = """echo '{"skipped":%s}'"""
    assert check({"a": "true", "b": "false", "c": "exit 3", "d": skips % 2}) == (1, 1, 2)
    assert check({"a": "false", "b": "true", "c": "true", "d": skips % []}) == (0, 0, 0)


def test_a_stage_runs_and_counts_only_its_parts(check: Checker) -> None:
    stages = {"a": "true"}, {"b": "true", "c": "true"}
    assert check(*stages, STAGE="2") == (0, 0, 0)
    assert check.last_line == '{"stage":2,"parts":2,"failed":0,"not_run":0}'
    assert check(*stages, ONLY="none") == (1, 0, 1)
    assert list(json.loads(check.last_line)) == ["commit", "parts", "failed", "not_run"]


@pytest.mark.parametrize("settings", [{"STAGE": "0"}, {"STAGE": "3"}, {"STAGE": "one"},
                                      {"STAGE": "1", "ONLY": "b"}, {"AGAIN": "yes"}])
def test_a_wrong_setting_is_refused(check: Checker, settings: dict[str, str]) -> None:
    with pytest.raises(SystemExit, match="takes"):
        check({"a": "true"}, {"b": "true"}, **settings)


def test_stages_on_different_machines_add_up(check: Checker) -> None:
    stages = {"a": "true"}, {"b": "true"}
    git("branch", "other")
    for branch, stage in ("other", "1"), ("main", "2"):
        git("switch", branch)
        check(*stages, STAGE=stage)
        commit()
    git("merge", "--no-gpg-sign", "--no-edit", "other")
    assert check(*stages, ONLY="none") == (0, 0, 0)


def test_a_pass_on_other_sources_does_not_count(check: Checker) -> None:
    assert check({"a": "true", "b": "true"}) == (0, 0, 0)
    write("kv/a.cc")
    commit()
    assert check({"a": "false", "b": "true"}, ONLY="a") == (1, 1, 1)


@pytest.mark.parametrize("is_committed", [False, True])
@pytest.mark.parametrize("page, voided", [("README.md", 1), ("docs/a.md", 2)])
def test_a_page_voids_only_the_parts_that_read_it(check: Checker, page: str, voided: int,
                                                  is_committed: bool) -> None:
    stage = {"no-page": Part("true"), "one": Part("true", ["docs/a.md"]),
             "all": Part("true", release_check.WHOLE_MANUAL)}
    check(stage)
    write(page)
    if is_committed:
        commit()
    assert check(stage, ONLY="none") == (1, 0, voided)


def test_a_pass_on_a_changed_tree_does_not_count(check: Checker) -> None:
    assert check({"a": "true", "b": f"touch {sources.ROOT}/new", "c": "true"}) == (1, 0, 3)
    (sources.ROOT / "new").unlink()
    assert check({"a": "false", "b": "false", "c": "false"}) == (1, 2, 0)


def test_again_ignores_results_and_reports_but_keeps_the_seed(check: Checker,
                                                              tmp_path: pathlib.Path) -> None:
    stage = {"a": f"mkdir $REPORTS/once && echo $FRESH >>{tmp_path}/seeds"}
    assert check(stage) == (0, 0, 0)
    commit()
    assert check(stage, AGAIN="1") == (0, 0, 0)
    first, second = (tmp_path / "seeds").read_text().split()
    assert first == second
    assert check({"a": "false"}, AGAIN="1") == (1, 1, 0)
    assert check(stage, ONLY="none") == (1, 1, 0)


def test_a_result_is_written_before_the_next_part_begins(check: Checker) -> None:
    assert check({"a": "true", "b": f"grep -q ^a {sources.ROOT / RESULTS}"}) == (0, 0, 0)


def test_a_part_learns_what_the_others_leave_of_its_stage(check: Checker) -> None:
    write(RESULTS, "a passed 0123 4567 2000-01-01T00:00:00 1190\n")
    assert check({"a": "true", "b": "[ $MINUTES_LEFT = 85 ]"}, ONLY="b") == (0, 0, 1)

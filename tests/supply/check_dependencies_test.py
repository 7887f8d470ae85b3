"""The verdicts of `make check-dependencies`, on a made-up tracker export and made-up apt lists."""

import json
import pathlib

import pytest

from supply import check, sbom
from supply.dpkg import parse_packages

Capture = pytest.CaptureFixture[str]
LIBRARY = "Package: libx\nSource: x ({})\nVersion: 99\nArchitecture: amd64\n"
SUITE = "lists/_mirror_dists_bookworm-security_"


@pytest.fixture(autouse=True)
def _folder_with_sbom(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    own = parse_packages("Package: flotilla\nVersion: 1\nArchitecture: amd64\nDepends: libx\n")
    machine = parse_packages(LIBRARY.format("1.9-1"))
    sbom.write("flotilla", sbom.of_package(own[0], own, machine, "bookworm", set()))
    (tmp_path / "lists").mkdir()
    (tmp_path / "status").touch()
    (tmp_path / "sources.list").write_text(
        "deb [trusted=yes arch=amd64] file:/mirror bookworm-security main\n")
    (tmp_path / "apt.conf").write_text("".join(
        f'Dir::{name} "{tmp_path}";\n' for name in ("Etc", "State", "Cache"))
        + f'Dir::State::status "{tmp_path}/status";\n')
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))


def export(release: str = "bookworm", **entry: str) -> str:
    return json.dumps({"x": {"CVE-1": {"releases": {release: entry}}}})


def check_with_tracker(text: str) -> int:
    pathlib.Path("tracker.json").write_text(text)
    return check.main(["out/sbom", "--tracker=tracker.json"])


@pytest.mark.parametrize("fixed, exit_code", [
    ("1.10-1", 1), ("1.9-1+deb12u1", 1), ("1:0.1-1", 1), ("1.9-1", 0), ("1.9-1~rc1", 0), ("0", 0)])
def test_only_a_fix_in_a_later_version_fails(fixed: str, exit_code: int, capsys: Capture) -> None:
    assert check_with_tracker(export(status="resolved", fixed_version=fixed)) == exit_code
    assert "Source: Debian's security tracker" in capsys.readouterr().out


@pytest.mark.parametrize("status, urgency, state", [
    ("open", "high", "open"), ("undetermined", "low", "open"),
    ("open", "unimportant", "unimportant")])
def test_what_has_no_fix_is_shown(status: str, urgency: str, state: str, capsys: Capture) -> None:
    assert check_with_tracker(export(status=status, urgency=urgency)) == 0
    assert f"{state}: x 1.9-1: CVE-1" in capsys.readouterr().out


@pytest.mark.parametrize("text", ["", "{}", "[]", "<html>", export("sid", status="open"), export(),
                                  export(status="resolved", fixed_version="no version")])
def test_a_useless_export_gives_no_verdict(text: str) -> None:
    assert check_with_tracker(text) == 2


@pytest.mark.parametrize("arguments", [["absent"], ["out/sbom"], ["out/sbom", "--tracker=absent"]])
def test_missing_data_gives_no_verdict(arguments: list[str], capsys: Capture) -> None:
    assert check.main(arguments) == 2
    assert "NOT CHECKED" in capsys.readouterr().err


@pytest.mark.parametrize("offered, exit_code", [("1.9-1+deb12u1", 1), ("1.9-1", 0), ("1.8-1", 0)])
def test_apt_lists_stand_in_for_the_tracker(offered: str, exit_code: int, capsys: Capture) -> None:
    pathlib.Path(SUITE + "Release").write_text("Codename: bookworm-security\n")
    pathlib.Path(SUITE + "main_binary-amd64_Packages").write_text(LIBRARY.format(offered))
    assert check.main(["out/sbom"]) == exit_code
    assert "Source: apt's lists" in capsys.readouterr().out

"""The C++ tests decode every golden file. So a release's formats open while its files stay."""

import pathlib
import re
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASES = [line for line in (ROOT / "RELEASES").read_text().splitlines() if line[:1] != "#"]


def git(*words: str) -> str:
    return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True,
                          check=False).stdout


def golden_files_of(release: str) -> list[str]:
    files = git("ls-tree", "--name-only", release, "tests/golden/").split()
    if not files:
        pytest.skip(f"the git history here lacks the release {release}")
    return [file for file in files if file.endswith(".hex")]


def bytes_of(text: str) -> str:
    return re.sub(r"#.*|\s", "", text)


@pytest.mark.parametrize("release", RELEASES)
def test_the_golden_files_of_a_release_keep_their_bytes(release: str) -> None:
    for file in golden_files_of(release):
        released = git("show", f"{release}:{file}")
        assert bytes_of((ROOT / file).read_text()) == bytes_of(released), file


@pytest.mark.parametrize("release", RELEASES)
def test_a_test_still_reads_each_golden_file_of_a_release(release: str) -> None:
    tests = "".join(path.read_text() for path in (ROOT / "tests").rglob("*_test.cc"))
    names = [pathlib.Path(file).stem for file in golden_files_of(release)]
    assert [name for name in names if not re.search(rf'"{name}(\.hex)?"', tests)] == []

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
    files = git("ls-tree", "-r", "--name-only", release, "tests/golden/").split()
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
    read = set(re.findall(r'["/](\w+)(?:\.hex)?"', tests))
    # tests/kv/golden_codecs.h adds the prefix to the names of the codecs.
    codecs = "".join(path.read_text() for path in (ROOT / "tests/kv").glob("*codec*_test.cc"))
    read.update(f"kv_{name}" for name in re.findall(r'(?:\.name = |[({])\s*"(\w+)",', codecs))
    assert [name for name in names if name not in read] == []


# The first release had no backups. The upgrade drill opens its data folders.
@pytest.mark.parametrize("release", RELEASES[1:])
def test_the_recording_of_a_release_is_as_it_was_first_committed(release: str) -> None:
    """tests/integration/releases/test_released_data.py reads every folder of recordings."""
    folder = f"tests/golden/releases/{release[:7]}"
    later = [path.name for path in (ROOT / folder).glob("*.json")]
    for name in {"answers.json", "backup.tar.xz.base64", "data.tar.xz.base64", *later}:
        file = f"{folder}/{name}"
        text = (ROOT / file).read_text()
        if commits := git("log", "--diff-filter=A", "--format=%H", "--", file).split():
            assert text == git("show", f"{commits[-1]}:{file}"), file

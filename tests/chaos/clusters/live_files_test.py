"""Files and folders may vanish between being listed and being read."""

import pathlib
import shutil

from chaos.clusters.live_files import file_sizes, inspect_files


def test_sizes_of_the_matches(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "a/1.ldb").write_text("abc")
    (tmp_path / "a/LOCK").touch()
    assert file_sizes(tmp_path, "*/*.ldb") == {tmp_path / "a/1.ldb": 3}
    assert file_sizes(tmp_path / "absent", "*") == {}


def test_what_vanishes_meanwhile_is_left_out(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a").mkdir()
    for name in "12":
        (tmp_path / "a" / name).write_text("text")

    def read_and_remove_all(path: pathlib.Path) -> str:
        text = path.read_text()
        shutil.rmtree(path.parent)
        return text

    assert list(inspect_files(tmp_path, "a/*", read_and_remove_all).values()) == ["text"]

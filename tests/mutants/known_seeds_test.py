"""A mutant's seed outlasts the build directory."""

import pathlib

from mutants.known_seeds import HEADING, KnownSeeds


def test_the_file_has_the_last_seed_of_each_mutant_that_exists(tmp_path: pathlib.Path) -> None:
    file = tmp_path / "seeds.txt"
    file.write_text(f"{HEADING}b raft 1\ngone raft 2\n\nb raft 3\n")
    seeds = KnownSeeds(file, {"a", "b"}, tmp_path)
    assert (seeds.get("a"), seeds.get("b")) == (None, ("raft", 3))
    seeds.put("a", "cluster", 40)
    assert file.read_text() == f"{HEADING}a cluster 40\nb raft 3\n"

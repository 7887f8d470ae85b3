"""Divides files into groups, each of which shares one precompiled header.

Parsing headers takes four fifths of the time in which a file is checked. A group's precompiled
header holds only what every member includes anyway.
"""

import collections
from collections.abc import Iterable, Iterator, Mapping, Sequence

Headers = frozenset[str]

# These take about as long to parse as 15 ordinary headers.
LARGE_HEADERS = frozenset([
    "absl/container/flat_hash_map.h", "absl/status/statusor.h", "chrono", "gmock/gmock.h",
    "grpcpp/grpcpp.h", "gtest/gtest.h", "nlohmann/json.hpp", "CLI/CLI.hpp"])
LARGE_WEIGHT = 15
# Precompiling headers takes as long as parsing them this many times.
PRECOMPILE_COST = 3


def common(members: Iterable[Headers]) -> Headers:
    first, *others = members
    return first.intersection(*others)


def saving(members: Sequence[Headers]) -> int:
    """The parsing that one precompiled header saves these files, counted in ordinary headers."""
    if len(members) <= PRECOMPILE_COST:
        return 0
    weight = sum(LARGE_WEIGHT if header in LARGE_HEADERS or header.endswith(".pb.h") else 1
                 for header in common(members))
    return weight * (len(members) - PRECOMPILE_COST)


def groups(files: Mapping[str, Headers]) -> Iterator[tuple[Headers, list[str]]]:
    """Yields the headers to precompile, possibly none, and the files that use them.

    Splits the files by whether they include one header, for as long as some split saves time.
    """
    def saving_of_split(header: str) -> int:
        return (saving([each for each in files.values() if header in each])
                + saving([each for each in files.values() if header not in each]))

    whole = saving(list(files.values()))
    users = collections.Counter(header for each in files.values() for header in each)
    best = max(sorted(header for header, count in users.items() if count > PRECOMPILE_COST),
               key=saving_of_split, default=None)
    if best is None or saving_of_split(best) <= whole:
        yield common(files.values()) if whole > 0 else Headers(), list(files)
        return
    for wanted in True, False:
        yield from groups({path: each for path, each in files.items() if (best in each) == wanted})

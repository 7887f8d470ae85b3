"""Reads an lcov trace from standard input, prints a table by folder and lists the lines never run.

Usage: coverage_report.py LIST_FILE
"""

import collections
import itertools
import pathlib
import sys
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ("raft", "storage", "sharding", "kv", "backup", "node", "server/core", "client")

# By file and line: whether it ran.
Lines = dict[str, dict[int, bool]]


def read_trace(trace: Iterable[str]) -> Lines:
    files: Lines = collections.defaultdict(dict)
    lines: dict[int, bool] = {}
    for record in trace:
        kind, _, rest = record.strip().partition(":")
        if kind == "SF":
            lines = files[rest.removeprefix(f"{ROOT}/").lstrip("./")]
        elif kind == "DA":
            number, count = map(int, rest.split(",")[:2])
            lines[number] = lines.get(number, False) or count > 0
    return files


def ranges(numbers: list[int]) -> str:
    """[1, 2, 3, 7] becomes "1-3 7"."""
    runs = [[number for _, number in run]
            for _, run in itertools.groupby(enumerate(numbers), lambda pair: pair[1] - pair[0])]
    return " ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)


def print_table(files: Lines) -> None:
    print(f"{'folder':20}{'lines':>8}{'never run':>11}{'run':>8}")
    for top in FOLDERS:
        folders = {str(pathlib.Path(name).parent) for name in files if name.startswith(f"{top}/")}
        for folder in sorted(folders | {top}):
            ran = [each for name, lines in files.items() if name.startswith(f"{folder}/")
                   for each in lines.values()]
            if not ran:
                sys.exit(f"the trace has no line of {folder}/")
            label = folder if folder == top else "  " + folder
            print(f"{label:20}{len(ran):8}{ran.count(False):11}{sum(ran) / len(ran):8.1%}")


def describe_files(files: Lines) -> Iterable[str]:
    for folder in FOLDERS:
        for path in sorted((ROOT / folder).rglob("*")):
            name = str(path.relative_to(ROOT))
            missed = sorted(number for number, ran in files.get(name, {}).items() if not ran)
            if missed:
                yield f"{name}: {ranges(missed)}\n"
            elif name not in files and path.suffix == ".cc":
                yield f"{name}: not linked into the simulator\n"


def main() -> None:
    files = {name: lines for name, lines in read_trace(sys.stdin).items() if lines}
    print_table(files)
    listing = pathlib.Path(sys.argv[1]).resolve()
    listing.write_text("".join(describe_files(files)))
    print(f"By file, with the files that are not linked and so not counted: {listing}")


if __name__ == "__main__":
    main()

"""Figures that were measured in several rounds: their medians and their spread."""

import json
import os
import statistics
from collections.abc import Collection, Mapping, Sequence

Figures = Mapping[str, float]


def setting(name: str, default: int) -> int:
    text = os.environ.get(name) or str(default)
    if not text.isdecimal() or int(text) == 0:
        raise RuntimeError(f"{name} must be a number from 1 on, not {text!r}")
    return int(text)


def chosen(names: Collection[str]) -> list[str]:
    """Those of `names` that ONLY lists, or all."""
    only = (os.environ.get("ONLY") or ",".join(names)).split(",")
    if unknown := set(only).difference(names):
        raise RuntimeError(f"ONLY takes {', '.join(names)}; not {', '.join(sorted(unknown))}")
    return [name for name in names if name in only]


def medians(rounds: Sequence[Figures]) -> dict[str, float]:
    return {name: _rounded(name, statistics.median(each[name] for each in rounds))
            for name in rounds[0]}


def print_spread(rounds: Sequence[Figures], disturbed: Sequence[bool]) -> None:
    """`disturbed` says of each run whether other work took the machine."""
    print(f"\n{'':28}{'median':>10}{'least':>10}{'most':>10}")
    for name in rounds[0]:
        values = [each[name] for each in rounds]
        columns = (statistics.median(values), min(values), max(values))
        print(f"{name:28}" + "".join(f"{_rounded(name, value):>10}" for value in columns))
    print(quietness(disturbed))


def quietness(disturbed: Sequence[bool]) -> str:
    return (f"The machine was NOT QUIET in {sum(disturbed)} of {len(disturbed)} runs."
            if any(disturbed) else "The machine was quiet.")


def conclude(figures: Figures, minima: Figures, maxima: Figures) -> int:
    """Prints the bounds that are missed, and the last line. Returns the exit code."""
    missed = [f"{name} is {figures[name]}, above {most}" for name, most in maxima.items()
              if figures[name] > most]
    missed += [f"{name} is {figures[name]}, below {least}" for name, least in minima.items()
               if figures[name] < least]
    for text in missed:
        print(f"MISSED: {text}")
    print(json.dumps(figures, separators=(",", ":")))
    return 1 if missed else 0


def _rounded(name: str, value: float) -> float:
    whole = value >= 100 or "_gap_" in name
    return round(value) if whole else float(f"{value:.3g}")

"""Compares the output that a page shows with what a command has printed."""

import re
from collections.abc import Sequence

_ANYTHING = "..."


def _normalized(lines: Sequence[str]) -> list[str]:
    result = [" ".join(line.split()) for line in lines]
    while result and not result[-1]:
        result.pop()
    return result


def first_difference(expected: Sequence[str], printed: Sequence[str]) -> int | None:
    """Returns the index of the first expected line that cannot be matched, or None if all can.

    If more was printed than expected, the index is the one after the last expected line.
    """
    expected, printed = _normalized(expected), _normalized(printed)
    # The numbers of printed lines that the expected lines so far can account for.
    reached = {0}
    for index, line in enumerate(expected):
        if line == _ANYTHING:
            reached = set(range(min(reached), len(printed) + 1))
            continue
        pattern = re.compile(".*".join(map(re.escape, line.split(_ANYTHING))))
        reached = {count + 1 for count in reached
                   if count < len(printed) and pattern.fullmatch(printed[count])}
        if not reached:
            return index
    return None if len(printed) in reached else len(expected)

"""How many tests passed, failed and were skipped, read from what each kind of runner leaves."""

import dataclasses
import pathlib
import re
import xml.etree.ElementTree as ElementTree

# What a program exits with when this machine lacks what it needs.
NOT_HERE = 3


@dataclasses.dataclass(frozen=True)
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    # The names of the tests that failed, where the runner gives them.
    failures: tuple[str, ...] = ()

    def __add__(self, other: "Counts") -> "Counts":
        return Counts(self.passed + other.passed, self.failed + other.failed,
                      self.skipped + other.skipped, self.failures + other.failures)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped"


def from_junit(report: pathlib.Path) -> Counts:
    total = Counts()
    for case in ElementTree.parse(report).iter("testcase"):
        if case.find("failure") is not None or case.find("error") is not None:
            total += Counts(failed=1, failures=(f"{case.get('classname')}.{case.get('name')}",))
        elif case.find("skipped") is not None or case.get("status") == "notrun":
            total += Counts(skipped=1)
        else:
            total += Counts(passed=1)
    return total


def from_last_line(output: str) -> Counts | None:
    last = output.strip().rpartition("\n")[2]
    found = re.fullmatch(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", last)
    if found is None:
        return None
    passed, failed, skipped = map(int, found.groups("0"))
    return Counts(passed, failed, skipped, tuple(re.findall(r"^FAILED: (.*)", output, re.M)))

"""Looks up the source packages of the SBOMs in Debian's security data.

The exit code is 1 when a fix is available, and 2 when the data for an answer is missing.
"""

import argparse
import collections
import pathlib
import sys

from supply.advisories import AptLists, Finding, State, Tracker
from supply.cyclonedx import Source, read_sources
from supply.dpkg import MissingData


def report(findings: list[Finding], bills: dict[str, set[Source]]) -> None:
    for state in (State.UNIMPORTANT, State.OPEN, State.FIXABLE):
        for each in findings:
            if each.state == state:
                users = ", ".join(name for name in bills if each.source in bills[name])
                print(f"{state.value}: {each.source.name} {each.source.version}: "
                      f"{each.detail} (in {users})")
    unlisted = sorted({each.source.name for each in findings if each.state == State.UNLISTED})
    if unlisted:
        print("not listed in this source:", *unlisted)
    # A count of zero is left out: apt's lists could never count an open vulnerability.
    counts = collections.Counter(each.state for each in findings)
    print(", ".join(f"{state.value}: {counts[state]}" for state in State if counts[state]))


def check(folder: pathlib.Path, tracker: pathlib.Path | None) -> int:
    bills = {path.name.removesuffix(".cdx.json"): read_sources(path)
             for path in sorted(folder.glob("*.cdx.json"))}
    if not bills:
        raise MissingData(f"{folder} has no SBOM; run `make sbom`")
    sources = {source for bill in bills.values() for source in bill}
    releases = {source.release for source in sources}
    data: Tracker | AptLists = Tracker(tracker) if tracker else AptLists(releases)
    print(f"{len(sources)} source packages in {', '.join(bills)}\nSource: {data.description}")
    findings = list(data.findings(sources))
    unknown = releases - {each.source.release for each in findings if each.state != State.UNLISTED}
    if unknown:
        raise MissingData(f"the source lists none of the packages of {', '.join(sorted(unknown))}")
    report(findings, bills)
    return 1 if any(each.state == State.FIXABLE for each in findings) else 0


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=pathlib.Path, help="where the SBOMs are")
    parser.add_argument("--tracker", type=pathlib.Path, help="the security tracker's JSON export")
    options = parser.parse_args(arguments)
    try:
        return check(options.folder, options.tracker)
    except (MissingData, OSError) as error:
        print(f"NOT CHECKED: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

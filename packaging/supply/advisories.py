"""The two sources of knowledge about vulnerabilities: Debian's security tracker and apt's lists."""

import dataclasses
import datetime
import enum
import json
import pathlib
from collections.abc import Iterator

from supply.cyclonedx import Json, Source
from supply.dpkg import MissingData, Package, is_older, output_of, parse_packages


class State(enum.Enum):
    FIXABLE = "fix available"
    OPEN = "open"
    UNIMPORTANT = "unimportant"
    FIXED = "up to date"
    UNLISTED = "not listed"


@dataclasses.dataclass(frozen=True)
class Finding:
    source: Source
    state: State
    detail: str = ""


def dated(path: pathlib.Path) -> str:
    return f"{path} (file dated {datetime.date.fromtimestamp(path.stat().st_mtime)})"


def judge(source: Source, name: str, entry: Json) -> Finding:
    if entry["status"] == "resolved":
        fixed = entry["fixed_version"]
        # The tracker writes 0 for a release that was never affected.
        if fixed == "0" or not is_older(source.version, fixed):
            return Finding(source, State.FIXED, name)
        return Finding(source, State.FIXABLE, f"{name}, fixed in {fixed}")
    urgency = entry.get("urgency", "unknown")
    return Finding(source, State.UNIMPORTANT if urgency == "unimportant" else State.OPEN,
                   f"{name}, {entry['status']}, urgency {urgency}")


class Tracker:
    """The JSON export: source package, then vulnerability, then "releases", then code name."""

    def __init__(self, path: pathlib.Path) -> None:
        self.description = f"Debian's security tracker, from {dated(path)}"
        self.path = path

    def findings(self, sources: set[Source]) -> Iterator[Finding]:
        try:
            export = json.loads(self.path.read_bytes())
            for source in sorted(sources):
                yield from [judge(source, name, record["releases"][source.release])
                            for name, record in sorted(export.get(source.name, {}).items())
                            if source.release in record["releases"]
                            ] or [Finding(source, State.UNLISTED)]
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise MissingData(f"{self.path} is no export of the tracker: {error!r}") from error


class AptLists:
    """What the last `apt-get update` learned about the security suites of some releases."""

    def __init__(self, releases: set[str]) -> None:
        self.description = "apt's lists of the security suite"
        self.offers: dict[tuple[str, str], list[Package]] = {}
        for release in sorted(releases):
            files = output_of("apt-get", "indextargets", "--format", "$(FILENAME)",
                              "Identifier: Packages", f"Codename: {release}-security").splitlines()
            if not files:
                raise MissingData(f"apt has no list of {release}-security; "
                                  "run `apt-get update`, or give the tracker's export as FILE")
            for file in files:
                self.description += f"\n  {dated(pathlib.Path(file))}"
                for each in parse_packages(output_of("/usr/lib/apt/apt-helper", "cat-file", file)):
                    self.offers.setdefault((release, each.source), []).append(each)
        self.description += ("\nThey omit open vulnerabilities, and fixes from point releases. "
                             "For those, give the tracker's export as FILE.")

    def findings(self, sources: set[Source]) -> Iterator[Finding]:
        for source in sorted(sources):
            offers = self.offers.get((source.release, source.name), [])
            newer = sorted({each.source_version for each in offers
                            if is_older(source.version, each.source_version)})
            if newer:
                yield Finding(source, State.FIXABLE, f"the suite has {', '.join(newer)}")
            else:
                yield Finding(source, State.FIXED if offers else State.UNLISTED)

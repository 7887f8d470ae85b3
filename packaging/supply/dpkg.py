"""Debian's package records, their dependencies and the order of their versions."""

import dataclasses
import functools
import re
import subprocess
from collections.abc import Iterable


class MissingData(Exception):
    """An answer would be incomplete, and the message says why."""


@dataclasses.dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    architecture: str
    source: str
    source_version: str
    # Each dependency is a list of alternatives.
    depends: tuple[tuple[str, ...], ...]
    provides: tuple[str, ...]


def output_of(*command: str) -> str:
    result = subprocess.run(command, capture_output=True, encoding="utf-8", check=False)
    if result.returncode != 0:
        raise MissingData(f"{command[0]} failed: {result.stderr.strip()}")
    return result.stdout


@functools.cache
def is_older(version: str, other: str) -> bool:
    """Leaves epochs, tildes and revisions to dpkg, which defines their order."""
    result = subprocess.run(["dpkg", "--compare-versions", "--", version, "lt", other],
                            capture_output=True, check=False)
    if result.stderr or not version or not other:
        raise MissingData(f"cannot compare the versions {version!r} and {other!r}")
    return result.returncode == 0


def names_in(relations: str) -> tuple[str, ...]:
    return tuple(re.findall(r"(?:^|[,|])\s*([a-z0-9][a-z0-9+.-]*)", relations))


def parse_packages(text: str) -> list[Package]:
    """Reads a control file, an apt list or a dpkg status, of which removed packages are skipped."""
    packages = []
    for paragraph in text.split("\n\n"):
        fields = dict(re.findall(r"^([\w-]+): *(.*)$", re.sub(r"\n[ \t]", " ", paragraph), re.M))
        if not fields or fields.get("Status", "").endswith(("config-files", "not-installed")):
            continue
        # The field names a version only where it differs from the binary package's.
        source, _, source_version = fields.get("Source", fields["Package"]).partition(" ")
        relations = f"{fields.get('Pre-Depends', '')},{fields.get('Depends', '')}".split(",")
        packages.append(Package(
            fields["Package"], fields["Version"], fields["Architecture"], source,
            source_version.strip("()") or fields["Version"],
            tuple(filter(None, map(names_in, relations))), names_in(fields.get("Provides", ""))))
    return packages


class Installed:
    """The packages of one system that serve one architecture. A later namesake wins."""

    def __init__(self, packages: Iterable[Package], architecture: str) -> None:
        usable = [each for each in packages if each.architecture in (architecture, "all")]
        self.by_name = {name: each for each in usable for name in each.provides}
        self.by_name.update({each.name: each for each in usable})

    def first_of(self, *alternatives: str) -> Package:
        for name in alternatives:
            if name in self.by_name:
                return self.by_name[name]
        raise MissingData(f"{' | '.join(alternatives)} is needed but not installed")

    def graph_from(self, roots: Iterable[Package]) -> dict[Package, set[Package]]:
        """Maps the roots, and all that they need, to their direct dependencies."""
        graph: dict[Package, set[Package]] = {}
        waiting = list(roots)
        while waiting:
            package = waiting.pop()
            if package not in graph:
                graph[package] = {self.first_of(*names) for names in package.depends}
                waiting += graph[package]
        return graph

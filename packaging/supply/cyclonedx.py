"""Writes and reads CycloneDX 1.5 documents. The same packages always give the same bytes."""

import dataclasses
import json
import pathlib
from typing import Any
from urllib.parse import quote

from supply.dpkg import MissingData, Package

Json = dict[str, Any]
SOURCE = "flotilla:source-package"
SOURCE_VERSION = "flotilla:source-version"
RELEASE = "flotilla:debian-release"
USE = "flotilla:use"


@dataclasses.dataclass(frozen=True, order=True)
class Source:
    """Debian tracks vulnerabilities by source package and release."""

    name: str
    version: str
    release: str


@dataclasses.dataclass
class Bill:
    release: str
    graph: dict[Package, set[Package]]
    compiled_in: set[Package]
    own: set[Package]

    def purl(self, package: Package) -> str:
        vendor = "flotilla" if package in self.own else "debian"
        return (f"pkg:deb/{vendor}/{quote(package.name)}@{quote(package.version, safe=':')}"
                f"?arch={package.architecture}&distro={self.release}")

    def component(self, package: Package) -> Json:
        properties = {SOURCE: package.source, SOURCE_VERSION: package.source_version,
                      RELEASE: self.release,
                      USE: "compiled-in" if package in self.compiled_in else "runtime"}
        is_program = package in self.own and not package.name.startswith("lib")
        return {"type": "application" if is_program else "library", "bom-ref": self.purl(package),
                "name": package.name, "version": package.version, "purl": self.purl(package),
                "properties": [{"name": name, "value": text} for name, text in properties.items()]}

    def document(self, subject: Json, direct: set[Package]) -> Json:
        components = map(self.component, sorted(self.compiled_in.union(self.graph)))
        edges = {self.purl(package): needed for package, needed in self.graph.items()}
        edges[subject["bom-ref"]] = direct | self.compiled_in
        return {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
                "metadata": {"component": subject},
                "components": [each for each in components if each != subject],
                "dependencies": [{"ref": ref, "dependsOn": sorted(map(self.purl, edges[ref]))}
                                 for ref in sorted(edges)]}


def read_sources(path: pathlib.Path) -> set[Source]:
    sources = set()
    try:
        for component in json.loads(path.read_bytes())["components"]:
            if component["purl"].startswith("pkg:deb/debian/"):
                values = {each["name"]: each["value"] for each in component["properties"]}
                sources.add(Source(values[SOURCE], values[SOURCE_VERSION], values[RELEASE]))
    except (ValueError, KeyError, TypeError) as error:
        raise MissingData(f"{path} is no SBOM of `make sbom`: {error!r}") from error
    if not sources:
        raise MissingData(f"{path} lists no Debian package")
    return sources

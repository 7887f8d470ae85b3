"""What a bill of materials lists, for small systems that the tests make up."""

import pathlib
import subprocess

import pytest

from supply import sbom
from supply.compiled_in import packages_compiled_into
from supply.cyclonedx import SOURCE, SOURCE_VERSION, USE, Json
from supply.dpkg import MissingData, parse_packages


def record(name: str, *fields: str) -> str:
    return "\n".join([f"Package: {name}", "Version: 1", "Architecture: amd64", *fields, "\n"])


STATUS = "".join([
    record("libx++", "Version: 1:2+b1", "Source: x (1:2)", "Pre-Depends: libc:any (>= 1)"),
    record("libc", "Depends: libx++,\n removed | awk"),
    record("mawk", "Provides: awk (= 1)"),
    record("removed", "Status: deinstall ok config-files"),
    record("dpkg")])
MACHINE = parse_packages(STATUS + record("json-dev", "Depends: dpkg")
                         + record("libc", "Architecture: i386"))


def bill(depends: str) -> Json:
    own = parse_packages(record("flotilla", f"Depends: {depends}"))
    return sbom.of_package(own[0], own, MACHINE, "bookworm", {"json-dev"})


def column(document: Json, name: str) -> dict[str, str]:
    return {each["name"]: field["value"] for each in document["components"]
            for field in each["properties"] if field["name"] == name}


def test_dependencies_are_followed_through_cycles_alternatives_and_virtual_packages() -> None:
    assert column(bill("libx++"), USE) == {
        "libx++": "runtime", "libc": "runtime", "mawk": "runtime", "json-dev": "compiled-in"}


def test_a_rebuilt_package_keeps_the_version_of_its_source() -> None:
    assert column(bill("libc"), SOURCE)["libx++"] == "x"
    assert column(bill("libc"), SOURCE_VERSION)["libx++"] == "1:2"


def test_edges_name_the_components_by_purl() -> None:
    document = bill("libc")
    purls = {each["purl"] for each in document["components"]}
    assert "pkg:deb/debian/libx%2B%2B@1:2%2Bb1?arch=amd64&distro=bookworm" in purls
    assert {ref for edge in document["dependencies"] for ref in edge["dependsOn"]} == purls


def test_a_missing_dependency_is_an_error() -> None:
    with pytest.raises(MissingData, match="removed"):
        bill("removed")


def test_an_image_lists_its_whole_status(monkeypatch: pytest.MonkeyPatch) -> None:
    docker = {"flotilla:x": "sha256:12\n", str(sbom.STATUS): STATUS,
              str(sbom.OS_RELEASE): "VERSION_CODENAME=bookworm\n"}
    monkeypatch.setattr(sbom, "output_of", lambda *command: docker[command[-1]])
    document = sbom.of_image("flotilla:x", MACHINE, {"json-dev"})
    assert set(column(document, USE)) == {"libx++", "libc", "mawk", "dpkg", "json-dev"}


def test_a_header_only_library_is_found_in_the_build(tmp_path: pathlib.Path) -> None:
    (tmp_path / "a.cc").write_text("#include <CLI/Version.hpp>\n#include <errno.h>\n")
    (tmp_path / "build.ninja").write_text(
        "rule cc\n  command = g++ -MD -c $in\n  depfile = a.d\n  deps = gcc\n"
        "rule link\n  command = touch $out\nbuild a.o: cc a.cc\nbuild tool: link a.o\n")
    with pytest.raises(MissingData, match="must be built"):
        packages_compiled_into(tmp_path, "tool")
    subprocess.run(["ninja", "-C", tmp_path], check=True)
    assert packages_compiled_into(tmp_path, "tool") == {"libcli11-dev", "libc6-dev"}

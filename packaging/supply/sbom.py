"""Writes the software bills of materials of the Debian packages or of the image."""

import argparse
import json
import pathlib
import re
import sys

from supply.compiled_in import packages_compiled_into
from supply.cyclonedx import Bill, Json
from supply.dpkg import Installed, MissingData, Package, output_of, parse_packages

BUILD = pathlib.Path("build/release")
PACKAGES = pathlib.Path("out/packages")
FOLDER = pathlib.Path("out/sbom")
STATUS = pathlib.Path("/var/lib/dpkg/status")
OS_RELEASE = pathlib.Path("/etc/os-release")
# What packaging/debian/CMakeLists.txt puts into each package. The library's name ends in the
# version of its SONAME, which is left out here.
TARGETS = {"flotilla-server": "flotillad", "flotilla": "flotilla",
           "libflotilla-client": "flotilla_client_shared",
           "libflotilla-client-dev": "flotilla_testing"}


def release_in(os_release: str) -> str:
    found = re.search(r'^VERSION_CODENAME="?(\w+)', os_release, re.M)
    if not found:
        raise MissingData("os-release has no VERSION_CODENAME")
    return found[1]


def of_package(package: Package, own: list[Package], machine: list[Package], release: str,
               compiled_in: set[str]) -> Json:
    installed = Installed(machine + own, package.architecture)
    graph = installed.graph_from([package])
    bill = Bill(release, graph, set(map(installed.first_of, compiled_in)), set(own))
    return bill.document(bill.component(package), graph[package])


def of_image(image: str, machine: list[Package], compiled_in: set[str]) -> Json:
    digest = output_of("docker", "image", "inspect", "--format={{.Id}}", image).strip()
    read = ("docker", "run", "--rm", "--network=none", "--entrypoint=cat", digest)
    packages = parse_packages(output_of(*read, str(STATUS)))
    architecture = next((each.architecture for each in packages if each.name == "dpkg"), None)
    if architecture is None:
        raise MissingData(f"{image} has no dpkg status")
    bill = Bill(release_in(output_of(*read, str(OS_RELEASE))),
                Installed(packages, architecture).graph_from(packages),
                set(map(Installed(machine, architecture).first_of, compiled_in)), set())
    subject = {"type": "container", "bom-ref": digest, "name": image, "version": digest}
    return bill.document(subject, set(packages))


def write(name: str, document: Json) -> None:
    FOLDER.mkdir(parents=True, exist_ok=True)
    path = FOLDER / f"{name}.cdx.json"
    path.write_text(json.dumps(document, indent=2) + "\n")
    print(f"sbom: {path} lists {len(document['components'])} components")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--image", help=f"describe this image instead of {PACKAGES}")
    image = parser.parse_args().image
    machine = parse_packages(STATUS.read_text(encoding="utf-8"))
    if image:
        compiled_in = packages_compiled_into(BUILD, "flotillad", "flotilla")
        return write("image", of_image(image, machine, compiled_in))
    own = [parse_packages(output_of("dpkg-deb", "--field", str(path)))[0]
           for path in sorted(PACKAGES.glob("*.deb"))]
    if not own:
        raise MissingData(f"{PACKAGES} has no packages; run `make package`")
    release = release_in(OS_RELEASE.read_text())
    for package in own:
        compiled_in = packages_compiled_into(BUILD, TARGETS[package.name.rstrip("0123456789.")])
        write(package.name, of_package(package, own, machine, release, compiled_in))


if __name__ == "__main__":
    try:
        main()
    except (MissingData, OSError) as error:
        sys.exit(f"sbom: {error}")

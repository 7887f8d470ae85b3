"""Packs the programs of build/release with their libraries, licenses and bill of materials."""

import argparse
import pathlib
import re
import shutil
import sys
import tempfile

from supply import sbom
from supply.compiled_in import packages_compiled_into
from supply.cyclonedx import Bill
from supply.dpkg import Installed, MissingData, Package, output_of, parse_packages

PROGRAMS = ("flotillad", "flotilla")
BUILT = sbom.BUILD / "packaging" / "tarball"
ISOLATION = "libtarball_isolation.so"
SOURCES = """\
The libraries in lib/flotilla are unmodified files of Debian {release}, and may be replaced. This
directory has their licenses, and those of the code that is compiled into the programs. On Debian,
`apt-get source` fetches the source code of each:

"""


def install_programs(top: pathlib.Path, bundle: pathlib.Path) -> None:
    """Takes the files of the Debian packages, except the service and its configuration."""
    with tempfile.TemporaryDirectory() as staged:
        for component in ("server", "tool"):
            output_of("env", f"DESTDIR={staged}", "cmake", "--install", str(sbom.BUILD), "--strip",
                      "--component", component, "--prefix", "/usr")
        shutil.move(f"{staged}/usr", top)
    bundle.mkdir(parents=True)
    output_of("strip", "-o", str(bundle / ISOLATION), str(BUILT / ISOLATION))
    for name in PROGRAMS:
        (top / "bin" / name).rename(bundle / name)
        output_of("strip", "-o", str(top / "bin" / name), str(BUILT / "tarball_launcher"))


def bundle_libraries(bundle: pathlib.Path) -> set[str]:
    """Copies all that the files in `bundle` load, and returns the packages that it came from."""
    listed = output_of("env", "-i", "ldd", *map(str, bundle.iterdir()))
    if missing := re.findall(r"(\S+) => not found", listed):
        raise MissingData(f"{missing[0]} is not installed")
    libraries = set(re.findall(r"(/\S+) \(0x", listed))
    for library in libraries:
        shutil.copy(library, bundle)
    libc, = (pathlib.Path(library) for library in libraries if "/libc.so" in library)
    shutil.copytree(libc.with_name("gconv"), bundle / "gconv",
                    ignore=shutil.ignore_patterns("*.cache"))
    loader, = bundle.glob("ld-*")
    (bundle / "loader").mkdir()
    for name in PROGRAMS:
        (bundle / "loader" / name).symlink_to(f"../{loader.name}")
    # dpkg knows some libraries under /lib, and others under /usr/lib.
    owners = output_of("dpkg-query", "--search", *(f"*{library}" for library in libraries))
    return set(re.findall(r"^([a-z0-9+.-]+)[:,]", owners, re.M))


def bill_of(bundled: set[str]) -> Bill:
    installed = Installed(parse_packages(sbom.STATUS.read_text(encoding="utf-8")),
                          output_of("dpkg", "--print-architecture").strip())
    compiled_in = packages_compiled_into(sbom.BUILD, *PROGRAMS)
    return Bill(sbom.release_in(sbom.OS_RELEASE.read_text()),
                {installed.first_of(name): set() for name in bundled},
                set(map(installed.first_of, compiled_in)), set())


def copy_licenses(packages: set[Package], release: str, directory: pathlib.Path) -> None:
    # Debian's copyright files refer to these for the full texts.
    shutil.copytree("/usr/share/common-licenses", directory / "common-licenses")
    for package in packages:
        shutil.copy(f"/usr/share/doc/{package.name}/copyright", directory / package.name)
    sources = sorted({f"{package.source}={package.source_version}\n" for package in packages})
    (directory / "SOURCES").write_text(SOURCES.format(release=release) + "".join(sources))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("archive", type=pathlib.Path, help="NAME.tar.gz, which unpacks into NAME")
    archive = parser.parse_args().archive
    name = archive.name.removesuffix(".tar.gz")
    with tempfile.TemporaryDirectory() as scratch:
        top = pathlib.Path(scratch, name)
        bundle = top / "lib" / "flotilla"
        install_programs(top, bundle)
        bill = bill_of(bundle_libraries(bundle))
        copy_licenses(bill.compiled_in.union(bill.graph), bill.release,
                      top / "share" / "doc" / "flotilla" / "licenses")
        output_of("tar", "--sort=name", "--owner=root:0", "--group=root:0", "--mode=go=rX",
                  "-czf", str(archive), "-C", scratch, name)
    subject = {"type": "application", "bom-ref": name, "name": name}
    sbom.write("tarball", bill.document(subject, set(bill.graph)))


if __name__ == "__main__":
    try:
        main()
    except (MissingData, OSError) as error:
        sys.exit(f"tarball: {error}")

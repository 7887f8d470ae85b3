"""Finds the packages whose code the compiler copied into a program.

No Depends field names a header-only library. The build's own records do, and they stay right when
somebody adds one.
"""

import os
import pathlib
import re

from supply.dpkg import MissingData, output_of

# These headers only describe system calls, and would bring in every vulnerability of the kernel.
KERNEL_HEADERS = "linux-libc-dev"


def packages_compiled_into(build: pathlib.Path, *targets: str) -> set[str]:
    # With -n, ninja leaves the records alone, which another build may be writing.
    tool = ("ninja", "-C", str(build), "-n", "-t")
    inputs = output_of(*tool, "inputs", *targets).splitlines()
    objects = [name for name in inputs if name.endswith((".o", ".gch"))]
    records = output_of(*tool, "deps", *objects)
    if not objects or "deps not found" in records:
        raise MissingData(f"{' and '.join(targets)} must be built in {build} first")
    files = set(re.findall(r"^ +(/.*)$", records, re.M))
    files.update(name for name in inputs if name.endswith((".a", ".proto")))
    system = sorted(os.path.normpath(name) for name in files
                    if name.startswith(("/usr/include/", "/usr/lib/", "/usr/share/")))
    owners = output_of("dpkg-query", "--search", *system)
    return set(re.findall(r"^([a-z0-9+.-]+)[:,]", owners, re.M)) - {KERNEL_HEADERS}

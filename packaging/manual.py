"""Writes PROGRAM.1.gz for each program named, from the help pages of it and all its commands."""

import gzip
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

SUMMARIES = {"flotilla": "read, write and operate a Flotilla cluster",
             "flotillad": "run a node of a Flotilla cluster"}
# An option or a command, and what it does: beside it, or indented on the next line.
ENTRY = re.compile(r"^ {2,4}(\S.*?)(?: {2,}| *\n {6,})(\S.*)$", re.MULTILINE)


def answer(program: pathlib.Path, *words: str) -> str:
    return subprocess.run([program, *words], check=True, capture_output=True, text=True).stdout


def as_roff(page: str) -> str:
    page = re.sub(r"(?m)^(?=[.'])", r"\\&", page.replace("\\", r"\e").replace("-", r"\-"))
    page = ENTRY.sub(r".TP\n\\fB\1\\fR\n\2", page.replace("\nUsage:", "\n\nUsage:"))
    page = re.sub(r"(?m)^ {6,}", r"\\&", page)  # the further lines of a wrapped description
    return re.sub(r"\n\n+", "\n.PP\n", page.strip())


def sections(program: pathlib.Path, *words: str) -> Iterator[str]:
    page = answer(program, *words, "--help")
    if words:
        page = page.partition("See flotilla --help")[0]
    yield f".SS {' '.join((program.name, *words))}" if words else ".SH DESCRIPTION"
    yield as_roff(re.sub(r"(?m)^ +-h,--help.*\n", "", page).replace("Options:\n\n", ""))
    if "SUBCOMMAND" in page:
        for command in re.findall(r"^  ([a-z][a-z-]*)  ", page, re.MULTILINE):
            yield from sections(program, *words, command)


def manual(program: pathlib.Path) -> str:
    other, = SUMMARIES.keys() - {program.name}
    return "\n".join([
        f'.TH {program.name.upper()} 1 "" "{answer(program, "--version").strip()}"', ".nh", ".ad l",
        ".SH NAME", rf"{program.name} \- {SUMMARIES[program.name]}",
        *sections(program),
        ".SH SEE ALSO", f".BR {other} (1),", ".I /usr/share/doc/flotilla/docs", ""])


if __name__ == "__main__":
    for path in map(pathlib.Path, sys.argv[1:]):
        pathlib.Path(f"{path.name}.1.gz").write_bytes(gzip.compress(manual(path).encode(), mtime=0))

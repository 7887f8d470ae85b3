"""Links a program of the release build with a planted bug, without changing the tree.

Compiling a whole unity group for each mutant would take ten times as long as compiling its one
source. So the changed source is linked in front of its unchanged group, and the linker takes the
first definition of each function. The group is compiled once more for this, with calls that go
through the linker's symbols instead of being inlined.

Most of a source's time goes into the templates of its headers. Unlike GCC, clang can precompile
those, so it compiles the changed source.
"""

import functools
import json
import re
import shlex
import shutil
import subprocess
import threading

from tests.suite import sources
from tests.suite.job import ROOT

BUILD = sources.BUILD
SIMULATE = "bin/simulate"
UNIT_TESTS = "tests/simulation/simulation_test"
REPLACEABLE = ("-O1", "-g0", "-w", "-fsemantic-interposition", "-fvisibility=default")
# GCC has sized deallocation by default, and the layout of a type in Abseil depends on it.
CLANG = (sources.llvm_tool("clang++", 16), "-O1", "-w", "-fPIC", "-fsized-deallocation")


class Failure(Exception):
    """Something is wrong with the catalogue, the tree or the tools: no verdict on any mutant."""


def check_output(command):
    done = subprocess.run(command, cwd=BUILD, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"it does not build:\n{done.stdout[-2000:]}{done.stderr[-4000:]}")
    return done.stdout


@functools.cache
def build_commands(program):
    """The last one links the program."""
    return check_output(["ninja", "-t", "commands", program]).splitlines()


def changed_texts(mutant):
    texts = {}
    for change in mutant.changes:
        text = texts.get(change.file) or (ROOT / change.file).read_text()
        if text.count(change.old) != 1:
            raise Failure(f"what {mutant.name} replaces in {change.file} is there "
                          f"{text.count(change.old)} times")
        texts[change.file] = text.replace(change.old, change.new)
    return texts


class Planter:
    """Thread-safe, if each mutant has its own directory."""

    def __init__(self, scratch):
        self.scratch = scratch
        self.sources = sources.compiled_sources()
        self.groups = {path: source.group for path, source in self.sources.items()}
        self.compilers = {entry["file"]: shlex.split(entry["command"].split(" -o ")[0])
                          for entry in json.loads((BUILD / "compile_commands.json").read_text())}
        self.locks = {group: threading.Lock() for group in self.compilers}
        self.precompiled = {}

    def compile_group(self, group, output, *flags):
        with self.locks[group]:
            check_output([ROOT / "cmake" / "cached-compile", ROOT, "ccache", *self.compilers[group],
                          *REPLACEABLE, *flags, "-o", output, "-c", group])
        return output

    def precompile(self, source):
        """Returns a precompiled header with all headers of ours that the group includes."""
        with self.locks[source.group]:
            if source.group not in self.precompiled:
                text = "".join((ROOT / path).read_text()
                               for path, group in self.groups.items() if group == source.group)
                header = self.scratch / f"{list(self.compilers).index(source.group)}.h"
                header.write_text("".join(re.findall(r'^#include ".*\n', text, re.MULTILINE)))
                check_output([*CLANG, *source.flags, "-fpch-instantiate-templates",
                              "-x", "c++-header", header, "-o", f"{header}.pch"])
                self.precompiled[source.group] = f"{header}.pch"
            return self.precompiled[source.group]

    def compile_changed(self, path, directory, changes_headers):
        source, output = self.sources[path], directory / f"{path}.o"
        headers = (("-iquote", directory) if changes_headers
                   else ("-include-pch", self.precompile(source)))
        check_output([*CLANG, *source.flags, *headers, "-o", output, "-c", directory / path])
        return output

    def link(self, mutant, program, directory):
        """Returns the path of the program with the bug."""
        shutil.rmtree(directory, ignore_errors=True)
        texts = changed_texts(mutant)
        for path, text in texts.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        changes_headers = any(path not in self.groups for path in texts)
        objects = [self.compile_changed(path, directory, changes_headers)
                   for path in texts if path in self.groups]
        commands = build_commands(program)
        linked = {command.split()[-1] for command in commands}
        with_header = {group for path, group in self.groups.items()
                       if group in linked and not sources.includes(path).isdisjoint(texts)}
        with_source = {self.groups[path] for path in texts if path in self.groups}
        for number, group in enumerate(sorted(with_header | with_source)):
            overlay = ("-iquote", directory) if group in with_header else ()
            objects.append(self.compile_group(group, directory / f"{number}.o", *overlay))
        linker, *arguments = shlex.split(commands[-1].split(" && ")[1])
        arguments[arguments.index("-o") + 1] = directory / "program"
        check_output([linker, "-Wl,--allow-multiple-definition,--strip-debug", *objects,
                      *arguments])
        return directory / "program"

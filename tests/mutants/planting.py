"""Links a program of the release build with a planted bug, without changing the tree.

Compiling a whole unity group for each mutant would take ten times as long as compiling its one
source. So the changed source is linked in front of its unchanged group, and the linker takes the
first definition of each function. The group is compiled once more for this, with calls that go
through the linker's symbols instead of being inlined.
"""

import functools
import json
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

    def __init__(self):
        self.groups = {path: source.group for path, source in sources.compiled_sources().items()}
        self.compilers = {entry["file"]: shlex.split(entry["command"].split(" -o ")[0])
                          for entry in json.loads((BUILD / "compile_commands.json").read_text())}
        self.locks = {group: threading.Lock() for group in self.compilers}

    def compile(self, source, group, output, *flags):
        check_output([ROOT / "cmake" / "cached-compile", ROOT, "ccache", *self.compilers[group],
                      *REPLACEABLE, *flags, "-o", output, "-c", source])
        return output

    def link(self, mutant, program, directory):
        """Returns the path of the program with the bug."""
        shutil.rmtree(directory, ignore_errors=True)
        texts = changed_texts(mutant)
        for path, text in texts.items():
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            (directory / path).write_text(text)
        overlay = ("-iquote", directory)
        objects = [self.compile(directory / path, self.groups[path], directory / f"{path}.o",
                                *overlay) for path in texts if path in self.groups]
        commands = build_commands(program)
        linked = {command.split()[-1] for command in commands}
        with_header = {group for path, group in self.groups.items()
                       if group in linked and not sources.includes(path).isdisjoint(texts)}
        with_source = {self.groups[path] for path in texts if path in self.groups}
        for number, group in enumerate(sorted(with_header | with_source)):
            with self.locks[group]:
                objects.append(self.compile(group, group, directory / f"{number}.o",
                                            *(overlay if group in with_header else ())))
        linker, *arguments = shlex.split(commands[-1].split(" && ")[1])
        arguments[arguments.index("-o") + 1] = directory / "program"
        check_output([linker, "-Wl,--allow-multiple-definition,--strip-debug", *objects,
                      *arguments])
        return directory / "program"

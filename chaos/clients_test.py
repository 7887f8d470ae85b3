"""The Go and Python libraries as the callers of a chaos run. Usage: make clients-test

It tests the libraries of the last commit, and takes MINUTES, SEED, RATE, NODES and FAULTS as
`make chaos` does. The last line is JSON:

  verdict         of all checkers; "void" unless a partition, a kill and a split took hold
  ok              the libraries' successful calls
  lost, repeated  increments, transfers and elements of sets and lists
"""

from __future__ import annotations

import collections
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from typing import Any

from chaos import judge, run
from chaos.callers import Caller
from chaos.calls import Call, Reply
from chaos.clients import installation
from chaos.clients.library import Library
from chaos.clusters import processes
from chaos.clusters.cluster import Cluster
from chaos.faults import KINDS
from chaos.faults.partitions import Responses
from chaos.options import Options
from chaos.schedule import Schedule

WORKLOADS = ("register,recreate,monotonic,exactly-once,set,append,scan,watch,lock,txn-append,"
             "txn-bank,phantom")
# Every run has these, before it draws from FAULTS.
FIRST_FAULTS = ("partition: leader", "kill: leader", "split", "partition: clients", "kill: all")
DEFAULTS = {"MINUTES": "2", "NODES": "3", "FAULTS": ",".join(
    (*FIRST_FAULTS, "kill", "pause", "partition: one node", "partition: one way"))}
FAULT_SECONDS = 3.0
CALLERS_PER_LANGUAGE = 2
# How the checkers word these findings. The verdict does not depend on them.
LOST = "lost|acknowledged and is missing"
REPEATED = r"repeated|is in the list \d+ times"


class CountingLibrary(Library):
    """The checkers see all callers together, so one library could hide the other's failures."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.replies: dict[str, list[str]] = collections.defaultdict(list)

    def perform(self, call: Call) -> Reply:
        reply = super().perform(call)
        self.replies[call.f].append(reply.error or reply.type)
        return reply

    def problems(self) -> list[str]:
        return [f"{f}: {dict(collections.Counter(replies))}" for f, replies in self.replies.items()
                if {"NO_ANSWER", "CLIENT_GONE"} & set(replies)
                or len(replies) >= judge.SUCCESSES_MIN and "ok" not in replies]


class LibrariesRun(run.Run):
    def __init__(self, options: Options, folder: pathlib.Path,
                 commands: Mapping[str, list[object]]) -> None:
        super().__init__(options, folder)
        self._commands = commands
        self.libraries: dict[str, CountingLibrary] = {}

    def _callers(self, cluster: Cluster, stack: contextlib.ExitStack) -> list[Caller]:
        for language, command in self._commands.items():
            self.libraries[language] = CountingLibrary(command, cluster.endpoints(),
                                                       self.folder / f"{language}.log")
            stack.enter_context(self.libraries[language])
        workloads = [kind(self._options.seed) for kind in self._options.workloads]
        return [Caller(workload, library, uses_library=True) for workload in workloads
                for library in CALLERS_PER_LANGUAGE * list(self.libraries.values())]


def count(findings: list[dict[str, Any]], phrase: str) -> int:
    """A finding is about one write, unless it has a number before the phrase."""
    matches = (re.search(rf"(?:(\d+) )?\b(?:{phrase})\b", each["reason"]) for each in findings)
    return sum(int(match[1] or 1) for match in matches if match)


def check(options: Options, commands: Mapping[str, list[object]]) -> int:
    def faults(schedule: Schedule) -> None:
        until = time.monotonic() + options.seconds
        for name in FIRST_FAULTS:
            schedule.episode([KINDS[name]], FAULT_SECONDS)
            # The other faults rarely strike between a write's commit and its response.
            schedule.episode([Responses], 0)
        schedule.run(until, at_once=2)

    run.prepare(options)
    folder = options.folder / time.strftime(f"%Y-%m-%d-%H%M%S-clients-{options.seed}")
    folder.mkdir(parents=True)
    run.say(f"seed {options.seed}; everything goes to {folder}")
    libraries_run = LibrariesRun(options, folder, commands)
    with run.cluster_of(options) as cluster:
        summary = run.write_down(folder, libraries_run.carry_out(cluster, faults))
    observed = {kind.partition(":")[0] for kind in summary["faults"] if kind != Responses.kind}
    problems = [f"no {kind} took hold" for kind in {"partition", "kill", "split"} - observed]
    for language, library in libraries_run.libraries.items():
        replies = collections.Counter(each for of_f in library.replies.values() for each in of_f)
        run.say(f"{language}: {dict(replies.most_common(8))}")
        problems += [f"{language}: {problem}" for problem in library.problems()]
    findings = summary["findings"]
    for text in problems + [f"{each['workload']}: {each['reason']}" for each in findings[:20]]:
        run.say(text)
    verdict = judge.worst([summary["verdict"], "void" if problems else "valid"])
    print(json.dumps({"languages": sorted(commands), "verdict": verdict, "ok": summary["ok"],
                      "lost": count(findings, LOST), "repeated": count(findings, REPEATED)},
                     separators=(",", ":")))
    return 0 if verdict == "valid" else 1


def main() -> int:
    os.environ.update({name: os.getenv(name) or value for name, value in DEFAULTS.items()},
                      WORKLOADS=WORKLOADS, TARGET="netns")
    options = run.read_options()
    with tempfile.TemporaryDirectory(prefix="flotilla-clients.") as directory:
        try:
            commands = installation.chaos_clients(pathlib.Path(directory))
        except subprocess.CalledProcessError as error:
            print(f"clients-test: {error}", file=sys.stderr)
            return run.NO_TARGET if error.returncode == run.NO_TARGET else 1
        return check(options, commands)


if __name__ == "__main__":
    processes.run_main(main)

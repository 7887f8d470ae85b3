"""Runs the parts of a test suite, times each, and counts the single tests.

The last line is "N passed, N failed, N skipped"; above the table what failed is named once more.
The exit code is 0 only when something passed and nothing failed; a part that breaks before it can
count is a failure.

FLOTILLA_SIM_SEEDS says how many seeds the simulator runs, from FLOTILLA_SIM_FIRST on: always the
same, so that the result is about the tree and not about luck. Fresh ones are `make sim`'s.
"""

import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree

ROOT = pathlib.Path(__file__).resolve().parent.parent
JOBS = str(len(os.sched_getaffinity(0)))
# Each test binary runs in more parts than there are cores, because the parts are uneven.
SHARDS = 2 * int(JOBS)
FAILURE_CHARACTERS_MAX = 4000
# What a program exits with when this machine lacks what it needs.
NOT_HERE = 3


@dataclasses.dataclass
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    failures: tuple = ()

    def __add__(self, other):
        return Counts(
            self.passed + other.passed,
            self.failed + other.failed,
            self.skipped + other.skipped,
            self.failures + other.failures,
        )

    def __str__(self):
        return f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped"


def run(command, **kwargs):
    """Runs a command in the source tree with its output passed on; returns its exit code."""
    print("+", *command, flush=True)
    return subprocess.run(command, cwd=ROOT, check=False, **kwargs).returncode


def failures_in(root):
    """Prints what each failed test said, and returns the tests' names."""
    names = []
    for case in root.iter("testcase"):
        if (case.get("status") == "fail" or case.find("failure") is not None
                or case.find("error") is not None):
            names.append(name_of(case))
            output = case.findtext("system-out") or ""
            print(f"FAILED: {names[-1]}\n{output[-FAILURE_CHARACTERS_MAX:]}", flush=True)
    return tuple(names)


def name_of(case):
    """CTest writes the whole name twice; GoogleTest and pytest write the suite apart."""
    name, suite = case.get("name"), case.get("classname")
    return name if suite in (None, "", name) else f"{suite}.{name}"


def counts_from_junit(report, exit_code):
    """What a JUnit file says; a missing file or an unexplained exit code is a failure."""
    total = Counts()
    if report.exists():
        root = ElementTree.parse(report).getroot()
        total.failures = failures_in(root)
        for suite in [root] if root.tag == "testsuite" else root.iter("testsuite"):
            number = {name: int(suite.get(name, 0)) for name in ("tests", "failures", "errors")}
            skipped = int(suite.get("skipped", 0)) + int(suite.get("disabled", 0))
            failed = number["failures"] + number["errors"]
            total += Counts(number["tests"] - failed - skipped, failed, skipped)
    if exit_code != 0 and total.failed == 0:
        total.failed = 1
        total.failures = (f"{report.stem} ended with exit code {exit_code}",)
    return total


def counts_of(exit_code, name):
    """Of a command that is one test."""
    return Counts(passed=1) if exit_code == 0 else Counts(failed=1, failures=(name,))


def counts_from_last_line(command):
    """Runs a command that ends with a line of counts, as this program does."""
    print("+", *command, flush=True)
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    print(result.stdout, end="", flush=True)
    lines = result.stdout.strip().splitlines()
    numbers = dict((name, int(n)) for n, name in re.findall(
        r"(\d+) (passed|failed|skipped)", lines[-1] if lines else ""))
    counts = Counts(**numbers)
    if (result.returncode != 0 or not numbers) and counts.failed == 0:
        counts.failed = 1
    return counts


class Suite:
    """One build and the tests that run on it."""

    def __init__(self, preset, parts, scratch):
        self.preset = preset
        self.parts = parts
        self.build_folder = ROOT / "build" / preset
        self.scratch = scratch

    def build(self):
        """Compiles everything, in one suite also every header alone."""
        if self.preset == "release":
            targets = ["all", "all_verify_interface_header_sets"]
        else:
            # What goes through whole processes runs in the integration tests of the release build.
            targets = [f"flotilla_{label}_tests" for label in self.parts
                       if label in ("unit", "grpc", "simulation")]
        configured = run(["cmake", "--preset", self.preset], stdout=subprocess.DEVNULL) == 0
        built = configured and 0 == run(
            ["ninja", "-C", str(self.build_folder), "-j", JOBS, "-k", "0", "--quiet", *targets])
        return Counts(failed=0 if built else 1)

    def tests(self, label):
        return self.ctest(label) if self.preset == "release" else self.whole_binaries(label)

    def whole_binaries(self, label):
        """Not a process for each test: with sanitizers most of the time goes into starting them."""
        listed = subprocess.run(
            ["ctest", "--preset", self.preset, "-L", f"^{label}$", "--show-only=json-v1"], cwd=ROOT,
            stdout=subprocess.PIPE, check=False)
        commands = [test["command"] for test in json.loads(listed.stdout or "{}").get("tests", [])
                    if "command" in test]
        # The largest binaries take longest, so they begin first and the small ones fill the gaps.
        binaries = sorted({pathlib.Path(command[0]) for command in commands},
                          key=lambda binary: -binary.stat().st_size)
        shards = [(binary, shard) for binary in binaries for shard in range(SHARDS)]
        with concurrent.futures.ThreadPoolExecutor(int(JOBS)) as pool:
            return sum(pool.map(lambda job: self.shard_of(*job), shards),
                       Counts(failed=0 if commands else 1))

    def shard_of(self, binary: pathlib.Path, shard: int) -> Counts:
        report = self.scratch / f"{binary.name}.{shard}.xml"
        done = subprocess.run(
            [str(binary), "--gtest_brief=1", f"--gtest_output=xml:{report}"], cwd=binary.parent,
            env=dict(os.environ, GTEST_TOTAL_SHARDS=str(SHARDS), GTEST_SHARD_INDEX=str(shard)),
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
            check=False)
        counts = counts_from_junit(report, done.returncode)
        print(f"+ {binary.relative_to(ROOT)}, part {shard + 1} of {SHARDS}: {counts}", flush=True)
        if counts.failed > 0:
            print(done.stdout, flush=True)
            # A sanitizer ends the process before it names a test. Its verdict goes into the table.
            counts.failures += tuple(re.findall(r"^SUMMARY: .*", done.stdout, re.MULTILINE))
        return counts

    def ctest(self, label):
        report = self.scratch / f"{label}.xml"
        exit_code = run(["ctest", "--preset", self.preset, "-L", f"^{label}$", "-j", JOBS,
                         "--no-tests=ignore", "--quiet", "--output-junit", str(report)])
        return counts_from_junit(report, exit_code)

    def unit(self):
        return self.tests("unit")

    def grpc(self):
        return self.tests("grpc")

    def simulation(self):
        return self.tests("simulation")

    def integration(self):
        return self.ctest("integration")

    def style(self):
        return counts_from_last_line(["/usr/bin/python3", "tests/tidy/run_tidy.py"])

    def thread_safety(self):
        return counts_from_last_line(
            ["/usr/bin/python3", "tests/tidy/thread_safety.py", str(self.build_folder)])

    def python(self):
        if not list((ROOT / "tests").rglob("*_test.py")):
            return Counts()
        report = self.scratch / "pytest.xml"
        environment = dict(os.environ, FLOTILLA_BUILD_DIR=str(self.build_folder),
                           PYTHONDONTWRITEBYTECODE="1")
        exit_code = run(["/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider",
                         "-o", "python_files=*_test.py", f"--junitxml={report}",
                         # These are ctest cases, with options of their own.
                         "--ignore=tests/integration", "tests"],
                        env=environment)
        return counts_from_junit(report, exit_code)

    def python_style(self):
        """The linter on all new Python, the type checker on what is not a test."""
        checks = (["flake8", "bench", "tests/bench", "chaos", "tests/chaos",
                   "scripts/python_api.py", "tests/integration/test_released.py", "packaging",
                   "tests/integration/test_dependency.py", "tests/integration/test_export.py",
                   "tests/integration/test_import.py", "tests/integration/shell.py",
                   "tests/integration/resp.py", "tests/integration/test_redis.py",
                   "tests/integration/test_redis_clients.py",
                   "tests/integration/test_redis_replies.py",
                   "tests/integration/operations", "scripts/drills", "tests/upgrade",
                   "scripts/supply", "tests/supply", "tests/integration/test_hardening.py",
                   "tests/integration/browser.py", "tests/integration/test_console.py",
                   "tests/integration/web.py", "tests/integration/test_http_keys.py",
                   "tests/integration/test_http_status.py", "tests/tidy/binaries.py",
                   "tests/mutants/expiry.py", "tests/mutants/in_place.py",
                   "tests/tidy/crowds.py", "tests/tidy/prose.py", "tests/tidy/rooms.py"],
                  ["mypy", "bench", "chaos", "packaging/manual.py", "scripts/python_api.py",
                   "scripts/drills", "scripts/supply"])
        return sum((counts_of(run(check), " ".join(check)) for check in checks), Counts())

    def chaos(self):
        """A short run against real nodes, always with the same faults."""
        environment = dict(os.environ, MINUTES="0.7", SEED="1", REPORTS=str(self.scratch),
                           FAULTS="kill: leader,partition: leader,pause,transfer",
                           FLOTILLA_BUILD_DIR=str(self.build_folder))
        exit_code = run(["scripts/chaos"], env=environment)
        return Counts(skipped=1) if exit_code == NOT_HERE else counts_of(exit_code, "make chaos")

    def drills(self) -> Counts:
        """The figures are left out, because they need a quiet machine."""
        environment = dict(os.environ, MEASURE="0", FLOTILLA_BUILD_DIR=str(self.build_folder))
        total = Counts()
        for name in ("security-test", "backup-test", "upgrade-test"):
            exit_code = run([f"scripts/{name}"], env=environment)
            total += Counts(skipped=1) if exit_code == NOT_HERE else counts_of(exit_code, name)
        return total

    def outside(self):
        """A project outside of this one builds against the installed package."""
        return counts_of(run(["scripts/consumer-test", str(self.build_folder)]), "consumer-test")


SUITES = {
    "test": dict(
        preset="release",
        parts=["build", "style", "unit", "grpc", "thread_safety", "simulation", "integration",
               "python", "python_style", "chaos", "drills", "outside"],
        environment={"FLOTILLA_SIM_SEEDS": "1000"},
    ),
    "test-asan": dict(
        preset="asan",
        parts=["build", "unit", "grpc", "simulation"],
        environment={
            "FLOTILLA_SIM_SEEDS": "100",
            "ASAN_OPTIONS": "detect_stack_use_after_return=1:strict_string_checks=1",
            "UBSAN_OPTIONS": "print_stacktrace=1",
        },
    ),
    "test-tsan": dict(
        preset="tsan",
        # gRPC is not built with the sanitizer, and none of its hand-overs would be seen.
        parts=["build", "unit", "simulation"],
        environment={
            "FLOTILLA_SIM_SEEDS": "20",
            "TSAN_OPTIONS": f"halt_on_error=1:second_deadlock_stack=1:"
                            f"suppressions={ROOT}/tests/tsan_suppressions.txt",
        },
    ),
}
FOR_ALL_SUITES = {"FLOTILLA_SIM_FIRST": "1"}
NEEDS_NO_BUILD = {"build", "style", "python_style"}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("suite", choices=SUITES)
    chosen = SUITES[parser.parse_args().suite]
    for name, value in {**FOR_ALL_SUITES, **chosen["environment"]}.items():
        os.environ.setdefault(name, value)

    # A shell starts a background job with SIGQUIT ignored, and tests of crashes would inherit that.
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)

    scratch = pathlib.Path(tempfile.mkdtemp(prefix="flotilla-suite."))
    suite = Suite(chosen["preset"], chosen["parts"], scratch)
    total, rows, built = Counts(), [], False
    for part in chosen["parts"]:
        print(f"\n== {part.replace('_', ' ')}", flush=True)
        start = time.monotonic()
        if built or part in NEEDS_NO_BUILD:
            counts = getattr(suite, part)()
            seconds = f"{time.monotonic() - start:6.0f} s"
        else:
            counts, seconds = Counts(), "not run: the build failed"
        built = built or (part == "build" and counts.failed == 0)
        total += counts
        rows.append(f"{part.replace('_', ' '):14} {seconds:>8}   {counts}")
    shutil.rmtree(scratch)

    print("", *(f"FAILED: {name}" for name in total.failures), *rows, total, sep="\n")
    return 0 if total.passed > 0 and total.failed == 0 else 1


if __name__ == "__main__":
    sys.exit(main())

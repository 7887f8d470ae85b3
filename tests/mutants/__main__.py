"""Plants one bug after the other in a copy of the tree; the simulator must find every one.

The catalogue is tests/mutants/. ONLY=name[,name...] or ONLY=area picks some; SEEDS=1000 says how
many seeds may be needed. Results are kept in build/mutants/results.json, so that a run which was
stopped goes on where it was. The last line is JSON; exits with 0 only if all were caught.
"""

import concurrent.futures
import hashlib
import json
import os
import pathlib
import queue
import re
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time

import mutants as catalogue

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "build" / "mutants"
RESULTS = WORK / "results.json"
JOBS = len(os.sched_getaffinity(0))
# A sweep of fewer seeds need not have seen every situation (tests/simulation/sweep_summary.h).
HARNESS_SEEDS = 300
SWEEP_SECONDS_MAX = 15 * 60
TEST_SECONDS_MAX = 5 * 60
COMPILED = (".cc", ".h", ".cmake", ".proto", ".map", "CMakeLists.txt", "CMakePresets.json")


class Failure(Exception):
    """Something is wrong with the catalogue, the tree or the tools: no verdict on any mutant."""


class Tree:
    """What is tested."""

    def __init__(self):
        # What is new belongs to it; what the build made does not.
        listed = subprocess.run(
            ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT,
            check=True, capture_output=True, text=True).stdout
        self.paths = [path for path in listed.split("\0") if path and (ROOT / path).is_file()]

    def hash(self):
        """Of all that can make a difference to what the simulator finds."""
        digest = hashlib.sha256()
        for path in filter(lambda path: path.endswith(COMPILED), self.paths):
            content = (ROOT / path).read_bytes()
            digest.update(f"{path} {len(content)}\n".encode() + content)
        return digest.hexdigest()


class Copy:
    """A copy of the tree in which bugs are planted, one at a time."""

    def __init__(self, number):
        self.source = WORK / f"copy-{number}"
        # It lies as it does in the tree, so that all share ccache's objects.
        self.build_folder = self.source / "build" / "release"

    def bring_up_to_date(self, tree):
        """What is the same keeps its time."""
        wanted = set(tree.paths)
        if self.source.exists():
            for folder, folders, files in os.walk(self.source):
                if pathlib.Path(folder) == self.source:
                    folders[:] = [name for name in folders if name != "build"]
                for name in files:
                    old = pathlib.Path(folder) / name
                    if str(old.relative_to(self.source)) not in wanted:
                        old.unlink()
        for path in tree.paths:
            original, copied = ROOT / path, self.source / path
            if copied.is_file() and copied.read_bytes() == original.read_bytes():
                continue
            copied.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(original, copied)
            shutil.copymode(original, copied)

    def configure(self):
        """Without unity groups, so that a mutant costs one source and not its whole group."""
        result = subprocess.run(["cmake", "--preset", "release", "-DFLOTILLA_UNITY=OFF"],
                                cwd=self.source, capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise Failure(f"cmake fails:\n{result.stdout[-2000:]}{result.stderr[-4000:]}")

    def build(self, targets, what, jobs):
        result = subprocess.run(["ninja", "-C", str(self.build_folder), "-j", str(jobs), *targets],
                                capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise Failure(f"{what} does not compile:\n{result.stdout[-4000:]}"
                          f"{result.stderr[-2000:]}")

    def plant(self, mutant):
        """Returns the mutated files' contents as they were."""
        before = {}
        for change in mutant.changes:
            file = self.source / change.file
            text = file.read_text()
            before.setdefault(file, text)
            if text.count(change.old) != 1:
                self.restore(before)
                raise Failure(f"{mutant.name} does not apply: what it replaces in {change.file} "
                              f"is there {text.count(change.old)} times")
            file.write_text(text.replace(change.old, change.new))
        return before

    @staticmethod
    def restore(before):
        # With a new time: the objects of the mutant are younger than the old one.
        for file, text in before.items():
            file.write_text(text)

    def sweep(self, world, seeds, jobs, *options):
        return run([str(self.build_folder / "bin" / "simulate"), f"--world={world}",
                    f"--seeds={seeds}", "--first=1", f"--jobs={jobs}", *options],
                   SWEEP_SECONDS_MAX)

    def unit_tests(self, *options):
        test = self.build_folder / "tests" / "simulation" / "simulation_test"
        return run([str(test), *options], TEST_SECONDS_MAX)


# What a run that is stopped must not leave behind.
RUNNING = set()


def run(command, seconds):
    """Exit code, output and errors; an exit code of None: it did not end in time."""
    # With a bug, what is said may be no text.
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          errors="replace", start_new_session=True) as process:
        RUNNING.add(process)
        try:
            output, errors = process.communicate(timeout=seconds)
            return process.returncode, output, errors
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, 9)
            output, errors = process.communicate()
            return None, output, errors
        finally:
            RUNNING.discard(process)


def reason(failure, errors):
    """What a failed seed says; where it aborted, what it said before."""
    checks = re.findall(r"^(\S+?):\d+: (CHECK failed: .*)$", errors, re.MULTILINE)
    if failure.startswith("aborted") and checks:
        file, check = checks[-1]
        return f"{check} ({pathlib.Path(file).name})"
    return failure


def judge_product(copy, mutant, seeds):
    for world in mutant.worlds:
        code, output, errors = copy.sweep(world, seeds, 1, "--until-failure")
        failed = re.search(r"^FAILED seed (\d+): (.*)$", output, re.MULTILINE)
        if failed:
            return {"caught_by": reason(failed.group(2), errors), "seed": int(failed.group(1)),
                    "world": world}
        if code is None:
            return {"caught_by": None, "why": f"no verdict after {SWEEP_SECONDS_MAX} s"}
        if code != 0:
            raise Failure(f"{mutant.name}: the simulator failed without a seed:\n{output}{errors}")
    return {"caught_by": None, "why": f"{seeds} seeds passed"}


def judge_harness(copy, mutant):
    code, output, _ = copy.unit_tests("--gtest_brief=1")
    if code is None:
        return {"caught_by": None, "why": f"no verdict of its tests after {TEST_SECONDS_MAX} s"}
    if code != 0:
        failed = re.search(r"^\[  FAILED  \] (\S+?)[, ]", output, re.MULTILINE)
        return {"caught_by": "test " + failed.group(1) if failed else "a test that aborts",
                "seed": 0}
    for world in mutant.worlds:
        code, output, errors = copy.sweep(world, HARNESS_SEEDS, 1)
        failed = re.search(r"^FAILED seed (\d+): (.*)$", output, re.MULTILINE)
        if failed:
            return {"caught_by": reason(failed.group(2), errors), "seed": int(failed.group(1)),
                    "world": world}
        if code is None:
            return {"caught_by": None, "why": f"no verdict after {SWEEP_SECONDS_MAX} s"}
        if code != 0:
            never = re.findall(r"^\s*never  (\S+)$", output, re.MULTILINE)
            return {"caught_by": "never seen: " + ", ".join(never), "seed": HARNESS_SEEDS,
                    "world": world}
    return {"caught_by": None, "why": f"unit tests and {HARNESS_SEEDS} seeds passed"}


class Results:
    def __init__(self, tree_hash, seeds):
        self.base = f"{tree_hash} {seeds}"
        self.known = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
        self.lock = threading.Lock()

    def key(self, what):
        return hashlib.sha256(f"{self.base} {what!r}".encode()).hexdigest()

    def get(self, what):
        return self.known.get(self.key(what))

    def put(self, what, result):
        with self.lock:
            self.known[self.key(what)] = result
            partial = RESULTS.with_suffix(".tmp")
            partial.write_text(json.dumps(self.known, indent=1))
            partial.replace(RESULTS)


def check_unchanged(copy, worlds, harness, seeds, results):
    """What fails without a bug proves nothing about one."""
    # A sweep of those few must also see what it is blamed for not seeing with a bug.
    sweeps = [(world, seeds, "--until-failure") for world in worlds]
    sweeps += [(world, HARNESS_SEEDS) for world in worlds if harness]
    for world, count, *options in sweeps:
        if results.get(("unchanged", world, count)):
            continue
        print(f"without a bug: {count} seeds of the {world} world ...", flush=True)
        code, output, errors = copy.sweep(world, count, JOBS, *options)
        if code != 0:
            failed = re.search(r"^FAILED seed (\d+): (.*)$", output, re.MULTILINE)
            said = output
            if failed:
                said = f"seed {failed.group(1)}: {reason(failed.group(2), errors)}"
            raise Failure(f"the unchanged tree fails: {said}")
        results.put(("unchanged", world, count), {"passed": True})
    if harness:
        code, output, _ = copy.unit_tests()
        if code != 0:
            raise Failure(f"the unchanged tree fails:\n{output[-3000:]}")


def try_one(copy, mutant, seeds):
    targets = ["simulate", "simulation_test"] if mutant.harness else ["simulate"]
    before = copy.plant(mutant)
    try:
        start = time.monotonic()
        copy.build(targets, mutant.name, 1)
        result = (judge_harness(copy, mutant) if mutant.harness
                  else judge_product(copy, mutant, seeds))
        result["seconds"] = round(time.monotonic() - start)
    finally:
        copy.restore(before)
    return result


def try_all(copies, mutants, seeds, results):
    """Each copy takes one mutant after the other, on one core. Yields (mutant, result, known)."""
    free = queue.SimpleQueue()
    for copy in copies:
        free.put(copy)

    def verdict(mutant):
        known = results.get(mutant)
        if known is not None:
            return mutant, known, True
        copy = free.get()
        try:
            result = try_one(copy, mutant, seeds)
        except Failure as failure:
            # The others are tried nevertheless; this one is tried again the next time.
            return mutant, {"caught_by": None, "why": str(failure), "seconds": 0}, False
        finally:
            free.put(copy)
        results.put(mutant, result)
        return mutant, result, False

    with concurrent.futures.ThreadPoolExecutor(len(copies)) as pool:
        verdicts = [pool.submit(verdict, mutant) for mutant in mutants]
        try:
            for done in concurrent.futures.as_completed(verdicts):
                yield done.result()
        except BaseException:
            pool.shutdown(wait=False, cancel_futures=True)
            for process in list(RUNNING):
                os.killpg(process.pid, signal.SIGKILL)
            raise


def is_expected(mutant, result):
    return any(text in result["caught_by"] for text in mutant.expected)


def describe(mutant, result):
    if result["caught_by"] is None:
        return f"NOT CAUGHT: {result['why']} ({result['seconds']} s)"
    where = f" in seed {result['seed']}" if result["seed"] else ""
    other = "" if is_expected(mutant, result) else f"; expected: {' or '.join(mutant.expected)}"
    return f"caught by \"{result['caught_by']}\"{where} ({result['seconds']} s){other}"


def chosen_mutants():
    mutants = catalogue.all_mutants()
    only = os.environ.get("ONLY", "")
    if not only:
        return mutants
    names = only.split(",")
    chosen = [m for m in mutants if m.name in names or catalogue.area_of(m) in names]
    if not chosen:
        raise Failure(f"no mutant is called {only}")
    return chosen


def print_table(rows):
    print(f"\n{'mutant':40} {'seeds':>5} {'s':>4}  caught by")
    for mutant, result in rows:
        seed = result.get("seed", "-")
        print(f"{mutant.name:40} {seed:>5} {result['seconds']:>4}  "
              f"{result['caught_by'] or 'NOBODY: ' + result['why']}")


def summary(rows):
    product = [result for mutant, result in rows if not mutant.harness]
    harness = [result for mutant, result in rows if mutant.harness]
    seeds = [result["seed"] for result in product if result["caught_by"]] or [0]
    return {"mutants": len(product), "caught": sum(r["caught_by"] is not None for r in product),
            "harness_mutants": len(harness),
            "harness_caught": sum(r["caught_by"] is not None for r in harness),
            "median_seeds": round(statistics.median(seeds)), "worst_seeds": max(seeds)}


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    seeds = int(os.environ.get("SEEDS", "1000"))
    mutants = chosen_mutants()
    worlds = sorted({world for mutant in mutants for world in mutant.worlds})
    harness = any(mutant.harness for mutant in mutants)
    subprocess.run([str(ROOT / "scripts" / "setup")], check=True)
    WORK.mkdir(parents=True, exist_ok=True)
    tree = Tree()
    results = Results(tree.hash(), seeds)
    copies = [Copy(number) for number in range(1, min(JOBS, len(mutants)) + 1)]
    for copy in copies:
        copy.bring_up_to_date(tree)
        copy.configure()
        copy.build(["simulate"] + (["simulation_test"] if harness else []), "the unchanged tree",
                   JOBS)
    check_unchanged(copies[0], worlds, harness, seeds, results)
    rows = []
    for mutant, result, known in try_all(copies, mutants, seeds, results):
        rows.append((mutant, result))
        print(f"[{len(rows)}/{len(mutants)}] {mutant.name} ... {describe(mutant, result)}"
              f"{' (known)' if known else ''}", flush=True)
    rows.sort(key=lambda row: mutants.index(row[0]))
    print_table(rows)
    total = summary(rows)
    print(json.dumps(total, separators=(",", ":")))
    missed = total["mutants"] - total["caught"] + total["harness_mutants"] - total["harness_caught"]
    return 1 if missed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        print(failure, flush=True)
        sys.exit(1)

"""Plants one bug after the other; the simulator must find every one.

The catalogue is tests/mutants/. ONLY=name[,name...] or ONLY=area picks some; SEEDS=1000 says how
many seeds may be needed. Results are kept in build/mutants/results.json, so that a run which was
stopped goes on where it was, and each mutant's seed in seeds.txt, so that every machine tries that
one first. The last line is JSON; exits with 0 only if all were caught.
"""

import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time

import mutants as catalogue
from mutants.known_seeds import KnownSeeds
from mutants.planting import BUILD, SIMULATE, UNIT_TESTS, Failure, Planter

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = pathlib.Path(os.environ.get("REPORTS") or ROOT / "build" / "mutants").resolve()
RESULTS = WORK / "results.json"
JOBS = len(os.sched_getaffinity(0))
# A sweep of fewer seeds need not have seen every situation (tests/simulation/sweep_summary.h).
HARNESS_SEEDS = 300
SWEEP_SECONDS_MAX = 15 * 60
TEST_SECONDS_MAX = 5 * 60

# What a run that is stopped must not leave behind.
RUNNING = set()


def run(command, seconds):
    """Exit code, output and errors; an exit code of None: it did not end in time."""
    # With a bug, what is said may be no text.
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          errors="replace", process_group=0) as process:
        RUNNING.add(process)
        try:
            output, errors = process.communicate(timeout=seconds)
            if process.returncode == -signal.SIGKILL:
                raise Failure("the run was stopped")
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


def sweep(program, world, first, seeds, *options):
    return run([program, f"--world={world}", f"--seeds={seeds}", f"--first={first}", "--jobs=1",
                *options], SWEEP_SECONDS_MAX)


def first_failure(program, world, first, seeds):
    code, output, errors = sweep(program, world, first, seeds, "--until-failure")
    failed = re.search(r"^FAILED seed (\d+): (.*)$", output, re.MULTILINE)
    if failed:
        return {"caught_by": reason(failed.group(2), errors), "seed": int(failed.group(1)),
                "world": world}
    if code is None:
        raise Failure(f"no verdict after {SWEEP_SECONDS_MAX} s")
    if code != 0:
        raise Failure(f"the simulator failed without a seed:\n{output}{errors}")
    return None


@functools.cache
def check_unchanged(program, *options):
    """What fails without a bug proves nothing about one."""
    code, output, _ = run([BUILD / program, *options], SWEEP_SECONDS_MAX)
    if code != 0:
        raise Failure(f"the unchanged tree fails with {' '.join(options)}:\n{output[-1000:]}")


def judge_product(program, mutant, seeds, earlier):
    sweeps = [(world, 1, seeds) for world in mutant.worlds]
    # The seed that caught it in an earlier build often still does.
    if earlier and earlier.world in mutant.worlds and earlier.seed <= seeds:
        sweeps.insert(0, (earlier.world, earlier.seed, 1))
    for world, first, count in sweeps:
        if found := first_failure(program, world, first, count):
            check_unchanged(SIMULATE, f"--world={world}", f"--first={found['seed']}", "--seeds=1")
            return found
    return {"caught_by": None, "why": f"{seeds} seeds passed"}


def judge_harness(link, mutant, earlier):
    code, output, _ = run([link(UNIT_TESTS), "--gtest_brief=1"], TEST_SECONDS_MAX)
    if code is None:
        raise Failure(f"no verdict of its tests after {TEST_SECONDS_MAX} s")
    if code != 0:
        check_unchanged(UNIT_TESTS)
        failed = re.search(r"^\[  FAILED  \] (\S+?)[, ]", output, re.MULTILINE)
        return {"caught_by": "test " + failed.group(1) if failed else "a test that aborts",
                "seed": 0}
    program = link(SIMULATE)
    result = judge_product(program, mutant, HARNESS_SEEDS, earlier)
    for world in [] if result["caught_by"] else mutant.worlds:
        _, output, _ = sweep(program, world, 1, HARNESS_SEEDS)
        if never := re.findall(r"^\s*never  (\S+)$", output, re.MULTILINE):
            check_unchanged(SIMULATE, f"--world={world}", "--first=1", f"--seeds={HARNESS_SEEDS}")
            return {"caught_by": "never seen: " + ", ".join(never), "seed": HARNESS_SEEDS}
    return result


class Results:
    """The last result of each mutant. It stands while the mutant and the programs are the same."""

    def __init__(self, seeds):
        programs = b"".join((BUILD / program).read_bytes() for program in (SIMULATE, UNIT_TESTS))
        self.base = f"{hashlib.sha256(programs).hexdigest()} {seeds}"
        self.known = json.loads(RESULTS.read_text()) if RESULTS.exists() else {}
        self.lock = threading.Lock()

    def key(self, mutant):
        return hashlib.sha256(f"{self.base} {mutant!r}".encode()).hexdigest()

    def put(self, mutant, result):
        with self.lock:
            self.known[mutant.name] = {**result, "key": self.key(mutant)}
            partial = RESULTS.with_suffix(".tmp")
            partial.write_text(json.dumps(self.known, indent=1))
            partial.replace(RESULTS)


def try_all(mutants, seeds, planter):
    """Tries one mutant on each core. Yields (mutant, result, known)."""
    results = Results(seeds)
    known_seeds = KnownSeeds(ROOT / "tests" / "mutants" / "seeds.txt",
                             {mutant.name for mutant in catalogue.all_mutants()}, WORK)

    def verdict(mutant):
        known = results.known.get(mutant.name, {})
        if known.get("key") == results.key(mutant):
            return mutant, known, True
        earlier = known_seeds.get(mutant.name)
        link = functools.partial(planter.link, mutant, directory=WORK / mutant.name)
        start = time.monotonic()
        try:
            result = (judge_harness(link, mutant, earlier) if mutant.harness
                      else judge_product(link(SIMULATE), mutant, seeds, earlier))
        except Failure as failure:
            # The others are tried nevertheless; this one is tried again the next time.
            return mutant, {"caught_by": None, "why": str(failure), "seconds": 0}, False
        result["seconds"] = round(time.monotonic() - start)
        results.put(mutant, result)
        if "world" in result:
            known_seeds.put(mutant.name, result["world"], result["seed"])
        if result["caught_by"]:
            shutil.rmtree(WORK / mutant.name)
        return mutant, result, False

    with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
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
    subprocess.run([ROOT / "scripts" / "build", "release", SIMULATE, UNIT_TESTS], check=True)
    WORK.mkdir(parents=True, exist_ok=True)
    rows = []
    with tempfile.TemporaryDirectory(dir=WORK) as scratch:
        for mutant, result, known in try_all(mutants, seeds, Planter(pathlib.Path(scratch))):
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

"""The jobs of each suite. Within a lane, the earlier job starts first."""

import dataclasses
import pathlib
import subprocess
from collections.abc import Iterator, Mapping, Sequence

from tests.suite.job import CORES, REPORT, ROOT, Job, Lane, Result
from tests.suite.scheduler import SLOTS

PYTHON = ["/usr/bin/python3", "-B"]
PYTEST = [*PYTHON, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--junitxml={REPORT}"]
RELEASE = ROOT / "build" / "release"
INTEGRATION = ROOT / "tests" / "integration"
# It compiles the client a second time, so it belongs to test-all.
FETCH_CONTENT = INTEGRATION / "clients" / "test_dependency.py"
NEED_GO = (INTEGRATION / "go_client_test.py", INTEGRATION / "tracing" / "tracing_test.py")
INTEGRATION_SECONDS_MAX = 300
# These only end a hang. They allow for a slow machine, and for the simulator's idle priority.
TESTS_SECONDS_MAX = {Lane.FOREGROUND: 600, Lane.BACKGROUND: 1800}
DRILL_SECONDS_MAX = 1200
# Each release costs a build, so the older ones are left to make release-check.
LAST_RELEASE = {"FROM": "last"}
# These hold answers to bounds of 100 ms to a second, so no other cluster runs beside them.
TIMED = ("test_any_node.py", "test_failover.py")

LABELS = ("unit", "grpc", "simulation")
# The simulator's seeds are fixed, so that a result is about the tree and not about luck.
SEEDS = {"release": 1000, "asan": 100, "asan-ci": 8, "tsan": 20}
# CI takes the fewest with which the sweeps require that every rare situation has come up.
CI_SEEDS = 500
MAKE_TEST_SEEDS = 160
# make test leaves these to CI, as well as what needs Go.
NOT_IN_MAKE_TEST = tuple(ROOT / "tests" / path for path in (
    "integration/cli", "integration/http/test_console.py", "integration/migration",
    "integration/network", "integration/operations", "integration/process",
    "integration/python_client", "integration/releases", "bench", "chaos"))
# These sanitizers slow the larger binaries down too much for one job.
SHARDS = {"asan": 4, "tsan": 8}
ASAN_OPTIONS = "detect_stack_use_after_return=1:strict_string_checks=1"
# Recording a whole stack for each allocation costs a tenth of the time, so simulations and CI do
# without. Run a failed test alone to get its report with whole stacks.
SHORT_STACKS = {"ASAN_OPTIONS": f"{ASAN_OPTIONS}:malloc_context_size=2"}
SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": ASAN_OPTIONS,
    "UBSAN_OPTIONS": "print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1:"
                    f"suppressions={ROOT}/tests/tsan_suppressions.txt",
}
# CI sanitizes the sweeps, which run the cores of the server and the client with their parsers, and
# the tests of files and threads. make test-asan has the rest.
ASAN_CI_OPTIONS = {**SANITIZER_OPTIONS, **SHORT_STACKS, "GTEST_FILTER": "-WorldRegressions.*"}
IN_ASAN_CI = ("flotilla_simulation_test", "base_test", "proto_test")


def build(preset: str, name: str, *targets: str, needs: Sequence[Job] = ()) -> Job:
    return Job(f"build {preset}", f"build {name}", ["scripts/build", preset, "-k0", *targets],
               Result.BUILD, Lane.BACKGROUND, CORES, needs)


def gtest_binaries(preset: str, labels: Sequence[str]) -> dict[pathlib.Path, str]:
    """Configures the build, and returns the GoogleTest binaries to run with their labels."""
    subprocess.run(["scripts/build", preset, "--configure"], cwd=ROOT, check=True)
    lines = (ROOT / "build" / preset / "test_binaries.txt").read_text().splitlines()
    listed = {pathlib.Path(path): label for label, path in (line.split(" ", 1) for line in lines)}
    return {binary: label for binary, label in listed.items() if label in labels}


def gtests(preset: str, binaries: Mapping[pathlib.Path, str], built: Job, seeds: str | None,
           variables: Mapping[str, str]) -> Iterator[Job]:
    """A process for each binary, since starting one for each test costs more than the tests."""
    environment = {"FLOTILLA_SIM_SEEDS": seeds or str(SEEDS[preset]), **variables}
    scale = max(1, int(seeds or 0) / SEEDS[preset])
    suffix = "" if preset == "release" else f" ({preset})"
    for binary, label in binaries.items():
        lane, shards, options = Lane.FOREGROUND, SHARDS.get(preset, 1), environment
        if label == "simulation":
            lane, shards, options = Lane.BACKGROUND, 4 * CORES, environment | SHORT_STACKS
        for shard in range(shards):
            number = f" {shard + 1}/{shards}" if shards > 1 else ""
            yield Job(label + suffix, binary.name + number + suffix,
                      [binary, "--gtest_brief=1", f"--gtest_output=xml:{REPORT}"], Result.JUNIT,
                      lane, needs=[built], folder=binary.parent,
                      seconds_max=TESTS_SECONDS_MAX[lane] * scale,
                      environment={**options, "GTEST_TOTAL_SHARDS": str(shards),
                                   "GTEST_SHARD_INDEX": str(shard)})


def integration(file: pathlib.Path, built: Job) -> Job:
    return Job("integration", file.name, [*PYTEST, file, f"--flotillad={RELEASE}/bin/flotillad"],
               Result.JUNIT, slots=SLOTS[Lane.FOREGROUND] if file.name in TIMED else 1,
               needs=[built], seconds_max=INTEGRATION_SECONDS_MAX)


def python_tests(built: Job, left_out: Sequence[pathlib.Path]) -> Iterator[Job]:
    folders = {file.relative_to(ROOT).parts[1] for file in (ROOT / "tests").rglob("*_test.py")}
    folders -= {path.name for path in [INTEGRATION, *left_out] if path.parent == ROOT / "tests"}
    for folder in sorted(folders):
        yield Job("python", f"tests/{folder}/**/*_test.py",
                  [*PYTEST, "-o", "python_files=*_test.py", f"tests/{folder}"], Result.JUNIT,
                  needs=[built], seconds_max=TESTS_SECONDS_MAX[Lane.FOREGROUND])


@dataclasses.dataclass
class Catalogue:
    scratch: pathlib.Path
    # Overrides the number of seeds of each world.
    seeds: str | None
    # Whether the user picks jobs by name, and so may pick those that make test leaves to CI.
    is_picked: bool = False

    def __post_init__(self) -> None:
        # The programs come first, so that the integration tests run while the rest compiles.
        self.programs = build("release", "the programs", "flotilla_integration_tests")
        self.everything = build("release", "the tests", "all", needs=[self.programs])

    def test(self) -> list[Job]:
        return self.on_release_build(self.seeds or str(MAKE_TEST_SEEDS), self.is_picked)

    def thorough(self) -> list[Job]:
        return self.on_release_build(self.seeds, is_whole=True)

    def go(self) -> list[Job]:
        """With an empty cache, compiling gRPC and staticcheck takes five minutes of CPU."""
        check = Job("style", "scripts/go-client check", ["scripts/go-client", "check"],
                    Result.ONE_TEST, seconds_max=DRILL_SECONDS_MAX, may_skip=True)
        # The check fills Go's build cache.
        return [check, *(dataclasses.replace(integration(file, self.programs),
                                             needs=[self.programs, check]) for file in NEED_GO)]

    def on_release_build(self, seeds: str | None, is_whole: bool) -> list[Job]:
        left_out = () if is_whole else NOT_IN_MAKE_TEST
        binaries = {binary: label for binary, label in gtest_binaries("release", LABELS).items()
                    if is_whole or binary.name != "scenarios_test"}
        # Its nodes and workloads need both cores, so no other job starts beside it.
        chaos = Job("chaos", "make chaos", ["scripts/run", "chaos"], Result.ONE_TEST,
                    slots=SLOTS[Lane.FOREGROUND], needs=[self.everything],
                    seconds_max=DRILL_SECONDS_MAX, may_skip=True,
                    environment={"MINUTES": "0.7", "SEED": "1", "REPORTS": str(self.scratch),
                                 "FAULTS": "kill: leader,partition: leader,pause,transfer"})
        # A larger file tends to take longer, and should not be the last to start. A job has its
        # lane to itself only if it starts before the others.
        files = sorted(INTEGRATION.rglob("test_*.py"),
                       key=lambda file: (file.name not in TIMED, -file.stat().st_size))
        return [
            self.programs, self.everything,
            Job("style", "tests/tidy", [*PYTHON, "tests/tidy/run_tidy.py"], Result.LAST_LINE),
            Job("style", "flake8", ["flake8"], Result.ONE_TEST),
            Job("style", "mypy", ["mypy"], Result.ONE_TEST),
            *(self.go() if is_whole else ()),
            *(integration(file, self.programs) for file in files
              if not any(map(file.is_relative_to, [FETCH_CONTENT, *left_out]))),
            Job("docs", "make docs-test", ["scripts/run", "docs-test"], Result.ONE_TEST,
                needs=[self.everything], seconds_max=INTEGRATION_SECONDS_MAX, may_skip=True),
            chaos, *python_tests(self.everything, left_out),
            *gtests("release", binaries, self.everything, seeds, {}),
        ]

    def sanitized(self, preset: str, *labels: str, only: Sequence[str] = (),
                  variables: Mapping[str, str] = SANITIZER_OPTIONS) -> list[Job]:
        binaries = {binary: label for binary, label in gtest_binaries(preset, labels).items()
                    if not only or binary.name in only}
        built = build(preset, f"the tests ({preset})", *(binary.name for binary in binaries))
        return [built, *gtests(preset, binaries, built, self.seeds, variables)]

    def asan(self) -> list[Job]:
        return self.sanitized("asan", *LABELS)

    def tsan(self) -> list[Job]:
        # gRPC is not built with the sanitizer, which would see none of its synchronisation. The
        # simulator has only one thread.
        return self.sanitized("tsan", "unit")

    def drill(self, name: str, *needs: Job) -> Job:
        # The figures are left out, because they need a quiet machine.
        return Job("drills", f"make {name}", ["scripts/run", name], Result.ONE_TEST,
                   needs=[self.everything, *needs], environment={"MEASURE": "0", **LAST_RELEASE},
                   seconds_max=DRILL_SECONDS_MAX, may_skip=True)

    def upgrade_asan_and_lint(self, asan: list[Job]) -> list[Job]:
        release = Job("build releases", "build the releases", ["scripts/upgrade-test", "--build"],
                      Result.BUILD, Lane.BACKGROUND, CORES, environment=LAST_RELEASE, may_skip=True)
        return [release, self.drill("upgrade-test", release), *asan,
                Job("lint", "clang-tidy and clang-format", ["scripts/lint", "--changed"],
                    Result.LAST_LINE, Lane.BACKGROUND, CORES)]

    def ci(self) -> list[Job]:
        asan = self.sanitized("asan-ci", *LABELS, only=IN_ASAN_CI, variables=ASAN_CI_OPTIONS)
        return (self.on_release_build(self.seeds or str(CI_SEEDS), is_whole=True)
                + self.upgrade_asan_and_lint(asan))

    def rest(self) -> list[Job]:
        """What make test-all adds to `thorough`. Each job needs a part in release_check.py."""
        return [
            self.programs, self.everything,
            *map(self.drill, ["security-test", "backup-test", "redis-apps-test"]),
            Job("outside", "the installed package", ["scripts/consumer-test", RELEASE],
                Result.ONE_TEST, needs=[self.everything]),
            *self.upgrade_asan_and_lint(self.asan()),
            dataclasses.replace(integration(FETCH_CONTENT, self.programs), part="outside",
                                seconds_max=3 * INTEGRATION_SECONDS_MAX),
            Job("includes", "each file alone", [*PYTHON, "-m", "tests.suite.each_file"],
                Result.LAST_LINE, Lane.BACKGROUND, CORES),
        ]

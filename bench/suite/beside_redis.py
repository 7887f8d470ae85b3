"""redis-benchmark against three nodes and one Redis, in interleaved rounds. Usage: make bench-redis

The last line is JSON, for clients that all use one node's port. Each figure is the median of the
rounds, and each ratio the median of the rounds' own ratios. Above 1, Flotilla is faster.
"""

import dataclasses
import json
import pathlib
import tempfile
from collections.abc import Iterator, Sequence

from bench.suite import machine, redis_load
from bench.suite.case import Report
from bench.suite.measure import is_disturbed, noise_note
from bench.suite.redis_load import Server, load
from bench.suite.rounds import medians, print_spread, setting
from chaos.clusters import processes
from chaos.clusters.local_cluster import temporary_parent

QUIET_SECONDS_MAX = 10
# Each is a test of redis-benchmark and the depth of its pipeline.
CASES = {"set": ("set", 1), "get": ("get", 1), "set_p16": ("set", 16), "get_p16": ("get", 16)}
LAST_LINE = ("set_per_s", "set_ratio", "get_per_s", "get_ratio", "set_p16_ratio", "get_p16_ratio",
             "cpu_us_per_set")
# So many random writes leave less than 1 % of the keys absent.
FILL_REQUESTS = 5 * redis_load.KEYS
WARM_UP_TURNS = 60

Round = dict[str, Report]


def measure(server: Server, test: str, pipeline: int, seconds: float) -> Report:
    """redis-benchmark ends by count, so a warm-up finds the count that takes `seconds`."""
    turn = redis_load.CLIENTS * pipeline
    per_s = load(server, test, pipeline, WARM_UP_TURNS * turn)["per_s"]
    return load(server, test, pipeline, turn * max(1, round(per_s * seconds / turn)))


def runs(ours: Server, theirs: Server, seconds: float) -> Iterator[tuple[str, Report]]:
    for server in (ours, theirs):
        load(server, *CASES["set_p16"], FILL_REQUESTS)
    for name, case in CASES.items():
        yield name, measure(ours, *case, seconds)
        yield f"{name} redis", measure(theirs, *case, seconds)
    # These come last because they add keys of their own, with hash tags.
    all_nodes = dataclasses.replace(ours, options=("--cluster",))
    for name, case in CASES.items():
        yield f"{name} --cluster", measure(all_nodes, *case, seconds)


def one_round(label: str, seconds: float) -> Round:
    reports: Round = {}
    with tempfile.TemporaryDirectory(prefix="flotilla-bench.", dir=temporary_parent()) as path:
        folder = pathlib.Path(path)
        with redis_load.flotilla(folder) as ours, redis_load.redis(folder) as theirs:
            for name, report in runs(ours, theirs, seconds):
                reports[name] = report
                print(f"{label} {name:18} {report['per_s']:8.0f}/s  p50 {report['p50_ms']:6.2f}  "
                      f"p99 {report['p99_ms']:6.2f} ms  CPU {report['server_cpu_us']:5.1f} us"
                      f"{noise_note(report)}", flush=True)
    return reports


def figures_of(reports: Round) -> dict[str, float]:
    figures = {}
    for name in CASES:
        theirs = figures[f"{name}_per_s redis"] = reports[f"{name} redis"]["per_s"]
        for way in ("", " --cluster"):
            figures[f"{name}_per_s{way}"] = reports[name + way]["per_s"]
            figures[f"{name}_ratio{way}"] = reports[name + way]["per_s"] / theirs
    return figures | {f"cpu_us_per_set{way}": reports[f"set{way}"]["server_cpu_us"]
                      for way in (" redis", "", " --cluster")}


def last_line(rounds: Sequence[Round]) -> str:
    figures = medians([figures_of(reports) for reports in rounds])
    return json.dumps({name: figures[name] for name in LAST_LINE}, separators=(",", ":"))


def main() -> None:
    count, seconds = setting("ROUNDS", 3), setting("RUN_S", 3)
    print(f"Three nodes beside one Redis {redis_load.redis_version()} with appendfsync always, on "
          f"{machine.describe()}.\n{redis_load.CLIENTS} clients, {redis_load.KEYS} random keys. "
          "CPU: all servers, for each request.", flush=True)
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    rounds = [one_round(f"{number}/{count}", seconds) for number in range(1, count + 1)]
    print_spread([figures_of(reports) for reports in rounds],
                 [is_disturbed(report) for reports in rounds for report in reports.values()])
    print(last_line(rounds))


if __name__ == "__main__":
    processes.run_main(main)

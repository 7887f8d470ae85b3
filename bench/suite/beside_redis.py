"""Three nodes beside one Redis, in interleaved rounds. Usage: make bench-redis

ONLY=set,get,set_p16,get_p16,lock,limiter,queue,celery,celery_tagged,zadd,rank_cost,pop_cost picks
cases, and the last line then has only their figures.

The last line is JSON, for clients that all use one node's port. Each figure is the median of the
rounds, and each ratio the median of the rounds' own ratios. Above 1, Flotilla is faster.
The two cost ratios compare Flotilla with itself, by the nodes' CPU time for a request: a rank among
a million members with one among a thousand, and a pop after ten million with the first.
"""

import dataclasses
import itertools
import json
import pathlib
import tempfile
from collections.abc import Callable, Iterator, Sequence

from bench.suite import machine, redis_collections, redis_load, redis_scripts
from bench.suite.case import Report
from bench.suite.measure import is_disturbed, noise_note
from bench.suite.redis_load import Server, load
from bench.suite.rounds import chosen, medians, print_spread, setting
from chaos.clusters import processes
from chaos.clusters.local_cluster import temporary_parent

QUIET_SECONDS_MAX = 10
# Each is a test of redis-benchmark and the depth of its pipeline.
CASES = {"set": ("set", 1), "get": ("get", 1), "set_p16": ("set", 16), "get_p16": ("get", 16)}
SCRIPTS = {"lock": redis_scripts.locks, "limiter": redis_scripts.limiter}
COLLECTIONS: dict[str, Callable[[Server, float], Report]] = {
    "queue": redis_collections.queue, "celery": redis_collections.celery,
    "celery_tagged": redis_collections.celery_tagged, "zadd": redis_collections.zadd}
COSTS = {"rank_cost": redis_collections.rank_cost, "pop_cost": redis_collections.pop_cost}
LAST_LINE = ("set_per_s", "set_ratio", "get_per_s", "get_ratio", "set_p16_ratio", "get_p16_ratio",
             "cpu_us_per_set", "lock_ratio", "limiter_ratio", "queue_ratio", "zadd_ratio",
             "celery_ratio", "celery_tagged_ratio", "pop_cost_ratio", "rank_cost_ratio")
# So many random writes leave less than 1 % of the keys absent.
FILL_REQUESTS = 5 * redis_load.KEYS
WARM_UP_TURNS = 60
WARM_UP_SECONDS = 0.5

Round = dict[str, Report]


def measure(server: Server, test: str, pipeline: int, seconds: float) -> Report:
    """redis-benchmark ends by count, so a warm-up finds the count that takes `seconds`."""
    turn = redis_load.CLIENTS * pipeline
    per_s = load(server, test, pipeline, WARM_UP_TURNS * turn)["per_s"]
    return load(server, test, pipeline, turn * max(1, round(per_s * seconds / turn)))


def command_runs(names: Sequence[str], ours: Server, theirs: Server, seconds: float
                 ) -> Iterator[tuple[str, Report]]:
    cases = {name: CASES[name] for name in names if name in CASES}
    for server in (ours, theirs) if cases else ():
        load(server, *CASES["set_p16"], FILL_REQUESTS)
    for name, case in cases.items():
        yield name, measure(ours, *case, seconds)
        yield f"{name} redis", measure(theirs, *case, seconds)
    # These come last because they add keys of their own, with hash tags.
    all_nodes = dataclasses.replace(ours, options=("--cluster",))
    for name, case in cases.items():
        yield f"{name} --cluster", measure(all_nodes, *case, seconds)


def script_runs(names: Sequence[str], ours: Server, theirs: Server, seconds: float
                ) -> Iterator[tuple[str, Report]]:
    for name in filter(names.__contains__, SCRIPTS):
        servers = {name: ours.each_port()[0], f"{name} redis": theirs}
        if name == "limiter":
            # Here the nodes compete for the key.
            servers[f"{name} all nodes"] = ours
        for label, server in servers.items():
            SCRIPTS[name](server, WARM_UP_SECONDS)
            yield label, SCRIPTS[name](server, seconds)


def collection_runs(names: Sequence[str], ours: Server, theirs: Server, seconds: float
                    ) -> Iterator[tuple[str, Report]]:
    for name in filter(names.__contains__, COLLECTIONS):
        # Redis goes first, because the nodes still compact after their run.
        yield f"{name} redis", COLLECTIONS[name](theirs, seconds)
        yield name, COLLECTIONS[name](ours, seconds)
    for name in filter(names.__contains__, COSTS):
        yield from zip((f"{name} base", name), COSTS[name](ours))


def one_round(label: str, names: Sequence[str], seconds: float) -> Round:
    reports: Round = {}
    with tempfile.TemporaryDirectory(prefix="flotilla-bench.", dir=temporary_parent()) as path:
        folder = pathlib.Path(path)
        with redis_load.flotilla(folder) as ours, redis_load.redis(folder) as theirs:
            for name, report in itertools.chain.from_iterable(
                    runs(names, ours, theirs, seconds)
                    for runs in (command_runs, script_runs, collection_runs)):
                reports[name] = report
                latency = (f"p50 {report['p50_ms']:6.2f}  p99 {report['p99_ms']:6.2f} ms"
                           if "p50_ms" in report else "")
                print(f"{label} {name:19} {report['per_s']:8.0f}/s  {latency:25}  "
                      f"CPU {report['server_cpu_us']:5.1f} us{noise_note(report)}", flush=True)
    return reports


def figures_of(reports: Round) -> dict[str, float]:
    figures = {}
    for label, report in reports.items():
        name = label.split()[0]
        way = label.removeprefix(name)
        figures[f"{name}_per_s{way}"] = report["per_s"]
        if label in COSTS:
            base = reports[f"{name} base"]
            figures[f"{name}_ratio"] = report["server_cpu_us"] / base["server_cpu_us"]
        elif way not in (" redis", " base"):
            figures[f"{name}_ratio{way}"] = report["per_s"] / reports[f"{name} redis"]["per_s"]
        if name == "set":
            figures[f"cpu_us_per_set{way}"] = report["server_cpu_us"]
    return figures


def last_line(rounds: Sequence[Round]) -> str:
    figures = medians([figures_of(reports) for reports in rounds])
    return json.dumps({name: figures[name] for name in LAST_LINE if name in figures},
                      separators=(",", ":"))


def main() -> None:
    count, seconds = setting("ROUNDS", 3), setting("RUN_S", 3)
    names = chosen([*CASES, *SCRIPTS, *COLLECTIONS, *COSTS])
    print(f"Three nodes beside one Redis {redis_load.redis_version()} with appendfsync always, on "
          f"{machine.describe()}.\n{redis_load.CLIENTS} clients, {redis_load.KEYS} random keys. "
          "CPU: all servers, for each request, or each lock with its release.", flush=True)
    machine.wait_until_quiet(QUIET_SECONDS_MAX)
    rounds = [one_round(f"{number}/{count}", names, seconds) for number in range(1, count + 1)]
    print_spread([figures_of(reports) for reports in rounds],
                 [is_disturbed(report) for reports in rounds for report in reports.values()])
    print(last_line(rounds))


if __name__ == "__main__":
    processes.run_main(main)

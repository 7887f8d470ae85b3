"""Loads on lists and sorted sets, and how their cost depends on age and size."""

import concurrent.futures
import pathlib
import socket
import tempfile
import time
from collections.abc import Callable

from bench.suite import machine
from bench.suite.case import Report
from bench.suite.redis_load import CLIENTS, RUN_SECONDS_MAX, Server, benchmark
from bench.suite.redis_scripts import command

ELEMENT = "e" * 100
MEMBERS = 1_000_000
POPS = 10_000_000
WARM_UP_REQUESTS = 20 * CLIENTS
COST_REQUESTS = 50_000
# redis-benchmark puts twelve digits in place of this.
RANDOM = "__rand_int__"


def queue(server: Server, seconds: float) -> Report:
    """Half of the clients push to one list, and the others wait on it. Counts the elements."""
    def run(count: int) -> Report:
        half = ("-c", str(CLIENTS // 2))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pushes = pool.submit(benchmark, server, count, *half, "lpush", "queue", ELEMENT)
            pops = benchmark(server, count, *half, "brpop", "queue", "0")
            pushes.result()
        _expect(server, 0, "llen", "queue")
        return pops

    return _for_seconds(run, seconds)


def zadd(server: Server, seconds: float) -> Report:
    """Gives random members of a large sorted set new random scores."""
    key = _sorted_set(server, MEMBERS)
    report = _for_seconds(lambda count: benchmark(server, count, "-r", str(MEMBERS),
                                                  "zadd", key, RANDOM, RANDOM), seconds)
    _expect(server, MEMBERS, "zcard", key)
    return report


def celery(server: Server, seconds: float, is_tagged: bool = False) -> Report:
    """Counts tasks, from sending the first to reading the last result."""
    # Only this case needs Celery to be installed.
    from chaos.drills.redis_apps.queues import CeleryQueue, TaggedCeleryQueue

    kind = TaggedCeleryQueue if is_tagged else CeleryQueue
    with (tempfile.TemporaryDirectory() as folder,
          kind(f"redis://{server.host}:{server.ports[0]}", pathlib.Path(folder)) as tasks):
        def run(count: int) -> Report:
            began, cpu = time.monotonic(), server.cpu_seconds()
            tasks.enqueue(range(len(tasks.enqueued), len(tasks.enqueued) + count))
            tasks.collect_results()
            return {"per_s": count / (time.monotonic() - began),
                    "server_cpu_us": 1e6 * (server.cpu_seconds() - cpu) / count}

        others = machine.OtherWork(server.pids)
        tasks.start_workers()
        run(1)
        report = _for_seconds(run, seconds, warm_up=100)
        # The workers' CPU time counts as ours once they have ended.
        tasks.stop_workers()
        return {**report, "other_work": others.share()}


def celery_tagged(server: Server, seconds: float) -> Report:
    return celery(server, seconds, is_tagged=True)


def pop_cost(server: Server) -> tuple[Report, Report]:
    """Single pops from a new list, and after POPS elements have passed through it."""
    batch = 100

    def push() -> None:
        benchmark(server, COST_REQUESTS // batch, "-c", "8", "lpush", "aged", *[ELEMENT] * batch)

    def measure() -> Report:
        push()
        return benchmark(server, COST_REQUESTS, "rpop", "aged")

    # The list is never empty, which would make it a new one.
    push()
    first = measure()
    for _ in range(POPS // COST_REQUESTS):
        push()
        benchmark(server, COST_REQUESTS // batch, "-c", "8", "rpop", "aged", str(batch))
    last = measure()
    _expect(server, COST_REQUESTS, "llen", "aged")
    return first, last


def rank_cost(server: Server) -> tuple[Report, Report]:
    """The ranks of random members among a thousand, and among MEMBERS."""
    def measure(size: int) -> Report:
        words = ("-r", str(size), "zrank", _sorted_set(server, size), RANDOM)
        benchmark(server, COST_REQUESTS, *words)
        return benchmark(server, COST_REQUESTS, *words)

    return measure(1000), measure(MEMBERS)


def _for_seconds(run: Callable[[int], Report], seconds: float, warm_up: int = WARM_UP_REQUESTS
                 ) -> Report:
    return run(max(warm_up, round(run(warm_up)["per_s"] * seconds)))


def _sorted_set(server: Server, size: int) -> str:
    """Returns the key of a set with all members that RANDOM can name. Creates it if necessary."""
    key, batch = f"scores:{size}", 1000
    with socket.create_connection((server.host, server.ports[0]), RUN_SECONDS_MAX) as connection:
        for first in range(int(server.ask("zcard", key)), size, batch):
            pairs = (word for n in range(first, first + batch) for word in (str(n), f"{n:012}"))
            connection.sendall(command("zadd", key, *pairs))
            connection.recv(256)
    _expect(server, size, "zcard", key)
    return key


def _expect(server: Server, expected: int, *words: str) -> None:
    if (reply := server.ask(*words)) != str(expected):
        raise RuntimeError(f"{' '.join(words)} is {reply} instead of {expected}")

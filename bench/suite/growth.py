"""The loads of `make bench-real ONLY=growth` that the load generator cannot drive."""

import base64
import contextlib
import http.client
import json
import pathlib
import random
import socket
import tempfile
import time
from collections.abc import Callable, Iterator

from bench.suite import machine, redis_load, redis_scripts, targets
from bench.suite.case import Case, Report
from chaos.clusters import processes
from chaos.clusters.local_cluster import LocalCluster, temporary_parent
from chaos.clusters.node import plan, with_redis_ports

# The keys of the first pair are in two shards.
BUSY_KEYS = {"hot": ("jobs", "done"), "hot one slot": ("{q}jobs", "{q}done")}
BUSY_CLIENTS = 32
JOBS_PER_ROUND = 100
# The queue shares its shard with 100 MB.
FILES, FILE_BYTES = 10_000, 10_000


@contextlib.contextmanager
def _folder() -> Iterator[pathlib.Path]:
    with tempfile.TemporaryDirectory(prefix="flotilla-bench.", dir=temporary_parent()) as name:
        yield pathlib.Path(name)


def _cpu_seconds(pids: list[int]) -> float:
    return float(sum(map(processes.cpu_seconds, pids)))


def idle(case: Case) -> Report:
    with targets.fresh(case) as target:
        time.sleep(case.warm_up)
        others, before = machine.OtherWork(target.pids), _cpu_seconds(target.pids)
        time.sleep(case.seconds)
        used = _cpu_seconds(target.pids) - before
        return {"percent": 100 * used / case.seconds / case.nodes, "other_work": others.share()}


def busy_keys(seconds: float) -> Iterator[tuple[str, Report]]:
    with _folder() as folder, redis_load.flotilla(folder) as server:
        for kind in ("multi", "script"):
            for name, keys in BUSY_KEYS.items():
                yield f"{kind}_{name}", redis_scripts.two_counters(
                    server, keys, kind == "script", BUSY_CLIENTS, seconds)


def aged_queue(jobs: int, say: Callable[[str], None]) -> Report:
    """Each round adds a hundred jobs, lists the oldest hundred, and deletes them.

    The last tenth of the rounds is long enough to include its share of the compactions.
    """
    with contextlib.ExitStack() as stack:
        node, = with_redis_ports(plan(stack.enter_context(_folder()), 1))
        cluster = stack.enter_context(LocalCluster([node], ("--shards=1", "--http.keys")))
        redis = stack.enter_context(socket.create_connection((node.host, node.redis_port)))
        replies = stack.enter_context(redis.makefile("rb"))
        web = stack.enter_context(contextlib.closing(http.client.HTTPConnection(node.http)))

        def call(*words: str) -> None:
            redis.sendall(redis_scripts.command(*words))
            if (reply := replies.readline())[:1] not in (b"+", b":"):
                raise RuntimeError(f"{words[0]} replied {reply!r}")

        def cost_of(rounds: range) -> float:
            before = _cpu_seconds(cluster.pids)
            for number in rounds:
                keys = [f"{{mail}}/job/{number:010}{job:02}" for job in range(JOBS_PER_ROUND)]
                call("mset", *(word for key in keys for word in (key, "welcome")))
                web.request("GET", f"/v1/keys?prefix=%7Bmail%7D/job/&limit={JOBS_PER_ROUND}",
                            headers={"Connection": "keep-alive"})
                if [row["key"] for row in json.load(web.getresponse())["keys"]] != keys:
                    raise RuntimeError(f"round {number} of the queue listed other jobs")
                call("del", *keys)
            cost = 1e6 * (_cpu_seconds(cluster.pids) - before) / len(rounds)
            say(f"queue: {cost:.0f} us for a round, up to job {rounds.stop * JOBS_PER_ROUND:,}")
            return cost

        value = base64.b64encode(random.randbytes(FILE_BYTES * 3 // 4)).decode()
        for first in range(0, FILES, 100):
            call("mset", *(word for file in range(first, first + 100)
                           for word in (f"{{file}}/{file}", value)))
        machine.wait_until_quiet(8)
        others, tenth = machine.OtherWork(cluster.pids), max(1, jobs // JOBS_PER_ROUND // 10)
        costs = [cost_of(range(100))]
        costs += [cost_of(range(100 + part * tenth, 100 + (part + 1) * tenth))
                  for part in range(10)]
        other_work = others.share()
    return {"first_us": costs[0], "last_us": costs[-1], "other_work": other_work}

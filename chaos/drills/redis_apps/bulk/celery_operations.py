"""Celery's operations on many tasks. It sends and retries each task by itself."""

import os
import sys
from typing import Any

import celery
import celery.contrib.testing.worker
import redis

from chaos.drills.redis_apps.bulk.reporting import report

# This program needs quadratic time for a chord, also with Redis.
CHORD_TASKS = 200
PAGES = 40
PAGE_BYTES = 25_000


def page(size: int) -> str:
    return size * "x"


def total(pages: list[str]) -> int:
    return sum(map(len, pages))


def main(url: str, jobs: int) -> None:
    # These variables would override the arguments.
    for name in [name for name in os.environ if name.startswith("CELERY_")]:
        del os.environ[name]
    app = celery.Celery(broker=url, backend=url)
    app.conf.task_default_queue = "bulk"
    page_task, total_task = app.task(page), app.task(total)
    store: Any = redis.Redis.from_url(url)

    def chord(name: str, count: int, size: int) -> None:
        sums: list[int] = []
        header = [page_task.s(size) for _ in range(count)]
        report(name, count, lambda: sums.append(celery.chord(header)(total_task.s()).get(500)),
               lambda: sums[0] // size)

    with celery.contrib.testing.worker.start_worker(app, perform_ping_check=False):
        chord("chord of large results", PAGES, PAGE_BYTES)
        chord("depend on all", min(jobs, CHORD_TASKS), 1)

    page_task.delay(1)
    message = store.lindex("bulk", 0)
    for left in range(5 * jobs - 1, 0, -1000):
        store.lpush("bulk", *[message] * min(left, 1000))
    report("empty", 0, app.control.purge, lambda: int(store.llen("bulk")))


main(sys.argv[1], int(sys.argv[2]))

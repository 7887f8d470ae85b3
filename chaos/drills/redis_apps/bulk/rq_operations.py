"""RQ's operations on many jobs. Most are one MULTI, and emptying a queue is one script."""

import sys
from typing import Any

import redis
import rq
import rq.job
import rq.scheduler

from chaos.drills.redis_apps.bulk.reporting import report

ARGUMENTS = ("x" * 200,)


def main(store: Any, jobs: int) -> None:
    queue = rq.Queue("bulk", connection=store)

    def queued() -> int:
        return len(set(queue.job_ids))

    def save(count: int, **options: object) -> list[Any]:
        """Enqueuing them one by one would take minutes."""
        made = [queue.create_job("builtins.len", ARGUMENTS, **options) for _ in range(count)]
        with store.pipeline() as pipeline:
            for job in made:
                job.save(pipeline=pipeline)
                if "depends_on" in options:
                    job.register_dependency(pipeline=pipeline)
            pipeline.execute()
        return made

    for part in (1, 2):
        report("enqueue", part * jobs,
               lambda: queue.enqueue_many([queue.prepare_data("builtins.len", ARGUMENTS)] * jobs),
               queued)

    store.zadd(queue.scheduled_job_registry.key, {job.id: 1 for job in save(jobs)})
    scheduler = rq.scheduler.RQScheduler([queue], store)
    scheduler.prepare_registries([queue.name])
    # Each pass of the scheduler takes a thousand jobs.
    report("fall due", 3 * jobs,
           lambda: [scheduler.enqueue_scheduled_jobs() for _ in range(0, jobs, 1000)], queued)

    [parent] = save(1, status=rq.job.JobStatus.FINISHED)
    save(jobs, depends_on=parent)
    report("depend on one", 4 * jobs, lambda: queue.enqueue_dependents(parent), queued)

    abandoned = save(jobs, retry=rq.Retry(1))
    store.zadd(queue.started_job_registry.key, {job.id: 1 for job in abandoned})
    report("retry", 5 * jobs, queue.started_job_registry.cleanup, queued)

    last: list[Any] = []
    report("depend on all", jobs,
           lambda: last.append(queue.enqueue("builtins.len", "", depends_on=abandoned)),
           lambda: int(store.scard(last[0].dependencies_key)))

    listed: list[Any] = []
    report("list", jobs,
           lambda: listed.extend(rq.job.Job.fetch_many(queue.get_job_ids(0, jobs), store)),
           lambda: sum(job.args == ARGUMENTS for job in listed))

    keys = [rq.job.Job.key_for(job_id) for job_id in queue.job_ids]
    report("empty", 0, queue.empty,
           lambda: queued() + sum(int(store.exists(*keys[at:at + 1000]))
                                  for at in range(0, len(keys), 1000)))


main(redis.Redis.from_url(sys.argv[1]), int(sys.argv[2]))

"""The application of a Celery worker, which gets its URLs on the command line."""

import celery

from chaos.drills.redis_apps import jobs

app = celery.Celery()
app.task(name="square")(jobs.square)

# As docs/job-queues.md advises.
tagged_app = celery.Celery(set_as_current=False)
tagged_app.conf.broker_transport_options = {"unacked_key": "{u}unacked",
                                            "unacked_index_key": "{u}unacked_index"}
tagged_app.task(name="square")(jobs.square)

"""The application of a Celery worker, which gets its URLs on the command line."""

import celery

from chaos.drills.redis_apps import jobs

app = celery.Celery()
app.task(name="square")(jobs.square)

"""An application of Celery. As a program, it queues a chain of tasks. The last one writes a file."""

import pathlib
import sys

from celery import Celery

# CELERY_BROKER_URL names the broker.
app = Celery("tasks")


@app.task(name="add", acks_late=True)
def add(one, other):
    return one + other


@app.task(name="save")
def save(value, path):
    pathlib.Path(path).write_text(str(value))


if __name__ == "__main__":
    (add.s(1, 2) | add.s(39) | save.s(sys.argv[1])).delay()

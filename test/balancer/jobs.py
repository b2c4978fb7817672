"""One job for RQ and for Celery, both with their default options, and the programs that use it.

Usage: jobs.py produce|finished rq|celery. The environment has JOBS_URL, JOBS_FOLDER and JOBS_RATE.
What happens to a job is recorded in files, so that the record does not depend on the database.
"""

import itertools
import os
import signal
import sys
import time

from celery import Celery
from redis import Redis
from rq import Queue
from rq.job import Job

URL = os.environ["JOBS_URL"]
app = Celery("jobs", broker=URL, backend=URL)


def path_of(library, event):
    return f"{os.environ['JOBS_FOLDER']}/{library}.{event}"


def record(library, event, name):
    with open(path_of(library, event), "a") as file:
        file.write(f"{name}\n")


def work(library, name):
    record(library, "ran", name)


task = app.task(work, name="work")


def produce(library):
    """Submits jobs at a steady rate until SIGTERM. A job whose submission fails is not sent again."""
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    queue = Queue(connection=Redis.from_url(URL))
    for number in itertools.takewhile(lambda _: not stopped, itertools.count()):
        name = f"job-{number}"
        due = time.monotonic() + 1 / float(os.environ["JOBS_RATE"])
        try:
            if library == "rq":
                queue.enqueue("jobs.work", library, name, job_id=name)
            else:
                task.apply_async((library, name), task_id=name)
            record(library, "accepted", name)
        except Exception as error:
            print(name, repr(error), flush=True)
            record(library, "refused", name)
        time.sleep(max(0, due - time.monotonic()))


def finished(library):
    """Records the jobs that have run, and that the library also reports as successful."""
    with open(path_of(library, "ran")) as file:
        names = sorted(set(file.read().split()))
    if library == "rq":
        # RQ deletes a successful job after 500 seconds, but keeps any other one.
        jobs = Job.fetch_many(names, Redis.from_url(URL))
        successes = [job is None or job.get_status(refresh=False) == "finished" for job in jobs]
    else:
        successes = [app.backend.get_state(name) == "SUCCESS" for name in names]
    for name in itertools.compress(names, successes):
        record(library, "finished", name)


if __name__ == "__main__":
    {"produce": produce, "finished": finished}[sys.argv[1]](sys.argv[2])

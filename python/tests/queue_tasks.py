"""The tasks of check_job_queues.py. Files in the working directory record and steer the work."""

import os
from pathlib import Path

from celery import Celery
from celery.exceptions import Ignore, Reject
from rq import get_current_job
from server import until

from statuswire import Client
from statuswire.celery import CeleryQueue, end_dropped_runs

app = Celery("queue_tasks")
app.conf.update(task_acks_late=True, worker_cancel_long_running_tasks_on_connection_loss=False)
if timeout := os.environ.get("VISIBILITY_TIMEOUT"):
    app.conf.broker_transport_options = {"visibility_timeout": int(timeout)}
sw = Client()


def record(name):
    with Path(name).open("a") as file:
        file.write("x")


def act(task, job, action):
    match action:
        case "hold":
            job.write("before ")
            until(Path(f"{job.id}.go").exists)
            job.write("after")
            record(f"{job.id}.wrote")
        case "flood":
            for _ in range(5_000):
                job.write("x" * 999 + "\n", part="log")
        case "ask":
            job.ask_and_release("Go?", id="q")
        case "ask in a step":
            job.step("s", lambda step: step.ask_and_release("Go?", id="q"))
        case "fail":
            raise ValueError("boom")
        case "fail for good":
            raise KeyError("boom")
        case "postpone":
            raise task.retry(countdown=600)
        case "postpone quietly":
            return task.retry(countdown=600, throw=False)
        case "retry":
            raise task.retry(exc=ValueError("boom"), countdown=600)
        case "requeue" if job.attempt == 1:
            raise Reject("busy", requeue=True)
        case "reject":
            raise Reject("boom")
        case "ignore":
            raise Ignore
    job.commit(lambda: record(f"{job.id}.committed"))
    return job.id


def deliver(self, id, action=None):
    if self.request.retries:
        record(f"{id}.retried")
    try:
        result = sw.job("c", id, lambda job: act(self, job, action), queue=CeleryQueue())
        record(f"{id}.succeeded")
        return result
    except Ignore:
        record(f"{id}.ignored")
        raise
    finally:
        record(f"{id}.left")


retried = {"autoretry_for": (Exception,), "dont_autoretry_for": (KeyError,)}
for name, options in {
    "plain": {},
    "once": {"max_retries": 0},
    "limited": {"rate_limit": "1/s"},
    "later": retried | {"retry_backoff": 600, "retry_jitter": False},
    "twice": retried | {"retry_kwargs": {"max_retries": 1, "countdown": 0}},
}.items():
    app.task(name=name, bind=True, lazy=False, **options)(deliver)


@app.task(name="collect")
def collect(results, id):
    return sw.job("c", id, lambda job: results, queue=CeleryQueue())


end_dropped_runs(sw, "plain", lambda id, action=None: ("c", id))
end_dropped_runs(sw, collect, lambda results, id: ("c", id))


def with_rq():
    def work(job):
        raise ValueError("boom")

    try:
        sw.job("c", "rq", work, will_retry=bool(get_current_job().retries_left))
    finally:
        record(f"rq.{sw.get_run('c', 'rq').state}")

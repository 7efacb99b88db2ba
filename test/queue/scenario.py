"""The Celery worker of the job scenario. ../e2e/job_scenario_director_linux_test.go describes it."""

import os
import sys
import time
from urllib.request import ProxyHandler, build_opener

from celery import Celery

from statuswire import Client
from statuswire.celery import CeleryQueue

app = Celery("scenario", broker=os.environ["QUEUE_URL"])
sw = Client(retry_for=90)  # outlasts the scenario's outages, also on a slow machine
director = build_opener(ProxyHandler({}))


@app.task(bind=True, name="job", acks_late=True, autoretry_for=(Exception,), max_retries=25, default_retry_delay=1)
def deliver(self, id):
    def reach(point, job=None):
        with director.open(f"{os.environ['DIRECTOR']}/{id}/{point}/{job.attempt if job else 0}") as reply:
            action = reply.read().decode()
        if action == "ask":
            job.ask_and_release("Go?", id="go")
        if action == "crash":
            raise AssertionError("boom")
        if action == "postpone":
            raise self.retry(countdown=1)
        while action == "stop":
            job.check()
            time.sleep(0.02)
        return action

    def write_around(point, job, before, after):
        job.write(before)
        reach(point, job)
        job.write(after)

    def work(job):
        job.write("a")
        reach("approval", job)
        reach("begin", job)
        job.step("s", lambda step: write_around("step", step, "x", "y"))
        job.commit(lambda: reach("commit", job))
        write_around("committed", job, "b", "c")
        return "ok"

    timeout = reach("delivered")
    outcomes = []
    try:
        result = sw.job("c1", id, work, timeout=timeout, queue=CeleryQueue(self), on_outcome=outcomes.append)
    except Exception:
        reach("returned" if outcomes == ["cancelled"] else "raised")
        raise
    reach("returned")
    return result


@app.task(name="successor", acks_late=True)
def successor(result, id):
    point = "successor" if (result, sw.get_run("c1", id).state) == ("ok", "completed") else "wrong-successor"
    director.open(f"{os.environ['DIRECTOR']}/{id}/{point}/0").close()


if sys.argv[1] == "enqueue":
    for id in sys.argv[2:]:
        (deliver.s(id) | successor.s(id) if "SUCCESSORS" in os.environ else deliver.s(id)).delay()
else:
    app.worker_main(["--quiet", "worker", "--concurrency=16", "--without-mingle", "--without-gossip"])

"""examples/celery with a real prefork worker and Redis. Run by `make check-python`."""

import gc
import os
import signal
import sys

import pytest
from celery import Celery
from server import MAY_HANG, ROOT, running, until


@pytest.fixture(scope="module")
def queue(server, tmp_path_factory):
    socket = tmp_path_factory.mktemp("redis") / "socket"
    url = f"redis+socket://{socket}"
    env = server.environment(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url)
    worker = [sys.executable, "-m", "celery", "-A", "tasks", "worker", "--concurrency=1", "--without-mingle"]
    with running("redis-server", "--port", "0", "--unixsocket", socket, "--save", "", cwd=socket.parent):
        until(socket.exists)
        with running(*worker, cwd=ROOT / "examples" / "celery", env=env), Celery(broker=url, backend=url) as app:
            yield app
            # A result unsubscribes when it is collected. Without Redis, that blocks a later test for 20 s.
            gc.collect()


def waiting(sw, c, attempt):
    (run,) = until(lambda: [run for run in sw.list_runs(c, states=["waiting"]).runs if run.attempt == attempt])
    return sw.get_run(c, run.id)


def test_a_failure_and_a_crash_are_attempts_of_one_run(queue, sw, alice, c, history):
    task = queue.send_task("tasks.report", [c, 4])
    waiting(sw, c, attempt=2)
    ((active,),) = queue.control.inspect(timeout=MAY_HANG, limit=1).active().values()
    os.kill(active["worker_pid"], signal.SIGKILL)
    (question,) = waiting(sw, c, attempt=3).questions
    alice.answer_run(c, task.id, question=question, value="yes")
    task.get(MAY_HANG)
    task.forget()
    queue.send_task("tasks.report", [c, 4], task_id=task.id).get(MAY_HANG)  # a duplicate does nothing

    run = sw.get_run(c, task.id)
    assert (run.state, run.attempt, run.progress["text"]) == ("completed", 3, "Sections: 4 of 4")
    assert run.parts == {"answer": "Section 1. Section 2. Section 3. Section 4. "}
    assert [s["text"] for s in history("info")] == [*(f"Starting attempt {n}" for n in (1, 2, 3)), "Sent the report"]


def test_a_cancelled_task_is_not_retried(queue, sw, alice, c):
    task = queue.send_task("tasks.report", [c, 1])
    alice.cancel_run(c, waiting(sw, c, attempt=1).id)
    task.get(MAY_HANG)
    run = sw.get_run(c, task.id)
    assert (run.state, run.attempt) == ("cancelled", 1)

"""An import: three parallel steps prepare the rows, a second user approves, and one task commits."""

import time
import uuid
from contextlib import suppress

import database
from celery import Celery, chord  # type: ignore[import-untyped]

from statuswire import Client, RunCancelledError, RunDoneError, RunEndedError, RunStoppedError

CONVERSATION = "imports"
USERS = ["alice", "bob"]
PARTS = 3

app = Celery("tasks")  # reads CELERY_BROKER_URL and CELERY_RESULT_BACKEND
sw = Client()  # reads STATUSWIRE_URL and STATUSWIRE_TOKEN; the worker's forked processes can use it

# A task that is redelivered after a crash keeps its `request.retries`, so the server counts the attempts.
task = app.task(
    autoretry_for=(Exception,), max_retries=6, retry_backoff=True, acks_late=True, reject_on_worker_lost=True
)


def enqueue(user: str, title: str, rows: list[tuple[str, str]]) -> str:
    """Returns the id of the job, which its user can cancel from now on."""
    job = uuid.uuid4().hex
    database.stage(job, rows)
    details = {"user": user, "rows": len(rows)}
    sw.queue_run(CONVERSATION, id=job, title=title, controllers=[user], metadata=details, timeout="15s")
    for part in range(PARTS):
        sw.queue_run(CONVERSATION, id=f"{job}.{part}", parent=job, title=f"Part {part + 1}", timeout="15s")
    chord(prepare.si(job, part) for part in range(PARTS))(finish.si(job).on_error(give_up.si(job)))
    return job


def find_region(email: str, is_flaky: bool) -> str:
    """Stands in for a slow service."""
    time.sleep(0.1)
    if is_flaky:
        raise ConnectionError("the address service did not reply")
    return email.rpartition(".")[2].upper()


@task  # type: ignore[untyped-decorator]
def prepare(job: str, part: int) -> None:
    """A step. The second one fails once, to show a retry."""
    with (
        suppress(RunDoneError, RunCancelledError),
        sw.run(CONVERSATION, id=f"{job}.{part}", attempt="next", if_exists=True) as step,
    ):
        rows = step.track(database.share_of(job, part, PARTS), "Rows")
        is_flaky = part == 1 and step.attempt == 1
        database.set_regions(job, {line: find_region(email, is_flaky) for line, email in rows})


@task  # type: ignore[untyped-decorator]
def finish(job: str) -> None:
    """Runs after the steps, and again when the webhook reports the answer."""
    # RunStoppedError means cancelled, already completed or taken over, none of which needs a retry.
    with suppress(RunStoppedError), sw.run(CONVERSATION, id=job, attempt="next", resume=True, if_exists=True) as run:
        if run.no_return_attempt is None:  # otherwise an earlier attempt died while it committed
            steps = run.get(parts=False).children
            if not steps or steps.completed < PARTS:
                run.end(error="Some rows were not prepared.")
                return
            question = run.ask_without_waiting(
                f"Import {run.metadata['rows']} contacts?",
                id="approval",
                options=["yes", "no"],
                approvers=[user for user in USERS if user != run.metadata["user"]],
            )
            if question.state == "open":
                run.release()
                return
            if question.answer != "yes":
                run.end(error="The import was not approved.")
                return
            run.point_of_no_return()
        database.commit(job)


@task  # type: ignore[untyped-decorator]
def give_up(job: str) -> None:
    """Runs when a task has used up its retries."""
    with suppress(RunEndedError):
        sw.end_run(CONVERSATION, job, error="A part kept failing.", attempt=sw.get_run(CONVERSATION, job).attempt)

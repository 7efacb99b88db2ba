"""An import: three parallel steps prepare the rows, a second user approves, and one task commits."""

import os
import time
import uuid

import database
from celery import Celery, chord  # type: ignore[import-untyped]

from statuswire import Client, Job, QuestionExpiredError, UnavailableError
from statuswire.celery import CeleryQueue

CONVERSATION = "imports"
USERS = ["alice", "bob"]
PARTS = 3

app = Celery("tasks")  # reads CELERY_BROKER_URL and CELERY_RESULT_BACKEND
sw = Client()  # reads STATUSWIRE_URL and STATUSWIRE_TOKEN; the worker's forked processes can use it
brief = Client(timeout=float(os.environ.get("WEB_TIMEOUT", "1")), retry_for=0)  # for web requests


class NotImported(Exception):
    """A failure that no retry can change."""


def text_for_users(error: BaseException) -> str | None:
    """Of any other exception, users see only that the job failed."""
    return str(error) if isinstance(error, NotImported | QuestionExpiredError) else None


task = app.task(
    autoretry_for=(Exception,),
    dont_autoretry_for=(NotImported, QuestionExpiredError),
    max_retries=6,
    retry_backoff=True,
    acks_late=True,
    reject_on_worker_lost=True,
)


def enqueue(user: str, title: str, rows: list[tuple[str, str]]) -> str:
    """Returns the id of the job. If Statuswire is down, a task creates its runs later."""
    job = uuid.uuid4().hex
    database.stage(job, rows)
    tasks = chord([prepare.si(job, part) for part in range(PARTS)], finish.si(job).on_error(give_up.si(job)))
    try:
        queue_runs(brief, job, user, title, len(rows))
    except UnavailableError:
        tasks = queue_runs_later.si(job, user, title, len(rows)) | tasks
    tasks.delay()
    return job


def queue_runs(client: Client, job: str, user: str, title: str, rows: int) -> None:
    details = {"user": user, "rows": rows}
    client.queue_run(CONVERSATION, id=job, title=title, controllers=[user], metadata=details, timeout="15s")
    for part in range(PARTS):
        client.queue_run(CONVERSATION, id=f"{job}.{part}", parent=job, title=f"Part {part + 1}", timeout="15s")


@task  # type: ignore[untyped-decorator]
def queue_runs_later(job: str, user: str, title: str, rows: int) -> None:
    queue_runs(sw, job, user, title, rows)


def find_region(email: str, is_flaky: bool) -> str:
    """Stands in for a slow service."""
    time.sleep(0.1)
    if is_flaky:
        raise ConnectionError("the address service did not reply")
    return email.rpartition(".")[2].upper()


@task  # type: ignore[untyped-decorator]
def prepare(job_id: str, part: int) -> None:
    """A step with a worker of its own. The second one fails once, to show a retry."""

    def work(step: Job) -> None:
        rows = step.track(database.share_of(job_id, part, PARTS), "Rows")
        is_flaky = part == 1 and step.retries == 0
        database.set_regions(job_id, {line: find_region(email, is_flaky) for line, email in rows})

    sw.job(CONVERSATION, f"{job_id}.{part}", work, parent=job_id, queue=CeleryQueue())


@task  # type: ignore[untyped-decorator]
def finish(job_id: str) -> None:
    """Runs after the steps, and again when the webhook reports the answer."""
    sw.job(CONVERSATION, job_id, approve_and_commit, queue=CeleryQueue(), on_error=text_for_users)


@task  # type: ignore[untyped-decorator]
def give_up(job_id: str) -> None:
    """Runs when a task has failed or was cancelled. If that was a step, `finish` has yet to report the missing rows."""
    if not sw.get_run(CONVERSATION, job_id, parts=False).ended:
        finish.delay(job_id)


def approve_and_commit(job: Job) -> None:
    run = job.get(parts=False)
    if not database.is_prepared(job.id):
        raise NotImported("Some rows were not prepared.")
    answer = job.ask_and_release(
        f"Import {run.metadata['rows']} contacts?",
        id="approval",
        options=["yes", "no"],
        approvers=[user for user in USERS if user != run.metadata["user"]],
    )
    if answer != "yes":
        raise NotImported("The import was not approved.")
    job.commit(lambda: database.commit(job.id))

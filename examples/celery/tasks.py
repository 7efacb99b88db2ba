"""A Celery task whose retries are attempts of one run."""

import logging
import time
from collections.abc import Iterator
from contextlib import suppress

from celery import Celery, Task  # type: ignore[import-untyped]

from statuswire import Client, LogHandler, RunStoppedError

app = Celery("tasks")  # reads CELERY_BROKER_URL
sw = Client()  # reads STATUSWIRE_URL and STATUSWIRE_TOKEN; the worker's forked processes can use it

log = logging.getLogger("report")
log.setLevel(logging.INFO)
log.addHandler(LogHandler())


def fetch_sections(count: int, is_flaky: bool) -> Iterator[str]:
    """Stands in for a slow service."""
    for number in range(1, count + 1):
        time.sleep(0.2)
        if is_flaky and number == 3:
            raise ConnectionError("the warehouse did not reply")
        yield f"Section {number}. "


@app.task(  # type: ignore[untyped-decorator]
    bind=True, autoretry_for=(Exception,), retry_backoff=True, acks_late=True, reject_on_worker_lost=True
)
def report(task: Task, conversation: str, sections: int = 5) -> None:
    # A task that is redelivered after a crash keeps its `request.retries`, so the server counts the attempts.
    # RunStoppedError means cancelled, already completed or taken over, none of which needs a retry.
    with suppress(RunStoppedError), sw.run(conversation, id=task.request.id, attempt="next", title="Report") as run:
        log.info("Starting attempt %d", run.attempt)
        for text in run.track(fetch_sections(sections, is_flaky=run.attempt == 1), "Sections", total=sections):
            run.write(text)
        if run.ask("Send the report?", options=["yes", "no"], timeout="30m") == "yes":
            log.info("Sent the report")

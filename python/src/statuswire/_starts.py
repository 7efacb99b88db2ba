"""The ways to get a run: start an attempt, queue a job, or join another worker's attempt."""

import time
from datetime import datetime, timezone
from functools import partial

from ._arguments import Id, id_of, random_id, run_path
from ._background import Call
from ._best_effort import BestEffortWorker
from ._errors import (
    BadRequestError,
    ConflictError,
    RunCancelledError,
    RunDoneError,
    RunEndedError,
    RunReplacedError,
    deletion_reason,
    is_deletion,
    log,
)
from ._failures import OnError
from ._json import Object, encode
from ._models import StoredRun, read_run
from ._options import DEFAULT_CATEGORY
from ._session import Session
from ._worker import Worker, current_worker


def queue(session: Session, conversation: Id, settings: Object) -> Call[StoredRun]:
    body = settings | {"queued": True}
    path = run_path(conversation, body.pop("id", random_id()))
    return session.api.call(_read_queued, "PUT", path, body)


def _read_queued(reply: Object) -> StoredRun:
    run = read_run(reply)
    if run.state in ("completed", "cancelled"):
        advice = "so its job will be skipped: give each job its own id"
        log.warning(
            "the run %r in %s is queued again although it is %s, %s", run.id, run.conversation, run.state, advice
        )
    return run


def start(
    session: Session, conversation: Id, settings: Object, parent: Worker | None = None, began: float | None = None
) -> Call[Worker]:
    """`settings` are from settings_of. All but the library's own options become the request.

    For `began`, see `Api.call`.
    """
    body = dict(settings)
    conversation, id = id_of("conversation", conversation), body.pop("id", random_id())
    category, as_step = body.pop("category", DEFAULT_CATEGORY), body.pop("as_step", False)
    best_effort = body.pop("best_effort", False)
    on_error = body.pop("on_error", None)
    if "attempt" in body:
        body["worker"] = random_id()
    elif "resume" in body:
        raise BadRequestError('resume needs an attempt: add attempt="next"')
    if best_effort and body.keys() & {"if_exists", "exclusive", "if_newest"}:
        raise BadRequestError("best_effort starts the work without the server, which must check its conditions first")
    if (around := current_worker.get()) and _is_open_in(around, conversation):
        if "parent" not in body and as_step:
            body["parent"] = around.run.parent or around.run.id  # steps have one level
        parent = parent or next(
            (one for one in (around, *around.enclosing()) if one.run.id == body.get("parent")), None
        )
    if parent:
        parent.check()
        parent.has_steps = True
        on_error = on_error or parent.on_error
    began = parent.began if parent else began or time.monotonic()
    if best_effort:
        return _start_best_effort(
            session, conversation, id, body | {"replace": True}, category, on_error, parent, began
        )
    return _start(session, conversation, id, body, category, on_error, parent, began)


def _is_open_in(worker: Worker, conversation: str) -> bool:
    return worker.run.conversation == conversation and worker.in_block and not worker.background.inherited


def read_reply(reply: Object) -> Object:
    read_run(reply)
    return reply


async def _put(session: Session, path: str, body: Object, parent: Worker | None, began: float) -> Object:
    """Sends a start once. Raises unless there is work to do."""
    if parent and not parent.run.rev and not parent.is_deleted:  # with best_effort, the parent may still be starting
        await parent.prepare_decision()
    try:
        reply = await session.api.queue(read_reply, "PUT", path, encode(body), began)
    except ConflictError as error:
        if not is_deletion(error):
            raise
        if parent and not parent.has_committed:  # its block must end as cancelled
            await parent.refresh()
        raise RunDoneError(str(error), code=error.code) from None
    stored = read_run(reply)
    if stored.state == "completed":
        raise RunDoneError(f"the run {stored.id!r} is already completed")
    # A cancelled run is not restarted: it still belongs to the earlier attempt.
    if stored.state == "cancelled" or (
        stored.cancel_requested and ("attempt" in body or stored.ended or stored.parent)
    ):
        if parent:  # its block must end as cancelled
            await parent.refresh()
            parent.check()
        raise RunDoneError(f"the run {stored.id!r} was cancelled")
    if stored.ended:
        raise RunEndedError(f"attempt {stored.attempt} of the run {stored.id!r} has ended: start a higher attempt")
    return reply


async def _start(
    session: Session,
    conversation: str,
    id: str,
    body: Object,
    category: str,
    on_error: OnError | None,
    parent: Worker | None,
    began: float,
) -> Worker:
    is_deleted = False
    try:
        reply = await session.api.retry(partial(_put, session, run_path(conversation, id), body, parent, began))
    except RunDoneError as error:
        if not (is_deletion(error) and parent and parent.has_committed):
            raise
        is_deleted = True
        reply = _unstarted_reply(conversation, id, {"timeout": "1h"} | body)
    worker = Worker(session, read_run(reply), category, began)
    worker.parent = parent
    worker.on_error = on_error
    worker.begin(body, reply)
    if is_deleted:  # the step goes on, as its job does
        worker.note_deletion()
    return worker


def unstarted_run(conversation: str, id: str, body: Object) -> StoredRun:
    """Stands in for the run until the server has replied to the start. Its `rev` is 0."""
    return read_run(_unstarted_reply(conversation, id, body))


def _unstarted_reply(conversation: str, id: str, body: Object) -> Object:
    known = body | {"id": id, "conversation": conversation, "state": "running", "rev": 0}
    known["started_at"] = datetime.now(timezone.utc).isoformat()
    known["attempt"] = 0 if body.get("attempt") == "next" else body.get("attempt", 1)
    return known


async def _start_best_effort(
    session: Session,
    conversation: str,
    id: str,
    body: Object,
    category: str,
    on_error: OnError | None,
    parent: Worker | None,
    began: float,
) -> Worker:
    worker = BestEffortWorker(session, unstarted_run(conversation, id, body), category, began)
    worker.parent = parent
    worker.on_error = on_error
    try:
        await worker.start(body, partial(_put, session, run_path(conversation, id), body, parent, began))
    except BaseException:
        worker.background.spawn(worker.leave())
        raise
    return worker


def join(session: Session, conversation: Id, id: Id, attempt: int, category: str) -> Call[Worker]:
    if type(attempt) is not int or attempt < 1:
        raise BadRequestError(f"attempt is {attempt!r:.64}: pass the `attempt` of the run to join")
    return _join(session, run_path(conversation, id), attempt, category, time.monotonic())


async def _join(session: Session, path: str, attempt: int, category: str, began: float) -> Worker:
    try:
        reply = await session.api.call(read_reply, "GET", f"{path}?parts=false", began=began)
    except ConflictError as error:
        raise deletion_reason() if is_deletion(error) else error from None
    stored = read_run(reply)
    if stored.attempt > attempt:
        raise RunReplacedError(f"attempt {stored.attempt} has taken over from attempt {attempt}")
    if stored.attempt < attempt or stored.queued:
        raise BadRequestError(f"no worker holds attempt {attempt} of the run {stored.id!r}: start it with `run`")
    if stored.state == "completed":
        raise RunDoneError(f"the run {stored.id!r} is already completed")
    if stored.cancel_requested or stored.state == "cancelled":
        raise RunCancelledError("the run was cancelled")
    if stored.ended:
        raise RunEndedError(f"the run has ended as {stored.state}")
    worker = Worker(session, stored, category, began)
    worker.joined = True
    worker.begin({"attempt": attempt}, reply)
    return worker

"""The ways to get a run: start an attempt, queue a job, or join another worker's attempt."""

from collections.abc import Iterable
from datetime import datetime, timezone
from functools import partial
from typing import Literal

from ._arguments import Duration, Id, id_of, ids_of, random_id, run_path, timeout_of
from ._background import Call
from ._best_effort import BestEffortWorker
from ._errors import BadRequestError, RunCancelledError, RunDoneError, RunEndedError, RunReplacedError
from ._json import Object, encode, fields_of, fitting, given, plain
from ._models import StoredRun, read_run
from ._session import Session
from ._worker import Worker, current_worker

Attempt = int | Literal["next"]


def settings_of(
    *,
    title: str | None = None,
    timeout: Duration | None = None,
    queue_timeout: Duration | None = None,
    cancelable: bool | None = None,
    controllers: Iterable[Id] | None = None,
    metadata: object = None,
    exclusive: str | None = None,
    if_newest: Id | None = None,
    replace: bool = False,
    parent: Id | None = None,
) -> Object:
    settings = given(
        title=None if title is None else fitting(str(title), 0, 4_096),
        timeout=timeout_of(timeout),
        queue_timeout=timeout_of(queue_timeout),
        cancelable=cancelable,
        controllers=ids_of("controller", controllers),
        metadata=metadata,
        exclusive=exclusive,
        if_newest=if_newest,
        replace=replace or None,
        parent=None if parent is None else id_of("parent", parent),
    )
    return fields_of(plain(settings))


def queue(session: Session, conversation: Id, id: Id | None, settings: Object) -> Call[StoredRun]:
    path = run_path(conversation, random_id() if id is None else id)
    return session.api.call(read_run, "PUT", path, settings | {"queued": True})


def start(
    session: Session,
    conversation: Id,
    id: Id | None,
    settings: Object,
    *,
    attempt: Attempt | None = None,
    resume: bool = False,
    if_exists: bool = False,
    category: str = "engine",
    best_effort: bool = False,
    as_step: bool = False,
    parent: Worker | None = None,
) -> Call[Worker]:
    if attempt not in (None, "next") and (type(attempt) is not int or attempt < 1):
        raise BadRequestError(f'attempt is {attempt!r:.64}: use an integer from 1, such as retries + 1, or "next"')
    if resume and attempt is None:
        raise BadRequestError('resume needs an attempt: add attempt="next"')
    if best_effort and (if_exists or settings.keys() & {"exclusive", "if_newest"}):
        raise BadRequestError("best_effort starts the work without the server, which must check its conditions first")
    conversation, id = id_of("conversation", conversation), id_of("run id", random_id() if id is None else id)
    body = settings | given(
        attempt=attempt, worker=attempt and random_id(), resume=resume or None, if_exists=if_exists or None
    )
    if (around := current_worker.get()) and _is_open_in(around, conversation):
        if "parent" not in body and as_step:
            body["parent"] = around.run.parent or around.run.id  # steps have one level
        parent = parent or next(
            (one for one in (around, *around.enclosing()) if one.run.id == body.get("parent")), None
        )
    if parent:
        parent.check()
        parent.has_steps = True
    if best_effort:
        return _start_best_effort(session, conversation, id, body | {"replace": True}, category, parent)
    return _start(session, run_path(conversation, id), body, category, parent)


def _is_open_in(worker: Worker, conversation: str) -> bool:
    return worker.run.conversation == conversation and worker.in_block and not worker.background.inherited


def _read_reply(reply: Object) -> Object:
    read_run(reply)
    return reply


async def _put(session: Session, path: str, body: Object, parent: Worker | None) -> Object:
    """Sends a start once. Raises unless there is work to do."""
    if parent and not parent.run.rev:  # with best_effort, the parent may still be starting
        await parent.prepare_decision()
    reply = await session.api.queue(_read_reply, "PUT", path, encode(body))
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


async def _start(session: Session, path: str, body: Object, category: str, parent: Worker | None) -> Worker:
    reply = await session.api.retry(partial(_put, session, path, body, parent))
    worker = Worker(session, read_run(reply), category)
    worker.begin(body, reply)
    return worker


async def _start_best_effort(
    session: Session, conversation: str, id: str, body: Object, category: str, parent: Worker | None
) -> Worker:
    known = body | {"id": id, "conversation": conversation, "state": "running", "rev": 0}
    known["started_at"] = datetime.now(timezone.utc).isoformat()
    known["attempt"] = 0 if body.get("attempt") == "next" else body.get("attempt", 1)
    worker = BestEffortWorker(session, read_run(known), category)
    try:
        await worker.start(body, partial(_put, session, run_path(conversation, id), body, parent))
    except BaseException:
        worker.background.spawn(worker.leave())
        raise
    return worker


def join(session: Session, conversation: Id, id: Id, attempt: int, category: str) -> Call[Worker]:
    if type(attempt) is not int or attempt < 1:
        raise BadRequestError(f"attempt is {attempt!r:.64}: pass the `attempt` of the run to join")
    return _join(session, run_path(conversation, id), attempt, category)


async def _join(session: Session, path: str, attempt: int, category: str) -> Worker:
    reply = await session.api.call(_read_reply, "GET", f"{path}?parts=false")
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
    worker = Worker(session, stored, category)
    worker.joined = True
    worker.begin({"attempt": attempt}, reply)
    return worker

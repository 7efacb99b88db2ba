"""A client's operations on runs."""

from collections.abc import Iterable
from typing import Literal
from urllib.parse import urlencode

from ._arguments import Duration, Id, conversation_path, id_of, ids_of, random_id, run_path, segment, timeout_of
from ._background import Call
from ._errors import BadRequestError, RunDoneError, RunEndedError
from ._json import Object, fitting, given, plain
from ._models import RunPage, RunState, StoredRun, read_run, read_run_page
from ._session import Session
from ._worker import Worker

Attempt = int | Literal["next"]


def run(
    self: Session,
    conversation: Id,
    *,
    id: Id | None = None,
    attempt: Attempt | None = None,
    resume: bool = False,
    if_exists: bool = False,
    title: str | None = None,
    timeout: Duration | None = None,
    cancelable: bool | None = None,
    controllers: Iterable[Id] | None = None,
    metadata: object = None,
    exclusive: str | None = None,
    if_newest: Id | None = None,
    replace: bool = False,
    category: str = "engine",
) -> Call[Worker]:
    """Starts a run. Raises RunDoneError if a run with this id is completed or cancelled.

    Args:
        id: Default: a random one. Without `attempt`, an existing id continues that run.
        attempt: The queue's count of tries, from 1, or "next". A higher one restarts a run that is open,
            failed or timed out, and stops its earlier worker. One that has failed or timed out raises
            RunEndedError, unless the run timed out before its first worker arrived.
        resume: Keeps the text, questions and answers at a restart.
        if_exists: Raises NotFoundError instead of creating the run. Servers up to 0.4 reject it.
        timeout: How long after this process has died the run times out. Default five minutes.
        cancelable: Default True.
        controllers: The users who may cancel and answer. Default: everyone who sees the conversation.
        exclusive: A label. Raises ConflictError while another run with it is open in the conversation.
        if_newest: Raises ConflictError unless this run is the newest with the label; "" means none.
        replace: Allows `Run.replace`.
        category: The category of the deltas.
    """
    if attempt not in (None, "next") and (type(attempt) is not int or attempt < 1):
        raise BadRequestError(f'attempt is {attempt!r:.64}: use an integer from 1, such as retries + 1, or "next"')
    if resume and attempt is None:
        raise BadRequestError('resume needs an attempt: add attempt="next"')
    body = given(
        attempt=attempt,
        worker=attempt and random_id(),
        resume=resume or None,
        if_exists=if_exists or None,
        title=None if title is None else fitting(str(title), 0, 4_096),
        timeout=timeout_of(timeout),
        cancelable=cancelable,
        controllers=ids_of("controller", controllers),
        metadata=metadata,
        exclusive=exclusive,
        if_newest=if_newest,
        replace=replace or None,
    )
    return _start(self, run_path(conversation, random_id() if id is None else id), plain(body), category)


async def _start(session: Session, path: str, body: Object, category: str) -> Worker:
    stored, reply = await session.api.call(lambda reply: (read_run(reply), reply), "PUT", path, body)
    fenced = "attempt" in body
    if stored.state == "completed":
        raise RunDoneError(f"the run {stored.id!r} is already completed")
    # A cancelled run is not restarted: it still belongs to the earlier attempt.
    if stored.state == "cancelled" or (stored.cancel_requested and (fenced or stored.ended)):
        raise RunDoneError(f"the run {stored.id!r} was cancelled")
    if stored.ended:
        raise RunEndedError(f"attempt {stored.attempt} of the run {stored.id!r} has ended: start a higher attempt")
    worker = Worker(session, reply, fenced, category)
    # Release 0.4 does not send `resumed`, but a new run has rev 1.
    worker.resumed = "resume" in body and reply.get("resumed", stored.rev > 1)
    return worker


def get_run(self: Session, conversation: Id, id: Id, *, parts: bool = True) -> Call[StoredRun]:
    """Returns a run with its questions and, unless `parts` is False, its whole text."""
    return self.api.call(read_run, "GET", run_path(conversation, id) + ("" if parts else "?parts=false"))


def list_runs(
    self: Session,
    conversation: Id,
    *,
    states: Iterable[RunState] | None = None,
    exclusive: str | None = None,
    limit: int | None = None,
    cursor: str | None = None,
) -> Call[RunPage]:
    """Returns one page of runs, newest first."""
    state = ",".join(ids_of("state", states) or []) or None
    query = urlencode(given(state=state, exclusive=exclusive, limit=limit, cursor=cursor))
    return self.api.call(read_run_page, "GET", f"{conversation_path(conversation)}/runs?{query}")


def answer_run(
    self: Session,
    conversation: Id,
    id: Id,
    *,
    question: Id,
    value: object,
    user: Id | None = None,
    attempt: int | None = None,
    asked_at: str | None = None,
) -> Call[StoredRun]:
    """Answers a question, with a user's token or, for `user`, with a key that may act for users.

    Pass the `asked_at` of the question that the user saw, so that the answer cannot count for another question
    with the same id. Servers up to 0.4 reject it, and take only the `attempt` that the user saw.
    """
    path = f"{run_path(conversation, id)}/questions/{segment('question id', question)}/answer"
    body = given(value=value, attempt=attempt, asked_at=asked_at)
    return self.api.call(read_run, "POST", path, body | _acting_for(user))


def cancel_run(self: Session, conversation: Id, id: Id, *, user: Id | None = None) -> Call[StoredRun]:
    """Requests a cancel, with a user's token or, for `user`, with a key that may act for users."""
    return self.api.call(read_run, "POST", f"{run_path(conversation, id)}/cancel", _acting_for(user))


def _acting_for(user: Id | None) -> Object:
    return {} if user is None else {"user": id_of("user", user)}

"""A client's operations on runs."""

from collections.abc import Iterable
from functools import partial
from typing import Literal
from urllib.parse import urlencode

from ._arguments import Id, conversation_path, id_of, ids_of, run_path, segment
from ._background import Call
from ._conversations import expect_object, unless
from ._errors import log
from ._failures import HIDDEN_ERROR, Failure, describe, error_fields, send_outcome
from ._json import Object, given, plain
from ._models import RunPage, RunState, StoredRun, read_run, read_run_page
from ._session import Session
from ._sightings import watched

EndState = Literal["completed", "failed", "cancelled"]
StateFilter = RunState | Literal["queued"]


def get_run(self: Session, conversation: Id, id: Id, *, parts: bool = True) -> Call[StoredRun]:
    path = run_path(conversation, id) + ("" if parts else "?parts=false")
    return self.api.call(lambda reply: watched(self, read_run(reply)), "GET", path)


def list_runs(
    self: Session,
    conversation: Id,
    *,
    states: Iterable[StateFilter] | None = None,
    exclusive: str | None = None,
    limit: int | None = None,
    cursor: str | None = None,
    parent: Id | None = None,
    steps: bool = True,
) -> Call[RunPage]:
    state = ",".join(ids_of("state", states) or []) or None
    family = given(parent=None if parent is None else id_of("parent", parent), steps=None if steps else "false")
    query = urlencode(given(state=state, exclusive=exclusive, limit=limit, cursor=cursor) | family)
    return self.api.call(partial(_read_watched_page, self), "GET", f"{conversation_path(conversation)}/runs?{query}")


def _read_watched_page(session: Session, reply: Object) -> RunPage:
    page = read_run_page(reply)
    return RunPage(runs=[watched(session, run) for run in page.runs], next=page.next)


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
    path = f"{run_path(conversation, id)}/questions/{segment('question id', question)}/answer"
    body = given(value=value, attempt=attempt, asked_at=asked_at)
    return self.api.call(read_run, "POST", path, body | _acting_for(user))


def cancel_run(self: Session, conversation: Id, id: Id, *, user: Id | None = None) -> Call[StoredRun]:
    return self.api.call(read_run, "POST", f"{run_path(conversation, id)}/cancel", _acting_for(user))


def end_run(
    self: Session,
    conversation: Id,
    id: Id,
    *,
    state: EndState | None = None,
    result: object = None,
    error: object = None,
    attempt: int | None = None,
) -> Call[StoredRun]:
    if isinstance(error, BaseException):
        log.warning("the run %r: users do not see the text of this error: to show them one, pass a string", id)
        error = Failure(HIDDEN_ERROR, describe(error))
    body = given(state=state or ("completed" if error is None else "failed"), result=result, attempt=attempt)
    send = partial(self.api.call, read_run, "POST", f"{run_path(conversation, id)}/end")
    return send_outcome(send, plain(body | error_fields(error, self.api.token)))


def delete_run(self: Session, conversation: Id, id: Id) -> Call[None]:
    return unless("run_not_found", self.api.call(expect_object, "DELETE", run_path(conversation, id)))


def _acting_for(user: Id | None) -> Object:
    return {} if user is None else {"user": id_of("user", user)}

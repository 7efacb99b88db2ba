"""The server's replies. Unknown fields are ignored."""

import re
from dataclasses import dataclass, field, fields
from datetime import datetime, timezone
from typing import Any, Literal

from ._json import Object, fields_of

RunState = Literal["running", "waiting", "completed", "failed", "cancelled", "timed_out"]


def time_of(text: str) -> datetime:
    """Parses RFC 3339. Python 3.10 accepts neither Z nor nanoseconds."""
    if text.startswith("0000"):  # a publisher's zero value, which is before datetime's first year
        return datetime.min.replace(tzinfo=timezone.utc)
    return datetime.fromisoformat(re.sub(r"\.\d+", lambda m: m[0].ljust(7, "0")[:7], text).replace("Z", "+00:00"))


@dataclass(frozen=True, kw_only=True)
class Acknowledgement:
    sequence: int
    duplicate: bool
    """A status with this id was stored before."""


def read_acknowledgement(reply: Object) -> Acknowledgement:
    return Acknowledgement(sequence=reply["seq"], duplicate=reply.get("duplicate", False))


@dataclass(frozen=True, kw_only=True)
class Conversation:
    id: str
    owner: str
    members: list[str]
    title: str | None
    categories: list[str]
    """The custom categories."""


def read_conversation(reply: Object) -> Conversation:
    stored = reply["conversation"]
    return Conversation(
        id=stored["id"],
        owner=stored.get("owner", ""),
        members=stored.get("members") or [],
        title=stored.get("title"),
        categories=stored.get("categories") or [],
    )


@dataclass(frozen=True, kw_only=True)
class Question:
    id: str
    text: str
    options: list[str]
    metadata: Object
    state: Literal["open", "answered", "expired", "closed"]
    answer: Any
    """None unless the state is `answered`."""
    answered_by: str | None
    asked_at: str | None = field(default=None, compare=False)
    """In RFC 3339, so that it fits in a link or in JSON. It identifies this question in `answer_run`."""
    approvers: list[str] | None = None
    """Who may answer, in place of the run's controllers."""
    can_answer: bool | None = None
    """Only with a user's token, and only for a question that has approvers."""
    needs_worker: bool = False


def _read_question(id: str, stored: Object) -> Question:
    answer = fields_of(stored.get("answer"))
    return Question(
        id=id,
        text=stored.get("text", ""),
        options=stored.get("options") or [],
        metadata=fields_of(stored.get("metadata")),
        state=stored["state"],
        answer=answer.get("value"),
        answered_by=answer.get("user"),
        asked_at=stored.get("asked_at"),
        approvers=stored.get("approvers"),
        can_answer=stored.get("can_answer"),
        needs_worker=stored.get("needs_worker", False),
    )


@dataclass(frozen=True, kw_only=True)
class StepCounts:
    """The steps of a run, by state. `running` does not include `queued`."""

    queued: int = 0
    running: int = 0
    waiting: int = 0
    completed: int = 0
    failed: int = 0
    cancelled: int = 0
    timed_out: int = 0


def _read_step_counts(stored: Object) -> StepCounts:
    return StepCounts(**{one.name: stored.get(one.name, 0) for one in fields(StepCounts)})


@dataclass(frozen=True, kw_only=True)
class FailedAttempt:
    """Why a run was retried."""

    number: int
    """The attempt as users see it. A job's waits do not count."""
    state: RunState
    error: Any
    at: datetime
    user_error: Any = None
    """As in StoredRun."""


def _read_failed_attempt(stored: Object) -> FailedAttempt:
    at = time_of(stored["at"])
    return FailedAttempt(
        number=stored["number"],
        state=stored["state"],
        error=stored.get("error"),
        at=at,
        user_error=stored.get("user_error"),
    )


@dataclass(frozen=True, kw_only=True)
class StoredRun:
    """A run on the server. In a list, it has no parts, questions, progress, result or error."""

    id: str
    conversation: str
    state: RunState
    title: str | None
    attempt: int
    rev: int
    cancel_requested: bool
    cancelled_by: str | None
    metadata: Object
    started_at: datetime
    ended_at: datetime | None
    parts: dict[str, str]
    questions: dict[str, Question]
    progress: Object | None
    result: Any
    error: Any
    cancelable: bool = True
    queued: bool = False
    """The run is open, and no worker holds it."""
    queue_timeout: str | None = None
    no_return_attempt: int | None = None
    """The last attempt that passed the point of no return."""
    parent: str | None = None
    children: StepCounts | None = None
    """None for a run without steps."""
    job: bool = False
    """The job call has taken the run."""
    retries: int = 0
    """How many attempts of a job have followed a failure."""
    retry_at: datetime | None = None
    """When the queue is expected to deliver a released job again."""
    failed_attempts: tuple[FailedAttempt, ...] = ()
    """The last five failures that a retry has followed, the oldest first. Empty in a list."""
    user_error: Any = None
    """Set if `error` is not meant for users: what they see instead."""

    @property
    def ended(self) -> bool:
        return self.state not in ("running", "waiting")


def read_run(reply: Object) -> StoredRun:
    return StoredRun(
        id=reply["id"],
        conversation=reply["conversation"],
        state=reply["state"],
        title=reply.get("title"),
        attempt=reply.get("attempt", 1),
        rev=reply["rev"],
        cancel_requested=reply.get("cancel_requested", False),
        cancelled_by=reply.get("cancelled_by"),
        metadata=fields_of(reply.get("metadata")),
        started_at=time_of(reply["started_at"]),
        ended_at=time_of(reply["ended_at"]) if reply.get("ended_at") else None,
        parts=fields_of(reply.get("parts")),
        questions={id: _read_question(id, stored) for id, stored in fields_of(reply.get("questions")).items()},
        progress=reply.get("progress"),
        result=reply.get("result"),
        error=reply.get("error"),
        user_error=reply.get("user_error"),
        cancelable=reply.get("cancelable", True),
        queued=reply.get("queued", False),
        queue_timeout=reply.get("queue_timeout"),
        no_return_attempt=reply.get("no_return_attempt"),
        parent=reply.get("parent"),
        children=_read_step_counts(reply["children"]) if reply.get("children") else None,
        job=reply.get("job", False),
        failed_attempts=tuple(map(_read_failed_attempt, reply.get("failed_attempts", ()))),
        retries=reply.get("retries", 0),
        retry_at=time_of(reply["retry_at"]) if reply.get("retry_at") else None,
    )


@dataclass(frozen=True, kw_only=True)
class RunPage:
    runs: list[StoredRun]
    """Newest first."""
    next: str | None
    """The cursor of the next page, if there is one."""


def read_run_page(reply: Object) -> RunPage:
    return RunPage(runs=[read_run(run) for run in reply["runs"]], next=reply.get("next") or None)

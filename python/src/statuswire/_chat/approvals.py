"""The run that holds a turn's approvals while no worker waits for them.

It makes the conversation show as waiting, and lets the server count each answer once.
"""

import json
from contextlib import suppress
from typing import Any, NamedTuple

from .. import _runs
from .._arguments import random_id, run_path
from .._conversations import unless
from .._errors import RunCancelledError, RunEndedError, StatuswireError
from .._json import Object, fields_of, given
from .._models import StoredRun, read_run
from .._session import Session
from .._worker import Worker

LABEL = "chat-approval"


class Approval(NamedTuple):
    id: str
    text: str
    options: list[str] | None
    metadata: Object


class Decision(NamedTuple):
    """What a request says that the user answered."""

    id: str
    value: Any


async def find(session: Session, conversation: str, id: str, parts: bool = False) -> StoredRun | None:
    return await unless("run_not_found", _runs.get_run(session, conversation, id, parts=parts))


async def newest(session: Session, conversation: str, label: str) -> StoredRun | None:
    page = await _runs.list_runs(session, conversation, exclusive=label, limit=1)
    return await find(session, conversation, page.runs[0].id) if page.runs else None


async def end_without_worker(session: Session, run: StoredRun | None) -> None:
    if run and not run.ended:
        body = {"state": "cancelled" if run.cancel_requested else "completed", "attempt": run.attempt}
        with suppress(RunEndedError):
            await session.api.call(read_run, "POST", f"{run_path(run.conversation, run.id)}/end", body)


async def withdraw(session: Session, conversation: str) -> None:
    """Ends the open approval run, so that no further answer counts."""
    await end_without_worker(session, await newest(session, conversation, LABEL))


async def ask(turn: Worker, approvals: list[Approval], controllers: list[str] | None) -> str:
    """Asks the questions, and returns the id of their run."""
    await withdraw(turn.session, turn.run.conversation)
    ids = [approval.id for approval in approvals]
    holder = await _runs.run(
        turn.session,
        turn.run.conversation,
        id=f"approval-{random_id()}",
        exclusive=LABEL,
        title=turn.run.title,
        controllers=controllers,
        timeout=10,  # ends the run after its last answer or a cancel, unless a turn does so first
        metadata=given(turn=turn.run.id, attempt=turn.run.attempt, approvals=ids, controlled=bool(controllers) or None),
    )
    try:
        with suppress(RunCancelledError):
            for id, text, options, metadata in approvals:
                await holder.ask_without_waiting(text, id=id, options=options, metadata=metadata, timeout="30d")
        await (holder.end(cancelled=True) if turn.reason or holder.reason else holder.release())
    except StatuswireError:
        with suppress(StatuswireError):
            await holder.end(error="The approvals could not be stored.")
        raise
    return holder.run.id


def is_current(approvals: StoredRun, turn: StoredRun | None) -> bool:
    """Reports whether neither a later turn nor a later attempt has superseded an approval run."""
    if turn and approvals.metadata.get("turn") == turn.id:
        return approvals.metadata.get("attempt") == turn.attempt
    return turn is None or approvals.started_at > turn.started_at


def has_answer(approvals: StoredRun | None) -> bool:
    if approvals is None or approvals.cancel_requested:
        return False
    return any(question.state == "answered" for question in approvals.questions.values())


def same(a: Any, b: Any) -> bool:
    """Compares JSON values. In Python, True equals 1."""
    return json.dumps(a, sort_keys=True) == json.dumps(b, sort_keys=True)


def is_valid(decision: Decision, approvals: StoredRun | None, turn: StoredRun | None) -> bool:
    """Reports whether a decision agrees with the current approval run and the newest turn."""
    if approvals is None or approvals.state == "failed" or decision.id not in approvals.questions:
        return decision.id in fields_of(turn.result).get("approvals", []) if turn else approvals is None
    question = approvals.questions[decision.id]
    if approvals.cancel_requested:
        return False
    if question.state == "answered":
        return same(question.answer, decision.value)
    # Older pages decide without answering. That must not bypass `controllers`.
    return not approvals.metadata.get("controlled") if question.state == "open" else same(decision.value, "no")

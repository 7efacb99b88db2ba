"""The run that holds a turn's approvals while no worker waits for them.

It makes the conversation show as waiting, and lets the server count each answer once.
"""

from contextlib import suppress
from typing import NamedTuple

from .. import _runs, _starts
from .._arguments import random_id, run_path
from .._conversations import unless
from .._errors import RunCancelledError, RunEndedError, StatuswireError
from .._json import Object, encode_exactly, given
from .._models import StoredRun, read_run
from .._options import RunOptions, settings_of
from .._questions import Questions, question_of
from .._session import Session
from .._worker import Worker
from .digest import digest_of

LABEL = "chat-approval"

_MAX_METADATA_BYTES = 1024  # the server's limit for a run


class Approval(NamedTuple):
    id: str
    text: str
    options: list[str] | None
    metadata: Object
    call: Object | None = None
    """The `id`, `tool` and `input` of the tool call."""


async def find(session: Session, conversation: str, id: str, parts: bool = False) -> StoredRun | None:
    return await unless("run_not_found", _runs.get_run(session, conversation, id, parts=parts))


async def newest(session: Session, conversation: str, label: str) -> StoredRun | None:
    page = await _runs.list_runs(session, conversation, exclusive=label, limit=1)
    return await find(session, conversation, page.runs[0].id) if page.runs else None


async def newest_before(session: Session, conversation: str, label: str, turn: str) -> StoredRun | None:
    """Returns the newest run with the label that is neither this turn nor one of its approval runs."""
    page = await _runs.list_runs(session, conversation, exclusive=label, limit=10)
    others = [run for run in page.runs if (run.metadata.get("turn") if label == LABEL else run.id) != turn]
    return await find(session, conversation, others[0].id) if others else None


async def last_begun(session: Session, turn: StoredRun | None, label: str) -> StoredRun | None:
    """Returns the turn, or the newest one before it if its worker died before it stored the input.

    Such a turn has acted on no decision. One whose text cannot be read may have.
    """
    if turn is None or turn.state != "timed_out":
        return turn
    page = await _runs.list_runs(session, turn.conversation, exclusive=label, limit=10)
    for listed in (one for one in page.runs if one.started_at <= turn.started_at):
        run = await find(session, turn.conversation, listed.id, parts=True)
        if run is None or run.state != "timed_out" or run.cancel_requested or run.attempt != 1 or run.parts:
            return run or turn
    return turn


async def end_without_worker(session: Session, run: StoredRun | None) -> None:
    if run and not run.ended:
        body = {"state": "cancelled" if run.cancel_requested else "completed", "attempt": run.attempt}
        with suppress(RunEndedError):
            await session.api.call(read_run, "POST", f"{run_path(run.conversation, run.id)}/end", body)


async def withdraw(session: Session, conversation: str) -> None:
    """Ends the open approval run, so that no further answer counts."""
    await end_without_worker(session, await newest(session, conversation, LABEL))


def is_continuation(id: str, approvals: StoredRun) -> bool:
    """Reports whether a page has derived a turn's id from the approval run. The last four digits count its tries."""
    return id[:-4] == f"chat-{approvals.id.removeprefix('approval-')}"[:-4]


async def ask(turn: Worker, approvals: list[Approval], controllers: list[str] | None) -> str:
    """Asks the questions, and returns the id of their run."""
    await withdraw(turn.session, turn.run.conversation)
    metadata = given(turn=turn.run.id, attempt=turn.run.attempt, controlled=controllers is not None or None)
    listing = metadata | {"approvals": [approval.id for approval in approvals]}
    if len(encode_exactly(listing)) <= _MAX_METADATA_BYTES:
        metadata = listing
    if controllers is not None:
        approvals = [_with_digests(approval, controllers) for approval in approvals]
    return await _ask(await _start_holder(turn.session, turn.run, controllers, metadata, turn.began), approvals, turn)


async def ask_again(session: Session, earlier: StoredRun, controllers: list[str] | None, began: float) -> None:
    """Asks a run's questions in a new one, because its answers are lost or unusable.

    An application may choose `controllers` by who sent the request, so this does nothing unless they are the
    ones that were asked before.
    """
    approvals = [Approval(one.id, one.text, one.options or None, one.metadata) for one in earlier.questions.values()]
    digest = None if controllers is None else _digest_of_users(controllers)
    if not approvals or approvals[0].metadata.get("controllers_digest") != digest:
        return
    await end_without_worker(session, earlier)
    if holder := await unless("run_exclusive", _start_holder(session, earlier, controllers, earlier.metadata, began)):
        await _ask(holder, approvals, None)


def _digest_of_users(users: list[str]) -> str:
    return digest_of(dict.fromkeys(users, True))


def _with_digests(approval: Approval, controllers: list[str]) -> Approval:
    call = digest_of(approval.call) if approval.call else None
    digests = given(controllers_digest=_digest_of_users(controllers), call_digest=call)
    return approval._replace(metadata=approval.metadata | digests)


async def _start_holder(
    session: Session, origin: StoredRun, controllers: list[str] | None, metadata: Object, began: float
) -> Worker:
    options = RunOptions(
        id=f"approval-{random_id()}",
        exclusive=LABEL,
        title=origin.title,
        controllers=controllers,
        timeout=10,
        attempt=1,  # so that the release queues the run, where an answer waits for its turn
        queue_timeout="30d",
        metadata=metadata,
    )
    return await _starts.start(session, origin.conversation, settings_of(RunOptions, options), began=began)


async def _ask(holder: Worker, approvals: list[Approval], turn: Worker | None) -> str:
    try:
        questions = Questions(holder)
        with suppress(RunCancelledError):
            for id, text, options, metadata, _ in approvals:
                await questions.ask_without_waiting(id, question_of(text, options, "30d", metadata))
        holder.stopped_by_cancel = bool((turn and (turn.notice_cancel() or turn.reason)) or holder.reason)
        await (holder.end() if holder.stopped_by_cancel else holder.release(questions.restore))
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

"""Starts a turn: one at a time, only after the turn that the user saw, with decisions that count once."""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, field
from types import EllipsisType

from .. import _starts
from .._arguments import random_id
from .._errors import BadRequestError, ConflictError, RunDoneError, RunEndedError, StatuswireError, TurnRefusedError
from .._json import Object
from .._models import StoredRun
from .._options import Attempt
from .._session import Session
from .._worker import Worker
from . import approvals
from .decisions import Claims, Records, are_valid, has_unusable_answer, is_controlled
from .records import record_of

LABEL = "chat"

_STOP_SECONDS = 1.5  # a Stop and the next message travel separately


@dataclass(kw_only=True)
class TurnRequest(Claims):
    conversation: str
    id: str
    after: str | EllipsisType | None
    """The newest turn that the user saw; None if there was none, and ... if the page does not say."""
    input: Object | None
    settings: Object
    began: float = field(default_factory=time.monotonic)

    @property
    def attempt(self) -> Attempt | None:
        return self.settings.get("attempt")

    def carries_out(self, asked: StoredRun) -> bool:
        """A back end that gets no messages knows a decision only by the run's id."""
        return bool(self.decisions) or (self.input is None and approvals.is_continuation(self.id, asked))

    def __post_init__(self) -> None:
        if not isinstance(self.after, str | EllipsisType | None):
            raise BadRequestError("the request's `after` must be the id of a run, or null")


def _refusal(in_progress: bool) -> TurnRefusedError:
    if in_progress:
        message = "Another answer is in progress in this chat. Wait for it or stop it, then send again."
    else:
        message = "The chat has moved on since this was sent. Check the latest messages, then send again."
    return TurnRefusedError(message, code="turn_in_progress" if in_progress else "turn_outdated", status_code=409)


async def start_turn(session: Session, request: TurnRequest) -> Worker:
    """Returns once the input is stored."""
    worker = await _start_once(session, request)
    try:
        if request.input is not None:
            worker.write(record_of({"type": "input", **request.input}), "input")
        await worker.outbox.flush()
        await approvals.withdraw(session, request.conversation)
    except (StatuswireError, asyncio.CancelledError):
        with suppress(StatuswireError):
            await worker.end(error="The message could not be stored.")
        raise
    return worker


async def _start_once(session: Session, request: TurnRequest) -> Worker:
    known = None if request.attempt is None else await approvals.find(session, request.conversation, request.id)
    if known is None:
        try:
            return await _start(session, request, await _admit(session, request))
        except TurnRefusedError:
            if (known := await approvals.find(session, request.conversation, request.id)) is None:
                raise
    await _admit_again(session, request, known)
    return await _start(session, request, request.id)


async def _admit_again(session: Session, request: TurnRequest, known: StoredRun) -> None:
    """A browser chooses the id, so a restart may have other decisions than the first attempt."""
    if known.id.startswith("approval-") and "turn" in known.metadata:
        raise _refusal(False)
    if known.state == "waiting" and "format" not in known.metadata:  # a start could change who may answer that job
        raise _refusal(False)
    is_final = known.state in ("completed", "cancelled") or known.cancel_requested
    if known.state == "timed_out" and not is_final and known.attempt == request.attempt and "worker" in known.metadata:
        # If the dead worker named no attempt, the server would reopen its turn, and two answers would mix.
        raise RunEndedError(f"attempt {known.attempt} of the turn {known.id!r} has ended: start a higher attempt")
    if request.attempt is None or is_final or not request.has_claims:
        return
    before = await approvals.newest_before(session, request.conversation, LABEL, request.id)
    records = Records(
        await approvals.last_begun(session, before, LABEL),
        await approvals.newest_before(session, request.conversation, approvals.LABEL, request.id),
    )
    if is_controlled(request, records) and not are_valid(request, records):
        raise _refusal(False)


async def _start(session: Session, request: TurnRequest, previous: str) -> Worker:
    claim = random_id()
    repeat = RunDoneError(f"the turn {request.id!r} was started before")
    metadata = request.settings["metadata"] | {"worker": claim}
    own = {"id": request.id, "metadata": metadata, "exclusive": LABEL, "if_newest": previous, "replace": True}
    try:
        worker = await _starts.start(session, request.conversation, request.settings | own, began=request.began)
    except RunEndedError:
        if request.attempt is not None:  # the queue must retry the job
            raise
        raise repeat from None
    except ConflictError as error:
        if error.code in ("run_exclusive", "run_not_newest"):
            raise _refusal(error.code == "run_exclusive") from None
        raise
    if worker.run.metadata.get("worker") != claim:
        await worker.leave()
        raise repeat
    return worker


async def _admit(session: Session, request: TurnRequest) -> str:
    """Returns the id of the turn to follow, or "". The start checks again that it is the newest and has ended."""
    turn = await approvals.newest(session, request.conversation, LABEL)
    if turn and turn.id == request.id:
        raise _refusal(False)  # as a new turn; it may still start again
    if turn and request.after not in (..., turn.id):
        raise _refusal(not turn.ended)
    if turn and not turn.ended:
        turn = await _await_stop(session, turn)
    await _check_decisions(session, request, turn)
    return turn.id if turn else ""


async def _await_stop(session: Session, turn: StoredRun) -> StoredRun | None:
    """An open turn can be followed only if a user stops it."""
    deadline = time.monotonic() + _STOP_SECONDS
    while not turn.ended and time.monotonic() < deadline:
        await asyncio.sleep(0.1)
        if (found := await approvals.find(session, turn.conversation, turn.id)) is None:
            return None
        turn = found
    if not turn.cancel_requested:
        raise _refusal(not turn.ended)
    await approvals.end_without_worker(session, turn)
    return turn


async def _check_decisions(session: Session, request: TurnRequest, turn: StoredRun | None) -> None:
    begun = await approvals.last_begun(session, turn, LABEL)
    records = Records(begun, await approvals.newest(session, request.conversation, approvals.LABEL))
    asked = records.current_approvals
    if not are_valid(request, records):
        may_ask = asked and not asked.cancel_requested and (not turn or turn.state == "completed")
        if (
            asked
            and may_ask
            and (is_controlled(request, records) if asked.state == "failed" else has_unusable_answer(request, asked))
        ):
            await approvals.ask_again(session, asked, request.controllers, request.began)
        raise _refusal(False)
    if asked and not asked.ended and not request.carries_out(asked):
        # A new message withdraws the questions, unless an answer comes first: that one must be acted on.
        if not approvals.has_answer(asked):
            await approvals.end_without_worker(session, asked)
        if approvals.has_answer(await approvals.find(session, request.conversation, asked.id)):
            raise _refusal(True)

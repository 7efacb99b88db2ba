"""The application's side of a chat's turn, whatever its event format."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Mapping
from contextlib import suppress

from .._background import Call
from .._errors import AgentError, BadRequestError, StatuswireError, log
from .._failures import HIDDEN_ERROR, Failure, describe, failure_of
from .._json import Object, fields_of
from .._models import RunState
from .._scope import AsyncScope, Scope, Space, SyncScope, uninterrupted
from .._worker import Worker
from . import approvals
from .records import Parts, json_form


class Answer(ABC):
    """Stores the events of one format."""

    def __init__(self, worker: Worker, controllers: list[str] | None, delta_fields: Mapping[str, str]) -> None:
        self.worker = worker
        self.parts = Parts(worker, delta_fields)
        self.result: Object = {}
        self.error: Failure | str | None = None
        """What the events have reported."""
        self.incomplete: str | None = "error"
        """Why the events so far are no whole answer."""
        self._controllers = controllers
        self._ending = False

    @abstractmethod
    def write(self, event: Object) -> None: ...

    @abstractmethod
    def open_approvals(self) -> list[approvals.Approval]:
        """Raises if the events are incomplete."""

    def let_stream_end(self) -> None:
        """After the last event, applications save the answer. A Stop must not interrupt that."""
        self.worker.committing.add(self.worker)

    def finish(self) -> None:
        self.parts.finish()

    def hide(self, text: object) -> Failure:
        """Logs an error that the events have reported, and treats it like an exception."""
        log.error("the turn %r reported an error: %s", self.worker.run.id, text)
        failure = failure_of([AgentError(str(text))], self.worker.run.id, self.worker.on_error)
        return Failure(failure.for_users, str(text))

    async def end(self, error: object) -> RunState:
        """Asks for the approvals before it ends the turn, so the conversation is never idle in between."""
        error = error or self.error
        if not self._ending:
            self._ending = True
            self.worker.committing.discard(self.worker)
            with suppress(StatuswireError):  # the end reports why the run takes no more text
                self.finish()
            try:
                if self.worker.reason and self._has_work_left():
                    self.worker.notice_cancel()
                is_stopped = self.worker.reason or self.worker.stopped_by_cancel
                if error is None and not is_stopped and (pending := self.open_approvals()):
                    await self._ask(pending)
            except StatuswireError as failure:
                await self.worker.end(error=Failure(HIDDEN_ERROR, describe(failure)))
                raise
        return await self.worker.end(self.result or None, error)

    def _has_work_left(self) -> bool:
        try:
            return bool(self.open_approvals())
        except AgentError:
            return True

    async def _ask(self, pending: list[approvals.Approval]) -> None:
        await self.worker.outbox.flush()
        self.result["approvals"] = [approval.id for approval in pending]
        try:
            self.result["approval_run"] = await approvals.ask(self.worker, pending, self._controllers)
        except StatuswireError as error:
            if self._controllers is not None:  # without the questions, nobody could approve
                raise
            log.warning("could not store the approvals of the turn %r: %s", self.worker.run.id, error)


class _BaseTurn(Scope):
    def __init__(self, answer: Answer) -> None:
        super().__init__(answer.worker)
        self._answer = answer

    @property
    def incomplete(self) -> str | None:
        """Why the AI SDK chunks so far are no whole answer, such as "length". None after a normal `finish`."""
        answer = self._answer
        if answer.incomplete == "error" and answer.worker.run.cancel_requested:
            return "stopped"
        return "error" if answer.error else answer.incomplete

    def _write(self, event: object) -> None:
        self._check("write")
        fields = fields_of(json_form(event))
        if not isinstance(fields.get("type"), str):
            raise BadRequestError(
                f"an event must be a dict or a model with a `type`; this {type(event).__name__} is not"
            )
        self._answer.write(fields)

    def _end_call(self, result: object, error: object) -> Call[RunState]:
        return self._answer.end(error)


class Turn(_BaseTurn, SyncScope):
    """The answer to one request of a chat. Leaving its `with` block ends it; users do not see an exception's text."""

    def write(self, event: object) -> None:
        """Stores an AI SDK chunk or an AG-UI event, as a dict or a Pydantic model. It waits as Run.write does."""
        self._write(event)
        self._wait_for_space()

    def end(self, *, error: str | None = None) -> RunState:
        """Asks for the open approvals and ends the turn. With `error`, it fails with that text for users."""
        return self._end(None, error).result()


class AsyncTurn(_BaseTurn, AsyncScope):
    """A Turn for asyncio. A user's Stop cancels the task that is inside its `async with` block."""

    def write(self, event: object) -> Awaitable[None]:
        """See Turn.write and AsyncRun.write."""
        self._write(event)
        return Space(self)

    async def end(self, *, error: str | None = None) -> RunState:
        """See Turn.end."""
        return await uninterrupted(self._end(None, error))

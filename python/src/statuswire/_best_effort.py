"""A worker whose failures to report never stop or hold up the work."""

import asyncio
import copy
from collections.abc import Callable
from contextlib import suppress

from ._api import backoff
from ._arguments import Id
from ._background import Call
from ._errors import (
    BadRequestError,
    ClosedError,
    ConflictError,
    RunEndedError,
    RunStoppedError,
    StatuswireError,
    UnavailableError,
    is_deletion,
    log,
)
from ._json import MAX_RESULT_BYTES, Object, encode
from ._models import Acknowledgement, RunState, StoredRun
from ._session import Session
from ._worker import Worker

_START_SECONDS = 2
_STALL_SECONDS = 4


class BestEffortWorker(Worker):
    """Only a decision stops its work: a cancel, a completed run or a later attempt."""

    def __init__(self, session: Session, run: StoredRun, category: str, began: float) -> None:
        super().__init__(session, run, category, began)
        self._starting: asyncio.Task[None] | None = None
        self._lost: StatuswireError | None = None  # why nothing is reported any more
        self._closed_at = 0.0

    async def start(self, request: Object, send: Callable[[], Call[Object]]) -> None:
        """Returns when the run has started, or when that takes too long. The start then goes on."""
        failed = asyncio.get_running_loop().create_future()
        self._starting = self.background.spawn(self._keep_starting(request, send, failed))
        await asyncio.wait([self._starting, failed], timeout=_START_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        if self.reason and not self.run.rev:
            raise copy.copy(self.reason)

    async def _keep_starting(
        self, request: Object, send: Callable[[], Call[Object]], failed: asyncio.Future[None]
    ) -> None:
        for delay in backoff():
            try:
                return self.begin(request, await send())
            except (RunStoppedError, ConflictError) as error:
                if is_deletion(error) and self.has_committed:
                    self.outbox.begin({"run": self.run.id})
                    return self.note_deletion()
                if isinstance(error, RunEndedError):
                    return self._lose(error)
                return super()._lose(error)  # another worker has the job, or nobody needs it
            except StatuswireError as error:
                is_late = self.closing and self.background.loop.time() > self._closed_at + self._api.retry_for
                if is_late or not (error.retryable or error.code in ("unknown_conversation", "not_served")):
                    return self._lose(error)
                if not failed.done():
                    log.warning("the run %r is not reported yet: %s", self.run.id, error)
                    failed.set_result(None)
                await asyncio.sleep((error.retry_after or 0) + delay)
        return None

    def check_open(self) -> None:
        super().check_open()
        if self._lost:
            raise copy.copy(self._lost)

    def write(self, text: str, part: Id, category: str | None = None, replace: bool = False) -> None:
        if self.closing:
            raise ClosedError("the run was ended or released")
        if text or replace:
            self.tails.write(*self._part(part, category), text, replace)

    @property
    def is_full(self) -> bool:
        return False

    def flush(self) -> Call[None]:
        self.check()
        return self._flush()

    def publish(self, status: Callable[[], Object]) -> Call[Acknowledgement]:
        self.check()
        self.publish_later(status)
        return self._unacknowledged()

    async def _unacknowledged(self) -> Acknowledgement:
        return Acknowledgement(sequence=0, duplicate=False)

    async def prepare_decision(self) -> None:
        self.check_open()
        if self._starting and not self._starting.done():
            await asyncio.wait([self._starting], timeout=self._api.retry_for)
            self.check_open()
        if not self.run.rev:
            raise UnavailableError(f"the run {self.run.id!r} could not be started at {self._api.url}")
        await super().prepare_decision()

    async def end(self, result: object = None, error: object = None) -> RunState:
        return await self._close(lambda: self._end(result, error))

    async def _end(self, result: object, error: object) -> None:
        await self.outbox.flush()
        if isinstance(result, BadRequestError) or len(encode(result)) > MAX_RESULT_BYTES - 32:
            log.warning("the result of the run %r is too large or has no JSON form, and is left out", self.run.id)
            result = {"result_omitted": True}
        if self.tails.is_incomplete and isinstance(result, dict | None):
            result = (result or {}) | {"output_incomplete": True}
        await super()._end(result, error)

    async def _flush(self) -> None:
        async def flush() -> None:
            with suppress(StatuswireError):
                await self.outbox.flush()

        await self._wait_while_moving(self.background.spawn(flush()), self.background.loop.time())

    async def _close(self, last_step: Callable[[], Call[None]]) -> RunState:
        """If the server is slow, the closing goes on for as long as the process and the client do."""
        is_first, self._closed_at = not self._closed_at, self._closed_at or self.background.loop.time()
        closing = self._start_closing(last_step)
        await self._wait_while_moving(closing, self._closed_at)
        outcome = closing.result() if closing.done() else UnavailableError("the server does not reply")
        if is_first and isinstance(outcome, StatuswireError) and not self._lost and not self.reason:
            log.warning("could not report the end of the run %r: %s", self.run.id, outcome)
        return self.run.state

    async def _wait_while_moving(self, task: asyncio.Task[object], since: float) -> None:
        loop = self.background.loop
        while not task.done() and (left := max(since, self.outbox.stored_at) + _STALL_SECONDS - loop.time()) > 0:
            await asyncio.wait([task], timeout=left)

    async def _fail(self, error: StatuswireError) -> None:
        """A failure to report is not a failure of the work."""

    def _lose(self, reason: StatuswireError) -> None:
        if isinstance(reason, RunStoppedError):
            return super()._lose(reason)
        if not self._lost and not self.reason and not (self.closing and self.closing.done()):
            log.warning("the work of the run %r goes unreported: %s", self.run.id, reason)
        if not self._lost:
            self._keep_watching(reason)
        self._lost, self._stopped = self._lost or reason, True
        self.outbox.abort(reason)
        return self._notify()

    def _stop(self) -> None:
        if self._starting:
            self._starting.cancel()
        super()._stop()

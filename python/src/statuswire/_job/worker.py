"""One attempt at a job: it takes the run, takes it again after a timeout, and reports how the work ended."""

import asyncio
import copy
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import TypeVar

from .._api import backoff
from .._arguments import Id, random_id, status_of
from .._background import Call
from .._errors import (
    BadRequestError,
    ClosedError,
    ConflictError,
    RunCancelledError,
    RunDoneError,
    RunEndedError,
    RunReplacedError,
    RunStoppedError,
    StatuswireError,
    UnavailableError,
    deletion_reason,
    is_deletion,
    log,
)
from .._failures import error_fields, send_outcome
from .._json import Object, encode, given
from .._models import RunState, StoredRun, read_run
from .._questions import Questions
from .._session import EXIT_SECONDS, Session
from .._starts import read_reply, unstarted_run
from .._worker import Worker
from .outage import Outage, continue_late
from .outbox import LOG_PART, JobOutbox
from .outcome import Report
from .result import after_rejection

T = TypeVar("T")

_SILENCE_SECONDS = 10.0  # the work begins if the start has no reply for this long,
_DOWN_SECONDS = 2.0  # or if the server has been down for this long


class JobWorker(Worker):
    outbox: JobOutbox
    parent: "JobWorker | None"

    def __init__(
        self, session: Session, conversation: str, id: str, settings: Object, parent: "JobWorker | None", began: float
    ) -> None:
        self._start: Object = settings | {"job": True, "attempt": "next", "worker": random_id()}
        category = self._start.pop("category")
        on_error = self._start.pop("on_error", parent.on_error if parent else None)
        super().__init__(session, unstarted_run(conversation, id, self._start), category, began)
        self.on_error = on_error
        self.parent = parent
        self.outer = parent
        self.questions = Questions(self)
        self.dismissal: StatuswireError | None = None
        """Why the run is not this worker's. It decides the call's outcome, however the work ends."""
        self.typed_result: object = None
        self._lost: StatuswireError | None = None  # why nothing is sent any more
        self._outage: Outage = parent._outage if parent else Outage(session.api)
        self._steps: set[JobWorker] = set()
        self._timeout: str | None = None
        self._taking: asyncio.Task[None] | None = None  # the start, or the last rejoin
        self._is_working = False
        self.tails.keep_beginnings(self._stored_text)
        if parent:
            parent._steps.add(self)
            if settings.get("cancelable") is False:
                parent.committing.add(self)

    def _open_outbox(self) -> JobOutbox:
        return JobOutbox(
            self.session, self.run.conversation, on_loss=self.stop_reporting, retry=self.deliver, began=self.began
        )

    async def start(self, has_waited: bool) -> None:
        """Returns when the work may begin. A delivery that has waited needs the server's reply for that."""
        self._taking = self.background.spawn(self._take(self._join))
        if has_waited:
            await self._in_time(self._await_run())
        else:
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._outage.wait(self._taking, _DOWN_SECONDS), _SILENCE_SECONDS)
        if not self._taking.done():
            self._outage.is_silent = True
            log.warning("the work of the run %r begins unreported: %s does not reply", self.run.id, self._api.url)
        self._is_working = True
        self.check()

    async def _take(self, join: Callable[[], Call[None]]) -> None:
        try:
            await join()
        except (RunStoppedError, ConflictError) as error:
            if is_deletion(error):
                self.note_deletion()
            else:
                self._dismiss(error)
        except StatuswireError as error:
            if self.parent:  # the job's work has begun, so only a mistake in the call may stop it
                is_refusal = not self._is_working and isinstance(error, BadRequestError) and not self.parent._lost
            else:
                is_refusal = not self._is_working or (not self.run.rev and error.code == "run_not_found")
            if is_refusal:
                self._dismiss(error)
            else:
                self.stop_reporting(error)

    async def _join(self) -> None:
        if self.parent:
            await self.parent._await_run()
            self._start = given(timeout=self.parent._timeout) | self._start
        reply = await self._put(self._start)
        self._timeout = reply["timeout"]
        self.begin(self._start, reply)
        self.resumed = reply.get("resumed", False)
        self.outbox.starts_over = self.run.attempt > 1 and not self.resumed
        self.tails.begin(can_replace=True, is_shared=self.run.attempt > 1)

    async def _rejoin(self) -> None:
        await self._put(self._start | self.fence | {"if_exists": True})
        if self.run.cancel_requested:
            self._interrupt(RunCancelledError("the run was cancelled"))
        if self.run.attempt != self.fence["attempt"]:
            self.fence = {"attempt": self.run.attempt}
            self.outbox.begin({"run": self.run.id, **self.fence})
            for notice in self.outbox.loss_notices():
                with suppress(StatuswireError):  # the next request gets the same error
                    await self._outage.outlast(
                        partial(self.session.batcher.get().send, self.run.conversation, notice, self.began)
                    )
        self._notify()

    async def _put(self, start: Object) -> Object:
        reply = await self._outage.outlast(
            partial(self._api.queue, read_reply, "PUT", self._path, encode(start), self.began)
        )
        self.run = read_run(reply)
        self.typed_result = reply.get("typed_result")
        if self.run.state == "completed":
            raise RunDoneError(f"the run {self.run.id!r} is already completed")
        if self.run.state == "cancelled" or (self.run.cancel_requested and (self.run.ended or self.run.queued)):
            raise RunCancelledError("the run was cancelled")
        if self.run.ended:
            raise RunEndedError(f"the run has ended as {self.run.state}")
        return reply

    def _start_rejoining(self) -> None:
        if self._taking and self._taking.done() and not self._lost:
            self._taking = self.background.spawn(self._take(self._rejoin))

    async def _await_run(self) -> None:
        while self._taking and not self._taking.done():
            await asyncio.wait([self._taking])
        if self._lost:
            raise copy.copy(self._lost)

    async def deliver(self, send: Callable[[], Awaitable[T]]) -> T:
        """Repeats a request until the server decides, and rejoins the run if that is needed."""

        async def send_as_holder() -> T:
            await self._await_run()
            return await send()

        delays = backoff()
        while True:
            try:
                with self._noting_deletion():
                    return await self._outage.outlast(send_as_holder)
            except (RunEndedError, RunReplacedError):
                self._start_rejoining()
                await self._await_run()
            await asyncio.sleep(next(delays))

    async def _in_time(self, call: Call[T]) -> T:
        """Gives a call up when the server has been down for the client's retry window."""
        task = self.background.spawn(call)
        try:
            if await self._outage.wait(task, self._api.retry_for, time.monotonic()):
                return task.result()
            raise UnavailableError(f"{self._api.url} was unavailable for {self._api.retry_for:g} s")
        finally:
            task.cancel()

    async def _send(self, method: str, subpath: str, body: Object | None) -> StoredRun:
        def send() -> Call[StoredRun]:
            recount = {"sent_bytes": self.outbox.sent_bytes} if body and "sent_bytes" in body else {}  # after a rejoin
            data = None if body is None else encode(body | self.fence | recount)
            return self._api.queue(read_run, method, self._path + subpath, data, self.began)

        return await self.deliver(send)

    async def request(self, method: str, subpath: str, body: Object | None = None) -> None:
        self.update(await self._in_time(self._send(method, subpath, body)))

    async def prepare_decision(self) -> None:
        await self._in_time(super().prepare_decision())

    async def _ask_for_no_return(self) -> None:
        if self.parent:  # otherwise a job could be cancelled although its step has committed
            await self.parent.pass_point_of_no_return()
        await super()._ask_for_no_return()

    async def _get(self, parts: bool) -> StoredRun:
        return await self._in_time(super()._get(parts))

    async def _stored_text(self, part: str) -> str:
        return (await self._send("GET", "", None)).parts.get(part, "")

    def check_open(self) -> None:
        super().check_open()
        if self._lost:
            raise copy.copy(self._lost)

    def write(self, text: str, part: Id, category: str | None = None, replace: bool = False) -> None:
        if part == LOG_PART and text and not replace:
            self.write_log(text, LOG_PART, category)
        elif text or replace:
            self.tails.write(*self._part(part, category), text, replace)

    def _check_log_part(self, part: str) -> None:
        """Every part of a job may be cut, so the work and a LogHandler can share one."""

    async def _repeat(self, request: Callable[[], Call[StoredRun]], interval: float) -> None:
        async def watch() -> StoredRun:
            await self._await_run()
            try:
                return await request()
            except (RunEndedError, RunReplacedError):
                if not self._stopped:
                    self._start_rejoining()
                return self.run

        await super()._repeat(watch, interval)

    def update(self, run: StoredRun) -> None:
        if self._stopped:  # a rejoin would undo this worker's own end or release
            return
        if run.attempt != self.run.attempt or (run.ended and run.rev >= self.run.rev):
            self._start_rejoining()
        else:
            super().update(run)

    def _interrupt(self, reason: StatuswireError) -> None:
        super()._interrupt(reason)
        for step in self._steps:
            # The server passes a job's cancel on. It does not know that a step is inside another.
            is_inner = self.run.parent is not None and step not in self.committing
            if self.dismissal or is_inner:
                step._interrupt(reason)

    @property
    def has_committed(self) -> bool:
        """For a job, the point of no return stays in effect in later attempts."""
        if self.parent:
            return self.parent.has_committed
        return bool(self.run.no_return_attempt) and not is_deletion(self.dismissal)

    def note_deletion(self) -> None:
        self.is_deleted = True
        if self.has_committed:
            self.stop_reporting(deletion_reason())
        else:
            self._dismiss(deletion_reason())

    def _dismiss(self, reason: StatuswireError) -> None:
        self.dismissal = self.dismissal or reason
        self._interrupt(reason)
        self.stop_reporting(reason)

    def _lose(self, reason: StatuswireError) -> None:
        if not self._stopped:
            self.stop_reporting(reason)

    def stop_reporting(self, reason: StatuswireError) -> None:
        if not self._lost and not self.dismissal and not (self.parent and self.parent._lost):
            log.warning("the work of the run %r goes unreported: %s", self.run.id, reason)
        if not self._lost:
            self._keep_watching(reason)
        self._lost, self._stopped = self._lost or reason, True
        self.outbox.abort(reason)
        if self._taking and self._taking is not asyncio.current_task():
            self._taking.cancel()
        self._notify()

    async def report(self, report: Report) -> RunState:
        """Waits until the report is stored, unless the server has been down for too long."""
        closing = self._start_closing(partial(self._report, report))
        patience = min(self._api.retry_for, EXIT_SECONDS) if report.is_urgent else self._api.retry_for
        try:
            await self._outage.wait(closing, 0 if self.parent else patience)  # the job's own report waits for a step's
        finally:
            if not closing.done():
                abandon = partial(self.stop_reporting, UnavailableError(f"{self._api.url} is unavailable"))
                if report.operation == "release" and not self.run.rev:
                    abandon()  # a late start would only get in the way of the next delivery
                else:
                    self._outage.is_late |= not self.parent
                    continue_late(closing, abandon)
        return self.run.state

    async def _finish(self, last_step: Callable[[], Call[None]]) -> RunState:
        if not self._taking:
            self._dismiss(ClosedError("the call was interrupted before its start"))
        try:
            if reports := [step.closing for step in self._steps if step.closing]:
                await asyncio.wait(reports)
            await self._send_rest()
            await last_step()
        except StatuswireError as error:
            self.stop_reporting(error)
        finally:
            self._stop()
            if self.parent:
                self.parent._steps.discard(self)
        return self.run.state

    async def _send_rest(self) -> None:
        for queue_rest in self.before_close.copy():
            queue_rest()
        await self.tails.finish()
        if self.tails.is_incomplete:
            self.outbox.report(status_of("info", "[… some output could not be stored]"))
        self.outbox.close(ClosedError("the job's work has ended"))
        await self.outbox.flush()

    async def _report(self, report: Report) -> None:
        fields = report.fields | error_fields(report.fields.get("error"), self._api.token)
        if report.operation == "release":
            fields |= given(worker=self._start["worker"], with_parent=True if self.parent else None)
            with suppress(StatuswireError):
                await self.questions.restore()
        self._stopped = True
        await self._send_report(report.operation, fields)

    async def _send_report(self, operation: str, fields: Object) -> None:
        try:
            self.run = await send_outcome(partial(self._send, "POST", f"/{operation}"), self._with_count(fields))
        except BadRequestError as error:
            if self._lost:
                raise
            await self._send_report(operation, after_rejection(self.run.id, fields, error, bool(self.parent)))

    async def shut_down(self) -> RunState:
        closed = ClosedError("the job's client was closed")
        if not self.closing:
            self.dismissal = self.dismissal or closed
            self._interrupt(closed)
        await self.report(Report("release", {"keep_timeout": True}, is_urgent=True))
        # The server may be back since the last try.
        if self.closing and not await self._outage.wait(self.closing, _DOWN_SECONDS, time.monotonic()):
            self.stop_reporting(closed)
        return self.run.state

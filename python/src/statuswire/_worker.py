"""One attempt at a run.

Heartbeats keep the run open, and a long poll reports cancels, answers, timeouts and later attempts.
"""

import asyncio
import copy
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from functools import partial

from ._api import backoff
from ._arguments import Id, id_of, run_path, seconds_of
from ._background import Call, ProcessLocal, background
from ._errors import (
    BadRequestError,
    BufferFullError,
    ClosedError,
    NotFoundError,
    RunCancelledError,
    RunEndedError,
    RunReplacedError,
    StatuswireError,
    deletion_reason,
    is_deletion,
    log,
)
from ._failures import HIDDEN_ERROR, Failure, OnError, error_fields, send_outcome
from ._json import Object, cut_text, encode, given
from ._models import Acknowledgement, RunState, StoredRun, read_run
from ._outbox import Outbox
from ._session import Session
from ._tails import Tails

_POLL_SECONDS = 25
_UNKNOWN_SECONDS = 2  # between two looks at a run that the server does not know
_MAX_OVERFLOW = 64 << 20  # no server stores more text in a run
_MAX_LOG_BYTES = 1 << 20  # leaves most of the default `runs.text` to the other parts

open_workers: ProcessLocal[set["Worker"]] = ProcessLocal(set)
current_worker: ContextVar["Worker | None"] = ContextVar("statuswire_worker", default=None)


class Worker:
    """Created in the background thread. Its public methods that are not `async` are for any thread."""

    def __init__(self, session: Session, run: StoredRun, category: str, began: float) -> None:
        self.session = session
        self.began = began
        """See `Api.call`. A step has that of its job."""
        self.parent: Worker | None = None
        """The worker of this step's job, if that is in this process."""
        self.is_deleted = False
        self.background = background()
        self.run = run
        self.resumed = False
        self.joined = False
        """Another worker holds the attempt, so leaving the block does not end the run."""
        self.in_block = False
        self.outer: Worker | None = None
        """The worker of the block around this one's."""
        self.has_steps = False
        self.reason: StatuswireError | None = None
        """Why the application must stop its work."""
        self.stopped_by_cancel = False
        """The application has learned of a cancel. Without that, work that ends without an error has finished."""
        self.saw_cancel = False
        """The application has seen a cancel of this run or its parent. That counts if the cancel applies here."""
        self.committing: set[Worker] = set()
        """The workers, such as inner ones past their point of no return, that this run's cancel must wait for."""
        self.on_error: OnError | None = None
        self.on_stop: Callable[[], None] | None = None
        """Called in the background thread when `stop_reason` is set."""
        self.before_close: set[Callable[[], None]] = set()
        """Called before the run ends or is released, to queue what is being held back."""
        self.closing: asyncio.Task[RunState | StatuswireError] | None = None
        self.changed = asyncio.Event()
        """Set and replaced at each change."""
        self.fence: Object = {}
        self.outbox = self._open_outbox()
        self.tails = Tails(self.outbox, run.id)
        self._api = session.api
        self._path = run_path(run.conversation, run.id)
        self._claim: str | None = None
        self._category = category
        self._can_replace = False
        self._parts: dict[Id, tuple[str, str]] = {}  # the name and the category
        self._stopped = False
        self._heartbeats: asyncio.Task[None] | None = None
        self._polls: asyncio.Task[None] | None = None
        session.register(self.shut_down)
        open_workers.get().add(self)

    def _open_outbox(self) -> Outbox:
        outbox = Outbox(self.session, self.run.conversation, self._lose, self.began)
        outbox.on_deletion = self.note_deletion
        return outbox

    def begin(self, request: Object, reply: Object) -> None:
        """Takes the run that the server has returned for a start. Only for the background thread."""
        self.run = run = read_run(reply)
        self.fence = {"attempt": run.attempt} if "attempt" in request else {}
        self.resumed = "resume" in request and reply.get("resumed") is True
        self._claim = request.get("worker")
        self._can_replace = reply.get("replace") is True
        self.tails.begin(self._can_replace, is_shared=self.resumed or (not self._claim and run.rev > 1))
        self.outbox.begin({"run": run.id, **self.fence})
        if not self.joined:  # a helper must not keep the run of a dead worker open
            interval = seconds_of("timeout", reply["timeout"]) / 3
            self._heartbeats = self.background.spawn(self._repeat(lambda: self._heartbeat(interval), interval))
        self._polls = self.background.spawn(self._repeat(self._poll, 0))
        self.update(run)

    @property
    def stop_reason(self) -> StatuswireError | None:
        return None if self.committing and isinstance(self.reason, RunCancelledError) else self.reason

    def notice_cancel(self) -> bool:
        """Reports whether the run is cancelled, to an application that will stop its work if so."""
        if cancelled := isinstance(self.stop_reason, RunCancelledError):
            self.stopped_by_cancel = True
        return cancelled

    def enclosing(self) -> Iterator["Worker"]:
        """Yields the workers of the blocks around this one's, innermost first. A task can outlive those blocks."""
        if self.outer and self.outer.in_block:
            yield self.outer
            yield from self.outer.enclosing()

    def check(self) -> None:
        """Raises if the application must stop."""
        self.check_process()
        if self.reason and (reason := self.stop_reason):
            self.notice_cancel()
            raise copy.copy(reason)

    def check_process(self) -> None:
        if self.background.inherited:
            raise ClosedError("a run belongs to the process that started it: use join_run in a child process")

    def check_open(self) -> None:
        self.check()
        if self.closing:
            raise ClosedError("the run was ended or released")
        if self.is_deleted:
            raise deletion_reason()

    @property
    def has_committed(self) -> bool:
        """The work has passed the point of no return, so a deletion does not stop it."""
        is_past = self._is_past_return or bool(self.parent and self.parent.has_committed)
        return is_past and not is_deletion(self.reason)

    def note_deletion(self) -> None:
        """Stops the work as a cancel does. Only for the background thread."""
        self.is_deleted = True
        self._stopped = True
        if not self.has_committed:
            self._interrupt(deletion_reason())
        self._notify()

    def _keep_watching(self, loss: StatuswireError) -> None:
        """Work that goes on unreported must still stop for a deletion."""

        async def watch() -> None:
            while not (self.closing or self.is_deleted):
                with suppress(StatuswireError), self._noting_deletion():
                    await self._api.queue(read_run, "GET", f"{self._path}?parts=false", None, self.began)
                await asyncio.sleep(_UNKNOWN_SECONDS)

        if isinstance(loss, NotFoundError) and self._polls:
            self._polls.cancel()
            self._polls = self.background.spawn(watch())

    @contextmanager
    def _noting_deletion(self) -> Iterator[None]:
        try:
            yield
        except StatuswireError as error:
            if not is_deletion(error):
                raise
            self.note_deletion()
            raise deletion_reason() from None

    def write(self, text: str, part: Id, category: str | None = None, replace: bool = False) -> None:
        """Queues text, also after a cancel. A part keeps its first category: order holds only within one."""
        if replace and not self._can_replace:
            raise BadRequestError("the run does not allow replacing: start it with replace=True")
        if self.outbox.size > self.session.buffer_size + _MAX_OVERFLOW:
            error = BufferFullError("too much text is waiting for the server: await each write")
            self.background.loop.call_soon_threadsafe(self._lose, error)
            raise copy.copy(error)
        name, category = self._part(part, category)
        if name in self.tails:
            raise BadRequestError(f"the part {name!r} belongs to a LogHandler: write to another")
        if text or replace:
            self.outbox.write(name, category, text, replace)

    def write_log(self, text: str, part: str, category: str | None) -> None:
        """Queues text that may be cut, and whose loss does not fail the run."""
        self._check_log_part(part)
        self.tails.write(*self._part(part, category), text, limit=_MAX_LOG_BYTES)

    def _check_log_part(self, part: str) -> None:
        if part in self._parts and part not in self.tails:
            raise BadRequestError(f"the run writes to the part {part!r}: give the LogHandler another")

    def _part(self, part: Id, category: str | None) -> tuple[str, str]:
        if part not in self._parts:
            self._parts[part] = id_of("part", part), id_of("category", category or self._category)
        return self._parts[part]

    @property
    def is_full(self) -> bool:
        return self.outbox.size >= self.session.buffer_size

    def flush(self) -> Call[None]:
        self.check()
        return self.outbox.flush()

    def publish(self, status: Callable[[], Object]) -> Call[Acknowledgement]:
        self.check()
        return self._publish(status())

    async def _publish(self, status: Object) -> Acknowledgement:
        acknowledgement = await self.outbox.publish(status)
        if self.is_deleted:
            self.check()
        return acknowledgement

    def publish_later(self, status: Callable[[], Object]) -> None:
        """Queues a status whose loss is only logged."""
        try:
            fields = status()
            self.outbox.report(fields | {"text": cut_text(str(fields.get("text", "")))})
        except BadRequestError as error:
            log.warning("could not publish a status of the run %r: %s", self.run.id, error)

    def get(self, parts: bool) -> Call[StoredRun]:
        self.check_process()
        return self._get(parts)

    async def prepare_decision(self) -> None:
        """Stores the text so far. Raises unless the server can be asked for a decision about this attempt."""
        self.check_open()
        await self.outbox.flush()

    async def request(self, method: str, subpath: str, body: Object | None = None) -> None:
        """Sends an operation of this attempt, and takes the run in its reply."""
        fields = None if body is None else body | self.fence
        with self._noting_deletion():
            self.update(await self._api.call(read_run, method, self._path + subpath, fields, self.began))

    async def refresh(self) -> None:
        await self.request("GET", "?parts=false")

    async def pass_point_of_no_return(self) -> None:
        try:
            await self._ask_for_no_return()
        except RunCancelledError as error:
            if not (is_deletion(error) and self.has_committed):
                raise

    async def _ask_for_no_return(self) -> None:
        await self.prepare_decision()
        for outer in (outers := list(self.enclosing())):
            outer.check()
        for outer in outers:
            outer.committing.add(self)
        try:
            await self.request("PATCH", "", {"cancelable": False})
        except BaseException as error:
            if not self._is_past_return:
                self._let_outer_blocks_stop()
            if isinstance(error, RunCancelledError) and not self.is_deleted:
                self._interrupt(error)
            elif isinstance(error, RunEndedError):
                await self.refresh()
            if isinstance(error, StatuswireError):
                self.check()
            raise
        self.check()

    @property
    def _is_past_return(self) -> bool:
        return self.run.no_return_attempt == self.run.attempt

    def _let_outer_blocks_stop(self) -> None:
        for outer in self.enclosing():
            if self in outer.committing:
                outer.committing.remove(self)
                outer._tell_application()

    async def end(self, result: object = None, error: object = None) -> RunState:
        """Sends the remaining text and ends the run. Later calls have the same outcome."""
        state = await self._close(lambda: self._end(result, error))
        if not self.run.ended:
            raise ClosedError("the run cannot be ended: it was released, or its client was closed")
        return state

    async def leave(self) -> RunState:
        """Sends the remaining text and stops the heartbeats, without telling the server."""
        return await self._close(self.outbox.flush)

    async def release(self, prepare: Callable[[], Call[None]]) -> RunState:
        """Like `leave`, but a run whose attempt this worker has claimed is queued again."""
        return await self._close(lambda: self._release(prepare))

    async def shut_down(self) -> RunState:
        """For the end of the client or the process. It fails the work of an open block, unless a user is asked."""
        if not self.in_block or self.closing:
            return await self.leave()
        self._interrupt(ClosedError("the run's client was closed"))
        if self.joined or self.run.state == "waiting":
            return await self.leave()
        return await self._close(lambda: self._end(None, "The worker shut down before the work finished."))

    async def _get(self, parts: bool) -> StoredRun:
        with suppress(StatuswireError):  # a failed run can still be read
            await self.outbox.flush()
        path = self._path + ("" if parts else "?parts=false")
        with self._noting_deletion():
            return await self._api.call(read_run, "GET", path, began=self.began)

    async def _close(self, last_step: Callable[[], Call[None]]) -> RunState:
        if isinstance(outcome := await asyncio.shield(self._start_closing(last_step)), StatuswireError):
            raise copy.copy(outcome)
        return outcome

    def _start_closing(self, last_step: Callable[[], Call[None]]) -> asyncio.Task[RunState | StatuswireError]:
        self.closing = self.closing or self.background.spawn(self._finish(last_step))
        return self.closing

    async def _finish(self, last_step: Callable[[], Call[None]]) -> RunState | StatuswireError:
        try:
            for queue_rest in self.before_close.copy():
                queue_rest()
            self.outbox.close(ClosedError("the run was ended or released"))
            await self.tails.finish()
            await last_step()
            return self.run.state
        except StatuswireError as error:
            if self.run.ended and isinstance(self.reason, RunCancelledError):
                return self.run.state
            if not self.run.ended and not isinstance(error, RunReplacedError):
                await self._fail(error)
            return error
        finally:
            self._stop()

    def _with_count(self, fields: Object) -> Object:
        """Adds to an end or a release what lets the server notice lost text."""
        completes = fields.get("state") == "completed"  # another writer's deltas may make even 0 necessary
        return fields | {"sent_bytes": self.outbox.sent_bytes} if self.outbox.sent_bytes or completes else fields

    async def _fail(self, error: StatuswireError) -> None:
        """Tries once: during an outage, retries would double the wait, and the run times out anyway."""

        def send(fields: Object) -> Call[StoredRun]:
            return self._api.queue(read_run, "POST", f"{self._path}/end", encode(fields | self.fence), self.began)

        # The server's words about a limit tell users that their message was too large, and quote nothing.
        failure = str(error) if error.code == "run_limit" else Failure(HIDDEN_ERROR, str(error))
        with suppress(StatuswireError):
            self.update(await send_outcome(send, self._with_count(self._outcome(None, failure))))

    async def _release(self, prepare: Callable[[], Call[None]]) -> None:
        await self.outbox.flush()
        try:
            await prepare()
            self._stopped = True
            if self._claim:
                fields = self._with_count({"worker": self._claim, "keep_timeout": True})
                await send_outcome(partial(self.request, "POST", "/release"), fields)
        except StatuswireError as error:
            if not isinstance(error, RunReplacedError) and not self.is_deleted:
                log.warning("could not queue the run %r again, so it may time out: %s", self.run.id, error)

    async def _end(self, result: object, error: object) -> None:
        try:
            await self.outbox.flush()
            may_be_stopped = self.saw_cancel or self.has_steps or self.run.cancel_requested
            if error is None and not self.stopped_by_cancel and may_be_stopped:
                self.stopped_by_cancel = await self._has_cancel_stopped_work()
            if isinstance(result, BadRequestError):  # it has no JSON form
                raise result
            await send_outcome(partial(self.request, "POST", "/end"), self._with_count(self._outcome(result, error)))
        except RunCancelledError:
            if not self.is_deleted:
                raise
            state: RunState = self._outcome(None, error)["state"] if self.has_committed else "cancelled"
            self.run = replace(self.run, state=state)
        except RunEndedError:
            self.update(await self._get(parts=False))
            if not self.run.cancel_requested and self.run.state != "cancelled":
                raise

    async def _has_cancel_stopped_work(self) -> bool:
        """The work has not finished if it saw the cancel elsewhere, or if the cancel stopped a step."""
        await self.refresh()
        if self.saw_cancel and (self.run.cancel_requested or self.run.cancelable):  # a step gets it after its parent
            return True
        steps = self.run.children
        return bool(self.run.cancel_requested and steps and (steps.cancelled or steps.running))

    def _outcome(self, result: object, error: object) -> Object:
        stopped = self.stopped_by_cancel or (self.run.cancel_requested and error is not None)
        if stopped and not self.run.no_return_attempt:
            return given(state="cancelled", result=result) | error_fields(error, self._api.token)
        if stopped and error is None:
            error = f"A cancel stopped the work, but attempt {self.run.no_return_attempt} may have committed it."
        state = "completed" if error is None else "failed"
        return given(state=state, result=result) | error_fields(error, self._api.token)

    async def _heartbeat(self, interval: float) -> StoredRun:
        timeout = min(max(interval, 2), self._api.timeout)
        return await self._api.send(
            read_run, "POST", f"{self._path}/heartbeat", encode(self.fence), timeout, self.began
        )

    async def _poll(self) -> StoredRun:
        rev = self.run.rev
        path = f"{self._path}?parts=false&wait={_POLL_SECONDS}s&rev={rev}"
        run = await self._api.send(read_run, "GET", path, None, _POLL_SECONDS + self._api.timeout, self.began)
        if run.rev <= rev:
            await asyncio.sleep(0.1)  # a stopping server or a cache may reply at once
        return run

    async def _repeat(self, request: Callable[[], Call[StoredRun]], interval: float) -> None:
        """Waits out an outage of any length, because the server does not count it as silence."""
        delay, delays = interval, backoff()
        while True:
            await asyncio.sleep(delay)
            if self._stopped:
                return
            try:
                self.update(await request())
                delay, delays = interval, backoff()
            except StatuswireError as error:
                if is_deletion(error):
                    if not self._stopped:  # otherwise the worker's own end came first
                        self.note_deletion()
                    return
                if not error.retryable:
                    self._lose(error)
                    return
                delay = min((error.retry_after or 0) + next(delays), interval or _POLL_SECONDS)

    def update(self, run: StoredRun) -> None:
        """Only for the background thread."""
        if run.attempt > self.run.attempt:
            self._lose(RunReplacedError(f"attempt {run.attempt} has taken over from attempt {self.run.attempt}"))
        elif run.rev >= self.run.rev:
            self.run = run
            if run.cancel_requested or run.state == "cancelled":
                self._interrupt(RunCancelledError("the run was cancelled"))
            if run.ended and not self.closing:
                self._lose(RunEndedError(f"the run has ended as {run.state}" + (f": {run.error}" if run.error else "")))
            elif run.ended:
                self._stopped = True
            self._notify()

    def _lose(self, reason: StatuswireError) -> None:
        """Gives the run up. It fails now, so that it does not stay open if the application ignores the error."""
        self._stopped = True
        self._interrupt(reason)
        self.outbox.abort(reason)
        self._start_closing(self.outbox.flush)

    def _interrupt(self, reason: StatuswireError) -> None:
        if not self.reason and not self.closing:
            self.reason = reason
            self._tell_application()

    def _tell_application(self) -> None:
        if self.stop_reason and (on_stop := self.on_stop):
            on_stop()
        self._notify()

    def _stop(self) -> None:
        self._stopped = True
        if self._heartbeats:
            self._heartbeats.cancel()
        if self._polls:  # the poll of an ended run returns by itself, which keeps its connection usable
            self.background.loop.call_later(1 if self.run.ended else 0, self._polls.cancel)
        self.session.unregister(self.shut_down)
        open_workers.get().discard(self)
        self._let_outer_blocks_stop()
        self._notify()

    def _notify(self) -> None:
        self.changed.set()
        self.changed = asyncio.Event()

"""One attempt at a run.

Heartbeats keep the run open, and a long poll reports cancels, answers, timeouts and later attempts.
"""

import asyncio
import copy
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import datetime
from typing import Any

from ._api import backoff
from ._arguments import Duration, Id, Priority, id_of, random_id, run_path, seconds_of, segment, status_of, timeout_of
from ._background import Call, background
from ._errors import (
    BadRequestError,
    BufferFullError,
    ClosedError,
    QuestionExpiredError,
    RunCancelledError,
    RunEndedError,
    RunReplacedError,
    StatuswireError,
)
from ._json import Object, cut_question, encode, fitting, given, plain
from ._models import Acknowledgement, Question, RunState, StoredRun, read_run
from ._outbox import Outbox
from ._session import Session

_POLL_SECONDS = 25
_MAX_OVERFLOW = 64 << 20  # no server stores more text in a run
_MAX_ERROR_BYTES = 4_096


class Worker:
    """Created in the background thread. Its public methods that are not `async` are for any thread."""

    def __init__(self, session: Session, started: Object, fenced: bool, category: str) -> None:
        self.session = session
        self.background = background()
        self.run = read_run(started)
        self.resumed = False
        self.reason: StatuswireError | None = None
        """Why the application must stop its work."""
        self.on_stop: Callable[[], None] | None = None
        """Called in the background thread when `reason` is set."""
        self.before_close: set[Callable[[], None]] = set()
        """Called before the run ends or is released, to queue what is being held back."""
        self._api = session.api
        self._path = run_path(self.run.conversation, self.run.id)
        self._fence = {"attempt": self.run.attempt} if fenced else {}
        self._category = category
        self._can_replace = started.get("replace") is True
        self._parts: dict[Id, tuple[str, str]] = {}  # the name and the category
        self._changed = asyncio.Event()
        self._stopped = False
        self._closing: asyncio.Task[RunState | StatuswireError] | None = None
        self.outbox = Outbox(session, self.run.conversation, {"run": self.run.id, **self._fence}, self._lose)

        interval = seconds_of("timeout", started["timeout"]) / 3
        self._heartbeats = self.background.spawn(self._repeat(lambda: self._heartbeat(interval), interval))
        self._polls = self.background.spawn(self._repeat(self._poll, 0))
        session.register(self.release)
        self._update(self.run)

    def check(self) -> None:
        """Raises if the application must stop."""
        self.check_process()
        if self.reason:
            raise copy.copy(self.reason)

    def check_process(self) -> None:
        if self.background.inherited:
            raise ClosedError("a run belongs to the process that started it: start it after the fork")

    def write(self, text: str | None, part: Id, category: str | None = None, replace: bool = False) -> None:
        """Queues text, also after a cancel. A part keeps its first category: order holds only within one."""
        if text is None:
            text = ""
        elif not isinstance(text, str):
            raise TypeError(f"a part takes str, not {type(text).__name__}")
        if replace and not self._can_replace:
            raise BadRequestError("the run does not allow replacing: start it with replace=True")
        if self.outbox.size > self.session.buffer_size + _MAX_OVERFLOW:
            error = BufferFullError("too much text is waiting for the server: await each write")
            self.background.loop.call_soon_threadsafe(self._lose, error)
            raise copy.copy(error)
        if part not in self._parts:
            self._parts[part] = id_of("part", part), id_of("category", category or self._category)
        if text or replace:
            self.outbox.write(*self._parts[part], text, replace)

    @property
    def is_full(self) -> bool:
        return self.outbox.size >= self.session.buffer_size

    def flush(self) -> Call[None]:
        """Waits until everything written so far is stored."""
        self.check()
        return self.outbox.flush()

    def publish(
        self,
        category: str,
        text: str,
        *,
        metadata: object = None,
        priority: Priority | None = None,
        id: Id | None = None,
        timestamp: datetime | None = None,
    ) -> Call[Acknowledgement]:
        """Publishes a status of the run after the text written so far, and waits until it is stored."""
        self.check()
        return self.outbox.publish(status_of(category, text, metadata, priority, id, timestamp))

    def get(self, *, parts: bool = True) -> Call[StoredRun]:
        """Returns the stored run, with the text written so far and, after a resume, by earlier attempts."""
        self.check_process()
        return self._get(parts)

    def ask(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
    ) -> Call[Any]:
        """Asks the users, and returns the first answer: one of `options`, or without them any JSON value.

        Raises QuestionExpiredError after `timeout`, by default a day. Asking again with the same `id`
        and content, also after a resume, gives the same question.
        """
        id = random_id() if id is None else id
        asked = self.ask_without_waiting(text, id=id, options=options, timeout=timeout, metadata=metadata)
        return self._await_answer(asked)

    def ask_without_waiting(
        self,
        text: str,
        *,
        id: Id,
        options: Iterable[str] | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
    ) -> Call[Question]:
        """Asks the users, and returns the question as it is now. To wait without a worker, call `release` next."""
        self.check()
        if isinstance(options, str):
            raise BadRequestError('options must be a list, such as ["yes", "no"]')
        options = None if options is None else list(options)
        text = cut_question(str(text))
        body = plain(given(text=text, options=options, timeout=timeout_of(timeout), metadata=metadata))
        return self._ask(id_of("question id", id), body | self._fence)

    async def end(self, result: object = None, error: object = None, cancelled: bool = False) -> RunState:
        """Sends the remaining text and ends the run. Later calls have the same outcome."""
        state = await self._close(lambda: self._end(result, error, cancelled))
        if not self.run.ended:
            raise ClosedError("the run cannot be ended: it was released, or its client was closed")
        return state

    async def release(self) -> RunState:
        """Sends the remaining text and stops the heartbeats, but leaves the run open."""
        return await self._close(self.outbox.flush)

    async def _get(self, parts: bool) -> StoredRun:
        with suppress(StatuswireError):  # a failed run can still be read
            await self.outbox.flush()
        return await self._api.call(read_run, "GET", self._path + ("" if parts else "?parts=false"))

    async def _ask(self, id: str, body: Object) -> Question:
        self._check_open()
        await self.outbox.flush()
        path = f"{self._path}/questions/{segment('question id', id)}"
        self._update(await self._api.call(read_run, "PUT", path, body))
        self.check()
        return self.run.questions[id]

    async def _await_answer(self, asked: Call[Question]) -> Any:
        question = await asked
        while question.state == "open":
            self._check_open()
            await self._changed.wait()
            self.check()
            question = self.run.questions[question.id]
        if question.state != "answered":
            self._check_open()
            raise QuestionExpiredError(f"nobody answered {question.text!r:.80} in time")
        return question.answer

    def _check_open(self) -> None:
        self.check()
        if self._closing:
            raise ClosedError("the run was ended or released")

    async def _close(self, last_step: Callable[[], Call[None]]) -> RunState:
        if isinstance(outcome := await asyncio.shield(self._start_closing(last_step)), StatuswireError):
            raise copy.copy(outcome)
        return outcome

    def _start_closing(self, last_step: Callable[[], Call[None]]) -> asyncio.Task[RunState | StatuswireError]:
        self._closing = self._closing or self.background.spawn(self._finish(last_step))
        return self._closing

    async def _finish(self, last_step: Callable[[], Call[None]]) -> RunState | StatuswireError:
        try:
            for queue_rest in self.before_close.copy():
                queue_rest()
            self.outbox.close(ClosedError("the run was ended or released"))
            await last_step()
            return self.run.state
        except StatuswireError as error:
            if self.run.ended and isinstance(self.reason, RunCancelledError):
                return self.run.state
            if not self.run.ended and not isinstance(error, RunReplacedError):
                # One try: during an outage, retries would double the wait, and the run times out anyway.
                with suppress(StatuswireError):
                    body = encode(self._outcome(None, str(error), False))
                    self._update(await self._api.queue(read_run, "POST", f"{self._path}/end", body))
            return error
        finally:
            self._stop()

    async def _end(self, result: object, error: object, cancelled: bool) -> None:
        try:
            await self.outbox.flush()
            body = self._outcome(result, error, cancelled)
            self._update(await self._api.call(read_run, "POST", f"{self._path}/end", body))
        except RunEndedError:
            self._update(await self._get(parts=False))
            if not self.run.cancel_requested and self.run.state != "cancelled":
                raise

    def _outcome(self, result: object, error: object, cancelled: bool) -> Object:
        if cancelled or self.run.cancel_requested:
            return given(state="cancelled", result=result) | self._fence
        if isinstance(error, str):
            error = fitting(error.replace(self._api.token, "[token]"), 0, _MAX_ERROR_BYTES)
        return given(state="completed" if error is None else "failed", result=result, error=error) | self._fence

    async def _heartbeat(self, interval: float) -> StoredRun:
        timeout = min(max(interval, 2), self._api.timeout)
        return await self._api.send(read_run, "POST", f"{self._path}/heartbeat", encode(self._fence), timeout)

    async def _poll(self) -> StoredRun:
        rev = self.run.rev
        path = f"{self._path}?parts=false&wait={_POLL_SECONDS}s&rev={rev}"
        run = await self._api.send(read_run, "GET", path, None, _POLL_SECONDS + self._api.timeout)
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
                self._update(await request())
                delay, delays = interval, backoff()
            except StatuswireError as error:
                if not error.retryable:
                    self._lose(error)
                    return
                delay = min((error.retry_after or 0) + next(delays), interval or _POLL_SECONDS)

    def _update(self, run: StoredRun) -> None:
        if run.attempt > self.run.attempt:
            self._lose(RunReplacedError(f"attempt {run.attempt} has taken over from attempt {self.run.attempt}"))
        elif run.rev >= self.run.rev:
            self.run = run
            if run.cancel_requested or run.state == "cancelled":
                self._interrupt(RunCancelledError("the run was cancelled"))
            if run.ended and not self._closing:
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
        if not self.reason and not self._closing:
            self.reason = reason
            if on_stop := self.on_stop:
                on_stop()
            self._notify()

    def _stop(self) -> None:
        self._stopped = True
        self._heartbeats.cancel()
        # The poll of an ended run returns by itself, which keeps its connection usable.
        self.background.loop.call_later(1 if self.run.ended else 0, self._polls.cancel)
        self.session.unregister(self.release)
        self._notify()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

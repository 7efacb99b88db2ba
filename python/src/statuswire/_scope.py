"""Ties a run to a `with` block: the block's exit ends the run, and the run's cancel stops the block."""

import asyncio
import copy
import sys
import threading
import weakref
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from datetime import datetime
from functools import partial
from typing import Any, TypeVar

from ._arguments import Id, Priority, status_of
from ._background import Call, can_wait, submit, wait, wait_async
from ._errors import (
    BadRequestError,
    RunCancelledError,
    RunEndedError,
    RunReplacedError,
    StatuswireError,
    TaskCancelledError,
    log,
)
from ._exits import TaskUnwinding, Unwinding, is_cancel, is_clean_up, is_zero_exit, leaves_of
from ._failures import HIDDEN_ERROR, Failure, failure_of
from ._interruptions import Interruptions
from ._json import Object, plain
from ._models import Acknowledgement, RunState
from ._sightings import saw_cancel
from ._worker import Worker, current_worker

T = TypeVar("T")
S = TypeVar("S", bound="SyncScope")
A = TypeVar("A", bound="AsyncScope")


def _leave_forgotten(worker: Worker) -> None:
    """Without heartbeats, a run that the application has dropped times out."""
    if not worker.background.inherited:
        submit(worker.leave())


class Scope:
    _unwinding: type[Unwinding] = Unwinding

    def __init__(self, worker: Worker) -> None:
        self._core = worker
        self._outer: Worker | None = None
        self._closed = False
        self._thread: int | None = None  # while it is in the block
        self._told: set[str] = set()  # the methods that have raised the cancel
        self._interruptions = Interruptions()
        self._finalizer = weakref.finalize(self, _leave_forgotten, worker)
        self._finalizer.atexit = False  # type: ignore[misc]  # the session closes it

    @property
    def id(self) -> str:
        return self._core.run.id

    @property
    def conversation(self) -> str:
        return self._core.run.conversation

    @property
    def attempt(self) -> int:
        return self._core.run.attempt

    @property
    def metadata(self) -> Object:
        """As stored by the first start, or by the last restart that gave any."""
        return self._core.run.metadata

    @property
    def state(self) -> RunState:
        """The last state that the server reported."""
        return self._core.run.state

    @property
    def cancelled(self) -> bool:
        """Whether the work must stop because of a cancel. Once this was true, the run ends as cancelled."""
        self._interruptions.look()
        if cancelled := self._core.notice_cancel():
            saw_cancel(self.conversation, self.id, self._core.session)
        return cancelled

    def check(self) -> None:
        """Raises if the work must stop. Call it in loops that make no other call to the run."""
        self._check("check")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.id!r} in {self.conversation!r}, attempt {self.attempt}, {self.state}>"

    def _check(self, method: str) -> None:
        self._interruptions.look()
        handled = sys.exc_info()[1]
        try:
            self._core.check()
        except StatuswireError as error:
            self._deliver(error, method, handled)
            raise

    def _deliver(self, error: StatuswireError, method: str, handled: BaseException | None) -> None:
        """A method that gets the cancel twice, and not in a clean-up, is in a loop that swallows it.

        `handled` is the exception that the caller was handling.
        """
        if not isinstance(error, RunCancelledError):
            return
        self._core.stopped_by_cancel = True  # also by the cancel of a run around this one
        saw_cancel(self.conversation, self.id, self._core.session)
        if self._thread == threading.get_ident() and not is_clean_up(handled):
            if method in self._told:
                raise self._unwinding(str(error)) from None
            self._told.add(method)

    def _end_call(self, result: object, error: object) -> Call[RunState]:
        return self._core.end(result, error)

    def _close(self, start: Callable[[], Call[RunState]]) -> Future[RunState]:
        """The call continues if its caller stops waiting."""
        self._core.check_process()
        future = submit(start())
        self._closed = True
        self._finalizer.detach()
        return future

    def _end(self, result: object, error: object) -> Future[RunState]:
        """Converts the values here, because lazy text depends on the caller's language."""
        try:
            error = self._failure_in(error) if isinstance(error, BaseException) else plain(error)
            result = plain(result)
        except BadRequestError as invalid:
            result, error = (
                invalid,
                error if isinstance(error, Failure | str | None) else Failure(HIDDEN_ERROR, repr(error)),
            )
        return self._close(lambda: self._end_call(result, error))

    def _failure_in(self, error: BaseException) -> Failure | None:
        """Returns what is neither a cancel nor an exit after finished work."""
        leaves = list(leaves_of(error))
        was_told = any(worker.stopped_by_cancel for worker in (self._core, *self._core.enclosing()))
        others = [
            one for one in leaves if not (is_cancel(one) or (was_told and isinstance(one, asyncio.CancelledError)))
        ]
        if len(others) < len(leaves):  # also the cancel of a run around or inside this one
            self._core.stopped_by_cancel = True
            return failure_of(others, self.id, self._core.on_error) if others else None
        if is_zero_exit(error):
            if self._core.stopped_by_cancel or not (doubt := self._interruptions.doubt_about(error)):
                return None
            advice = "if it has finished, leave the block or call end() before the exit"
            log.warning("the work of the run %r may have been interrupted, because %s: %s", self.id, doubt, advice)
        return failure_of(leaves, self.id, self._core.on_error)

    def _enter(self) -> None:
        self._outer = outer = current_worker.get()
        if not self._core.in_block:
            self._core.outer = outer if outer and not outer.background.inherited else None
        self._thread, self._core.in_block = threading.get_ident(), True
        self._interruptions.begin()
        current_worker.set(self._core)

    @contextmanager
    def _leaving(self, error: BaseException | None) -> Iterator[Future[RunState] | None]:
        """Yields the end to wait for. Its failure never hides the block's own exception."""
        if current_worker.get() is self._core:  # a generator may be closed in another context
            current_worker.set(self._outer)
        self._thread = None
        try:
            # A generator can be closed in any thread, and after the background thread has stopped.
            end = None
            if not (self._closed or self._core.background.inherited or sys.is_finalizing()):
                end = self._close(self._core.leave) if self._core.joined else self._end(None, error)
            yield end if can_wait() else None
        except StatuswireError as failure:
            if error is None or (is_zero_exit(error) and not self._interruptions.doubt_about(error)):
                raise
            if not self._core.reason and not isinstance(error, StatuswireError):
                log.warning("could not end the run %r: %s", self.id, failure)
        finally:
            self._core.in_block = False

    def _cancel_in(self, error: BaseException | None) -> StatuswireError | None:
        """Returns this run's cancel if the exception holds nothing else."""
        is_cancelled = error and isinstance(self._core.reason, RunCancelledError)
        return self._core.reason if error and is_cancelled and all(map(is_cancel, leaves_of(error))) else None


class SyncScope(Scope):
    def flush(self) -> None:
        """Waits until everything written so far is stored."""
        self._wait("flush", self._core.flush)

    def publish(
        self,
        category: str,
        text: str,
        *,
        metadata: object = None,
        priority: Priority | None = None,
        id: Id | None = None,
        timestamp: datetime | None = None,
    ) -> Acknowledgement:
        """Publishes a status of the run after the text written so far, and waits until it is stored.

        With `best_effort`, it does not wait, and the acknowledgement's `sequence` is 0.
        """
        status = partial(status_of, category, text, metadata, priority, id, timestamp)
        return self._wait("publish", lambda: self._core.publish(status))

    def __enter__(self: S) -> S:
        self._enter()
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        with self._leaving(error) as end:
            if end:
                end.result()
        if (cancel := self._cancel_in(error)) and (
            isinstance(error, Unwinding) or not isinstance(error, RunCancelledError)
        ):
            raise copy.copy(cancel) from None

    def _wait(self, method: str, start: Callable[[], Call[T]]) -> T:
        self._interruptions.look()
        handled = sys.exc_info()[1]
        try:
            return wait(start())
        except StatuswireError as error:
            self._deliver(error, method, handled)
            raise

    def _wait_for_space(self) -> None:
        if self._core.is_full:
            self.flush()


async def uninterrupted(future: Future[RunState]) -> RunState:
    return await asyncio.shield(asyncio.wrap_future(future))


class Space:
    """Waits while the buffer is full. Unlike a coroutine, it need not be awaited."""

    __slots__ = ("_scope",)

    def __init__(self, scope: "AsyncScope") -> None:
        self._scope = scope

    def __await__(self) -> Generator[Any, None, None]:
        if self._scope._core.is_full:
            yield from self._scope.flush().__await__()


class AsyncScope(Scope):
    """Cancels the task inside the block and raises the reason at its exit, as asyncio.timeout does."""

    _unwinding = TaskUnwinding

    def __init__(self, worker: Worker) -> None:
        super().__init__(worker)
        self._task: asyncio.Task[Any] | None = None  # while it is in the block and has not been told to stop
        self._interrupted: asyncio.Task[Any] | None = None
        self._earlier_cancels = 0

    async def flush(self) -> None:
        """See Run.flush."""
        await self._wait("flush", self._core.flush)

    async def publish(
        self,
        category: str,
        text: str,
        *,
        metadata: object = None,
        priority: Priority | None = None,
        id: Id | None = None,
        timestamp: datetime | None = None,
    ) -> Acknowledgement:
        """See Run.publish."""
        status = partial(status_of, category, text, metadata, priority, id, timestamp)
        return await self._wait("publish", lambda: self._core.publish(status))

    async def __aenter__(self: A) -> A:
        self._enter()
        self._task = asyncio.current_task()
        if sys.version_info >= (3, 11) and self._task:
            self._earlier_cancels = self._task.cancelling()
        loop = asyncio.get_running_loop()

        def on_stop() -> None:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._interrupt)

        self._core.on_stop = on_stop
        if self._core.reason:
            on_stop()
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._task = self._core.on_stop = None
        stopped = self._withdraw_cancel() and isinstance(error, asyncio.CancelledError)
        with self._leaving(error) as end:
            if end:
                await uninterrupted(end)
        if (reason := self._core.reason) and (stopped or (self._cancel_in(error) and kind is not TaskCancelledError)):
            raise _for_task(reason) from None

    async def _wait(self, method: str, start: Callable[[], Call[T]]) -> T:
        self._interruptions.look()
        handled = sys.exc_info()[1]
        try:
            return await wait_async(start())
        except StatuswireError as error:
            self._deliver(error, method, handled)
            raise

    def _deliver(self, error: StatuswireError, method: str, handled: BaseException | None) -> None:
        """A task that learns of the stop from a call is not also cancelled, which would interrupt its clean-up."""
        super()._deliver(error, method, handled)
        reason = self._core.stop_reason or (error if isinstance(error, RunReplacedError | RunEndedError) else None)
        with suppress(RuntimeError):  # this thread has no event loop
            if reason and self._task and asyncio.current_task() is self._task:
                self._task = None
                self._core.notice_cancel()
                raise _for_task(reason) from None

    def _interrupt(self) -> None:
        if self._task and not self._closed and self._core.stop_reason:
            self._core.notice_cancel()
            self._interrupted, self._task = self._task, None
            self._interrupted.cancel(str(self._core.reason))

    def _withdraw_cancel(self) -> bool:
        """Reports whether the run, and nothing else, has cancelled the task."""
        task, self._interrupted = self._interrupted, None
        if sys.version_info >= (3, 11) and task:
            return task.uncancel() <= self._earlier_cancels
        return task is not None


def _for_task(reason: StatuswireError) -> StatuswireError:
    return (
        TaskCancelledError(str(reason), code=reason.code)
        if isinstance(reason, RunCancelledError)
        else copy.copy(reason)
    )

"""Ties a run to a `with` block: the block's exit ends the run, and the run's cancel stops the block."""

import asyncio
import copy
import functools
import sys
import weakref
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Concatenate, ParamSpec, TypeVar

from ._background import Call, blocking, can_wait, submit, wait_async
from ._errors import RunCancelledError, RunEndedError, RunReplacedError, StatuswireError, TaskCancelledError, log
from ._json import Object
from ._models import RunState
from ._worker import Worker

P = ParamSpec("P")
T = TypeVar("T")
S = TypeVar("S", bound="SyncScope")
A = TypeVar("A", bound="AsyncScope")

current_worker: ContextVar[Worker | None] = ContextVar("statuswire_worker", default=None)


def _release_forgotten(worker: Worker) -> None:
    """Without heartbeats, a run that the application has dropped times out."""
    if not worker.background.inherited:
        submit(worker.release())


class Scope:
    def __init__(self, worker: Worker) -> None:
        self._core = worker
        self._outer: Worker | None = None
        self._closed = False
        self._finalizer = weakref.finalize(self, _release_forgotten, worker)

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
        return isinstance(self._core.reason, RunCancelledError)

    def check(self) -> None:
        """Raises if the work must stop. Call it in loops that make no other call to the run."""
        self._core.check()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.id!r} in {self.conversation!r}, attempt {self.attempt}, {self.state}>"

    def _end_call(self, result: object, error: object) -> Call[RunState]:
        if isinstance(error, BaseException):
            error = f"{type(error).__name__}: {error}".removesuffix(": ")
        return self._core.end(result, error)

    def _close(self, start: Callable[[], Call[RunState]]) -> Future[RunState]:
        """The call continues if its caller stops waiting."""
        self._core.check_process()
        future = submit(start())
        self._closed = True
        self._finalizer.detach()
        return future

    def _end(self, result: object, error: object) -> Future[RunState]:
        return self._close(lambda: self._end_call(result, error))

    def _enter(self) -> None:
        self._outer = current_worker.get()
        current_worker.set(self._core)

    @contextmanager
    def _leaving(self, error: BaseException | None) -> Iterator[Future[RunState] | None]:
        """Yields the end to wait for. Its failure never hides the block's own exception."""
        if current_worker.get() is self._core:  # a generator may be closed in another context
            current_worker.set(self._outer)
        try:
            # A generator can be closed in any thread, and after the background thread has stopped.
            is_open = not (self._closed or self._core.background.inherited or sys.is_finalizing())
            end = self._end(None, error) if is_open else None
            yield end if can_wait() else None
        except StatuswireError as failure:
            if error is None:
                raise
            if not self._core.reason and not isinstance(error, StatuswireError):
                log.warning("could not end the run %r: %s", self.id, failure)


class SyncScope(Scope):
    flush = blocking(Worker.flush)
    publish = blocking(Worker.publish)

    def __enter__(self: S) -> S:
        self._enter()
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        with self._leaving(error) as end:
            if end:
                end.result()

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


def in_scope(method: Callable[Concatenate[Worker, P], Call[T]]) -> Callable[Concatenate[Any, P], Call[T]]:
    """Makes a method of the worker a method of an AsyncScope."""

    @functools.wraps(method)
    async def wrapper(self: "AsyncScope", /, *args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return await wait_async(method(self._core, *args, **kwargs))
        except StatuswireError as error:
            self._deliver(error)
            raise

    return wrapper


class AsyncScope(Scope):
    """Cancels the task inside the block and raises the reason at its exit, as asyncio.timeout does."""

    def __init__(self, worker: Worker) -> None:
        super().__init__(worker)
        self._task: asyncio.Task[Any] | None = None  # while it is in the block and has not been told to stop
        self._interrupted: asyncio.Task[Any] | None = None
        self._earlier_cancels = 0

    def check(self) -> None:
        try:
            self._core.check()
        except StatuswireError as error:
            self._deliver(error)
            raise

    flush = in_scope(Worker.flush)
    publish = in_scope(Worker.publish)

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
        if (reason := self._core.reason) and (stopped or (self.cancelled and type(error) is RunCancelledError)):
            raise _for_task(reason) from None

    def _deliver(self, error: StatuswireError) -> None:
        """A task that learns of the stop from a call is not also cancelled, which would interrupt its clean-up."""
        reason = self._core.reason or (error if isinstance(error, RunReplacedError | RunEndedError) else None)
        with suppress(RuntimeError):  # this thread has no event loop
            if reason and self._task and asyncio.current_task() is self._task:
                self._task = None
                raise _for_task(reason) from None

    def _interrupt(self) -> None:
        if self._task and not self._closed:
            self._interrupted, self._task = self._task, None
            self._interrupted.cancel(str(self._core.reason))

    def _withdraw_cancel(self) -> bool:
        """Reports whether the run, and nothing else, has cancelled the task."""
        task, self._interrupted = self._interrupted, None
        if sys.version_info >= (3, 11) and task:
            return task.uncancel() <= self._earlier_cancels
        return task is not None


def _for_task(reason: StatuswireError) -> StatuswireError:
    return TaskCancelledError(str(reason)) if isinstance(reason, RunCancelledError) else copy.copy(reason)

"""The job call of the client for asyncio."""

import asyncio
import copy
import inspect
from collections.abc import AsyncIterable, Awaitable, Callable, Generator, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypeVar, cast, overload

from .._arguments import Duration, Id
from .._background import wait_async
from .._errors import StatuswireError
from .._exits import is_cancel
from .._models import StoredRun
from .._opening import handled
from .._options import JobStepOptions, takes
from .._questions import question_of
from .._scope import uninterrupted
from .base import BaseJob, check_function
from .delivery import Attempt, Delivery
from .outcome import check_finished

if TYPE_CHECKING:
    from typing_extensions import Unpack  # typing has it from Python 3.11

T = TypeVar("T")


class _Queued:
    """Unlike a coroutine, it need not be awaited, so a synchronous callback can write too."""

    def __await__(self) -> Generator[Any, None, None]:
        yield from ()


class AsyncJob(BaseJob[Awaitable[None]]):
    """A Job for asyncio. The work runs in a task of its own, which a user's cancel cancels."""

    _queued = _Queued()

    def __init__(self, attempt: Attempt) -> None:
        super().__init__(attempt)
        self._task: asyncio.Task[Any] | None = None  # while it works and has not been told to stop
        self._interrupted = False
        self._commits = 0

    async def stream(
        self,
        items: AsyncIterable[T],
        *,
        part: Id = "answer",
        text: Callable[[T], str | None] | None = None,
        require_end: bool | None = None,
    ) -> str:
        """See Job.stream."""
        reader = self._begin_stream(items, part, text, require_end)
        try:
            whole = "".join([self._write_item(item, part, reader) async for item in items])
        finally:
            if close := getattr(items, "aclose", None) or getattr(items, "close", None):
                await _awaited(close())
        stored = None
        if self._may_have_earlier_stop(part):
            with suppress(StatuswireError):
                stored = await self.get()
        self._end_stream(part, reader, stored)
        return whole

    async def ask(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
    ) -> Any:
        """See Job.ask."""
        question = question_of(text, options, timeout, metadata, approvers)
        with self._deciding("ask"):
            return await wait_async(self._core.questions.ask(self._question_id(id, question), question))

    async def ask_and_release(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
    ) -> Any:
        """See Job.ask_and_release."""
        question = question_of(text, options, timeout, metadata, approvers)
        with self._deciding("ask_and_release"):
            asking = self._core.questions.ask_without_waiting(self._question_id(id, question), question)
            return self._answer_or_unwind(await wait_async(asking))

    @overload
    async def commit(self, action: Callable[[], Awaitable[T]]) -> T: ...

    @overload
    async def commit(self, action: Callable[[], T]) -> T: ...

    async def commit(self, action: Callable[[], object]) -> object:
        """See Job.commit. `action` may be asynchronous."""
        with self._passing_point_of_no_return(action):
            await wait_async(self._core.pass_point_of_no_return())
        self._commits += 1
        try:
            result = await _awaited(action())
        finally:
            self._commits -= 1
            asyncio.get_running_loop().call_soon(self._interrupt)
        check_finished(result)
        return result

    @takes(JobStepOptions)
    async def step(
        self,
        name: Id,
        work: Callable[["AsyncJob"], Awaitable[T]],
        *,
        encode: Callable[[T], object] | None = None,
        decode: Callable[[Any], T] | None = None,
        **options: "Unpack[JobStepOptions]",
    ) -> T:
        """See Job.step."""
        with self._doing_step(name):
            return cast(T, await perform(self._attempt.step(name, options, encode, decode), work))

    async def get(self, *, parts: bool = True) -> StoredRun:
        """See Job.get."""
        return await wait_async(self._core.get(parts))

    async def _work(self, work: Callable[["AsyncJob"], object]) -> None:
        loop = asyncio.get_running_loop()

        def on_stop() -> None:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._interrupt)

        with self._working():
            await wait_async(self._attempt.start())
            self._task, self._core.on_stop = asyncio.current_task(), on_stop
            self._core.check()
            self._attempt.returned(await _awaited(work(self)))
        self._task = self._core.on_stop = None

    async def _supervise(self, work: Callable[["AsyncJob"], object]) -> asyncio.CancelledError | None:
        """Waits for the work. Returns a cancellation of the caller, which the separate task tells from a user's."""
        task, cancellation = asyncio.create_task(self._work(work)), None
        while not task.done():
            try:
                await asyncio.wait([task])
            except asyncio.CancelledError as error:
                # A job's cancel reaches its step twice, and the second time would interrupt the clean-up.
                is_repeat = self._core.parent and self._core.stopped_by_cancel and not cancellation
                cancellation, self._task = error, None
                if not is_repeat:
                    task.cancel()
        if task.cancelled():  # before it began
            self._attempt.error = asyncio.CancelledError()
        elif self._interrupted and isinstance(self._attempt.error, asyncio.CancelledError):
            self._attempt.error = copy.copy(self._core.reason)
        elif cancellation and self._attempt.error is None:  # the work has swallowed it, and may be unfinished
            self._attempt.error = cancellation
        return cancellation

    def _deliver(self, error: StatuswireError, method: str, handled: BaseException | None) -> None:
        """A task that learns of the stop from a call is not also cancelled, which would interrupt its clean-up."""
        with suppress(RuntimeError):  # this thread has no event loop
            if (self._core.stop_reason or is_cancel(error)) and asyncio.current_task() is self._task:
                self._task = None
        super()._deliver(error, method, handled)

    def _interrupt(self) -> None:
        if self._task and self._core.stop_reason and not self._commits:
            self._core.notice_cancel()
            self._task.cancel(str(self._core.reason))
            self._task, self._interrupted = None, True


async def _awaited(result: object) -> object:
    return await result if inspect.isawaitable(result) else result


async def perform(delivery: Delivery, work: Callable[[AsyncJob], Awaitable[T]]) -> T | None:
    check_function("a job", work)
    while True:
        if delivery.has_waited and (look := await wait_async(delivery.look())):
            await asyncio.sleep(delivery.after_look(look))
            continue
        job = await wait_async(handled(delivery.attempt(), AsyncJob))
        attempt = job._attempt
        cancellation = await job._supervise(work)
        await uninterrupted(job._close(attempt.report))
        if cancellation:
            raise cancellation
        if (seconds := attempt.conclude()) is None:
            return cast("T | None", attempt.result)
        await asyncio.sleep(seconds)

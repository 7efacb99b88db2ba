"""The application's side of a run."""

from collections.abc import AsyncIterable, Awaitable, Iterable
from typing import TypeVar

from ._arguments import Duration, Id, seconds_of
from ._background import blocking
from ._models import RunState
from ._progress import Tracked
from ._scope import AsyncScope, Scope, Space, SyncScope, in_scope, uninterrupted
from ._worker import Worker

T = TypeVar("T")


class _BaseRun(Scope):
    @property
    def resumed(self) -> bool:
        """Whether the start had `resume` and found the run. A new run has no earlier answers or controllers."""
        return self._core.resumed

    def track(
        self,
        iterable: Iterable[T] | AsyncIterable[T],
        desc: str | None = None,
        total: int | None = None,
        *,
        interval: Duration = 0.25,
    ) -> Tracked[T]:
        """Yields the items, and publishes `progress` at the start, at most every `interval`, and at the end."""
        return Tracked(self._core, self.check, iterable, desc, total, seconds_of("interval", interval))


class Run(_BaseRun, SyncScope):
    """A started run. Leaving its `with` block ends it. Any thread may use it."""

    def write(self, text: str | None, *, part: Id = "answer", category: str | None = None) -> None:
        """Appends text of any length to a part; None counts as empty. It waits only while the buffer is full."""
        self.check()
        self._core.write(text, part, category)
        self._wait_for_space()

    def replace(self, text: str, *, part: Id = "answer", category: str | None = None) -> None:
        """Like `write`, but replaces the part. The run must have been started with `replace=True`."""
        self.check()
        self._core.write(text, part, category, replace=True)
        self._wait_for_space()

    def end(self, *, result: object = None, error: object = None) -> RunState:
        """Sends the remaining text and ends the run: cancelled after a cancel, failed with `error`, or completed.

        If text was lost or the result is invalid, the run fails and this raises.
        """
        return self._end(result, error).result()

    def release(self) -> None:
        """Sends the remaining text and leaves the run open, so that another worker can resume it."""
        self._close(self._core.release).result()

    ask = blocking(Worker.ask)
    ask_without_waiting = blocking(Worker.ask_without_waiting)
    get = blocking(Worker.get)


class AsyncRun(_BaseRun, AsyncScope):
    """A Run for asyncio. A user's cancel cancels the task that is inside its `async with` block."""

    def write(self, text: str | None, *, part: Id = "answer", category: str | None = None) -> Awaitable[None]:
        """See Run.write. The call queues the text; awaiting its result waits while the buffer is full."""
        self.check()
        self._core.write(text, part, category)
        return Space(self)

    def replace(self, text: str, *, part: Id = "answer", category: str | None = None) -> Awaitable[None]:
        """See Run.replace."""
        self.check()
        self._core.write(text, part, category, replace=True)
        return Space(self)

    async def end(self, *, result: object = None, error: object = None) -> RunState:
        """See Run.end."""
        return await uninterrupted(self._end(result, error))

    async def release(self) -> None:
        """See Run.release."""
        await uninterrupted(self._close(self._core.release))

    ask = in_scope(Worker.ask)
    ask_without_waiting = in_scope(Worker.ask_without_waiting)
    get = in_scope(Worker.get)

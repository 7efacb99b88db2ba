"""Reports the progress of a loop."""

import time
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable, Iterator, Sized
from contextlib import contextmanager, suppress
from typing import Generic, TypeVar

from ._arguments import status_of
from ._json import fitting, given
from ._throttle import Throttle
from ._worker import Worker

T = TypeVar("T")


class Tracked(Generic[T]):
    """The items of `Run.track`, for `for` and `async for`. An item is done when the loop asks for the next."""

    def __init__(
        self,
        worker: Worker,
        check: Callable[[], None],
        items: Iterable[T] | AsyncIterable[T],
        description: str | None,
        total: int | None,
        interval: float,
    ) -> None:
        if total is None and isinstance(items, Sized):
            with suppress(TypeError):  # a data loader's __len__ raises it if its source has no length
                total = len(items)
        self._worker = worker
        self._check = check
        self._items = items
        self._prefix = f"{fitting(str(description), 0, 4_096)}: " if description else ""
        self._total = total
        self._throttle = Throttle(worker, interval, self._report)
        self._done = 0
        self._started = 0.0

    def __iter__(self) -> Iterator[T]:
        if not isinstance(self._items, Iterable) and isinstance(self._items, AsyncIterable):
            raise TypeError("the items are asynchronous: use async for")
        with self._reporting():
            for item in self._items:
                self._check()
                yield item
                self._advance()

    async def __aiter__(self) -> AsyncIterator[T]:
        if not isinstance(self._items, AsyncIterable):
            for item in self:
                yield item
            return
        with self._reporting():
            async for item in self._items:
                self._check()
                yield item
                self._advance()

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        self._check()
        self._done, self._started = 0, time.monotonic()
        self._report()
        try:
            yield
        finally:
            if not self._worker.background.inherited:
                self._throttle.flush()

    def _advance(self) -> None:
        self._done += 1
        self._throttle.changed()

    def _report(self) -> None:
        done, elapsed = self._done, time.monotonic() - self._started
        total = self._total if self._total is not None and done <= self._total else None
        metadata = given(
            step=done,
            total_steps=total,
            elapsed_seconds=round(elapsed, 1),
            remaining_seconds=round(elapsed / done * (total - done), 1) if done and total else None,
        )
        count = f"{done}" if total is None else f"{done} of {total}"
        self._worker.outbox.report(status_of("progress", self._prefix + count, metadata))

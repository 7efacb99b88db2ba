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

_BURST = 10
_REFILL_SECONDS = 0.25


class Edges:
    """Limits the reports with which the loops of one run start and end. Of those over the limit, the last is sent."""

    def __init__(self, worker: Worker) -> None:
        self._throttle = Throttle(worker, _REFILL_SECONDS, lambda: self._held())
        self._held: Callable[[], None] = lambda: None
        self._free_at = 0.0

    def report(self, send: Callable[[], None]) -> None:
        with self._throttle.lock:
            now = time.monotonic()
            if self._free_at - now < _BURST * _REFILL_SECONDS:
                self._free_at = max(self._free_at, now) + _REFILL_SECONDS
                self._throttle.discard()
                send()
            else:
                self._held = send
                self._throttle.changed()


class Tracked(Generic[T]):
    """The items of `Run.track`, for `for` and `async for`. An item is done when the loop asks for the next."""

    def __init__(
        self,
        worker: Worker,
        edges: Edges,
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
        self._edges = edges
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
        self._edges.report(self._report)
        try:
            yield
        finally:
            if not self._worker.background.inherited and self._throttle.discard():
                self._edges.report(self._report)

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

"""Limits how often a changing value is queued, without losing its last version."""

import threading
from collections.abc import Callable
from contextlib import suppress

from ._errors import StatuswireError
from ._worker import Worker


class Throttle:
    """Calls `queue` one interval after a change, or before the run ends. For any thread."""

    def __init__(self, worker: Worker, interval: float, queue: Callable[[], None]) -> None:
        self.lock = threading.RLock()
        """Held while `queue` runs."""
        self._worker = worker
        self._interval = interval
        self._queue = queue
        self._pending = False

    def changed(self) -> None:
        if not self._pending:
            with self.lock:
                self._pending = True
                self._worker.before_close.add(self.flush)
            loop = self._worker.background.loop
            loop.call_soon_threadsafe(loop.call_later, self._interval, self.flush)

    def discard(self) -> bool:
        """Reports whether a change was pending."""
        with self.lock:
            pending, self._pending = self._pending, False
            self._worker.before_close.discard(self.flush)
            return pending

    def flush(self) -> None:
        # If the run takes no more text, its next call or its end reports why.
        with self.lock, suppress(StatuswireError):
            if self.discard():
                self._queue()

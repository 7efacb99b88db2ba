"""The one thread of a process that does all network work, for both kinds of client.

Heartbeats therefore continue while the application computes or blocks its event loop, and an
AsyncClient is not tied to one loop.
"""

import asyncio
import contextvars
import functools
import math
import os
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Generic, TypeVar

from ._errors import ClosedError
from ._greenlets import confine_running_loop

T = TypeVar("T")
Call = Coroutine[Any, Any, T]
"""Work for the background thread. Functions that return one check and encode their arguments first."""


_FORK_WAIT_SECONDS = 5
_QUIET_WAIT_SECONDS = 1
_QUIET_SECONDS = 0.2
"""Longer than the finalization of a typical interpreter."""


def _selector() -> selectors.BaseSelector:
    if selectors.DefaultSelector.__module__ != "selectors" or not hasattr(selectors, "PollSelector"):
        return selectors.DefaultSelector()  # under gevent 22, any other blocks all greenlets
    return selectors.PollSelector()  # unlike epoll, it has no kernel state that a forked child would share


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.busy = threading.Lock()
        """Held except while the loop waits for events."""
        self.busy.acquire()
        self.asleep_until = -math.inf
        """While the loop waits for events, the monotonic time of its next timer."""
        selector: Any = _selector()
        selector.select = functools.partial(self._idle, selector.select)
        super().__init__(selector)
        # Its module, which httpx loads at the first request, cannot be imported once the main thread has ended.
        self.set_default_executor(ThreadPoolExecutor(thread_name_prefix="statuswire"))

    def _idle(self, select: Callable[[float | None], T], timeout: float | None) -> T:
        self.busy.release()
        self.asleep_until = math.inf if timeout is None else time.monotonic() + timeout
        try:
            return select(timeout)
        finally:
            self.asleep_until = -math.inf
            self.busy.acquire()

    async def getaddrinfo(self, *args: Any, **kwargs: Any) -> Any:
        try:
            return await super().getaddrinfo(*args, **kwargs)
        except RuntimeError:  # executors take no work once the main thread has ended
            return socket.getaddrinfo(*args, **kwargs)


class Background:
    def __init__(self) -> None:
        self.loop = _Loop()
        self.inherited = False
        """True in a forked child, where the thread does not exist."""
        self._tasks: set[asyncio.Task[Any]] = set()
        self.thread = threading.Thread(target=self._run, name="statuswire", daemon=True)

    def _run(self) -> None:
        confine_running_loop()
        self.loop.run_forever()

    def spawn(self, call: Call[T]) -> asyncio.Task[T]:
        """Starts a task without the caller's context variables. Only for the background thread."""
        task = contextvars.Context().run(self.loop.create_task, call)
        self._tasks.add(task)  # the loop has only a weak reference
        task.add_done_callback(self._tasks.discard)
        return task

    def wait_until_quiet(self) -> None:
        """Waits until the thread will sleep through the interpreter's finalization.

        Python terminates a thread that wakes up then, and the end of a thread that has used OpenSSL races with
        OpenSSL's exit handler (CPython issue 114653). This polls, because only a thread that is awake can signal.
        """
        deadline = time.monotonic() + _QUIET_WAIT_SECONDS
        while self.loop.asleep_until < time.monotonic() + _QUIET_SECONDS and time.monotonic() < deadline:
            time.sleep(0.001)


_forking = threading.local()
_lock = threading.RLock()  # guards _all
_all: list[Background] = []  # inherited ones are kept, because their finalizers would end the parent's connections


def background() -> Background:
    """Returns this process's thread, and starts it at the first call."""
    with _lock:
        if not is_started():
            _all.append(Background())
            try:
                _all[-1].thread.start()  # last, because gevent may run another caller here in spite of the lock
            except RuntimeError:
                _all.pop()
                raise
        return _all[-1]


def is_started() -> bool:
    return bool(_all) and not _all[-1].inherited


def in_background() -> bool:
    return is_started() and _all[-1].thread is threading.current_thread()


def can_wait() -> bool:
    """False where only a finalizer runs, such as a generator's: waiting there would never end."""
    return not sys.is_finalizing() and not in_background()


def _before_fork() -> None:
    """Pauses the thread between two steps, so that the child inherits no half-done import and no held lock."""
    _forking.paused = is_started() and not in_background() and _all[-1].loop.busy.acquire(timeout=_FORK_WAIT_SECONDS)


def _resume_in_parent() -> None:
    if _forking.paused:
        _all[-1].loop.busy.release()


def _reset_in_child() -> None:
    global _lock
    _lock = threading.RLock()
    for one in _all:
        one.inherited = True


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_resume_in_parent, after_in_child=_reset_in_child)


class ProcessLocal(Generic[T]):
    """A value that each forked process creates for itself."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[Background, T] = {}

    def get(self) -> T:
        owner = background()
        return self._values[owner] if owner in self._values else self._values.setdefault(owner, self._create())

    def __reduce__(self) -> tuple[Any, ...]:
        """A pickle leaves the values out, so the process that loads it creates its own too."""
        return type(self), (self._create,)

    def peek(self) -> T | None:
        """Returns the value if this process has created it."""
        return next((value for owner, value in list(self._values.items()) if not owner.inherited), None)


def submit(call: Call[T]) -> Future[T]:
    return asyncio.run_coroutine_threadsafe(call, background().loop)


def wait(call: Call[T], timeout: float | None = None) -> T:
    if not can_wait():
        call.close()
        raise ClosedError("cannot wait for the server in a finalizer")
    future = submit(call)
    try:
        return future.result(timeout)
    finally:
        future.cancel()  # after a timeout or a signal


async def wait_async(call: Call[T]) -> T:
    return await asyncio.wrap_future(submit(call))

"""Sends the last log records of a process that ends with os._exit, or that its pool terminates.

The forked children of RQ, Celery and multiprocessing end with os._exit. It skips all exit handlers and offers
no hook, so this module wraps it, but only in a process that has logged to a conversation.
"""

import asyncio
import concurrent.futures
import os
import sys
import weakref
from contextlib import suppress
from typing import Any, NoReturn

from ._background import ProcessLocal, wait
from ._errors import ClosedError
from ._outbox import Outbox
from ._session import EXIT_SECONDS

_outboxes: ProcessLocal[weakref.WeakSet[Outbox]] = ProcessLocal(weakref.WeakSet)
_is_wrapped = False
_is_pickler_wrapped = False


def flush_before_hard_exit(outbox: Outbox) -> None:
    global _is_wrapped
    _outboxes.get().add(outbox)
    _flush_before_pool_results()
    if _is_wrapped:
        return
    _is_wrapped, original = True, os._exit

    def _exit(status: int) -> NoReturn:
        with suppress(BaseException):  # nothing may prevent the exit
            if busy := [outbox for outbox in _outboxes.peek() or () if outbox.is_busy]:
                wait(_flush(busy), EXIT_SECONDS)
        original(status)

    os._exit = _exit


def _flush_before_pool_results() -> None:
    """A multiprocessing.Pool may terminate its worker as soon as it has the result, so the records go first.

    A handler for SIGTERM would cost less, but `terminate` could then no longer end a worker in native code.
    """
    global _is_pickler_wrapped
    if _is_pickler_wrapped or "multiprocessing.pool" not in sys.modules:
        return
    multiprocessing = sys.modules["multiprocessing"]
    if "PoolWorker" not in multiprocessing.current_process().name:
        return
    pickler = sys.modules["multiprocessing.reduction"].ForkingPickler
    _is_pickler_wrapped, original = True, pickler.dumps.__func__

    def dumps(*args: Any, **kwargs: Any) -> Any:
        if busy := [outbox for outbox in _outboxes.peek() or () if outbox.is_busy and not outbox.is_server_down]:
            with suppress(concurrent.futures.TimeoutError, ClosedError):
                wait(_flush(busy), EXIT_SECONDS)
        return original(*args, **kwargs)

    pickler.dumps = classmethod(dumps)


async def _flush(outboxes: list[Outbox]) -> None:
    await asyncio.gather(*(outbox.flush() for outbox in outboxes), return_exceptions=True)

"""Sends the last log records of a process that ends with os._exit.

The forked children of RQ, Celery and multiprocessing end that way. It skips all exit handlers and offers no hook,
so this module wraps it, but only in a process that has logged to a conversation.
"""

import asyncio
import os
import weakref
from contextlib import suppress
from typing import NoReturn

from ._background import ProcessLocal, wait
from ._outbox import Outbox
from ._session import EXIT_SECONDS

_outboxes: ProcessLocal[weakref.WeakSet[Outbox]] = ProcessLocal(weakref.WeakSet)
_is_wrapped = False


def flush_before_hard_exit(outbox: Outbox) -> None:
    global _is_wrapped
    _outboxes.get().add(outbox)
    if _is_wrapped:
        return
    _is_wrapped, original = True, os._exit

    def _exit(status: int) -> NoReturn:
        with suppress(BaseException):  # nothing may prevent the exit
            if busy := [outbox for outbox in _outboxes.peek() or () if outbox.is_busy]:
                wait(_flush(busy), EXIT_SECONDS)
        original(status)

    os._exit = _exit


async def _flush(outboxes: list[Outbox]) -> None:
    await asyncio.gather(*(outbox.flush() for outbox in outboxes), return_exceptions=True)

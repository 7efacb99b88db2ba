"""Decides what to report, from how the work ended. It sends nothing."""

import asyncio
import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from .._arguments import timeout_of
from .._errors import log
from .._exits import is_cancel, leaves_of
from .._failures import Failure
from .._json import Object, given
from .._unrestorable import is_unrestorable
from .queue import JobQueue, Retry

JobOutcome = Literal["completed", "skipped", "cancelled", "waiting"]
"""`skipped` means that another call has completed the job. A deleted job is `cancelled`."""

_MAX_RETRY_SECONDS = 30 * 86_400  # no run stays queued for longer


class Waiting(BaseException):
    """Unwinds work that waits for an answer. `except Exception` does not catch it."""


@dataclass(frozen=True)
class Report:
    operation: Literal["end", "release"]
    fields: Object
    passes_on: bool = False
    """The exception is meant for the queue, a framework or the interpreter, so the call must raise it."""
    is_urgent: bool = False
    """The process is shutting down."""


@dataclass(frozen=True, kw_only=True)
class Facts:
    """What is known when the work ends, apart from its result or exception."""

    queue: JobQueue | None
    pauses: tuple[type[BaseException], ...]
    cancel_requested: bool
    stopped_by_cancel: bool
    is_set_aside: bool
    """The work waits for an answer, or belongs to a job that this worker no longer holds."""
    failure_of: Callable[[Sequence[BaseException]], Failure | None]


def after_return(result: object, facts: Facts) -> Report:
    if facts.stopped_by_cancel:
        return Report("end", {"state": "cancelled"})
    if facts.is_set_aside:
        return Report("release", {})
    if not is_unrestorable(result) and _is_paused_graph(result):
        return Report("release", {"resume": True})
    return Report("end", {"state": "completed"})


def after_error(error: BaseException, facts: Facts) -> Report:
    leaves = [
        leaf
        for leaf in leaves_of(error)
        if not (isinstance(leaf, Waiting) or (facts.cancel_requested and is_cancel(leaf)))
    ]
    pauses = facts.pauses + _loaded("langgraph.errors", "GraphBubbleUp")
    is_pause, is_shutdown = any(isinstance(leaf, pauses) for leaf in leaves), any(map(_is_shutdown, leaves))
    retry = retry_for(error, facts.queue) if leaves else Retry()
    failures = [leaf for leaf in leaves if not isinstance(leaf, pauses) and not _is_shutdown(leaf)]
    causes = [retry.cause] if retry.cause else failures
    is_reported = causes and not retry.postponed and (facts.cancel_requested or not facts.is_set_aside)
    failure = facts.failure_of(causes) if is_reported else None

    if facts.cancel_requested:
        report = Report("end", given(state="cancelled", error=failure))
    elif facts.is_set_aside or not leaves:
        report = Report("release", {})
    elif is_pause and not failure:
        report = Report("release", {"resume": True})
    elif retry.follows or retry.postponed:
        delay = timeout_of(retry.after) if retry.after and 0 < retry.after <= _MAX_RETRY_SECONDS else None
        report = Report("release", given(error=failure, retry_in=delay))
    elif is_shutdown and not facts.queue:
        report = Report("release", given(error=failure, keep_timeout=True))
    else:
        report = Report(
            "end", {"state": "failed", "error": failure or "The worker shut down before the work finished."}
        )
    is_signal = is_pause or is_queues_own(retry) or not all(isinstance(leaf, Exception) for leaf in leaves)
    return replace(report, passes_on=is_signal, is_urgent=is_shutdown)


def retry_for(error: BaseException, queue: JobQueue | None) -> Retry:
    try:
        return queue.retry_for(error) if queue else Retry()
    except Exception:
        log.exception("the queue's adapter failed, so no retry is expected")
        return Retry()


def is_queues_own(retry: Retry) -> bool:
    """The queue may have sent the next delivery already, so this one must not also succeed."""
    return retry.postponed or retry.cause is not None


def check_finished(result: object) -> None:
    """Raises if a function has only returned something that would do its work."""
    if is_unrestorable(result):
        return
    if inspect.isawaitable(result):
        if inspect.iscoroutine(result):
            result.close()
        raise TypeError("the function returned an awaitable that nothing awaits: use AsyncClient, and await it")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the function returned a generator, so its work was not done: iterate inside the function")


def _is_shutdown(error: BaseException) -> bool:
    if isinstance(error, SystemExit):
        return isinstance(error.code, int | None)  # sys.exit("message") reports a failure
    kinds = (KeyboardInterrupt, asyncio.CancelledError, *_loaded("greenlet", "GreenletExit"))
    return isinstance(error, kinds) and not is_cancel(error)


def _is_paused_graph(result: object) -> bool:
    """Outside a node, LangGraph reports an interrupt in the result of `invoke`."""
    if isinstance(result, _loaded("langgraph.types", "GraphOutput")):
        return bool(getattr(result, "interrupts", None))
    return isinstance(result, Mapping) and bool(result.get("__interrupt__"))


def _loaded(module: str, name: str) -> tuple[type, ...]:
    """Returns a class of a package, if the application has imported that."""
    kind = getattr(sys.modules.get(module), name, None)
    return (kind,) if kind else ()

"""Ends the queued runs of tasks that Celery will never call."""

import concurrent.futures
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from celery import exceptions, signals  # type: ignore[import-untyped]

from .._arguments import Id, check_callback
from .._background import submit
from .._base_client import BaseClient
from .._errors import ConflictError, NotFoundError, StatuswireError, log
from .._runs import EndState, end_run, get_run
from .._session import Session
from .waiting import awaits_answer

RunOf = Callable[..., tuple[Id, Id] | None]
Ending = concurrent.futures.Future[None]

_REPORT_SECONDS = 2  # a pool's process may exit after its task

_registered: list[tuple[Any, Session, RunOf]] = []


@dataclass(frozen=True)
class _Drop:
    state: EndState
    error: str | None = None
    was_terminated: bool = False
    """Its worker was killed, and may still appear to hold the run."""
    has_successors: bool = False
    """It has waited for its answer in the queue, and not for a webhook."""


_AFTER_FAILURE = _Drop("failed", "The queue has dropped the job, because a job before it did not finish.")


def end_dropped_runs(client: BaseClient, task: Any, run_of: RunOf) -> None:
    """Ends a task's queued run if the task expires, is revoked, or follows one that has failed or was cancelled.

    Call it in a module that all workers import. `task` is a task or its name. `run_of` gets the task's arguments,
    with None for the result of a task before it. It returns the conversation and the run's id, or None.
    """
    check_callback("run_of", run_of)
    _registered.append((task, client._core, run_of))
    signals.task_revoked.connect(_on_revoked)
    signals.task_failure.connect(_on_failure)


def successors_of(request: Any) -> list[Any]:
    """Returns the signatures that Celery sends when the task has returned."""
    return _listed(request.chain) + _listed(request.callbacks) + _listed(request.chord)


def returns_after_timeout(task: Any) -> bool:
    """Whether the broker delivers the task again after its hard time limit."""
    acknowledges = getattr(task, "acks_on_timeout", task.acks_on_failure_or_timeout)  # since Celery 5.7
    return bool(task.acks_late) and not acknowledges


def cancel_successors(request: Any) -> None:
    concurrent.futures.wait(_end_successors(request, _Drop("cancelled")), _REPORT_SECONDS)


def _on_revoked(sender: Any, request: Any, terminated: bool, expired: bool, **_: object) -> None:
    """Runs in the worker's main process, which must not wait."""
    reason = "it has expired" if expired else "it was revoked"
    drop = _Drop("failed", f"The queue has dropped the job, because {reason}.", was_terminated=terminated)
    _end_with_successors(sender.name, request.args, request.kwargs, request, drop)


def _on_failure(sender: Any, args: Any, kwargs: Any, exception: BaseException, **_: object) -> None:
    if isinstance(exception, exceptions.TimeLimitExceeded) and returns_after_timeout(sender):
        return
    drop = _Drop("failed", "The queue has dropped the job, because its task has failed.")
    concurrent.futures.wait(_end_with_successors(sender.name, args, kwargs, sender.request, drop), _REPORT_SECONDS)


def _end_with_successors(name: str, args: Any, kwargs: Any, request: Any, drop: _Drop) -> list[Ending]:
    own = _end_runs(name, args, kwargs, replace(drop, has_successors=bool(successors_of(request))))
    return own + _end_successors(request, _AFTER_FAILURE)


def _end_successors(request: Any, drop: _Drop) -> list[Ending]:
    endings = []
    for signature in signatures_in(successors_of(request)):
        if signature.get("subtask_type"):
            continue
        missing_result = [] if signature.get("immutable") else [None]
        endings += _end_runs(signature["task"], [*missing_result, *signature["args"]], signature["kwargs"], drop)
    return endings


def signatures_in(signatures: Iterable[Mapping[str, Any]]) -> Iterator[Mapping[str, Any]]:
    """Yields each signature, those inside it if it is a chain, group or chord, and those that follow it."""
    for signature in signatures:
        yield signature
        if signature.get("subtask_type"):
            for field in ("tasks", "header", "body"):
                yield from signatures_in(_listed(signature["kwargs"].get(field)))
        for option in ("link", "chain", "chord"):
            yield from signatures_in(_listed(signature.get("options", {}).get(option)))


def _listed(signatures: Any) -> list[Any]:
    return [signatures] if isinstance(signatures, Mapping) else list(signatures or ())


def _end_runs(name: str, args: Any, kwargs: Any, drop: _Drop) -> list[Ending]:
    endings = []
    for task, session, run_of in _registered:
        try:
            if getattr(task, "name", task) == name and (run := run_of(*args, **kwargs)):
                endings.append(submit(_end_run(session, *run, drop)))
        except Exception:
            log.exception("could not find the run of the dropped task %s", name)
    return endings


async def _end_run(session: Session, conversation: Id, id: Id, drop: _Drop) -> None:
    try:
        with suppress(NotFoundError, ConflictError):  # it was never queued, or has ended or restarted meanwhile
            run = await get_run(session, conversation, id, parts=False)
            awaits_webhook = awaits_answer(run) and not drop.has_successors
            is_left = run.queued and not awaits_webhook
            if is_left or (drop.was_terminated and not run.ended):
                await end_run(session, conversation, id, state=drop.state, error=drop.error, attempt=run.attempt)
    except StatuswireError as error:
        log.warning("could not end the run %r, whose task was dropped: %s", id, error)

"""One job call, apart from how a client waits: its options, its report, and what it returns or raises."""

import asyncio
import copy
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .._arguments import Id, id_of
from .._background import Call
from .._errors import (
    BadRequestError,
    RunCancelledError,
    RunDoneError,
    RunReplacedError,
    StatuswireError,
    log,
)
from .._json import Object
from .._models import RunState
from .._options import JobOptions, JobStepOptions, settings_of
from .._session import Session
from .outcome import (
    OMITTED,
    Facts,
    Report,
    Waiting,
    after_error,
    after_return,
    check_finished,
    is_queues_own,
    retry_for,
)
from .queue import JobQueue, PlainQueue
from .worker import JobWorker

_REPLACED_SECONDS = 5
Pauses = type[BaseException] | tuple[type[BaseException], ...]


@dataclass
class Delivery:
    """The checked arguments of a call. It makes several attempts if it has to wait for another worker."""

    session: Session
    conversation: str
    id: str
    settings: Object
    queue: JobQueue | None
    pauses: tuple[type[BaseException], ...]
    parent: "Attempt | None" = None
    was_held: bool = False

    async def attempt(self) -> "Attempt":
        parent = self.parent.worker if self.parent else None
        return Attempt(self, JobWorker(self.session, self.conversation, self.id, self.settings, parent))


def delivery_of(
    session: Session,
    conversation: Id,
    id: Id,
    queue: JobQueue | None,
    will_retry: bool | None,
    pause_on: Pauses,
    options: Mapping[str, object],
) -> Delivery:
    if queue is not None and not (hasattr(queue, "retry_for") and hasattr(queue, "postpone")):
        raise BadRequestError("queue takes an adapter, such as CeleryQueue(): for other queues, pass will_retry")
    if will_retry is not None:
        if queue is not None:
            raise BadRequestError("pass either queue or will_retry")
        queue = PlainQueue(bool(will_retry))
    pauses = pause_on if isinstance(pause_on, tuple) else (pause_on,)
    if not all(isinstance(kind, type) and issubclass(kind, BaseException) for kind in pauses):
        raise BadRequestError("pause_on takes an exception class, or a tuple of them")
    settings = _start_of(JobOptions, options)
    return Delivery(session, id_of("conversation", conversation), id_of("run id", id), settings, queue, pauses)


def _start_of(kind: type, options: Mapping[str, object]) -> Object:
    return {"resume" if name == "keep_text" else name: value for name, value in settings_of(kind, options).items()}


class Attempt:
    """Collects what happens to the work, in the application's threads."""

    _report: Report

    def __init__(self, delivery: Delivery, worker: JobWorker) -> None:
        self.worker = worker
        self.result: Any = None
        self.error: BaseException | None = None
        self.is_waiting = False
        self.refused_commit: Exception | None = None
        self._delivery = delivery
        self._parent = delivery.parent

    def start(self) -> Call[None]:
        return self.worker.start(self._delivery.was_held)

    def step(self, name: Id, options: Mapping[str, object]) -> Delivery:
        job, name = self._delivery, id_of("step name", name)
        settings = _start_of(JobStepOptions, {"title": name, "category": job.settings["category"], **options})
        settings["parent"] = self.worker.run.parent or job.id  # steps have one level
        id = id_of("run id", f"{job.id}.{name}")
        return Delivery(job.session, job.conversation, id, settings, job.queue, job.pauses, self)

    def check_unwound(self) -> None:
        """Raises again what the work has caught and ignored."""
        if self.is_waiting:
            raise Waiting
        if self.worker.stopped_by_cancel:
            raise RunCancelledError("the run was cancelled")

    def check_commit(self) -> None:
        """A step commits for its job, so it shares the job's wait or cancel."""
        if self._parent:
            self._parent.check_unwound()
            self._parent.check_commit()

    def returned(self, result: object) -> None:
        """Raises if the return does not mean that the work has finished."""
        check_finished(result)
        if self.refused_commit:
            raise self.refused_commit
        if isinstance(result, Exception) and is_queues_own(retry_for(result, self._delivery.queue)):
            raise result  # as from Celery's retry(throw=False)
        self.result = result

    def report(self) -> Call[RunState]:
        worker, job = self.worker, self.worker.parent
        is_cancelled = worker.stopped_by_cancel or isinstance(worker.reason, RunCancelledError)
        # A task group cancels the other steps when one of them waits.
        follows_wait = self._parent and self._parent.is_waiting and isinstance(self.error, asyncio.CancelledError)
        facts = Facts(
            run=worker.run.id,
            queue=self._delivery.queue,
            pauses=self._delivery.pauses,
            cancel_requested=is_cancelled or bool(job and job.stopped_by_cancel),
            stopped_by_cancel=worker.stopped_by_cancel,
            is_set_aside=self.is_waiting or bool(follows_wait or (job and job.dismissal)),
        )
        self._report = after_return(self.result, facts) if self.error is None else after_error(self.error, facts)
        return worker.report(self._report)

    def conclude(self) -> float | None:
        """Raises the call's exception, or sets `result`, or returns how long to wait before another attempt."""
        worker, dismissal = self.worker, self.worker.dismissal
        if self.error is not None and self._report.passes_on:
            raise self.error
        if worker.parent and worker.parent.dismissal:
            raise copy.copy(worker.parent.dismissal)
        if isinstance(dismissal, RunDoneError):
            self._use_stored_result()
        elif dismissal and not isinstance(dismissal, RunCancelledError):
            return self._give_way(dismissal)
        elif dismissal or self._is_cancelled():
            self._stop_for_cancel()
        elif self.is_waiting:
            self._stop_for_answer()
        elif self.error is not None:
            raise self.error
        return None

    def _is_cancelled(self) -> bool:
        run, reported = self.worker.run, self._report.fields.get("state")
        return "cancelled" in (reported, run.state) or (run.cancel_requested and reported != "completed")

    def _use_stored_result(self) -> None:
        self.result = self.worker.run.result
        if self._parent and self.result == OMITTED:
            raise StatuswireError(
                f"the step {self._delivery.id!r} is completed, but its result was too large or not JSON: "
                "return a reference to the data instead",
                code="result_omitted",
            )

    def _give_way(self, dismissal: StatuswireError) -> float:
        delivery = self._delivery
        is_held = dismissal.code == "run_held" and not self.worker.run.rev
        if not is_held and dismissal.code not in ("run_held", "stale_attempt"):
            raise copy.copy(dismissal)
        seconds = (dismissal.retry_after or 1) if is_held else _REPLACED_SECONDS
        if delivery.queue and not (is_held and self._parent) and (signal := delivery.queue.postpone(seconds)):
            raise signal
        if not is_held:
            raise RunReplacedError(f"another worker has taken over the run {delivery.id!r}")
        if self._parent:
            self._parent.worker.check()
        if not delivery.was_held:
            log.warning("another worker holds the run %r: waiting until it has finished", delivery.id)
        delivery.was_held = True
        return seconds

    def _stop_for_cancel(self) -> None:
        self.result = None
        if self._parent:
            self._parent.worker.stopped_by_cancel = True
            raise RunCancelledError(f"the step {self._delivery.id!r} was cancelled")

    def _stop_for_answer(self) -> None:
        self.result = None
        if isinstance(self.error, Exception):
            log.warning("the work of the run %r failed after its question", self._delivery.id, exc_info=self.error)
        if self._parent:
            self._parent.is_waiting = True
            raise Waiting

"""One job call, apart from how a client waits: its options, its report, and what it returns or raises."""

import asyncio
import copy
import logging
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .._arguments import Id, check_callback, id_of, run_path
from .._background import Call
from .._errors import (
    BadRequestError,
    RunCancelledError,
    RunDoneError,
    RunReplacedError,
    StatuswireError,
    is_deletion,
    log,
)
from .._failures import HIDDEN_JOB_ERROR, Failure, failure_of
from .._json import Object
from .._models import RunState
from .._options import JobOptions, JobStepOptions, settings_of
from .._session import Session
from .outcome import (
    Facts,
    JobOutcome,
    Report,
    Waiting,
    after_error,
    after_return,
    check_finished,
    is_queues_own,
    retry_for,
)
from .queue import ChainingQueue, JobQueue, PlainQueue
from .result import ResultCodec
from .waiting import MIN_LOOK_SECONDS, Look, look_at
from .worker import JobWorker

_REPLACED_SECONDS = 5
_RETURNED_AFTER_STOP = (
    "the work of the run %r returned after it should have stopped, so it counts as completed: "
    "if it was cut short, call job.check() or use job.stream"
)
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
    codec: ResultCodec
    began: float
    """See `Api.call`."""
    parent: "Attempt | None" = None
    on_outcome: Callable[[JobOutcome], object] | None = None
    has_waited: bool = False
    """The run was held or waiting. Only the server can say that this is over."""

    @property
    def chain(self) -> ChainingQueue | None:
        """The queue, if it starts other tasks when this call returns."""
        if not self.parent and isinstance(self.queue, ChainingQueue) and self.queue.has_successors:
            return self.queue
        return None

    def look(self) -> Call[Look | None]:
        return look_at(self.session.api, run_path(self.conversation, self.id), self.chain is not None, self.began)

    def after_look(self, look: Look) -> float:
        if look.is_waiting:
            self.announce("waiting")
        return self.postpone(look.again_in, for_answer=look.is_waiting)

    def postpone(self, seconds: float, *, for_answer: bool = False) -> float:
        """Raises the queue's exception, or else returns how long to wait in place."""
        if self.parent:
            self.parent.worker.check()
        elif self.queue:
            postpone = self.chain.postpone_look if for_answer and self.chain else self.queue.postpone
            if signal := postpone(seconds):
                raise signal
        self.has_waited = True
        return seconds

    def announce(self, outcome: JobOutcome) -> None:
        if self.on_outcome:
            self.on_outcome(outcome)

    async def attempt(self) -> "Attempt":
        parent = self.parent.worker if self.parent else None
        return Attempt(self, JobWorker(self.session, self.conversation, self.id, self.settings, parent, self.began))


def delivery_of(
    session: Session,
    conversation: Id,
    id: Id,
    queue: JobQueue | None,
    will_retry: bool | None,
    pause_on: Pauses,
    on_outcome: Callable[[JobOutcome], object] | None,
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
    check_callback("on_outcome", on_outcome)
    began = _began_at(options.get("enqueued_at") or getattr(queue, "enqueued_at", None))
    settings = _start_of(JobOptions, {**options, "enqueued_at": None})
    id = id_of("run id", id)
    delivery = Delivery(
        session, id_of("conversation", conversation), id, settings, queue, pauses, ResultCodec(id), began
    )
    delivery.on_outcome = on_outcome
    delivery.has_waited = isinstance(queue, ChainingQueue) and queue.was_postponed
    if delivery.chain and (signal := delivery.chain.drop_copy()):
        raise signal
    return delivery


def _began_at(enqueued_at: object) -> float:
    if enqueued_at is None:
        return time.monotonic()
    if not isinstance(enqueued_at, datetime) or enqueued_at.utcoffset() is None:
        raise BadRequestError(f"enqueued_at is {enqueued_at!r:.64}: pass a datetime with a time zone")
    queued_for = max(time.time() - enqueued_at.timestamp(), 0)
    return time.monotonic() - queued_for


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
        self._encoded: object = None
        self.step_owners: dict[str, str] = self._parent.step_owners if self._parent else {}
        """By a step's id, the id of the job or step that does it. The step `a.b` has the id of `b` inside `a`."""

    def start(self) -> Call[None]:
        return self.worker.start(self._delivery.has_waited)

    def step(
        self,
        name: Id,
        options: Mapping[str, object],
        encode: Callable[[Any], object] | None,
        decode: Callable[[Any], Any] | None,
    ) -> Delivery:
        job, name = self._delivery, id_of("step name", name)
        settings = _start_of(JobStepOptions, {"title": name, "category": job.settings["category"], **options})
        settings["parent"] = self.worker.run.parent or job.id  # steps have one level
        if self.worker.run.parent and job.settings.get("cancelable") is False:
            settings.setdefault("cancelable", False)
        id = id_of("run id", f"{job.id}.{name}")
        codec = ResultCodec(id, is_step=True, encode=encode, decode=decode)
        return Delivery(job.session, job.conversation, id, settings, job.queue, job.pauses, codec, job.began, self)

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

    def returned(self, result: Any) -> None:
        """Raises if the return does not mean that the work has finished."""
        check_finished(result)
        if self.refused_commit:
            raise self.refused_commit
        if issubclass(type(result), Exception) and is_queues_own(retry_for(result, self._delivery.queue)):
            raise result  # as from Celery's retry(throw=False)
        encode = self._delivery.codec.encode
        self._encoded = encode(result) if encode else result
        self.result = result

    def report(self) -> Call[RunState]:
        worker, job = self.worker, self.worker.parent
        is_cancelled = worker.stopped_by_cancel or isinstance(worker.reason, RunCancelledError)
        # A task group cancels the other steps when one of them waits.
        follows_wait = self._parent and self._parent.is_waiting and isinstance(self.error, asyncio.CancelledError)
        facts = Facts(
            queue=self._delivery.queue,
            pauses=self._delivery.pauses,
            cancel_requested=is_cancelled or bool(job and job.stopped_by_cancel),
            stopped_by_cancel=worker.stopped_by_cancel,
            is_set_aside=self.is_waiting or bool(follows_wait or (job and job.dismissal)),
            failure_of=self._failure_of,
        )
        self._report = after_return(self.result, facts) if self.error is None else after_error(self.error, facts)
        if self._report.fields.get("state") == "completed" and not worker.dismissal:
            self._report.fields.update(self._delivery.codec.stored_form(self._encoded))
            if worker.reason:
                log.warning(_RETURNED_AFTER_STOP, worker.run.id)
        return worker.report(self._report)

    def _failure_of(self, errors: Sequence[BaseException]) -> Failure | None:
        """A worker that was dismissed, as for a completed step, reports nothing."""
        if self.worker.dismissal:
            return None
        return failure_of(errors, self._delivery.id, self.worker.on_error, HIDDEN_JOB_ERROR)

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
            return self._stop_for_answer()
        elif self.error is not None:
            raise self.error
        else:
            self._delivery.announce("completed" if self._report.operation == "end" else "waiting")
        return None

    def _is_cancelled(self) -> bool:
        run, reported = self.worker.run, self._report.fields.get("state")
        return "cancelled" in (reported, run.state) or (run.cancel_requested and reported != "completed")

    def _log_skip(self, reason: str) -> None:
        """Warns of a job, because two jobs may share an id. Steps are skipped in every retry."""
        level = logging.INFO if self._parent else logging.WARNING
        log.log(
            level, "the run %r in %s is skipped, because %s", self._delivery.id, self._delivery.conversation, reason
        )

    def _use_stored_result(self) -> None:
        self._log_skip("it is already completed")
        self.result = self._delivery.codec.restore(self.worker.run.result, self.worker.typed_result)
        self._delivery.announce("skipped")

    def _give_way(self, dismissal: StatuswireError) -> float:
        delivery = self._delivery
        if dismissal.code == "run_held" and not self.worker.run.rev:
            is_first = not delivery.has_waited
            seconds = delivery.postpone(dismissal.retry_after or 1)
            if is_first:
                log.warning("another worker holds the run %r: waiting until it has finished", delivery.id)
            return seconds
        if dismissal.code not in ("run_held", "stale_attempt"):
            raise copy.copy(dismissal)
        if delivery.queue and (signal := delivery.queue.postpone(_REPLACED_SECONDS)):
            raise signal
        raise RunReplacedError(f"another worker has taken over the run {delivery.id!r}")

    def _stop_for_cancel(self) -> None:
        self.result = None
        if self.worker.dismissal:
            self._log_skip("it was deleted" if is_deletion(self.worker.dismissal) else "it was cancelled")
        if self._parent:
            self._parent.worker.stopped_by_cancel = True
            raise RunCancelledError(f"the step {self._delivery.id!r} was cancelled")
        self._delivery.announce("cancelled")
        if chain := self._delivery.chain:
            raise chain.drop_successors()

    def _stop_for_answer(self) -> float | None:
        self.result = None
        if isinstance(self.error, Exception):
            log.warning("the work of the run %r failed after its question", self._delivery.id, exc_info=self.error)
        if self._parent:
            self._parent.is_waiting = True
            raise Waiting
        self._delivery.announce("waiting")
        return self._delivery.postpone(MIN_LOOK_SECONDS, for_answer=True) if self._delivery.chain else None

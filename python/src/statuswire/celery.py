"""Tells the job call what Celery does with a task: `sw.job(conversation, id, work, queue=CeleryQueue())`."""

import math
import time
from datetime import datetime, timezone
from typing import Any

from celery import current_task, exceptions, signals, states  # type: ignore[import-untyped]
from celery.utils.time import rate  # type: ignore[import-untyped]

from ._errors import BadRequestError, log
from ._job.celery_chords import keep_chords, warn_of_expiry
from ._job.celery_copies import NUMBER_HEADER, MessageNumbers
from ._job.celery_drops import cancel_successors, end_dropped_runs, returns_after_timeout, signatures_in, successors_of
from ._job.celery_visibility import visibility_timeout_of
from ._job.queue import ChainingQueue, Retry

__all__ = ["CeleryQueue", "end_dropped_runs"]

_POSTPONED_HEADER = "statuswire_postponed"  # its value is the count of retries, because a retry copies the headers
_ENQUEUED_HEADER = "statuswire_enqueued"  # in Unix milliseconds; a retry and a postponement copy it
_CLOCK_SLACK_SECONDS = 0.5  # the pool starts its timer shortly before the task starts
_TURNS_PER_LOOK = 30  # a waiting job takes one in so many of the deliveries that a rate limit allows
_MAX_LIMITED_LOOK_SECONDS = 600
_DELIVERIES_PER_TIMEOUT = 3  # a task that is due may still wait for a process, and for its turn under a rate limit


def _record_start(task: Any, **_: object) -> None:
    task.request.statuswire_started = time.monotonic()


def _record_success(sender: Any, **_: object) -> None:
    """Celery has sent the successors by now."""
    if numbers := getattr(sender.request, "statuswire_numbers", None):
        numbers.close()


def _record_enqueueing(headers: Any = None, **_: object) -> None:
    """A successor was enqueued together with the task before it."""
    if headers is None or _ENQUEUED_HEADER in headers:
        return
    request = current_task.request if current_task else None
    inherited = request and (request.headers or {}).get(_ENQUEUED_HEADER)
    if inherited and any(
        one.get("options", {}).get("task_id") == headers.get("id") for one in signatures_in(successors_of(request))
    ):
        headers[_ENQUEUED_HEADER] = inherited
    else:
        headers[_ENQUEUED_HEADER] = str(math.ceil(1_000 * time.time()))  # as text, because AMQP limits numbers


signals.before_task_publish.connect(_record_enqueueing)
signals.task_prerun.connect(_record_start)
signals.task_success.connect(_record_success)


class CeleryQueue(ChainingQueue):
    """The adapter for one delivery. Create it inside the task."""

    def __init__(self, task: Any = None) -> None:
        """`task` is the `self` of a bound task. Default: the task that is running in this thread."""
        if task is None and not current_task:
            raise BadRequestError("no Celery task is running in this thread: create the CeleryQueue inside the task")
        self._task = current_task.app.tasks[current_task.name] if task is None else task
        self._request = self._task.request  # it is thread-local, and a step may run in another thread
        self._started: float = getattr(self._request, "statuswire_started", time.monotonic())
        self._numbers = MessageNumbers(self._task.backend, self._request)

    def retry_for(self, error: BaseException) -> Retry:
        """Predicts what Celery does when the task raises `error`."""
        request = self._request
        if request.called_directly or (request.is_eager and self._task.app.conf.task_eager_propagates):
            return Retry()
        if isinstance(error, exceptions.Retry):
            return Retry(follows=True, postponed=error.exc is None, after=self._delay(error.when), cause=error.exc)
        if not isinstance(error, Exception):
            return self._after_termination()
        retry = self._autoretry(error)
        if isinstance(error, exceptions.Reject) and error.requeue and (retry.follows or self._is_unacknowledged):
            cause = error.reason if isinstance(error.reason, BaseException) else None
            return Retry(follows=True, postponed=cause is None, after=retry.after, cause=cause)
        return retry

    def postpone(self, seconds: float) -> BaseException | None:
        """Sends the task again, with the same id, count of retries, chain and chord.

        It comes sooner if the broker would deliver a copy meanwhile.
        """
        if self._request.called_directly or self._request.is_eager:
            return None
        timeout = visibility_timeout_of(self._task.app)
        if seconds >= timeout:
            seconds = timeout / _DELIVERIES_PER_TIMEOUT
        seconds = keep_chords(self._task.backend, self._request, seconds)
        signature = self._task.signature_from_request(self._request, countdown=seconds)
        headers = {**(signature.options.get("headers") or {}), _POSTPONED_HEADER: self._request.retries}
        if self.has_successors:
            headers[NUMBER_HEADER] = self._numbers.next()
            signature.set(expires=None)  # the task has begun in time, and an answer can take days
        signature.set(headers=headers)
        try:
            signature.apply_async()
        except exceptions.OperationalError as error:
            log.warning("could not postpone the task %s: %s", self._request.id, error)
            return None
        if self.has_successors:
            self._numbers.store(headers[NUMBER_HEADER])
        signal: BaseException = exceptions.Retry("the job has to wait", when=seconds, sig=signature)
        return signal

    def postpone_look(self, seconds: float) -> BaseException | None:
        """Like `postpone`, but later if the task has a `rate_limit`, which counts each delivery."""
        warn_of_expiry(self._task.backend, self._request)
        if per_second := rate(self._task.rate_limit):
            self._numbers.warn_if_unprotected(self._task.name)
            seconds = max(seconds, min(_TURNS_PER_LOOK / per_second, _MAX_LIMITED_LOOK_SECONDS))
        return self.postpone(min(seconds, visibility_timeout_of(self._task.app) / _DELIVERIES_PER_TIMEOUT))

    @property
    def enqueued_at(self) -> datetime | None:
        """When the task was first sent, if its sender has imported this module."""
        millis = (self._request.headers or {}).get(_ENQUEUED_HEADER)
        return datetime.fromtimestamp(int(millis) / 1_000, timezone.utc) if millis else None

    @property
    def was_postponed(self) -> bool:
        """Whether `postpone` has sent this delivery."""
        return bool((self._request.headers or {}).get(_POSTPONED_HEADER) == self._request.retries)

    @property
    def has_successors(self) -> bool:
        """Whether a chain, a link or a chord goes on when the task returns."""
        return not self._request.is_eager and bool(successors_of(self._request))

    def drop_copy(self) -> BaseException | None:
        """Ends a delivery whose message has been handled before. Only the task's first job call decides that."""
        if hasattr(self._request, "statuswire_numbers"):
            return None
        if not self._numbers.is_copy():
            self._request.statuswire_numbers = self._numbers
            return None
        log.warning("a delivery of the task %s is skipped, because it is a copy of an earlier one", self._request.id)
        signal: BaseException = exceptions.Ignore("the message is a copy")
        return signal

    def drop_successors(self) -> BaseException:
        """Marks the task and its chain as revoked, so that nobody waits for their results."""
        cancel_successors(self._request)
        self._task.backend.mark_as_failure(
            self._request.id,
            exceptions.TaskRevokedError("the job was cancelled"),
            request=self._request,
            call_errbacks=False,
            state=states.REVOKED,
        )
        signal: BaseException = exceptions.Ignore("the job was cancelled")
        return signal

    @property
    def _is_unacknowledged(self) -> bool:
        return bool(self._task.acks_late) and not self._request.is_eager

    def _after_termination(self) -> Retry:
        """A shutdown and the hard time limit send the same signal, so only the clock tells them apart."""
        task = self._task
        limit = (self._request.timelimit or [None])[0] or task.time_limit or task.app.conf.task_time_limit
        if limit and time.monotonic() - self._started >= limit - _CLOCK_SLACK_SECONDS:
            follows = returns_after_timeout(task) and not self._request.is_eager
            return Retry(follows=follows, cause=TimeoutError(f"the task exceeded its time limit of {limit:g} s"))
        has_retry = task.max_retries is None or self._request.retries < task.max_retries
        is_retried = getattr(task, "retry_on_worker_lost", False) and has_retry and not self._request.is_eager
        return Retry(follows=self._is_unacknowledged or bool(is_retried))

    def _autoretry(self, error: Exception) -> Retry:
        task, retries = self._task, self._request.retries
        excluded = (exceptions.Ignore, *getattr(task, "dont_autoretry_for", ()))
        if isinstance(error, excluded) or not isinstance(error, tuple(getattr(task, "autoretry_for", ()))):
            return Retry()
        options = getattr(task, "retry_kwargs", {})
        limit = getattr(task, "override_max_retries", options.get("max_retries"))
        limit = task.max_retries if limit is None else limit
        if limit is not None and retries >= limit:
            return Retry()
        if not (factor := getattr(task, "retry_backoff", False)):
            when = options.get("eta") or options.get("countdown", task.default_retry_delay)
        elif getattr(task, "retry_jitter", True):
            when = None  # Celery has yet to draw it
        else:
            when = min(max(int(factor), 1) * 2**retries, getattr(task, "retry_backoff_max", 600))
        return Retry(follows=True, after=self._delay(when))

    def _delay(self, when: object) -> float | None:
        if isinstance(when, datetime):
            return when.replace(tzinfo=when.tzinfo or self._task.app.timezone).timestamp() - time.time()
        return when if isinstance(when, int | float) else None

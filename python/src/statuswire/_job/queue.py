"""What the job call needs to know about a task queue."""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True, kw_only=True)
class Retry:
    """What a queue does after an exception."""

    follows: bool = False
    """The job will be delivered again."""
    postponed: bool = False
    """The exception is a request to run later, and no failure. This implies `follows`."""
    after: float | None = None
    """The seconds until the next delivery, if they are known."""
    cause: BaseException | None = None
    """The failure, if the exception is the queue's own and only carries it."""


class JobQueue(Protocol):
    """A queue's adapter for one delivery, such as statuswire.celery.CeleryQueue.

    Its attribute `enqueued_at`, if it has one, is the default for that option of the job call.
    """

    def retry_for(self, error: BaseException) -> Retry:
        """Predicts what the queue does when the task raises `error`. It must change nothing."""

    def postpone(self, seconds: float) -> BaseException | None:
        """Has the job delivered again without using up a retry.

        Returns the exception that the task must raise, or None if the queue cannot postpone.
        """


class ChainingQueue(JobQueue, ABC):
    """The adapter of a queue that starts other tasks when this one returns."""

    @property
    @abstractmethod
    def has_successors(self) -> bool:
        """If so, the call postpones a job that waits for an answer, and raises after a cancel."""

    @property
    @abstractmethod
    def was_postponed(self) -> bool:
        """Whether `postpone` has caused this delivery. Its work then never begins without the server."""

    def postpone_look(self, seconds: float) -> BaseException | None:
        """Like `postpone`, for a delivery that will only look whether the job has its answer. It may come later."""
        return self.postpone(seconds)

    def drop_copy(self) -> BaseException | None:
        """Returns the exception that ends the task, if another message continues the job or has finished it."""
        return None

    @abstractmethod
    def drop_successors(self) -> BaseException:
        """Returns the exception that ends the task without a retry and without its successors."""


@dataclass(frozen=True)
class PlainQueue:
    """Stands for the option `will_retry`."""

    will_retry: bool

    def retry_for(self, error: BaseException) -> Retry:
        return Retry(follows=self.will_retry)

    def postpone(self, seconds: float) -> None:
        return None

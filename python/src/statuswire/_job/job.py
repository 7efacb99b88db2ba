"""The job call of the synchronous client."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from time import sleep
from typing import TYPE_CHECKING, Any, TypeVar, cast

from .._arguments import Duration, Id
from .._background import wait
from .._errors import StatuswireError
from .._models import StoredRun
from .._opening import opened
from .._options import JobStepOptions, takes
from .._questions import question_of
from .base import BaseJob, check_function
from .delivery import Delivery
from .outcome import check_finished

if TYPE_CHECKING:
    from typing_extensions import Unpack  # typing has it from Python 3.11

T = TypeVar("T")


class Job(BaseJob[None]):
    """What `Client.job` passes to the work. Any thread may use it."""

    _queued = None

    def stream(
        self,
        items: Iterable[T],
        *,
        part: Id = "answer",
        text: Callable[[T], str | None] | None = None,
        require_end: bool | None = None,
    ) -> str:
        """Writes a whole stream to a part, closes it, and returns its text.

        It raises if the work was told to stop, even if the stream has simply ended. It raises StreamError if a
        model's stream fails or is cut. If the model stops early, as at its length limit, the run says so.

        Args:
            text: Returns an item's text. Strings and the streams of the common models' SDKs need none.
            require_end: False is for a host that sends no ending. True also refuses a stream of your own that has
                no item.
        """
        reader = self._begin_stream(items, part, text, require_end)
        try:
            whole = "".join([self._write_item(item, part, reader) for item in items])
        finally:
            if hasattr(items, "close"):
                items.close()
        stored = None
        if self._may_have_earlier_stop(part):
            with suppress(StatuswireError):
                stored = self.get()
        self._end_stream(part, reader, stored)
        return whole

    def ask(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
    ) -> Any:
        """Asks the users, and keeps the worker until it can return the answer. The options are those of Run.ask.

        A later attempt that asks the same question gets the stored answer.
        """
        question = question_of(text, options, timeout, metadata, approvers)
        with self._deciding("ask"):
            return wait(self._core.questions.ask(self._question_id(id, question), question))

    def ask_and_release(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
    ) -> Any:
        """Returns the stored answer. Without one, it asks and leaves the work, and the job call returns None.

        Enqueue the job again when the webhook reports the answer. The work then runs from its beginning.
        """
        question = question_of(text, options, timeout, metadata, approvers)
        with self._deciding("ask_and_release"):
            asking = self._core.questions.ask_without_waiting(self._question_id(id, question), question)
            return self._answer_or_unwind(wait(asking))

    def commit(self, action: Callable[[], T]) -> T:
        """Passes the point of no return, and returns `action()`. After a cancel, it raises and does not call it.

        From then on, the job cannot be cancelled. A retry calls `action` again, so it must be safe to repeat.
        """
        with self._passing_point_of_no_return(action):
            wait(self._core.pass_point_of_no_return())
        result = action()
        check_finished(result)
        return result

    @takes(JobStepOptions)
    def step(
        self,
        name: Id,
        work: Callable[["Job"], T],
        *,
        encode: Callable[[T], object] | None = None,
        decode: Callable[[Any], T] | None = None,
        **options: "Unpack[JobStepOptions]",
    ) -> T:
        """Calls `work` as the step `<job id>.<name>`, and returns its result.

        A completed step is skipped, and returns the result that it had. If that could not be restored, the first
        attempt logs a warning, and a later one raises when it uses the result. If the step is cancelled or waits for
        an answer, the job stops too.

        Args:
            encode: Returns the JSON value to store in place of the result. It needs `decode`.
            decode: Gets the stored JSON value when the step is skipped, and returns the result.
        """
        with self._doing_step(name):
            return cast(T, perform(self._attempt.step(name, options, encode, decode), work))

    def get(self, *, parts: bool = True) -> StoredRun:
        """Returns the stored run, with the text written so far."""
        return wait(self._core.get(parts))


def perform(delivery: Delivery, work: Callable[[Job], T]) -> T | None:
    check_function("a job", work)
    while True:
        if delivery.has_waited and (look := wait(delivery.look())):
            sleep(delivery.after_look(look))
            continue
        job = opened(delivery.attempt(), Job)
        attempt = job._attempt
        with job._working():
            wait(attempt.start())
            attempt.returned(work(job))
        job._close(attempt.report).result()
        if (seconds := attempt.conclude()) is None:
            return cast("T | None", attempt.result)
        sleep(seconds)

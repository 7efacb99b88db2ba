"""The application's side of a run."""

from collections.abc import AsyncIterable, Awaitable, Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from ._arguments import Duration, Id, seconds_of
from ._background import Call
from ._best_effort import BestEffortWorker
from ._json import text_of
from ._models import Question, RunState, StoredRun
from ._opening import Opening, handled
from ._options import StepOptions, settings_of, takes
from ._progress import Edges, Tracked
from ._questions import Questions, question_of
from ._scope import AsyncScope, Scope, Space, SyncScope, uninterrupted
from ._sightings import watched
from ._starts import start
from ._worker import Worker

if TYPE_CHECKING:
    from typing_extensions import Unpack  # typing has it from Python 3.11

T = TypeVar("T")


class TrackingScope(Scope):
    def __init__(self, worker: Worker) -> None:
        super().__init__(worker)
        self._edges = Edges(worker)

    def track(
        self,
        iterable: Iterable[T] | AsyncIterable[T],
        desc: str | None = None,
        total: int | None = None,
        *,
        interval: Duration = 0.25,
    ) -> Tracked[T]:
        """Yields the items, and publishes `progress` at the start, at most every `interval`, and at the end."""
        check = partial(self._check, "track")
        return Tracked(self._core, self._edges, check, iterable, desc, total, seconds_of("interval", interval))


class _BaseRun(TrackingScope):
    def __init__(self, worker: Worker) -> None:
        super().__init__(worker)
        self._questions = Questions(worker)

    @property
    def parent(self) -> str | None:
        """The id of the run that this one is a step of."""
        return self._core.run.parent

    @property
    def no_return_attempt(self) -> int | None:
        """The last attempt that passed the point of no return. If it is an earlier one, it may have committed."""
        return self._core.run.no_return_attempt

    @property
    def resumed(self) -> bool:
        """Whether the start had `resume` and found the run. A new run has no earlier answers or controllers."""
        return self._core.resumed

    def _step_starter(self, options: StepOptions, handle: Callable[[Worker], T]) -> Callable[[], Call[T]]:
        best_effort = isinstance(self._core, BestEffortWorker)
        settings = settings_of(StepOptions, options) | {"parent": self.id, "best_effort": best_effort}
        return lambda: handled(start(self._core.session, self.conversation, settings, self._core), handle)

    def _get(self, parts: bool) -> Call[StoredRun]:
        return handled(self._core.get(parts), partial(watched, self._core.session))

    def _release(self) -> Call[RunState]:
        return self._core.release(self._questions.restore)


class Run(_BaseRun, SyncScope):
    """A started run. Leaving its `with` block ends it. Any thread may use it."""

    def write(self, text: str | None, *, part: Id = "answer", category: str | None = None) -> None:
        """Appends text of any length to a part; None counts as empty. It waits only while the buffer is full."""
        self._check("write")
        self._core.write(text_of(text), part, category)
        self._wait_for_space()

    def replace(self, text: str, *, part: Id = "answer", category: str | None = None) -> None:
        """Like `write`, but replaces the part. The run must have been started with `replace=True`."""
        self._check("replace")
        self._core.write(text_of(text), part, category, replace=True)
        self._wait_for_space()

    def end(self, *, result: object = None, error: object = None) -> RunState:
        """Sends the remaining text and ends the run: failed with `error`, or completed.

        Users see `error`. If it is an exception, they see only what the option `on_error` returns for it.
        It is cancelled if the work has learned of a cancel, or has an `error` after one.
        If text was lost or the result is invalid, the run fails and this raises.
        """
        return self._end(result, error).result()

    def release(self) -> None:
        """Sends the remaining text and leaves the run open for another worker.

        A run that was started with an `attempt` is queued again. Its open questions stay open.
        """
        self._close(self._release).result()

    @takes(StepOptions)
    def step(self, **options: "Unpack[StepOptions]") -> "Run":
        """Starts a step of this run, with the options of Client.run.

        It inherits `best_effort`, and the controllers unless it has its own.
        """
        return self._wait("step", self._step_starter(options, Run))

    def ask(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
        needs_worker: bool = False,
    ) -> Any:
        """Asks the users, and returns the first answer: one of `options`, or without them any JSON value.

        Raises QuestionExpiredError after `timeout`, by default a day. Asking again with the same `id`
        and content, also after a resume, gives the same question. If the caller stops waiting and goes on
        with the run, the question is withdrawn.

        Args:
            approvers: The users who may answer, in place of the run's controllers.
            needs_worker: The run times out if this process dies, although the question is open.
        """
        question = question_of(text, options, timeout, metadata, approvers, needs_worker)
        return self._wait("ask", lambda: self._questions.ask(id, question))

    def ask_without_waiting(
        self,
        text: str,
        *,
        id: Id,
        options: Iterable[str] | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
        needs_worker: bool = False,
    ) -> Question:
        """Asks the users, and returns the question as it is now. To wait without a worker, call `release` next."""
        question = question_of(text, options, timeout, metadata, approvers, needs_worker)
        return self._wait("ask_without_waiting", lambda: self._questions.ask_without_waiting(id, question))

    def withdraw(self, id: Id) -> Question:
        """Closes a question, and returns it. Its state is `answered` if an answer came first."""
        return self._wait("withdraw", lambda: self._questions.withdraw(id))

    def point_of_no_return(self) -> None:
        """Call it before a commit. If it returns, no cancel was or will be accepted in this attempt.

        Raises RunCancelledError if a cancel came first. After any error, do not commit.
        """
        self._wait("point_of_no_return", self._core.pass_point_of_no_return)

    def get(self, *, parts: bool = True) -> StoredRun:
        """Returns the stored run, with the text written so far and, after a resume, by earlier attempts."""
        return self._wait("get", lambda: self._get(parts))


class AsyncRun(_BaseRun, AsyncScope):
    """A Run for asyncio. A user's cancel cancels the task that is inside its `async with` block."""

    def write(self, text: str | None, *, part: Id = "answer", category: str | None = None) -> Awaitable[None]:
        """See Run.write. The call queues the text; awaiting its result waits while the buffer is full."""
        self._check("write")
        self._core.write(text_of(text), part, category)
        return Space(self)

    def replace(self, text: str, *, part: Id = "answer", category: str | None = None) -> Awaitable[None]:
        """See Run.replace."""
        self._check("replace")
        self._core.write(text_of(text), part, category, replace=True)
        return Space(self)

    async def end(self, *, result: object = None, error: object = None) -> RunState:
        """See Run.end."""
        return await uninterrupted(self._end(result, error))

    async def release(self) -> None:
        """See Run.release."""
        await uninterrupted(self._close(self._release))

    @takes(StepOptions)
    def step(self, **options: "Unpack[StepOptions]") -> "Opening[AsyncRun]":
        """See Run.step."""
        return Opening(self._wait("step", self._step_starter(options, AsyncRun)))

    async def ask(
        self,
        text: str,
        *,
        options: Iterable[str] | None = None,
        id: Id | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
        needs_worker: bool = False,
    ) -> Any:
        """See Run.ask."""
        question = question_of(text, options, timeout, metadata, approvers, needs_worker)
        return await self._wait("ask", lambda: self._questions.ask(id, question))

    async def ask_without_waiting(
        self,
        text: str,
        *,
        id: Id,
        options: Iterable[str] | None = None,
        timeout: Duration | None = None,
        metadata: object = None,
        approvers: Iterable[Id] | None = None,
        needs_worker: bool = False,
    ) -> Question:
        """See Run.ask_without_waiting."""
        question = question_of(text, options, timeout, metadata, approvers, needs_worker)
        return await self._wait("ask_without_waiting", lambda: self._questions.ask_without_waiting(id, question))

    async def withdraw(self, id: Id) -> Question:
        """See Run.withdraw."""
        return await self._wait("withdraw", lambda: self._questions.withdraw(id))

    async def point_of_no_return(self) -> None:
        """See Run.point_of_no_return."""
        await self._wait("point_of_no_return", self._core.pass_point_of_no_return)

    async def get(self, *, parts: bool = True) -> StoredRun:
        """See Run.get."""
        return await self._wait("get", lambda: self._get(parts))

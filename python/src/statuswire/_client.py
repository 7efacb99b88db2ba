"""The synchronous client."""

from collections.abc import Callable, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, TypeVar

from . import _conversations, _runs, _starts
from ._arguments import Id, Priority
from ._background import can_wait, wait
from ._base_client import BaseClient
from ._chat.ag_ui import ag_ui
from ._chat.ai_sdk import chat
from ._chat.turn import Turn
from ._follow import follow
from ._job.delivery import Pauses, delivery_of
from ._job.job import Job, perform
from ._job.outcome import JobOutcome
from ._job.queue import JobQueue
from ._models import Acknowledgement, Conversation, RunPage, RunState, StoredRun
from ._opening import opened
from ._options import JobOptions, QueueOptions, RunOptions, TurnOptions, settings_of, takes
from ._run import Run
from ._runs import EndState, StateFilter
from ._subscription import Subscription

if TYPE_CHECKING:
    from typing_extensions import Unpack  # typing has it from Python 3.11

T = TypeVar("T")
Work = Callable[[Job], T]  # quoted where it is used, so that both clients have equal signatures


class Client(BaseClient):
    """A back end's access to Statuswire. One client serves all threads, and also works after a fork."""

    def publish(
        self,
        conversation: Id,
        category: str,
        text: str,
        *,
        metadata: object = None,
        priority: Priority | None = None,
        id: Id | None = None,
        timestamp: datetime | None = None,
    ) -> Acknowledgement:
        """Publishes a status, and waits until it is stored. An `id` that repeats within two minutes is stored once."""
        return wait(
            _conversations.publish(
                self._core,
                conversation,
                category,
                text,
                metadata=metadata,
                priority=priority,
                id=id,
                timestamp=timestamp,
            )
        )

    @takes(JobOptions)
    def job(
        self,
        conversation: Id,
        id: Id,
        work: "Work[T]",
        *,
        queue: JobQueue | None = None,
        will_retry: bool | None = None,
        pause_on: Pauses = (),
        on_outcome: Callable[[JobOutcome], object] | None = None,
        **options: "Unpack[JobOptions]",
    ) -> T | None:
        """Takes the queued run or creates one, calls `work(job)`, and reports how that ended.

        Returns the work's result, which members of the conversation can read. A completed job is skipped, and
        returns its stored result. A job that is cancelled or waits for an answer returns None. An exception of
        the work is raised again. If the server is unreachable, the work goes on, but cannot ask or commit.

        Args:
            queue: The queue's adapter, such as statuswire.celery.CeleryQueue().
            will_retry: For a queue without an adapter: whether it retries this delivery after an exception.
            pause_on: Exceptions with which a framework pauses the work, in addition to LangGraph's. They queue
                the run with its text, and their message is sent nowhere.
            on_outcome: Gets "completed", "skipped", "cancelled" or "waiting", unless the work has raised.
            keep_text: Appends to the earlier attempt's text, for work that continues from its own checkpoint.

        The other options are those of `run`. Settings that are left out stay as `queue_run` has set them.
        """
        delivery = delivery_of(self._core, conversation, id, queue, will_retry, pause_on, on_outcome, options)
        return perform(delivery, work)

    @takes(RunOptions)
    def run(self, conversation: Id, **options: "Unpack[RunOptions]") -> Run:
        """Starts a run, or takes a queued one. Raises RunDoneError if a run with this id is completed or cancelled.

        Args:
            id: Default: a random one. Without `attempt`, an existing id continues that run.
            attempt: The queue's count of tries, from 1, or "next". A higher one restarts a run that is open,
                failed or timed out, and stops its earlier worker. One that has failed or timed out raises
                RunEndedError, unless the run timed out before its first worker arrived.
            resume: Keeps the text, questions and answers at a restart.
            if_exists: Raises NotFoundError instead of creating the run.
            timeout: How long after this process has died the run times out. Default five minutes.
            cancelable: Default True.
            controllers: The users who may cancel and answer. Default: everyone who sees the conversation.
            exclusive: A label. Raises ConflictError while another run with it is open in the conversation.
            if_newest: Raises ConflictError unless this run is the newest with the label; "" means none.
            replace: Allows `Run.replace`.
            category: The category of the deltas.
            on_error: Gets the exception that ends the work, and returns the text for users. By default they learn
                only that it failed. Services and operators get the whole text. Steps inherit it.
            parent: The id of the run that this one is a step of.
            as_step: Makes it a step of the run whose block the call is in, if that is in the same conversation.
            queue_timeout: How long the run may stay queued after a `release`. The default is a day for a run
                from `queue_run`, and otherwise `timeout`.
            best_effort: A failure to report is logged, and neither stops nor holds up the work. Text that cannot be
                stored is cut, with a notice. A cancel still raises, and so do `ask` and `point_of_no_return`
                if the server cannot decide.
        """
        return opened(_starts.start(self._core, conversation, settings_of(RunOptions, options)), Run)

    @takes(QueueOptions)
    def queue_run(self, conversation: Id, **options: "Unpack[QueueOptions]") -> StoredRun:
        """Shows a job as queued until a worker takes it with `run`. An existing run is returned unchanged.

        A cancel ends it at once. It times out after `queue_timeout`, by default a day. The other options are
        those of `run`. In a web request, use a client with a short `timeout` and `retry_for`, and enqueue the job
        even after an UnavailableError.
        """
        return wait(_starts.queue(self._core, conversation, settings_of(QueueOptions, options)))

    def join_run(self, conversation: Id, id: Id, *, attempt: int, category: str = "engine") -> Run:
        """Lets a helper, such as a pool's child process, write to the attempt that another worker holds.

        The helper learns of a cancel. It sends no heartbeats, and leaving its block does not end the run.
        """
        call = _starts.join(self._core, conversation, id, attempt, category)
        return opened(call, Run)

    @takes(TurnOptions)
    def chat(
        self, conversation: Id, request: object, *, hide_errors: bool = True, **options: "Unpack[TurnOptions]"
    ) -> Turn:
        """Starts the next turn of an AI SDK chat, and stores the user's message.

        `request` is the page's body, with `runId`, `after` and `messages`. The options are those of `run`.
        Raises TurnRefusedError if another turn came first, and RunDoneError if the request is a repeat.
        `controllers` needs `messages`. The `errorText` of a chunk is logged, and goes to `on_error` as an
        AgentError. With `hide_errors=False`, every member sees it.
        """
        return opened(chat(self._core, conversation, request, options, hide_errors), Turn)

    @takes(TurnOptions)
    def ag_ui(self, conversation: Id, request: object, **options: "Unpack[TurnOptions]") -> Turn:
        """Like `chat`, for an AG-UI agent. The turn fails unless its events reach RUN_FINISHED.

        `request` is the page's body, with `input`, `runId` and `after`, or a RunAgentInput alone. Every member
        of the conversation sees its state and its messages, except prompts.
        """
        return opened(ag_ui(self._core, conversation, request, options), Turn)

    def follow(
        self,
        conversation: Id,
        *,
        token: str | Callable[[], str] | None = None,
        categories: Iterable[str] | None = None,
        after: str | int | None = None,
        snapshot: bool = False,
        min_priority: Priority | None = None,
    ) -> Subscription:
        """Subscribes to a conversation. The result yields each status once, and reconnects until it is closed.

        Args:
            token: A user's token, or a function that returns a fresh one. Default: the client's token.
            categories: Default: all.
            after: A status's `position`, or 0 for all that is stored. Default: start now.
            snapshot: Starts with the last status of each category, unless `after` is given.
        """
        call = follow(
            self._core,
            conversation,
            token=token,
            categories=categories,
            after=after,
            snapshot=snapshot,
            min_priority=min_priority,
        )
        return opened(call, Subscription)

    def get_run(self, conversation: Id, id: Id, *, parts: bool = True) -> StoredRun:
        """Returns a run with its questions and, unless `parts` is False, its whole text."""
        return wait(_runs.get_run(self._core, conversation, id, parts=parts))

    def list_runs(
        self,
        conversation: Id,
        *,
        states: Iterable[RunState] | Iterable[StateFilter] | None = None,
        exclusive: str | None = None,
        limit: int | None = None,
        cursor: str | None = None,
        parent: Id | None = None,
        steps: bool = True,
    ) -> RunPage:
        """Returns one page of runs, newest first."""
        return wait(
            _runs.list_runs(
                self._core,
                conversation,
                states=states,
                exclusive=exclusive,
                limit=limit,
                cursor=cursor,
                parent=parent,
                steps=steps,
            )
        )

    def answer_run(
        self,
        conversation: Id,
        id: Id,
        *,
        question: Id,
        value: object,
        user: Id | None = None,
        attempt: int | None = None,
        asked_at: str | None = None,
    ) -> StoredRun:
        """Answers a question, with a user's token or, for `user`, with a key that may act for users.

        Pass the `asked_at` of the question that the user saw, so that the answer cannot count for another question
        with the same id.
        """
        return wait(
            _runs.answer_run(
                self._core,
                conversation,
                id,
                question=question,
                value=value,
                user=user,
                attempt=attempt,
                asked_at=asked_at,
            )
        )

    def cancel_run(self, conversation: Id, id: Id, *, user: Id | None = None) -> StoredRun:
        """Requests a cancel, with a user's token or, for `user`, with a key that may act for users."""
        return wait(_runs.cancel_run(self._core, conversation, id, user=user))

    def end_run(
        self,
        conversation: Id,
        id: Id,
        *,
        state: EndState | None = None,
        result: object = None,
        error: object = None,
        attempt: int | None = None,
    ) -> StoredRun:
        """Ends a run that no worker holds, such as the queued parent of steps.

        `state` defaults to `failed` with an `error`, and otherwise to `completed`. A run that was restarted needs
        its `attempt`. Raises RunEndedError if the run has ended in another way, for example by a cancel.
        """
        return wait(
            _runs.end_run(self._core, conversation, id, state=state, result=result, error=error, attempt=attempt)
        )

    def delete_run(self, conversation: Id, id: Id) -> None:
        """Deletes an ended run with its steps and statuses. It is no error if there is none.

        It needs a key with --manage-conversations. Raises ConflictError while the run or one of its steps is open.
        """
        wait(_runs.delete_run(self._core, conversation, id))

    def put_conversation(
        self,
        id: Id,
        *,
        owner: Id,
        members: Iterable[Id] | None = None,
        title: str | None = None,
        categories: Iterable[str] | None = None,
    ) -> Conversation:
        """Creates a conversation, or replaces its settings: members and categories that are left out are removed."""
        return wait(
            _conversations.put_conversation(
                self._core, id, owner=owner, members=members, title=title, categories=categories
            )
        )

    def get_conversation(self, id: Id) -> Conversation | None:
        """Returns None if there is no such conversation."""
        return wait(_conversations.get_conversation(self._core, id))

    def delete_conversation(self, id: Id) -> None:
        """Deletes a conversation with its statuses and runs. It is no error if there is none."""
        wait(_conversations.delete_conversation(self._core, id))

    def add_member(self, conversation: Id, user: Id) -> Conversation:
        """Lets a user see the conversation."""
        return wait(_conversations.add_member(self._core, conversation, user))

    def remove_member(self, conversation: Id, user: Id) -> Conversation:
        """Removes a member, whose subscriptions end. The owner cannot be removed."""
        return wait(_conversations.remove_member(self._core, conversation, user))

    def close(self) -> None:
        """Sends what is queued, ends subscriptions and closes the connections.

        A run whose block is still open fails, unless it waits for an answer. Other open runs are left to time out.
        """
        if can_wait():
            wait(self._core.close())

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

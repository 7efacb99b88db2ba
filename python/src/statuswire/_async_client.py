"""The client for asyncio. It differs from Client only in how it waits for the background thread."""

from collections.abc import Awaitable, Callable, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, TypeVar

from . import _conversations, _runs, _starts
from ._arguments import Id, Priority
from ._background import wait_async
from ._base_client import BaseClient
from ._chat.ag_ui import ag_ui
from ._chat.ai_sdk import chat
from ._chat.turn import AsyncTurn
from ._follow import follow
from ._job.async_job import AsyncJob, perform
from ._job.delivery import Pauses, delivery_of
from ._job.outcome import JobOutcome
from ._job.queue import JobQueue
from ._models import Acknowledgement, Conversation, RunPage, RunState, StoredRun
from ._opening import Opening, opening
from ._options import JobOptions, QueueOptions, RunOptions, TurnOptions, settings_of, takes
from ._run import AsyncRun
from ._runs import EndState, StateFilter
from ._subscription import AsyncSubscription

if TYPE_CHECKING:
    from typing_extensions import Unpack  # typing has it from Python 3.11

T = TypeVar("T")
Work = Callable[[AsyncJob], Awaitable[T]]  # quoted where it is used, so that both clients have equal signatures


class AsyncClient(BaseClient):
    """A Client for asyncio. It is not tied to one event loop."""

    async def publish(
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
        """See Client.publish."""
        return await wait_async(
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
    async def job(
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
        """See Client.job."""
        delivery = delivery_of(self._core, conversation, id, queue, will_retry, pause_on, on_outcome, options)
        return await perform(delivery, work)

    @takes(RunOptions)
    def run(self, conversation: Id, **options: "Unpack[RunOptions]") -> Opening[AsyncRun]:
        """See Client.run."""
        return opening(lambda: _starts.start(self._core, conversation, settings_of(RunOptions, options)), AsyncRun)

    @takes(QueueOptions)
    async def queue_run(self, conversation: Id, **options: "Unpack[QueueOptions]") -> StoredRun:
        """See Client.queue_run."""
        return await wait_async(_starts.queue(self._core, conversation, settings_of(QueueOptions, options)))

    def join_run(self, conversation: Id, id: Id, *, attempt: int, category: str = "engine") -> Opening[AsyncRun]:
        """See Client.join_run."""
        return opening(lambda: _starts.join(self._core, conversation, id, attempt, category), AsyncRun)

    @takes(TurnOptions)
    def chat(
        self, conversation: Id, request: object, *, hide_errors: bool = True, **options: "Unpack[TurnOptions]"
    ) -> Opening[AsyncTurn]:
        """See Client.chat."""
        return opening(lambda: chat(self._core, conversation, request, options, hide_errors), AsyncTurn)

    @takes(TurnOptions)
    def ag_ui(self, conversation: Id, request: object, **options: "Unpack[TurnOptions]") -> Opening[AsyncTurn]:
        """See Client.ag_ui."""
        return opening(lambda: ag_ui(self._core, conversation, request, options), AsyncTurn)

    def follow(
        self,
        conversation: Id,
        *,
        token: str | Callable[[], str] | None = None,
        categories: Iterable[str] | None = None,
        after: str | int | None = None,
        snapshot: bool = False,
        min_priority: Priority | None = None,
    ) -> Opening[AsyncSubscription]:
        """See Client.follow."""
        return opening(
            lambda: follow(
                self._core,
                conversation,
                token=token,
                categories=categories,
                after=after,
                snapshot=snapshot,
                min_priority=min_priority,
            ),
            AsyncSubscription,
        )

    async def get_run(self, conversation: Id, id: Id, *, parts: bool = True) -> StoredRun:
        """See Client.get_run."""
        return await wait_async(_runs.get_run(self._core, conversation, id, parts=parts))

    async def list_runs(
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
        """See Client.list_runs."""
        return await wait_async(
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

    async def answer_run(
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
        """See Client.answer_run."""
        return await wait_async(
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

    async def cancel_run(self, conversation: Id, id: Id, *, user: Id | None = None) -> StoredRun:
        """See Client.cancel_run."""
        return await wait_async(_runs.cancel_run(self._core, conversation, id, user=user))

    async def end_run(
        self,
        conversation: Id,
        id: Id,
        *,
        state: EndState | None = None,
        result: object = None,
        error: object = None,
        attempt: int | None = None,
    ) -> StoredRun:
        """See Client.end_run."""
        return await wait_async(
            _runs.end_run(self._core, conversation, id, state=state, result=result, error=error, attempt=attempt)
        )

    async def delete_run(self, conversation: Id, id: Id) -> None:
        """See Client.delete_run."""
        await wait_async(_runs.delete_run(self._core, conversation, id))

    async def put_conversation(
        self,
        id: Id,
        *,
        owner: Id,
        members: Iterable[Id] | None = None,
        title: str | None = None,
        categories: Iterable[str] | None = None,
    ) -> Conversation:
        """See Client.put_conversation."""
        return await wait_async(
            _conversations.put_conversation(
                self._core, id, owner=owner, members=members, title=title, categories=categories
            )
        )

    async def get_conversation(self, id: Id) -> Conversation | None:
        """See Client.get_conversation."""
        return await wait_async(_conversations.get_conversation(self._core, id))

    async def delete_conversation(self, id: Id) -> None:
        """See Client.delete_conversation."""
        await wait_async(_conversations.delete_conversation(self._core, id))

    async def add_member(self, conversation: Id, user: Id) -> Conversation:
        """See Client.add_member."""
        return await wait_async(_conversations.add_member(self._core, conversation, user))

    async def remove_member(self, conversation: Id, user: Id) -> Conversation:
        """See Client.remove_member."""
        return await wait_async(_conversations.remove_member(self._core, conversation, user))

    async def aclose(self) -> None:
        """See Client.close."""
        await wait_async(self._core.close())

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()

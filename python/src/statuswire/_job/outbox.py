"""The outbox of a job, which outlasts outages and timeouts."""

from collections.abc import Awaitable, Callable, Iterator
from typing import Protocol, TypeVar

from .._errors import StatuswireError
from .._json import encode
from .._outbox import Outbox
from .._session import Session

T = TypeVar("T")

LOG_PART = "log"


class Retrier(Protocol):
    """Repeats a request until the server decides."""

    async def __call__(self, send: Callable[[], Awaitable[T]]) -> T: ...


class JobOutbox(Outbox):
    def __init__(
        self,
        session: Session,
        conversation: str,
        on_loss: Callable[[StatuswireError], None],
        retry: Retrier,
        began: float,
    ) -> None:
        super().__init__(session, conversation, on_loss, began)
        self.starts_over = False
        """The parts may have an earlier attempt's text, which this attempt writes again."""
        self._retry = retry
        self._categories: dict[str, str] = {}  # of the parts that were sent

    def loss_notices(self) -> Iterator[bytes]:
        """Yields a delta for each part whose text the server has lost."""
        text = "[… earlier output is missing]\n"
        for part, category in list(self._categories.items()):
            yield self._of_run(encode({"category": category, "append": part, "text": text, "id": next(self._ids)}))

    def _must_replace(self, part: str, category: str) -> bool:
        is_first = part not in self._categories
        self._categories[part] = category
        return is_first and self.starts_over and part != LOG_PART

    async def _deliver(self, send: Callable[[], Awaitable[T]]) -> T:
        return await self._retry(send)

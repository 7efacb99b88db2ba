"""The application's side of a followed conversation."""

import weakref

from ._background import submit, wait, wait_async
from ._errors import ClosedError
from ._follow import Follower, Status
from ._sightings import saw_cancel


def _close(follower: Follower) -> None:
    if not follower.background.inherited:
        submit(follower.close())


class _BaseSubscription:
    def __init__(self, follower: Follower) -> None:
        self._follower = follower
        self._close = weakref.finalize(self, _close, follower)

    def _has_unread(self) -> bool:
        if self._follower.background.inherited:
            raise ClosedError("a subscription belongs to the process that opened it: open it after the fork")
        return bool(self._follower.unread)

    def _take(self) -> Status:
        status = self._follower.unread.popleft()
        if status.run and status.metadata.get("run_event") == "cancel_requested":
            saw_cancel(self._follower.conversation, status.run)
        return status


class Subscription(_BaseSubscription):
    """The statuses of a conversation, for one reader. Any thread may close it."""

    def __iter__(self) -> "Subscription":
        return self

    def __next__(self) -> Status:
        if self._close.alive and (self._has_unread() or wait(self._follower.wait())):
            return self._take()
        raise StopIteration

    def close(self) -> None:
        self._close()

    def __enter__(self) -> "Subscription":
        return self

    def __exit__(self, *error: object) -> None:
        self._close()


class AsyncSubscription(_BaseSubscription):
    """A Subscription for asyncio. Cancelling a wait loses no status."""

    def __aiter__(self) -> "AsyncSubscription":
        return self

    async def __anext__(self) -> Status:
        if self._close.alive and (self._has_unread() or await wait_async(self._follower.wait())):
            return self._take()
        raise StopAsyncIteration

    async def aclose(self) -> None:
        self._close()

    async def __aenter__(self) -> "AsyncSubscription":
        return self

    async def __aexit__(self, *error: object) -> None:
        self._close()

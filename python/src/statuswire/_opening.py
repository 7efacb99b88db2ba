"""Opens a run or a subscription for either kind of client."""

from collections.abc import AsyncIterator, Callable, Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, TypeVar

from ._background import Call, wait, wait_async
from ._follow import Status
from ._subscription import AsyncSubscription

T = TypeVar("T")
H = TypeVar("H")
A = TypeVar("A", bound=AbstractAsyncContextManager[Any])


class Opening(Coroutine[Any, Any, A], Generic[A]):
    """A coroutine that also works in `async with` and, for a subscription, in `async for`."""

    def __init__(self, call: Call[A]) -> None:
        self._call = call

    def __await__(self) -> Generator[Any, None, A]:
        return self._call.__await__()

    def send(self, value: Any) -> Any:
        return self._call.send(value)

    def throw(self, *error: Any) -> Any:
        return self._call.throw(*error)

    def close(self) -> None:
        self._call.close()

    async def __aenter__(self) -> A:
        self._opened = await self._call
        await self._opened.__aenter__()
        return self._opened

    async def __aexit__(self, *error: Any) -> None:
        await self._opened.__aexit__(*error)

    async def __aiter__(self: "Opening[AsyncSubscription]") -> AsyncIterator[Status]:
        async with self as statuses:
            async for status in statuses:
                yield status


async def handled(call: Call[T], handle: Callable[[T], H]) -> H:
    # The handle is made in the background, so that its finalizer cleans up if the caller has just left.
    return handle(await call)


def opened(call: Call[T], handle: Callable[[T], H]) -> H:
    return wait(handled(call, handle))


def opening(start: Callable[[], Call[T]], handle: Callable[[T], A]) -> Opening[A]:
    async def open() -> A:
        return await wait_async(handled(start(), handle))

    return Opening(open())

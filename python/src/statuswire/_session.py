"""What the parts of one client share, and the shutdown of the work that they have open."""

import asyncio
import atexit
import concurrent.futures
from collections.abc import Awaitable, Callable
from functools import partial

from ._api import Api
from ._background import ProcessLocal, background, is_started, wait
from ._batch import Batcher
from ._errors import log
from ._pace import Pace

Close = Callable[[], Awaitable[object]]

EXIT_SECONDS = 5
"""How long unsent data may delay the exit of a process."""

_open: ProcessLocal[dict[Close, "Session"]] = ProcessLocal(dict)
_exiting = False


class Session:
    def __init__(self, api: Api, pace: Pace, buffer_size: int) -> None:
        self.api = api
        self.pace = pace
        self.buffer_size = buffer_size
        self.batcher = ProcessLocal(partial(Batcher, api, pace))

    def register(self, close: Close) -> None:
        """Has `close` called when the client closes or the process exits. Only for the background thread."""
        _open.get()[close] = self

    def unregister(self, close: Close) -> None:
        _open.get().pop(close, None)

    async def close(self) -> None:
        await _close(self)
        await self.api.close()


async def _close(session: Session | None) -> None:
    """Closes the open work of one session, or of all."""
    closing = [close() for close, owner in _open.get().items() if session in (None, owner)]
    for result in await asyncio.gather(*closing, return_exceptions=True):
        if isinstance(result, Exception):
            log.warning("could not send everything before closing: %s", result)


def is_exiting() -> bool:
    return _exiting


@atexit.register
def _close_at_exit() -> None:
    global _exiting
    _exiting = True
    if is_started():
        try:
            wait(_close(None), EXIT_SECONDS)
        except concurrent.futures.TimeoutError:
            log.warning("exiting with unsent statuses: the server did not take them within %d s", EXIT_SECONDS)
        background().wait_until_quiet()

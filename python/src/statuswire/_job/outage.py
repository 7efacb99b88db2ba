"""Repeats a job's requests through an outage, and limits how long the application waits for them."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from .._api import Api, backoff
from .._background import ProcessLocal
from .._errors import UnavailableError

T = TypeVar("T")

_LOOK_SECONDS = 0.05
_MAX_LATE_REPORTS = 1_000
_MAX_LATE_SECONDS = 3_600
_LATE_REQUESTS_PER_SECOND = 50

_late: ProcessLocal[dict[asyncio.Task[Any], Callable[[], None]]] = ProcessLocal(dict)


class Outage:
    """Shared by a job and its steps. Only for the background thread."""

    def __init__(self, api: Api) -> None:
        self.is_silent = False
        """A start has got no reply in time, and no request has succeeded since."""
        self.is_late = False
        """The call has returned, so its requests share a limited rate with those of other such calls."""
        self._api = api
        self._failing: dict[object, float] = {}  # since when each request fails; a server may refuse only writes

    async def outlast(self, send: Callable[[], Awaitable[T]]) -> T:
        request, delays = object(), backoff()
        try:
            while True:
                try:
                    result, self.is_silent = await send(), False
                    return result
                except UnavailableError as error:
                    self._failing.setdefault(request, time.monotonic())
                    spacing = len(_late.get()) / _LATE_REQUESTS_PER_SECOND if self.is_late else 0
                    await asyncio.sleep((error.retry_after or 0) + next(delays) + spacing)
        finally:
            self._failing.pop(request, None)

    async def wait(self, task: asyncio.Task[Any], patience: float, not_before: float = 0) -> bool:
        """Returns False if the server has been down for `patience`, counted from `not_before` at the earliest."""
        while not task.done():
            await asyncio.wait([task], timeout=_LOOK_SECONDS)
            now = time.monotonic()
            since = min((self._api.down_since or now, *self._failing.values()))
            if now - max(since, not_before) > patience and (self._failing or self.is_silent):
                break
        return task.done()


def continue_late(report: asyncio.Task[Any], abandon: Callable[[], None]) -> None:
    """Limits the time and the number of the reports that nobody waits for."""
    reports = _late.get()
    if report in reports:
        return
    if len(reports) >= _MAX_LATE_REPORTS:
        reports.pop(next(iter(reports)))()
    reports[report] = abandon
    timer = report.get_loop().call_later(_MAX_LATE_SECONDS, abandon)
    report.add_done_callback(lambda _: timer.cancel())
    report.add_done_callback(lambda _: reports.pop(report, None))

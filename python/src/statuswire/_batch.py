"""Sends the deltas that different runs have ready at the same moment in one request."""

import asyncio
import copy
import time
from typing import NamedTuple

from ._api import Api
from ._arguments import conversation_path
from ._background import background
from ._errors import NotFoundError, StatuswireError, class_of, error_in
from ._json import Object, encode
from ._models import read_acknowledgement

_MAX_STATUSES = 256
_MAX_BYTES = 512 << 10  # proxies commonly accept a megabyte
_UNSUPPORTED_SECONDS = 60


class _Delta(NamedTuple):
    conversation: str
    data: bytes
    stored: asyncio.Future[StatuswireError | None]


def _read_result(reply: Object) -> StatuswireError | None:
    if error := error_in(reply):
        return error
    read_acknowledgement(reply)
    if reply.get("joined") is False:
        return NotFoundError("the run no longer exists", code="run_not_found")
    return None


class Batcher:
    """Only for the background thread. A batch has no order, so a run must wait for each of its deltas."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._batch: list[_Delta] = []
        self._bytes = 0
        self._unsupported_until = 0.0

    async def send(self, conversation: str, data: bytes) -> None:
        """Tries once to store a delta."""
        if not self._batch or len(self._batch) == _MAX_STATUSES or self._bytes + len(data) > _MAX_BYTES:
            self._batch, self._bytes = [], 0
            background().spawn(self._send_batch(self._batch))  # it starts after the tasks that are ready now
        delta = _Delta(conversation, data, asyncio.get_running_loop().create_future())
        self._batch.append(delta)
        self._bytes += len(data)
        if error := await delta.stored:
            raise copy.copy(error)

    async def _send_batch(self, batch: list[_Delta]) -> None:
        if batch is self._batch:
            self._batch = []
        if len(batch) == 1 or time.monotonic() < self._unsupported_until or not await self._send_together(batch):
            await asyncio.gather(*map(self._send_alone, batch))

    async def _send_together(self, batch: list[_Delta]) -> bool:
        """Returns False if the route is refused, as by an older server or a proxy that does not know it."""

        def read(reply: Object) -> list[StatuswireError | None]:
            return [_read_result(reply["results"][index]) for index in range(len(batch))]

        items = (b'{"conversation":%b,"status":%b}' % (encode(delta.conversation), delta.data) for delta in batch)
        try:
            results = await self._api.queue(read, "POST", "/v1/statuses", b"[%b]" % b",".join(items))
        except StatuswireError as error:
            if error.status_code and not class_of(error.status_code).retryable:
                self._unsupported_until = time.monotonic() + _UNSUPPORTED_SECONDS
                return False
            results = [error] * len(batch)
        for delta, result in zip(batch, results, strict=True):
            delta.stored.set_result(result)
        return True

    async def _send_alone(self, delta: _Delta) -> None:
        path = f"{conversation_path(delta.conversation)}/statuses"
        try:
            delta.stored.set_result(await self._api.queue(_read_result, "POST", path, delta.data))
        except StatuswireError as error:
            delta.stored.set_result(error)

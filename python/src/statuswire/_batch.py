"""Sends the deltas that different runs have ready at the same moment in one request."""

import asyncio
import copy
import time
from typing import NamedTuple

from ._api import BATCH_PATH, Api
from ._arguments import conversation_path
from ._background import background
from ._errors import NotFoundError, StatuswireError, class_of, error_in
from ._json import Object, encode
from ._models import read_acknowledgement
from ._pace import Pace

_MAX_STATUSES = 256
_MAX_BYTES = 512 << 10  # proxies commonly accept a megabyte
_UNSUPPORTED_SECONDS = 60


class _Delta(NamedTuple):
    conversation: str
    data: bytes
    began: float
    stored: asyncio.Future[StatuswireError | None]


class Batcher:
    """Only for the background thread. A batch has no order, so a run must wait for each of its deltas."""

    def __init__(self, api: Api, pace: Pace) -> None:
        self._api = api
        self._pace = pace
        self._batch: list[_Delta] = []
        self._bytes = 0
        self._unsupported_until = 0.0

    async def send(self, conversation: str, data: bytes, began: float) -> None:
        """Tries once to store a delta."""
        if not self._batch or len(self._batch) == _MAX_STATUSES or self._bytes + len(data) > _MAX_BYTES:
            self._batch, self._bytes = [], 0
            background().spawn(self._send_batch(self._batch))  # it starts after the tasks that are ready now
        delta = _Delta(conversation, data, began, asyncio.get_running_loop().create_future())
        self._batch.append(delta)
        self._bytes += len(data)
        if error := await delta.stored:
            raise copy.copy(error)

    async def _send_batch(self, batch: list[_Delta]) -> None:
        if batch is self._batch:
            self._batch = []
        if len(batch) > 1 and time.monotonic() >= self._unsupported_until:
            await self._send_together(batch)
        await asyncio.gather(*(self._send_alone(delta) for delta in batch if not delta.stored.done()))

    async def _send_together(self, batch: list[_Delta]) -> None:
        """Settles no delta if the route is refused, as by a proxy that does not know it."""

        def read(reply: Object) -> list[tuple[_Delta, StatuswireError | None]]:
            pairs = zip(batch, reply["results"], strict=True)
            return [(delta, self._read_result(result)) for delta, result in pairs if not result.get("alone")]

        items = (b'{"conversation":%b,"status":%b}' % (encode(delta.conversation), delta.data) for delta in batch)
        began = min(delta.began for delta in batch)  # the server hands back a delta that this would reject
        try:
            settled = await self._api.queue(read, "POST", BATCH_PATH, b"[%b]" % b",".join(items), began)
        except StatuswireError as error:
            if error.status_code and not class_of(error.status_code).retryable:
                self._unsupported_until = time.monotonic() + _UNSUPPORTED_SECONDS
                return
            settled = [(delta, error) for delta in batch]
        for delta, result in settled:
            delta.stored.set_result(result)

    async def _send_alone(self, delta: _Delta) -> None:
        path = f"{conversation_path(delta.conversation)}/statuses"
        try:
            delta.stored.set_result(await self._api.queue(self._read_result, "POST", path, delta.data, delta.began))
        except StatuswireError as error:
            delta.stored.set_result(error)

    def _read_result(self, reply: Object) -> StatuswireError | None:
        if error := error_in(reply):
            return error
        read_acknowledgement(reply)
        self._pace.follow(reply.get("flush_ms"))
        if reply.get("joined") is False:
            return NotFoundError("the run no longer exists", code="run_not_found")
        return None

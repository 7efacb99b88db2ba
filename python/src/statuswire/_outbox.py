"""The ordered queue of a run or a log handler.

One request is in flight at a time, so retries keep the order. The first entry is sent at once.
After that the sender wakes at the client's `Pace`, so `write` need not wake another thread.
"""

import asyncio
import copy
import io
import itertools
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TypeVar

from ._arguments import conversation_path, random_id
from ._background import background
from ._errors import ConflictError, StatuswireError, is_deletion, log
from ._json import Object, encode, encode_exactly, fitting, utf8_length
from ._models import Acknowledgement, read_acknowledgement
from ._session import Session, is_exiting

T = TypeVar("T")

_LINGER_SECONDS = 1
_MAX_ARRAY_LENGTH = 100
_MAX_ARRAY_BYTES = 256 << 10


@dataclass(slots=True)
class _Text:
    part: str
    category: str
    replace: bool
    on_loss: Callable[[StatuswireError], None] | None
    text: io.StringIO = field(default_factory=io.StringIO)


@dataclass(slots=True)
class _Report:
    """A status that nobody waits for. Its loss is logged, and does not fail the run."""

    category: str
    data: bytes
    queued_at: float = field(default_factory=time.monotonic)


@dataclass(slots=True)
class _Request:
    """A status that its caller waits for. Without data, it only waits for the entries before it."""

    data: bytes
    done: asyncio.Future[Acknowledgement | StatuswireError | None]

    def finish(self, result: Acknowledgement | StatuswireError | None) -> None:
        if not self.done.done():
            self.done.set_result(result)


class Outbox:
    """`write` and `report` are for any thread, and the rest for the background thread."""

    def __init__(
        self,
        session: Session,
        conversation: str,
        on_loss: Callable[[StatuswireError], None] | None = None,
        began: float | None = None,
    ) -> None:
        """A run's outbox has `on_loss` for a lost delta. Nothing is sent after that, so a part never has a gap.

        It also has `began`, as in `Api.call`. Without it, each status counts from when it was queued.
        """
        self.on_deletion: Callable[[], None] | None = None
        """If set, it is called for a deleted run, whose statuses are then discarded without an error."""
        self._is_deleted = False
        self._began = began
        self._session = session
        self._conversation = conversation
        self._path = f"{conversation_path(conversation)}/statuses"
        self._run_fields = b""
        self._ready = asyncio.Event()
        if not on_loss:
            self._ready.set()
        self.stored_at = 0.0
        """The loop's time at the last success."""
        self.sent_bytes = 0
        """The length of the text that the server has acknowledged since `begin`."""
        self._on_loss = on_loss
        self._background = background()
        self._sender: asyncio.Task[None] | None = None
        self._due = asyncio.Event()
        self._ids = map(f"{random_id()[:20]}-{{}}".format, itertools.count())
        # With ids of this form, which are used in order, the server has to remember only the last one.
        self._delta_ids = map(f"~sw~{random_id()[:12]}~{{}}".format, itertools.count(1))
        self._warned: str | None = None  # the code of the last warning, until a report succeeds

        self._lock = threading.RLock()  # guards the fields below; a signal handler may log while it is held
        self._queue: deque[_Text | _Report | _Request] = deque()
        self._open: dict[str, _Text] = {}  # by part, the queued text that later writes may join
        self._awake = False
        self._closed: StatuswireError | None = None
        self._failure: StatuswireError | None = None
        self._report_bytes = 0
        self._dropped = 0
        self.size = 0
        """The characters of text that are not stored yet."""

    def begin(self, run_fields: Object) -> None:
        """Lets a run's outbox send, and adds the fields to every status."""
        self._run_fields = b"," + encode(run_fields)[1:-1]
        self.sent_bytes = 0
        self._ready.set()

    def write(
        self,
        part: str,
        category: str,
        text: str,
        replace: bool = False,
        on_loss: Callable[[StatuswireError], None] | None = None,
    ) -> None:
        """With `on_loss`, the caller handles a loss of this text, and the outbox goes on."""
        with self._lock:
            if self._closed:
                raise copy.copy(self._closed)
            entry = self._open.get(part)
            if entry is None:
                if replace:  # later text must not overtake a replacement by joining text before it
                    self._open = {name: other for name, other in self._open.items() if other.replace}
                entry = _Text(part, category, replace, on_loss)
                self._add(entry)
                self._open[part] = entry
            elif replace:
                self.size -= entry.text.tell()
                entry.text, entry.replace = io.StringIO(), True
            self.size += entry.text.write(text)

    def enqueue(
        self, part: str, category: str, text: str, replace: bool, on_loss: Callable[[StatuswireError], None]
    ) -> None:
        """Queues text that later writes do not join, also after `close`."""
        with self._lock:
            if not self._failure:
                self._add(entry := _Text(part, category, replace, on_loss))
                self.size += entry.text.write(text)

    def seal(self) -> None:
        """Keeps later text from joining or superseding what is queued. For any thread."""
        with self._lock:
            self._open.clear()

    def discard(self, part: str) -> None:
        """Removes the queued text of a part. For any thread."""
        with self._lock:
            self._open.pop(part, None)
            for entry in self._queue:
                if isinstance(entry, _Text) and entry.part == part:
                    self.size -= entry.text.tell()
                    entry.text, entry.replace = io.StringIO(), False

    def report(self, status: Object) -> None:
        """Queues a status without waiting. If the buffer is full, a later status says how many were dropped."""
        entry = _Report(status["category"], encode(status))
        with self._lock:
            if self._closed:
                return
            if self._report_bytes >= self._session.buffer_size:
                self._dropped += 1
                return
            self._report_bytes += len(entry.data)
            self._open.clear()
            self._add(entry)

    async def publish(self, status: Object) -> Acknowledgement:
        """Sends a status after what is queued. Its rejection does not affect the parts."""
        if self._closed:
            raise copy.copy(self._closed)
        acknowledgement = await self._request(encode(status))
        assert acknowledgement
        return acknowledgement

    @property
    def is_busy(self) -> bool:
        return self._awake

    @property
    def is_server_down(self) -> bool:
        return self._session.api.down_since is not None

    async def flush(self) -> None:
        await self._request(b"")

    def close(self, reason: StatuswireError) -> None:
        """Makes later writes raise `reason`. What is queued is still sent."""
        with self._lock:
            self._closed = self._closed or reason

    def abort(self, reason: StatuswireError) -> None:
        """Discards what is queued."""
        with self._lock:
            self._closed = self._failure = self._failure or reason
            while self._queue:
                if isinstance(entry := self._queue.popleft(), _Request):
                    entry.finish(self._failure)
            self._open.clear()
        self._ready.set()

    def _of_run(self, status: bytes) -> bytes:
        return status[:-1] + self._run_fields + b"}"

    async def _request(self, data: bytes) -> Acknowledgement | None:
        if self._failure:
            raise copy.copy(self._failure)
        entry = _Request(data, self._background.loop.create_future())
        with self._lock:
            self._open.clear()
            self._queue.append(entry)
        self._wake()
        if isinstance(result := await entry.done, StatuswireError):
            raise copy.copy(result)
        return result

    def _add(self, entry: _Text | _Report) -> None:
        self._queue.append(entry)
        if not self._awake:
            self._background.loop.call_soon_threadsafe(self._wake)
            self._awake = True

    def _wake(self) -> None:
        self._due.set()
        if not self._sender:
            self._sender = self._background.spawn(self._send_all())
            if not self._on_loss:  # a run's worker flushes its outbox
                self._session.register(self._flush_quietly)

    async def _flush_quietly(self) -> None:
        with suppress(StatuswireError):  # the run reports it
            await self.flush()

    async def _send_all(self) -> None:
        loop = self._background.loop
        pace = self._session.pace
        slot = pace.take_slot()
        idle_at = 0.0
        await self._ready.wait()
        while True:
            self._due.clear()
            now = loop.time()
            with self._lock:
                count = len(self._queue)
                lingers = pace.interval and now < idle_at and not self._closed and not is_exiting()
                if count == 0 and not lingers:
                    self._awake, self._sender = False, None
                    self._session.unregister(self._flush_quietly)
                    return
            if count:
                idle_at = now + _LINGER_SECONDS
            while count > 0 and self._queue:
                count -= await self._send_next()
            timer = loop.call_at(pace.window_end(now, slot), self._due.set)
            await self._due.wait()
            timer.cancel()

    async def _send_next(self) -> int:
        """Returns the number of entries that it took."""
        with self._lock:
            entry = self._queue.popleft()
            if isinstance(entry, _Text) and self._open.get(entry.part) is entry:
                del self._open[entry.part]
        if isinstance(entry, _Report):
            return await self._send_reports(entry)
        if isinstance(entry, _Text):
            await self._send_text(entry)
            return 1
        try:
            entry.finish(await self._post(partial(self._of_run, entry.data), time.monotonic()) if entry.data else None)
        except StatuswireError as error:
            entry.finish(error)
        return 1

    async def _deliver(self, send: Callable[[], Awaitable[T]]) -> T:
        """`send` adds the run's fields each time, because a job's attempt can change between two tries."""
        return await self._session.api.retry(send)

    async def _deliver_or_discard(self, send: Callable[[], Awaitable[T]]) -> T | None:
        try:
            return None if self._is_deleted else await self._deliver(send)
        except ConflictError as error:
            if not (is_deletion(error) and self.on_deletion):
                raise
            self._is_deleted = True
            self.on_deletion()
            return None

    def _must_replace(self, part: str, category: str) -> bool:
        """Reports whether the appended text that is sent next must replace the part."""
        return False

    async def _send_delta(self, delta: bytes, text_bytes: int) -> None:
        run_fields = self._run_fields
        await self._session.batcher.get().send(self._conversation, self._of_run(delta), self._began or time.monotonic())
        if run_fields == self._run_fields:  # otherwise a job has gone on in another attempt
            self.sent_bytes += text_bytes

    async def _post(self, body: Callable[[], bytes], queued_at: float) -> Acknowledgement:
        send = partial(self._session.api.queue, read_acknowledgement, "POST", self._path)
        acknowledgement = await self._deliver_or_discard(lambda: send(body(), self._began or queued_at))
        self.stored_at = self._background.loop.time()
        return acknowledgement or Acknowledgement(sequence=0, duplicate=False)

    async def _send_text(self, entry: _Text) -> None:
        """A long replacement is sent as one replacing delta and then appending ones."""
        text, sent, replace = entry.text.getvalue(), 0, entry.replace
        try:
            while (sent < len(text) or replace) and not self._failure:
                piece = fitting(text, sent)
                delta: Object = {"category": entry.category, "append": entry.part, "text": piece}
                delta["id"] = next(self._delta_ids)
                if self._must_replace(entry.part, entry.category) or replace:
                    delta["replace"] = True
                await self._deliver_or_discard(partial(self._send_delta, encode_exactly(delta), utf8_length(piece)))
                sent, replace = sent + len(piece), False
                self.stored_at = self._background.loop.time()
        except StatuswireError as error:
            if on_loss := entry.on_loss or self._on_loss:
                on_loss(error)
            if not entry.on_loss:
                self.abort(error)
        with self._lock:
            self.size -= len(text)

    async def _send_reports(self, first: _Report) -> int:
        """An array has one category, because a key that lacks one would lose the whole array."""
        items, size = [first.data], len(first.data)
        with self._lock:
            while self._queue and len(items) < _MAX_ARRAY_LENGTH and size < _MAX_ARRAY_BYTES:
                if not isinstance(entry := self._queue[0], _Report) or entry.category != first.category:
                    break
                items.append(entry.data)
                size += len(entry.data)
                self._queue.popleft()
            self._report_bytes -= size
            dropped, self._dropped = self._dropped, 0
        notices = [self._notice(first.category, dropped)] if dropped else []
        try:
            await self._post(lambda: b"[%b]" % b",".join(map(self._of_run, items + notices)), first.queued_at)
            self._warned = None
        except StatuswireError as error:
            if error.code != self._warned and not self._failure:
                log.warning("could not publish progress or log records to %r: %s", self._conversation, error)
            self._warned = error.code
            if error.retryable:
                self._drop_reports(dropped + len(items))
        return len(items)

    def _notice(self, category: str, dropped: int) -> bytes:
        text = f"{dropped} log or progress messages were dropped, because the server did not take them in time."
        notice = {"category": category, "text": text, "metadata": {"dropped": dropped}, "id": next(self._ids)}
        return encode(notice)

    def _drop_reports(self, lost: int) -> None:
        """After an outage of a whole retry period, each queued report would wait as long again."""
        with self._lock:
            kept = [entry for entry in self._queue if not isinstance(entry, _Report)]
            self._dropped += lost + len(self._queue) - len(kept)
            self._queue, self._report_bytes = deque(kept), 0

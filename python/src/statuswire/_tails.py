"""Parts whose text is cut, with a notice, when it cannot be stored whole."""

import asyncio
import threading
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from ._background import background
from ._errors import StatuswireError, log
from ._outbox import Outbox

_LIVE_BYTES = 16 << 10
_FINAL_BYTES = 1 << 20
_HEAD_BYTES = _FINAL_BYTES // 4
_MIN_BYTES = 64
_MAX_UNSENT = 16 << 20
_MAX_INTERVAL_SECONDS = 60


@dataclass(slots=True)
class _Tail:
    category: str
    pieces: deque[bytes] = field(default_factory=deque)
    kept: int = 0
    total: int = 0
    room: int = _FINAL_BYTES
    """The bytes that the server is expected to accept."""
    cut_at: int | None = None
    """The `total` at the cut. From then on, only the end of the text is sent."""
    is_stale: bool = False
    """The server lacks the current end."""
    has_gap: bool = False
    """An unknown amount of the text before the cut was not stored."""
    error: StatuswireError | None = None
    head: bytearray = field(default_factory=bytearray)
    stored_head: bytes = b""
    """The beginning on the server, which may be from an earlier attempt."""
    was_replaced: bool = False

    def add(self, text: str) -> None:
        data = text.encode(errors="surrogatepass")
        self.total += len(data)
        self.head += data[: _HEAD_BYTES - len(self.head)]
        self.pieces.append(data := data[-_FINAL_BYTES:])
        self.kept += len(data)
        while self.kept - len(self.pieces[0]) >= _FINAL_BYTES:
            self.kept -= len(self.pieces.popleft())

    def beginning(self, size: int) -> str:
        """Returns the first whole lines, or else characters."""
        head = (self.stored_head or self.head)[:size]
        return (head[: head.rfind(b"\n") + 1] or head).decode(errors="ignore")

    def end(self, size: int) -> bytes:
        """Returns the last whole characters."""
        return b"".join(self.pieces)[-size:].lstrip(bytes(range(0x80, 0xC0))) if size else b""


class Tails:
    """`write` is for any thread, and the rest for the background thread."""

    def __init__(self, outbox: Outbox, run: str) -> None:
        self.is_incomplete = False
        """After `finish`: a part lacks text, and does not say so."""
        self._outbox = outbox
        self._run = run
        self._background = background()
        self._replaces = False
        self._is_shared = False
        self._refresher: asyncio.Task[None] | None = None
        self._finishing = False
        self._read_stored: Callable[[str], Awaitable[str]] | None = None
        self._lock = threading.RLock()  # guards _tails and their fields
        self._tails: dict[str, _Tail] = {}

    def __contains__(self, part: str) -> bool:
        return part in self._tails

    def begin(self, can_replace: bool, is_shared: bool) -> None:
        """A shared run may have text from other workers or attempts, so the size of a cut is unknown."""
        self._replaces, self._is_shared = can_replace, is_shared

    def keep_beginnings(self, read_stored: Callable[[str], Awaitable[str]]) -> None:
        """Makes a cut part keep its beginning too. `read_stored` returns a part's text from the server."""
        self._read_stored = read_stored

    def write(self, part: str, category: str, text: str, replace: bool = False, limit: int | None = None) -> None:
        """Never waits, and ignores text for a run that has ended or was given up."""
        with self._lock, suppress(StatuswireError):
            if self._finishing:
                return
            tail = self._tails.get(part) or self._tails.setdefault(part, _Tail(category))
            if replace:
                tail.pieces, tail.kept, tail.total = deque(), 0, 0
                tail.head.clear()
                tail.stored_head = b""
                tail.was_replaced = True
            if self._outbox.size > _MAX_UNSENT and tail.cut_at is None:
                self._drop_queued(part)
            elif limit is not None and tail.total >= limit:
                self._cut(tail)
            fitting = text if limit is None or len(text) <= limit else text[:limit]
            if tail.cut_at is None:
                self._outbox.write(part, category, fitting, replace, partial(self._lose, part))
            tail.add(fitting)
            if len(fitting) < len(text):
                self._cut(tail)
                tail.add(text[len(fitting) :])
            tail.is_stale = tail.cut_at is not None

    async def finish(self) -> None:
        """Stores as much of the end of each cut part as the server takes."""
        with self._lock:
            self._finishing = True
        if self._refresher:
            self._refresher.cancel()
        if not self._tails:
            return
        await self._outbox.flush()
        for part, tail in sorted(self._tails.items(), key=lambda item: item[1].total):  # short texts stay whole
            tail.is_stale = tail.cut_at is not None
            while tail.is_stale:
                await self._read_beginning(part, tail)
                self._send(part, tail, tail.room if self._replaces else min(tail.room, _LIVE_BYTES))
                await self._outbox.flush()
                if tail.error and (tail.error.code != "run_limit" or tail.room < _MIN_BYTES):
                    log.warning("the part %r of the run %r is incomplete: %s", part, self._run, tail.error)
                    self.is_incomplete = True
                    break

    def _cut(self, tail: _Tail) -> None:
        if tail.cut_at is None:
            tail.cut_at = tail.total
            self._background.loop.call_soon_threadsafe(self._start_refreshing)
        tail.is_stale = True

    def _drop_queued(self, part: str) -> None:
        self._outbox.discard(part)
        self._cut(tail := self._tails[part])
        tail.has_gap = True

    def _lose(self, part: str, error: StatuswireError) -> None:
        with self._lock:
            tail = self._tails[part]
            self._drop_queued(part)
            tail.error = error
            if error.code == "run_limit":
                largest, other = max(self._tails.items(), key=lambda item: item[1].total)
                if other.cut_at is None and self._replaces:  # it makes room for the others
                    self._drop_queued(largest)
                    self._send(largest, other, _LIVE_BYTES)

    def _lose_end(self, part: str, size: int, error: StatuswireError) -> None:
        if error.code == "run_limit":
            self._tails[part].room = size // 2
        self._lose(part, error)

    async def _read_beginning(self, part: str, tail: _Tail) -> None:
        """Reads what earlier attempts wrote, before the part is replaced."""
        if not self._read_stored or not self._is_shared or tail.was_replaced:
            return
        stored = (await self._read_stored(part)).encode()
        if not tail.was_replaced:
            tail.stored_head = stored[:_HEAD_BYTES]

    def _beginning(self, tail: _Tail, size: int, before_end: int) -> str:
        """Returns what a replacement keeps before its notice. `before_end` counts this attempt's bytes."""
        if not self._read_stored or not self._replaces:
            return ""
        is_own = tail.head.startswith(tail.stored_head)
        return tail.beginning(min(size, before_end) if is_own else size)

    def _send(self, part: str, tail: _Tail, size: int) -> None:
        """Replaces the part with its beginning and its end. If the run does not allow that, the end is appended."""
        with self._lock:
            available = tail.total if self._replaces else max(tail.total - (tail.cut_at or 0), 0)
            end = tail.end(min(size, available))
            omitted = available - len(end)
            beginning = self._beginning(tail, size // 4, omitted)
            omitted -= len(beginning.encode())
            if self._is_shared if self._replaces else tail.has_gap:
                notice = "[… earlier output omitted]\n"
            else:
                notice = f"[… {omitted} bytes of earlier output omitted]\n" if omitted else ""
            is_at_line_start = self._replaces and beginning[-1:] in ("", "\n")
            separator = "\n" if notice and not is_at_line_start else ""
            text = beginning + separator + notice + end.decode(errors="surrogatepass")
            tail.was_replaced = True
            tail.is_stale = False
            tail.error = None
            self._outbox.enqueue(part, tail.category, text, self._replaces, partial(self._lose_end, part, len(end)))

    def _start_refreshing(self) -> None:
        if not self._refresher and not self._finishing:
            self._refresher = self._background.spawn(self._refresh())

    async def _refresh(self) -> None:
        """The intervals grow, because the server stores every version."""
        interval = 0.25
        with suppress(StatuswireError):  # the run was given up
            while True:
                await self._outbox.flush()
                for part, tail in list(self._tails.items()):
                    if tail.is_stale and self._replaces:
                        await self._read_beginning(part, tail)
                        self._send(part, tail, min(tail.room, _LIVE_BYTES))
                await asyncio.sleep(interval)
                interval = min(interval * 1.5, _MAX_INTERVAL_SECONDS)

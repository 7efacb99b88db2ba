"""Follows a conversation over server-sent events, and resumes after every cut."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import datetime
from urllib.parse import urlencode

from ._api import backoff, check_token
from ._arguments import Id, Priority, conversation_path, id_of, ids_of
from ._background import Call, background
from ._errors import AuthenticationError, BadRequestError, StatuswireError, UnavailableError, error_in, log
from ._json import Object, decode, fields_of, given
from ._models import time_of
from ._session import Session
from ._sse import Event, EventParser

_SILENCE_SECONDS = 60  # the server sends a comment at least every 25 s by default
_MAX_UNREAD = 256


@dataclass(frozen=True, kw_only=True)
class Status:
    category: str
    text: str
    metadata: Object
    timestamp: datetime
    run: str | None
    part: str | None
    """The part of the run that `text` is a delta of."""
    sequence: int
    position: str
    """Pass it as `after` to continue behind this status."""
    truncated: bool
    """Statuses before this one were no longer stored, and may have been missed."""
    raw: Object = field(repr=False)
    """All fields of the status."""


def follow(
    self: Session,
    conversation: Id,
    *,
    token: str | Callable[[], str] | None = None,
    categories: Iterable[str] | None = None,
    after: str | int | None = None,
    snapshot: bool = False,
    min_priority: Priority | None = None,
) -> Call["Follower"]:
    query = given(
        categories=",".join(ids_of("category", categories) or []) or None,
        last_event_id=after,
        snapshot="true" if snapshot else None,
        min_priority=min_priority,
    )
    return Follower(self, conversation, query, self.api.token if token is None else token).start()


class Follower:
    """`unread` is for any thread, and the rest for the background thread."""

    def __init__(self, session: Session, conversation: Id, query: Object, token: str | Callable[[], str]) -> None:
        self.conversation = id_of("conversation", conversation)
        self.unread: deque[Status] = deque()
        self.background = background()
        self._session = session
        self._path = f"{conversation_path(conversation)}/events"
        self._query = query
        self._token = token
        self._newest: dict[str, int] = {}  # the sequence, by category
        self._truncated = False
        self._subscribed = self.background.loop.create_future()
        self._arrived = asyncio.Event()
        self._drained = asyncio.Event()
        self._ended = False
        self._error: Exception | None = None

    async def start(self) -> "Follower":
        self._task = self.background.spawn(self._run())
        self._session.register(self.close)
        try:
            await asyncio.wait([self._task, self._subscribed], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            await self.close()
            raise
        if self._error and not self._subscribed.done():
            raise self._error
        return self

    async def wait(self) -> bool:
        """Waits for a status. Returns False once it is closed."""
        self._drained.set()
        while not self.unread and not self._ended:
            self._arrived.clear()
            await self._arrived.wait()
        if self._error and not self.unread:
            raise self._error
        return bool(self.unread)

    async def close(self) -> None:
        self._end()
        self._task.cancel()

    def _end(self) -> None:
        self._ended = True
        self._arrived.set()
        self._session.unregister(self.close)

    async def _run(self) -> None:
        try:
            await self._session.api.retry(self._read)  # a wrong address must not be retried for ever
            while not self._ended:
                await self._reconnect()
        except Exception as error:  # including the token function's
            self._error = error
        finally:
            self._end()

    async def _reconnect(self) -> None:
        delays = backoff()
        while True:
            await asyncio.sleep(next(delays))
            try:
                return await self._read()
            except UnavailableError as error:
                await asyncio.sleep(error.retry_after or 0)

    async def _read(self) -> None:
        """Returns when a stream that had started is cut."""
        token = check_token(await asyncio.to_thread(self._token) if callable(self._token) else self._token)
        if token.startswith("swk_"):
            raise BadRequestError("a key cannot read statuses: pass a user's token, as from sign_token, as `token`")
        api, parser, started = self._session.api, EventParser(), False
        path = f"{self._path}?{urlencode(self._query)}"
        try:
            async with api.open("GET", path, None, _SILENCE_SECONDS, token) as response:
                if not response.headers.get("Content-Type", "").startswith("text/event-stream"):
                    raise api.unexpected(response)
                api.reached = True
                async for chunk in response.aiter_bytes():
                    for event in parser.feed(chunk):
                        self._take(event)
                        started = True
                    if len(self.unread) >= _MAX_UNREAD:
                        self._drained.clear()
                        await self._drained.wait()
            raise UnavailableError(f"{api.url} closed the event stream")
        except StatuswireError as error:
            renewable = isinstance(error, AuthenticationError) and callable(self._token)
            if not (started and (error.retryable or renewable)):
                raise

    def _take(self, event: Event) -> None:
        if event.name == "error":
            raise error_in(decode(event.data)) or UnavailableError("the event stream failed")
        if event.name == "truncated":
            log.warning("some statuses of %s are no longer stored", self._path)
            self._truncated = True
            self._newest.clear()  # after a reset, sequences recur
        elif event.name == "status":
            self._take_status(event.id, fields_of(decode(event.data)))
        if event.id:
            self._query["last_event_id"] = event.id
        if not self._subscribed.done():
            self._subscribed.set_result(None)

    def _take_status(self, position: str, raw: Object) -> None:
        sequence = position.partition("-")[0]
        if int(sequence) <= self._newest.get(raw["category"], 0):
            return  # it was in transit at a cut
        self._newest[raw["category"]] = int(sequence)
        run, part = (None if raw.get(name) is None else str(raw[name]) for name in ("run", "append"))
        status = Status(
            category=raw["category"],
            text=raw.get("text") or "",
            metadata=fields_of(raw.get("metadata")),
            timestamp=time_of(raw["timestamp"]),
            run=run,
            part=part,
            sequence=int(sequence),
            position=position,
            truncated=self._truncated,
            raw=raw,
        )
        self.unread.append(status)
        self._truncated = False
        self._arrived.set()

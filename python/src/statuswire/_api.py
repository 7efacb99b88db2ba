"""HTTP requests: authentication, time limits, retries and typed errors."""

import asyncio
import random
import re
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import TypeVar

import httpx

from ._background import Call, ProcessLocal
from ._connections import Connections, Verify
from ._errors import BadRequestError, ClosedError, StatuswireError, UnavailableError, class_of, error_in
from ._json import Object, decode, encode, plain

T = TypeVar("T")

BATCH_PATH = "/v1/statuses"

_MAX_REQUESTS = 64  # in flight, other than long polls, heartbeats and event streams


def check_token(token: str | None) -> str:
    """httpx would quote an invalid header in its error."""
    token = token.strip("\ufeff \t\r\n") if isinstance(token, str) else ""
    if not re.fullmatch(r"[!-~]+", token):
        raise BadRequestError("the token is missing or is not one word of ASCII: pass it, or set STATUSWIRE_TOKEN")
    return token


def _check_url(url: object) -> httpx.URL:
    """The error does not quote the value, which may have a password or be the token."""
    text = str(url).strip()
    if re.fullmatch(r"https?://[^\s/?#@]+(/[^\s?#]*)?", text, re.IGNORECASE):
        with suppress(httpx.InvalidURL):
            return httpx.URL(text)
    raise BadRequestError(
        "the URL is missing or is not an http:// or https:// address without credentials or a query: "
        "pass it, or set STATUSWIRE_URL"
    )


def backoff() -> Iterator[float]:
    """Yields the delays of a retry loop."""
    delay = 0.05
    while True:
        yield delay * random.SystemRandom().uniform(0.5, 1)  # leaves the application's seeded generator alone
        delay = min(2 * delay, 1)


class Api:
    def __init__(self, url: object, token: str | None, verify: Verify, timeout: float, retry_for: float) -> None:
        parsed = _check_url(url)
        self.url = str(parsed).rstrip("/")
        self.token = check_token(token)
        self.timeout = timeout
        self.retry_for = retry_for
        self._connections = ProcessLocal(partial(Connections, parsed, verify))
        self._slots = ProcessLocal(partial(asyncio.Semaphore, _MAX_REQUESTS))
        self.reached = False
        self.down_since: float | None = None
        """The monotonic time of the first temporary error since the last success."""
        self._closed = False

    def call(
        self, read: Callable[[Object], T], method: str, path: str, body: object = None, began: float | None = None
    ) -> Call[T]:
        """Makes an idempotent request, with retries.

        `began` is the monotonic time at which its work began; for a change, the default is now. The server rejects
        the request if it has deleted the run or the conversation since.
        """
        data = None if body is None else encode(plain(body))
        if began is None and method != "GET":
            began = time.monotonic()
        return self.retry(lambda: self.queue(read, method, path, data, began))

    async def retry(self, attempt: Callable[[], Awaitable[T]]) -> T:
        deadline, delays = time.monotonic() + self.retry_for, backoff()
        while True:
            try:
                return await attempt()
            except UnavailableError as error:
                delay = (error.retry_after or 0) + next(delays)
                if time.monotonic() + delay > deadline:
                    raise
            await asyncio.sleep(delay)

    async def queue(
        self, read: Callable[[Object], T], method: str, path: str, data: bytes | None, began: float | None
    ) -> T:
        """Sends a request once, when there is a free slot."""
        async with self._slots.get():
            return await self.send(read, method, path, data, self.timeout, began)

    async def send(
        self,
        read: Callable[[Object], T],
        method: str,
        path: str,
        data: bytes | None,
        timeout: float,
        began: float | None,
    ) -> T:
        try:
            async with self.open(method, path, data, timeout, self.token, began) as response:
                reply = decode(await response.aread())
            try:
                result = read(reply)
            except (LookupError, TypeError, ValueError, AttributeError):
                raise self.unexpected(response) from None
        except UnavailableError:
            self.down_since = self.down_since or time.monotonic()
            raise
        self.reached, self.down_since = True, None
        return result

    @asynccontextmanager
    async def open(
        self, method: str, path: str, data: bytes | None, timeout: float, token: str, began: float | None = None
    ) -> AsyncIterator[httpx.Response]:
        """Yields a successful response before its body is read. `timeout` limits each silence."""
        if self._closed:
            raise ClosedError("the client is closed")
        request = httpx.Request(
            method,
            self.url + path,
            content=data,
            headers={
                "Authorization": f"Bearer {token}",
                "Content-Type": "application/json",
                "User-Agent": "statuswire-python",
            },
            extensions={"timeout": httpx.Timeout(timeout, connect=min(timeout, self.timeout)).as_dict()},
        )
        if path == BATCH_PATH:  # the server then hands back a status whose conversation it would have to look up
            request.headers["Prefer"] = "wait=0"
        try:
            async with self._connections.get().send(request, began) as response:
                if response.is_success:
                    yield response
                    return
                body = (await response.aread()).replace(token.encode(), b"[token]")
        except StatuswireError:
            raise
        except Exception as error:  # httpx lets some errors of ssl and anyio through
            raise self._network_error(error, token) from None  # the cause may quote the request
        refusal = error_in(decode(body)) or self.unexpected(response)
        if (seconds := response.headers.get("Retry-After", "")).isdecimal():
            refusal.retry_after = float(seconds)
        raise refusal

    def unexpected(self, response: httpx.Response) -> StatuswireError:
        """Returns the error for a reply that is not Statuswire's."""
        status = response.status_code
        message = f"{self.url} replied with HTTP {status}"
        # Some proxies reply with 404 or a maintenance page while the server restarts.
        if class_of(status).retryable or (self.reached and status in (200, 404)):
            return UnavailableError(message, status_code=status)
        return StatuswireError(
            f"{message}, but not as Statuswire does: check the URL and the proxy", code="not_served", status_code=status
        )

    def _network_error(self, error: Exception, token: str) -> StatuswireError:
        message = f"cannot reach {self.url}: {str(error) or type(error).__name__}".replace(token, "[token]")
        if isinstance(error, ssl.SSLCertVerificationError) or "CERTIFICATE_VERIFY_FAILED" in message:
            return StatuswireError(f"{message}: pass the issuer's certificate as `verify`", code="untrusted")
        timed_out = isinstance(error, httpx.TimeoutException | TimeoutError)
        return UnavailableError(message, code="timeout" if timed_out else "connect_failed")

    async def close(self) -> None:
        self._closed = True
        if connections := self._connections.peek():
            await connections.close()

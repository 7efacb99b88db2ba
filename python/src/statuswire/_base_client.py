"""The options that both clients share."""

import os

import httpx

from ._api import Api
from ._arguments import Duration, seconds_of
from ._connections import Verify
from ._errors import BadRequestError
from ._pace import DEFAULT_INTERVAL, Pace
from ._session import Session

_MAX_RETRY_SECONDS = 90  # the server recognizes a repeated status for two minutes


class BaseClient:
    def __init__(
        self,
        url: str | httpx.URL | None = None,
        token: str | None = None,
        *,
        timeout: Duration = 15,
        retry_for: Duration = 60,
        flush_interval: Duration = DEFAULT_INTERVAL,
        buffer_size: int = 4 << 20,
        verify: Verify = True,
    ) -> None:
        """Checks the options. It starts no thread and sends nothing yet.

        Args:
            url: The server's HTTP address. Default: STATUSWIRE_URL.
            token: A service key's token. Default: STATUSWIRE_TOKEN.
            timeout: How long to wait for a reply before retrying.
            retry_for: How long temporary errors are retried; at most 90 seconds.
            flush_interval: How long `write` may hold text back to merge it. Unless it is given, a busy server
                raises it to about 0.12 s.
            buffer_size: The characters of a run that may be unsent before `write` waits.
            verify: For HTTPS, a file of CA certificates or an SSLContext. False accepts any certificate.
        """
        timeout, retry_for = seconds_of("timeout", timeout), seconds_of("retry_for", retry_for)
        if retry_for > _MAX_RETRY_SECONDS:
            raise BadRequestError(f"retry_for may be at most {_MAX_RETRY_SECONDS} s, or a status could be stored twice")
        if timeout == 0 or buffer_size < 1:
            raise BadRequestError("timeout and buffer_size must be positive")
        url = os.environ.get("STATUSWIRE_URL") if url is None else url
        token = os.environ.get("STATUSWIRE_TOKEN") if token is None else token
        api = Api(url, token, verify, timeout, retry_for)
        pace = Pace(seconds_of("flush_interval", flush_interval), is_fixed=flush_interval is not DEFAULT_INTERVAL)
        self._core = Session(api, pace, buffer_size)

    @property
    def url(self) -> str:
        return self._core.api.url

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.url}>"

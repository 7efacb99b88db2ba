"""The two clients. They differ only in how they wait for the background thread."""

import os

import httpx

from . import _conversations, _runs
from ._api import Api
from ._arguments import Duration, seconds_of
from ._background import awaitable, blocking, can_wait, wait, wait_async
from ._chat.ag_ui import ag_ui
from ._chat.ai_sdk import chat
from ._chat.turn import AsyncTurn, Turn
from ._connections import Verify
from ._errors import BadRequestError
from ._follow import follow
from ._opening import opens, opens_async
from ._run import AsyncRun, Run
from ._session import Session
from ._subscription import AsyncSubscription, Subscription

_MAX_RETRY_SECONDS = 90  # the server recognizes a repeated status for two minutes


class BaseClient:
    def __init__(
        self,
        url: str | httpx.URL | None = None,
        token: str | None = None,
        *,
        timeout: Duration = 15,
        retry_for: Duration = 60,
        flush_interval: Duration = 0.04,
        buffer_size: int = 4 << 20,
        verify: Verify = True,
    ) -> None:
        """Checks the options. It starts no thread and sends nothing yet.

        Args:
            url: The server's HTTP address. Default: STATUSWIRE_URL.
            token: A service key's token. Default: STATUSWIRE_TOKEN.
            timeout: How long to wait for a reply before retrying.
            retry_for: How long temporary errors are retried; at most 90 seconds.
            flush_interval: How long `write` may hold text back to merge it.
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
        self._core = Session(api, seconds_of("flush_interval", flush_interval), buffer_size)

    @property
    def url(self) -> str:
        return self._core.api.url

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.url}>"


class Client(BaseClient):
    """A back end's access to Statuswire. One client serves all threads, and also works after a fork."""

    publish = blocking(_conversations.publish)
    run = opens(_runs.run, Run)
    chat = opens(chat, Turn)
    ag_ui = opens(ag_ui, Turn)
    follow = opens(follow, Subscription)
    get_run = blocking(_runs.get_run)
    list_runs = blocking(_runs.list_runs)
    answer_run = blocking(_runs.answer_run)
    cancel_run = blocking(_runs.cancel_run)
    put_conversation = blocking(_conversations.put_conversation)
    get_conversation = blocking(_conversations.get_conversation)
    delete_conversation = blocking(_conversations.delete_conversation)
    add_member = blocking(_conversations.add_member)
    remove_member = blocking(_conversations.remove_member)

    def close(self) -> None:
        """Sends what is queued, releases open runs, ends subscriptions and closes the connections."""
        if can_wait():
            wait(self._core.close())

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class AsyncClient(BaseClient):
    """A Client for asyncio. It is not tied to one event loop."""

    publish = awaitable(_conversations.publish)
    run = opens_async(_runs.run, AsyncRun)
    chat = opens_async(chat, AsyncTurn)
    ag_ui = opens_async(ag_ui, AsyncTurn)
    follow = opens_async(follow, AsyncSubscription)
    get_run = awaitable(_runs.get_run)
    list_runs = awaitable(_runs.list_runs)
    answer_run = awaitable(_runs.answer_run)
    cancel_run = awaitable(_runs.cancel_run)
    put_conversation = awaitable(_conversations.put_conversation)
    get_conversation = awaitable(_conversations.get_conversation)
    delete_conversation = awaitable(_conversations.delete_conversation)
    add_member = awaitable(_conversations.add_member)
    remove_member = awaitable(_conversations.remove_member)

    async def aclose(self) -> None:
        """See Client.close."""
        await wait_async(self._core.close())

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()

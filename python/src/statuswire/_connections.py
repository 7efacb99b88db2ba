"""The HTTP connections to one server.

Each is an httpx transport of its own. httpx's pool scans all its connections for every request,
and each open run holds one for its long poll. httpx's client would also log every request.
"""

import asyncio
import functools
import os
import ssl
import time
import urllib.request
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx

from ._background import ProcessLocal, background
from ._errors import BadRequestError

Verify = bool | str | os.PathLike[str] | ssl.SSLContext

_IDLE_SECONDS = 5


# Loading the certificates is slow. A context from before a fork is unusable if gevent patches ssl after it.
_default_context = ProcessLocal(httpx.create_ssl_context)


def _tls_context(url: httpx.URL, verify: Verify) -> ssl.SSLContext:
    if isinstance(verify, ssl.SSLContext):
        return verify
    if url.scheme == "http":
        return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # unused, so it needs no certificates
    if isinstance(verify, bool):
        return _default_context.get() if verify else httpx.create_ssl_context(verify=False)
    try:
        return ssl.create_default_context(cafile=verify)
    except OSError as error:
        raise BadRequestError(f"cannot read the CA certificates in {verify}: {error}") from None


def _proxy_for(url: httpx.URL) -> httpx.Proxy | None:
    """Reads only the environment: asking macOS for its settings can crash a forked process."""
    proxies = urllib.request.getproxies_environment()
    proxy = proxies.get(url.scheme) or proxies.get("all")
    if not proxy or url.host in ("localhost", "127.0.0.1", "::1") or urllib.request.proxy_bypass(url.netloc.decode()):
        return None
    return httpx.Proxy(proxy if "://" in proxy else f"http://{proxy}")


class Connections:
    """Only for the background thread."""

    def __init__(self, url: httpx.URL, verify: Verify) -> None:
        tls = _tls_context(url, verify)
        self._connect = functools.partial(httpx.AsyncHTTPTransport, verify=tls, proxy=_proxy_for(url))
        self._idle: dict[httpx.AsyncHTTPTransport, asyncio.TimerHandle] = {}
        self._closed = False

    @asynccontextmanager
    async def send(self, request: httpx.Request, began: float | None) -> AsyncIterator[httpx.Response]:
        transport = self._take() if self._idle else self._connect()
        if began is not None:  # only now, because the first transport takes long to create
            request.headers["Statuswire-Age"] = str(int(1_000 * (time.monotonic() - began)))
        reusable = False
        try:
            response = await transport.handle_async_request(request)
            try:
                yield response
            finally:
                await response.aclose()
            # After an error, a new connection may reach another node.
            reusable = response.status_code < 500 and not self._closed
        finally:
            if reusable:
                self._idle[transport] = asyncio.get_running_loop().call_later(_IDLE_SECONDS, self._expire, transport)
            else:
                await transport.aclose()

    async def close(self) -> None:
        self._closed = True
        while self._idle:
            await self._take().aclose()

    def _take(self) -> httpx.AsyncHTTPTransport:
        transport, timer = self._idle.popitem()
        timer.cancel()
        return transport

    def _expire(self, transport: httpx.AsyncHTTPTransport) -> None:
        del self._idle[transport]
        background().spawn(transport.aclose())

"""Keeps the background thread's event loop to itself under gevent.

gevent makes that thread a greenlet of the application's thread, and asyncio has one running loop per real thread.
Other greenlets would take it for their own: Django would refuse queries, and `asyncio.run` would fail.
"""

import asyncio
import sys
from typing import Any


def confine_running_loop() -> None:
    """Gives the calling greenlet a running loop of its own, by swapping the thread's at each switch."""
    monkey = sys.modules.get("gevent.monkey")
    if not monkey or not monkey.is_module_patched("threading"):
        return
    greenlet = sys.modules["greenlet"]
    own = greenlet.getcurrent()
    hidden: asyncio.AbstractEventLoop | None = None

    def swap() -> None:
        nonlocal hidden
        visible = asyncio._get_running_loop()
        asyncio._set_running_loop(hidden)
        hidden = visible

    def on_switch(event: str, greenlets: tuple[Any, Any]) -> None:
        if (greenlets[0] is own) != (greenlets[1] is own):
            swap()
        if previous:
            previous(event, greenlets)

    swap()
    previous = greenlet.settrace(on_switch)

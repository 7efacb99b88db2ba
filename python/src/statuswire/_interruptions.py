"""Finds what can have interrupted the work of a block. Programs exit with 0 after an interruption too."""

import asyncio
import signal
import sys
import threading
from collections.abc import Iterable

from ._exits import chain_of, is_zero_exit

_USUAL_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_HARMLESS = ("SIGCHLD", "SIGCONT", "SIGINFO", "SIGPROF", "SIGTSTP", "SIGTTIN", "SIGTTOU", "SIGURG", "SIGWINCH")
_ENDING_SIGNALS = [number for number in signal.Signals if number.name not in _HARMLESS]


class Interruptions:
    """Collects the facts while the work goes on, because a program may remove its signal handler before it exits."""

    def __init__(self) -> None:
        self._signal: signal.Signals | None = None
        self._handled_outside: BaseException | None = None

    def begin(self) -> None:
        self._handled_outside = sys.exc_info()[1]
        self.look(_ENDING_SIGNALS)

    def look(self, signals: Iterable[signal.Signals] = _USUAL_SIGNALS) -> None:
        """By default it is cheap enough for each write."""
        self._signal = self._signal or next(filter(_has_handler, signals), None)

    def doubt_about(self, exit: BaseException) -> str | None:
        """Returns why the exit need not mean that the work has finished."""
        for error in chain_of(exit):
            if error is self._handled_outside:
                break
            if not is_zero_exit(error) and not isinstance(error, StopIteration | StopAsyncIteration):
                return f"it was handling {type(error).__name__}"
        self.look(_ENDING_SIGNALS)
        if number := self._signal or _blocked_signal():
            return f"the program handles {number.name}"
        if _uses_greenlets():
            return "the program uses greenlets, whose signal handlers are not visible"
        if threading.current_thread() is not threading.main_thread():
            return "only the main thread sees a KeyboardInterrupt"
        return None


def _has_handler(number: signal.Signals) -> bool:
    """The handlers of Python and of asyncio.run do not count: they raise an exception in the work."""
    handler = signal.getsignal(number)
    if handler in (signal.SIG_DFL, signal.SIG_IGN, signal.default_int_handler):
        return False
    if handler is None:  # it is older than the interpreter, as in uWSGI, or a crash reporter's
        return number in _USUAL_SIGNALS
    owner = getattr(getattr(handler, "func", None), "__self__", None)
    return not isinstance(owner, getattr(asyncio, "Runner", ()))


def _blocked_signal() -> signal.Signals | None:
    """A program blocks the signals that it takes with `sigwait`."""
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, ()) if hasattr(signal, "pthread_sigmask") else set()
    return next((number for number in _USUAL_SIGNALS if number in blocked), None)


def _uses_greenlets() -> bool:
    """Libraries import gevent and greenlet just in case, so that alone does not count."""
    hubs, greenlet = sys.modules.get("gevent._hub_local"), sys.modules.get("greenlet")
    has_hub = hubs is not None and hubs.get_hub_if_exists() is not None
    return has_hub or (greenlet is not None and greenlet.getcurrent().parent is not None)

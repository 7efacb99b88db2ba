"""Tells apart the exceptions that leave a block: a cancel, an exit with success, or a failure."""

import asyncio
import builtins
import sys
from collections.abc import Iterator

from ._errors import RunCancelledError

_Group: type[BaseException] | tuple[()] = getattr(builtins, "BaseExceptionGroup", ())


class Unwinding(BaseException):
    """A cancel that `except Exception` does not catch. The run's block turns it into RunCancelledError."""


class TaskUnwinding(Unwinding, asyncio.CancelledError):
    """The same in a task."""


def leaves_of(error: BaseException) -> Iterator[BaseException]:
    """Yields the exceptions in a group, such as a TaskGroup's, or else the exception itself."""
    if isinstance(error, _Group) or type(error).__module__ == "exceptiongroup":
        for member in getattr(error, "exceptions", ()):
            yield from leaves_of(member)
    else:
        yield error


def is_cancel(error: BaseException) -> bool:
    return isinstance(error, RunCancelledError | Unwinding)


def is_from_clean_up(raised: BaseException) -> bool:
    """Reports whether an exception was raised in an `except` or `finally` clause that a cancel has led to."""
    error = raised.__context__
    while error and not any(is_cancel(one) or isinstance(one, asyncio.CancelledError) for one in leaves_of(error)):
        error = error.__context__
    return error is not None


def call_site() -> object:
    """Identifies the application's call into this package: its line, and the method."""
    frame = sys._getframe()
    while frame.f_back and frame.f_back.f_globals.get("__package__") in (__package__, f"{__package__}._chat"):
        frame = frame.f_back
    return frame.f_code, frame.f_back and (frame.f_back.f_code, frame.f_back.f_lineno)


def is_success(error: BaseException) -> bool:
    """Recognizes `sys.exit(0)`, and the same in Click and Typer. A signal handler's exit interrupts the work."""
    if isinstance(error, SystemExit):
        succeeded = error.code in (0, None)
    else:
        succeeded = type(error).__name__ == "Exit" and getattr(error, "exit_code", None) == 0
    return succeeded and not _is_from_signal_handler(error)


def _is_from_signal_handler(error: BaseException) -> bool:
    """A signal handler gets the frame that it has interrupted as an argument."""
    step = error.__traceback__
    while step and step.tb_next:
        values = list(step.tb_next.tb_frame.f_locals.values())
        values += [item for value in values if type(value) is tuple for item in value[:3]]  # *args
        if any(value is step.tb_frame for value in values):
            return True
        step = step.tb_next
    return False


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}".removesuffix(": ")

"""Tells apart the exceptions that leave a block: a cancel, an exit with code 0, or a failure."""

import asyncio
import builtins
from collections.abc import Iterator

from ._errors import RunCancelledError, TaskCancelledError

_Group: type[BaseException] | tuple[()] = getattr(builtins, "BaseExceptionGroup", ())


class _WithoutException(type):
    """An `except` clause goes by the method resolution order, so leaving a base out of it evades that clause."""

    def mro(cls) -> list[type]:
        return [base for base in super().mro() if base is not Exception]


class Unwinding(RunCancelledError, metaclass=_WithoutException):
    """A RunCancelledError that `except Exception` does not catch. The run's block turns it into an ordinary one."""


class TaskUnwinding(Unwinding, TaskCancelledError):
    """The same in a task."""


def leaves_of(error: BaseException) -> Iterator[BaseException]:
    """Yields the exceptions in a group, such as a TaskGroup's, or else the exception itself."""
    if isinstance(error, _Group) or type(error).__module__ == "exceptiongroup":
        for member in getattr(error, "exceptions", ()):
            yield from leaves_of(member)
    else:
        yield error


def chain_of(error: BaseException | None) -> Iterator[BaseException]:
    """Yields the exception, then the one that was being handled when it was raised, and so on."""
    while error is not None:
        yield error
        error = error.__context__


def is_cancel(error: BaseException) -> bool:
    return isinstance(error, RunCancelledError)


def is_clean_up(handled: BaseException | None) -> bool:
    """Reports whether a cancel has led to the `except` or `finally` clause that handles this exception."""
    leaves = (leaf for error in chain_of(handled) for leaf in leaves_of(error))
    return any(isinstance(leaf, RunCancelledError | asyncio.CancelledError) for leaf in leaves)


def is_zero_exit(error: BaseException) -> bool:
    """Recognizes `sys.exit(0)`, and the same in Click and Typer."""
    if isinstance(error, SystemExit):
        return error.code in (0, None)
    return type(error).__name__ == "Exit" and getattr(error, "exit_code", None) == 0

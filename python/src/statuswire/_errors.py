"""The exception hierarchy, and the mapping of the server's errors onto it."""

import asyncio
import logging
from typing import Any

log = logging.getLogger("statuswire")


class StatuswireError(Exception):
    """The base of all errors. Decide by the class or by `code`; the message is for people."""

    code: str = "refused"
    """The server's error code, such as `unknown_category`, or the library's own."""
    retryable: bool = False

    def __init__(
        self,
        message: str,
        *,
        code: str | None = None,
        err_code: int | None = None,
        status_code: int | None = None,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(message)
        self.code = code or self.code
        self.err_code = err_code
        self.status_code = status_code
        self.retry_after = retry_after


class BadRequestError(StatuswireError, ValueError):
    """An argument is invalid or over a limit."""

    code = "bad_request"


class AuthenticationError(StatuswireError):
    """A token or a webhook's signature is invalid."""

    code = "unauthorized"


class AccessError(StatuswireError):
    """The key or the user lacks the permission."""

    code = "not_granted"


class NotFoundError(StatuswireError):
    """The conversation, run or question does not exist."""


class ConflictError(StatuswireError):
    """The request contradicts the stored state."""


class UnavailableError(StatuswireError):
    """The server was unreachable, overloaded or rate limiting for all of `retry_for`."""

    code = "unavailable"
    retryable = True


class ClosedError(StatuswireError):
    """The client was closed, or this process has ended or released the run."""

    code = "closed"


class BufferFullError(StatuswireError):
    """Asynchronous code wrote too much without awaiting `write`."""

    code = "buffer_full"


class RunEndedError(ConflictError):
    """The run has failed or timed out, or someone else has ended it."""

    code = "run_ended"


class QuestionExpiredError(ConflictError):
    """Nobody answered in time. The run continues."""

    code = "question_closed"


class TurnRefusedError(ConflictError):
    """Another turn of the chat came first. The message is meant for users."""


class AgentError(StatuswireError):
    """An AG-UI agent reported `RUN_ERROR`, or ended without `RUN_FINISHED`."""

    code = "agent_failed"


class StreamError(StatuswireError):
    """A model's stream said that it failed, or was closed before its ending. The latter has the code `stream_cut`."""

    code = "stream_failed"
    retryable = True


class RunStoppedError(StatuswireError):
    """The run needs no more work from this job, which should not be retried."""


class RunCancelledError(RunStoppedError):
    """A user cancelled the run, or it was deleted."""

    code = "run_cancelled"


class RunDoneError(RunStoppedError):
    """The run was completed, cancelled or deleted before this start, or the chat request is a repeat."""

    code = "run_ended"


class RunReplacedError(RunStoppedError):
    """A later attempt has taken over the run."""

    code = "stale_attempt"


class TaskCancelledError(RunCancelledError, asyncio.CancelledError):
    """A user's cancel in asynchronous code. If nothing catches it, the task ends as cancelled."""


def is_deletion(error: BaseException | None) -> bool:
    return isinstance(error, StatuswireError) and error.code == "run_deleted"


def deletion_reason() -> RunCancelledError:
    return RunCancelledError("the run was deleted", code="run_deleted")


_CANCELLED_FIRST = 20315
_BY_CODE: dict[str | None, type[StatuswireError]] = {
    "stale_attempt": RunReplacedError,
    "run_ended": RunEndedError,
    "run_cancelled": RunCancelledError,
}
_BY_STATUS: dict[int, type[StatuswireError]] = {
    401: AuthenticationError,
    403: AccessError,
    404: NotFoundError,
    408: UnavailableError,
    409: ConflictError,
    429: UnavailableError,
}


def class_of(status: int) -> type[StatuswireError]:
    return _BY_STATUS.get(status, UnavailableError if status >= 500 else BadRequestError)


def error_in(reply: Any) -> StatuswireError | None:
    """Returns the error in a decoded reply, or None if it has none in the server's format."""
    match reply:
        case {"error": {"code": int(status), "err_code": int(number), "description": str(text)} as error}:
            code, wait = error.get("reason"), error.get("retry_after")
            code = code if isinstance(code, str) else None
            wait = wait if isinstance(wait, int | float) else None
            code = "run_cancelled" if number == _CANCELLED_FIRST else code
            kind = _BY_CODE.get(code) or class_of(status)
            return kind(text, code=code, err_code=number, status_code=status, retry_after=wait)
    return None

"""What users see of an exception. Services and operators get its whole text, as the run's internal error."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from ._errors import BadRequestError, log
from ._json import Object, fitting, given

T = TypeVar("T")

OnError = Callable[[BaseException], str | None]
"""Returns the text that users see of an exception. Without one, they learn only that there was an error."""

HIDDEN_ERROR = "An error occurred."
HIDDEN_JOB_ERROR = "The job failed."

_MAX_ERROR_BYTES = 4_096


@dataclass(frozen=True)
class Failure:
    for_users: str
    whole: str


def failure_of(
    errors: Sequence[BaseException], run: str, on_error: OnError | None, hidden: str = HIDDEN_ERROR
) -> Failure:
    """Call it in the application's thread, because a text may depend on that thread's language."""
    if on_error is None:
        advice = "to show them one, return it from the option on_error"
        log.warning("the run %r: users do not see the text of this error: %s", run, advice)
    texts = [_text_for_users(error, run, on_error) for error in errors] if on_error else []
    return Failure("; ".join(filter(None, texts)) or hidden, "; ".join(map(describe, errors)))


def _text_for_users(error: BaseException, run: str, on_error: OnError) -> str:
    try:
        return str(on_error(error) or "")
    except Exception:  # the run must still end
        log.exception("the option on_error of the run %r has raised", run)
        return ""


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}".removesuffix(": ")


def error_fields(error: object, token: str) -> Object:
    """Returns the fields of an end or a release. Any error but a Failure is meant for users."""

    def fit(text: str) -> str:
        return fitting(text.replace(token, "[token]"), 0, _MAX_ERROR_BYTES)

    if isinstance(error, Failure):
        return {"error": fit(error.for_users), "internal_error": fit(error.whole)}
    return given(error=fit(error) if isinstance(error, str) else error)


async def send_outcome(send: Callable[[Object], Awaitable[T]], fields: Object) -> T:
    """Sends an end or a release. A server of release 0.9 rejects the fields `internal_error` and `sent_bytes`."""
    try:
        return await send(fields)
    except BadRequestError as error:
        if "internal_error" not in fields and 'unknown field "sent_bytes"' not in str(error):
            raise
    reply = await send({name: value for name, value in fields.items() if name not in ("internal_error", "sent_bytes")})
    if "internal_error" in fields:
        log.warning("the server has stored only the error for users, so upgrade it: %s", fields["internal_error"])
    return reply

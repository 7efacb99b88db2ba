"""Checks ids and durations, and builds the paths and statuses that contain them."""

import inspect
import math
import re
import secrets
from collections.abc import Iterable
from datetime import datetime, timedelta, timezone
from typing import Literal
from urllib.parse import quote
from uuid import UUID

from ._errors import BadRequestError
from ._json import Object, given, plain

Id = str | int | UUID
Duration = float | timedelta | str
"""Seconds, a timedelta, or text such as "90s" or "7d"."""
Priority = Literal["low", "normal", "high", "urgent"]

_UNITS = {"ns": 1e-9, "µs": 1e-6, "ms": 0.001, "s": 1, "m": 60, "h": 3_600, "d": 86_400}
_AMOUNT = re.compile(rf"(\d+(?:\.\d+)?)({'|'.join(_UNITS)})")
_NOT_IN_ID = re.compile("[\x00-\x1f\x7f-\x9f\ud800-\udfff\ufffd]")


def random_id() -> str:
    return secrets.token_hex(16)


def id_of(kind: str, value: Id) -> str:
    text: str = str(plain(value)) if isinstance(value, str | int | UUID) and not isinstance(value, bool) else ""
    # A URL parser would resolve the dots, and DELETE members/.. would delete the conversation.
    if text in ("", ".", "..") or _NOT_IN_ID.search(text) or len(text.encode()) > 256:
        raise BadRequestError(
            f"the {kind} {value!r:.64} is invalid: use an integer, a UUID, or 1 to 256 bytes of text "
            "without control characters"
        )
    return text


def ids_of(kind: str, values: Iterable[Id] | None) -> list[str] | None:
    """A string is one id, not one for each character."""
    if values is None:
        return None
    return [id_of(kind, value) for value in ([values] if isinstance(values, str) else values)]


def segment(kind: str, value: Id) -> str:
    return quote(id_of(kind, value), safe="")


def conversation_path(conversation: Id) -> str:
    return f"/v1/conversations/{segment('conversation', conversation)}"


def run_path(conversation: Id, run: Id) -> str:
    return f"{conversation_path(conversation)}/runs/{segment('run id', run)}"


def seconds_of(name: str, value: Duration) -> float:
    seconds = math.nan
    if isinstance(value, timedelta):
        seconds = value.total_seconds()
    elif isinstance(value, int | float):
        seconds = value
    elif isinstance(value, str) and (text := value.lower().replace(" ", "")) and not _AMOUNT.sub("", text):
        seconds = sum(float(count) * _UNITS[unit] for count, unit in _AMOUNT.findall(text))
    if not 0 <= seconds < math.inf:
        raise BadRequestError(f'{name} is {value!r:.64}: use seconds, a timedelta, or text such as "90s" or "7d"')
    return seconds


def timeout_of(value: Duration | None) -> str | None:
    return None if value is None else f"{math.ceil(seconds_of('timeout', value) * 1000)}ms"


def status_of(
    category: str,
    text: str,
    metadata: object = None,
    priority: Priority | None = None,
    id: Id | None = None,
    timestamp: datetime | None = None,
) -> Object:
    """The status always has an id, which makes retries safe. A naive timestamp is local time."""
    return given(
        category=plain(category),
        text=plain(text),
        metadata=plain(metadata),
        priority=plain(priority),
        id=random_id() if id is None else id_of("status id", id),
        timestamp=plain(timestamp.astimezone(timezone.utc) if isinstance(timestamp, datetime) else timestamp),
    )


def check_callback(name: str, value: object) -> None:
    if value is not None and (not callable(value) or inspect.iscoroutinefunction(value)):
        raise BadRequestError(f"{name} takes a function that is not asynchronous")

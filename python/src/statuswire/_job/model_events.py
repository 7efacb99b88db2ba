"""What the items of a model's stream say: their text, and how the answer ends. It imports no SDK."""

import re
from collections.abc import Callable, Mapping
from typing import Any, Literal, NamedTuple

from .._errors import StreamError

# Reasons with which a host gives up. OpenAI has none, but compatible hosts and Anthropic do.
_FAILURE_REASONS = (
    "error",
    "abort",
    "cancelled",
    "failed",
    "network_error",
    "insufficient_system_resource",
    "server_timeout",
    "schema_enforcement_failed",
)
_ANTHROPIC_TYPE = re.compile("message_(start|delta|stop)|content_block_(start|delta|stop)")


class ModelEvent(NamedTuple):
    text: object = None
    state: Literal["begun", "open", "ended"] | None = None
    """`begun` is an answer's first item, and `open` a later one."""
    reason: object = None
    """Why the model has ended its answer, in the host's words."""


Format = Callable[[object], ModelEvent]
"""Raises if the item says that the stream has failed."""


def format_of(item: object) -> Format | None:
    """Returns None unless the item is typical of one SDK. An application's own items may have a `type` too."""
    kind = _field(item, "type")
    if isinstance(_field(_chunk_of(item), "choices"), list | tuple) or getattr(item, "choices", ...) is None:
        return _read_completion_chunk
    if not isinstance(kind, str):
        return None
    if kind.startswith("response.") or (kind == "error" and _field(item, "sequence_number") is not None):
        return _read_response_event
    return _read_anthropic_event if _ANTHROPIC_TYPE.fullmatch(kind) else None


def _field(value: object, name: str) -> Any:
    return value.get(name) if isinstance(value, Mapping) else getattr(value, name, None)


def _chunk_of(item: object) -> object:
    """OpenAI's `chat.completions.stream` wraps each chunk, and repeats its content in other events."""
    kind = _field(item, "type")
    return _field(item, "chunk") if isinstance(kind, str) and kind == "chunk" else item


def _failure(cause: object) -> StreamError:
    detail = _field(cause, "message") or cause
    return StreamError("the model's stream has failed" + (f": {detail}" if isinstance(detail, str) else ""))


def _ended(reason: object, text: object = None) -> ModelEvent:
    if reason in _FAILURE_REASONS:
        raise _failure(reason)
    return ModelEvent(text, "ended", reason)


def _read_completion_chunk(item: object) -> ModelEvent:
    chunk = _chunk_of(item)
    choice = next((one for one in _field(chunk, "choices") or () if not _field(one, "index")), None)
    error = _field(chunk, "error") or _field(choice, "error")
    if error and (isinstance(error, str | Mapping) or isinstance(_field(error, "message"), str)):
        raise _failure(error)
    delta = _field(choice, "delta")
    text = _field(choice, "text") if delta is None else _field(delta, "content")
    if reason := _field(choice, "finish_reason"):
        return _ended(reason, text)
    return ModelEvent(text, "open" if text else None)  # chunks without text also follow the ending


def _read_response_event(event: object) -> ModelEvent:
    kind = _field(event, "type")
    response = _field(event, "response")
    status = _field(response, "status")
    if kind == "error":
        raise _failure(_field(event, "error") or event)
    if kind == "response.failed" or status in _FAILURE_REASONS:
        raise _failure(_field(response, "error") or status)
    if kind == "response.output_text.delta":
        return ModelEvent(_field(event, "delta"), "open")
    if kind in ("response.completed", "response.incomplete"):
        return _ended(_field(_field(response, "incomplete_details"), "reason"))
    return ModelEvent(state="begun" if kind == "response.created" else None)


def _read_anthropic_event(event: object) -> ModelEvent:
    kind = _field(event, "type")
    delta = _field(event, "delta")
    reason = _field(delta, "stop_reason")
    if kind == "error":
        raise _failure(_field(event, "error"))
    if kind == "content_block_delta":
        return ModelEvent(_field(delta, "text"), "open")
    if kind == "message_stop" or reason:
        return _ended(reason)
    return ModelEvent(state="begun" if kind == "message_start" else None)

"""Recognizes the items of models' SDKs, and imports none of them.

An application's own items may have the same `type` or field, so an item counts only with more of its SDK's shape, or
between others of that SDK.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from .model_events import (
    Format,
    ModelEvent,
    ended,
    failure_of,
    field,
    has,
    has_only,
    is_object,
    read_error,
    read_first_error,
    text_field,
)
from .model_gemini import read_gemini_chunk, read_interaction_event
from .model_langchain import read_langchain_chunk
from .model_openai import read_chat_chunk, read_response_event, read_text_chunk

_ANTHROPIC_TYPE = re.compile("message_(start|delta|stop)|content_block_(start|delta|stop)")
_ANTHROPIC_ERROR = re.compile(
    "(api|authentication|billing|invalid_request|not_found|overloaded|permission|rate_limit|timeout)_error"
)
# A citation begins a new text block inside a sentence, and a fallback model continues where the first one stopped.
_BLOCKS_INSIDE_MESSAGE = ("text", "fallback")
_BEDROCK_ERRORS = ("internalServer", "modelStreamError", "validation", "throttling", "serviceUnavailable")


def readings_of(item: object, expected: Format | None) -> Iterator[tuple[Format, ModelEvent]]:
    """Yields each format that the item fits. It never raises."""
    with suppress(Exception):  # no SDK's item has a value that raises when it is compared or iterated
        for read in _FORMATS if expected else (*_FORMATS, read_first_error):
            if (event := read(item, read is expected)) is not None:
                yield read, event


def _read_anthropic_event(event: object, is_expected: bool) -> ModelEvent | None:
    kind = text_field(event, "type")
    if kind == "error":
        return _read_anthropic_error(event) if is_expected else None
    if not _ANTHROPIC_TYPE.fullmatch(kind):
        return read_error(event, is_expected)
    delta = field(event, "delta")
    if kind == "message_start" and isinstance(field(field(event, "message"), "content"), list):
        return ModelEvent(state="begun", changes_format=True)
    if kind == "content_block_start" and is_expected:
        block_type = text_field(field(event, "content_block"), "type")
        return ModelEvent(divides_before=block_type not in _BLOCKS_INSIDE_MESSAGE)
    if kind == "content_block_delta":
        is_certain = is_expected or has(delta, "type")
        return ModelEvent(field(delta, "text"), "open" if is_certain else None, changes_format=is_certain)
    if kind == "message_delta" and (reason := field(delta, "stop_reason")):
        return ended(reason)
    return ModelEvent(state="ended" if kind == "message_stop" and is_expected else None)


def _read_anthropic_error(event: object) -> ModelEvent:
    error = field(event, "error")
    has_form = is_object(error) and has_only(event, "type", "error", "request_id")
    if has_form and _ANTHROPIC_ERROR.fullmatch(text_field(error, "type")):
        return ModelEvent(failure=failure_of(error))
    return ModelEvent(possible_failure=failure_of(error), has_error_form=has_form)


def _read_ollama_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    done = field(chunk, "done")
    text = field(field(chunk, "message"), "content", field(chunk, "response"))
    has_shape = text_field(chunk, "model") and field(chunk, "created_at") and isinstance(done, bool)
    if not has_shape or not isinstance(text, str):
        return read_error(chunk, is_expected)
    return ModelEvent(text).ending_with(field(chunk, "done_reason") or "stop") if done else ModelEvent(text, "open")


def _read_bedrock_event(event: object, is_expected: bool) -> ModelEvent | None:
    """The Converse API."""
    if text_field(field(event, "messageStart"), "role") == "assistant":
        return ModelEvent(state="begun")
    if is_object(delta := field(field(event, "contentBlockDelta"), "delta")):
        return ModelEvent(field(delta, "text"), "open", divides_before=has(delta, "toolUse"))
    if reason := text_field(field(event, "messageStop"), "stopReason"):
        return ended(reason)
    for name in _BEDROCK_ERRORS:
        if isinstance(error := field(event, f"{name}Exception"), Mapping):
            return ModelEvent(failure=failure_of(error))
    if is_expected and has(field(field(event, "contentBlockStart"), "start"), "toolUse"):
        return ModelEvent(divides_before=True)
    return read_error(event, is_expected)


_FORMATS: tuple[Format, ...] = (
    read_chat_chunk,
    read_text_chunk,
    read_response_event,
    _read_anthropic_event,
    read_langchain_chunk,
    read_gemini_chunk,
    read_interaction_event,
    _read_ollama_chunk,
    _read_bedrock_event,
)

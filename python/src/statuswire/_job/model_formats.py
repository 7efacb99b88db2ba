"""Recognizes the items of models' SDKs, and imports none of them.

An application's own items may have the same `type` or field, so an item counts only with more of its SDK's shape, or
between others of that SDK. Applications filter the streams of LangChain, Gemini, Ollama and Bedrock, and then a whole
answer has no ending. Their text is therefore `unsure`.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from .model_events import (
    ANTHROPIC_REASONS,
    ANY_HOST_REASONS,
    BEDROCK_REASONS,
    CHAT_REASONS,
    FAILURE_REASONS,
    GEMINI_REASONS,
    OLLAMA_REASONS,
    RESPONSE_REASONS,
    Format,
    ModelEvent,
    ended,
    failure_of,
    field,
    has,
    has_only,
    string_of,
)

_ANTHROPIC_TYPE = re.compile("message_(start|delta|stop)|content_block_(start|delta|stop)")
_ANTHROPIC_ERROR = re.compile(
    "(api|authentication|billing|invalid_request|not_found|overloaded|permission|rate_limit|timeout)_error"
)
_RESPONSE_ENDING = re.compile(r"response\.(completed|incomplete|failed|cancelled|done)")
_GEMINI_STOP = 1
_LANGCHAIN_REASON_FIELDS = ("finish_reason", "finishReason", "stop_reason", "stopReason", "done_reason")


def readings_of(item: object, expected: Format | None) -> Iterator[tuple[Format, ModelEvent]]:
    """Yields each format that the item fits. It never raises."""
    with suppress(Exception):  # no SDK's item has a value that raises when it is compared or iterated
        for read in _FORMATS:
            if (event := read(item, read is expected)) is not None:
                yield read, event


def _text_field(value: object, name: str) -> str:
    return string_of(field(value, name))


def _listed(value: object) -> list[Any]:
    return list(value) if isinstance(value, list | tuple) else []


def _first_of(alternatives: object) -> Any:
    return next((one for one in _listed(alternatives) if not field(one, "index")), None)


def _text_of(blocks: Iterable[object]) -> str:
    return "".join(string_of(block) or _text_field(block, "text") for block in blocks)


def _is_object(value: object) -> bool:
    return value is not None and not isinstance(value, str | bytes | int | float | list | tuple)


def _read_chat_chunk(item: object, is_expected: bool) -> ModelEvent | None:
    is_wrapped = _text_field(item, "type") == "chunk"  # by OpenAI's `chat.completions.stream`
    chunk = field(item, "chunk", item) if is_wrapped else item
    return _read_error(chunk, is_expected) if _has_text_choice(chunk) else _read_completion_chunk(chunk, is_expected)


def _read_text_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    """The older completions API."""
    return _read_completion_chunk(chunk, is_expected) if _has_text_choice(chunk) else _read_error(chunk, is_expected)


def _has_text_choice(chunk: object) -> bool:
    choice = _first_of(field(chunk, "choices"))
    return field(choice, "delta") is None and field(choice, "text") is not None


def _read_completion_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    choices = field(chunk, "choices", ...)
    choice = _first_of(choices)
    delta = field(choice, "delta")
    text = field(choice, "text") if delta is None else field(delta, "content")
    if not _is_completion_chunk(chunk, choices):
        has_choices = choices is None or isinstance(choices, list | tuple)
        return _read_error(chunk, is_expected) or (ModelEvent(text) if has_choices else None)
    if error := _error_in(chunk) or _error_in(choice):
        return ModelEvent(failure=failure_of(error), changes_format=True)
    refusal = _text_field(delta, "refusal")
    reason = field(choice, "finish_reason")
    event = ended(reason, CHAT_REASONS, text) if reason else ModelEvent(text, "open" if text or refusal else "seen")
    return event._replace(early_reason="refusal" if refusal else event.early_reason, changes_format=True)


def _read_error(item: object, is_expected: bool) -> ModelEvent | None:
    """Hosts add fields of their own to `error`."""
    error = _error_in(item) if is_expected else None
    if not error:
        return None
    has_form = has_only(item, "error", "error_type", "choices")
    return ModelEvent(possible_failure=failure_of(error), has_error_form=has_form)


def _error_in(value: object) -> object:
    error = field(value, "error")
    return error if isinstance(error, str | Mapping) or _text_field(error, "message") else None


def _is_completion_chunk(chunk: object, choices: object) -> bool:
    if _text_field(chunk, "object").startswith(("chat.completion", "text_completion")):
        return True
    if any(_is_object(field(one, "delta")) or has(one, "finish_reason") for one in _listed(choices)):
        return True
    return bool(_listed(field(chunk, "prompt_filter_results")))


def _read_response_event(event: object, is_expected: bool) -> ModelEvent | None:
    kind = _text_field(event, "type")
    is_numbered = isinstance(field(event, "sequence_number"), int)
    if kind == "error":
        error = field(event, "error") or event
        if is_numbered and (has(event, "code") or has(error, "code")):
            return ModelEvent(failure=failure_of(error))
        return ModelEvent(possible_failure=failure_of(error), has_error_form=is_numbered) if is_expected else None
    if not kind.startswith("response."):
        return None
    response = field(event, "response")
    status = _text_field(response, "status")
    if not (is_expected or is_numbered or status or isinstance(field(event, "delta"), str)):
        return ModelEvent()
    if kind == "response.failed" or (_RESPONSE_ENDING.fullmatch(kind) and status in FAILURE_REASONS):
        return ModelEvent(failure=failure_of(field(response, "error") or status))
    if kind == "response.output_text.delta":
        return ModelEvent(field(event, "delta"), "open", changes_format=True)
    if kind.startswith("response.refusal."):
        return ModelEvent(None, "open", "refusal")
    if kind in ("response.completed", "response.incomplete"):
        reason = _text_field(field(response, "incomplete_details"), "reason")
        return ended(reason or status or kind.removeprefix("response."), RESPONSE_REASONS)
    return ModelEvent(state="begun", changes_format=True) if kind == "response.created" else ModelEvent()


def _read_anthropic_event(event: object, is_expected: bool) -> ModelEvent | None:
    kind = _text_field(event, "type")
    if kind == "error" and is_expected:
        return _read_anthropic_error(event)
    if not _ANTHROPIC_TYPE.fullmatch(kind):
        return None
    delta = field(event, "delta")
    if kind == "message_start" and isinstance(field(field(event, "message"), "content"), list):
        return ModelEvent(state="begun", changes_format=True)
    if kind == "content_block_delta":
        is_certain = is_expected or has(delta, "type")
        return ModelEvent(field(delta, "text"), "open" if is_certain else None, changes_format=is_certain)
    if kind == "message_delta" and (reason := field(delta, "stop_reason")):
        return ended(reason, ANTHROPIC_REASONS)
    return ModelEvent(state="ended" if kind == "message_stop" and is_expected else None)


def _read_anthropic_error(event: object) -> ModelEvent:
    error = field(event, "error")
    has_form = _is_object(error) and has_only(event, "type", "error", "request_id")
    if has_form and _ANTHROPIC_ERROR.fullmatch(_text_field(error, "type")):
        return ModelEvent(failure=failure_of(error))
    return ModelEvent(possible_failure=failure_of(error), has_error_form=has_form)


def _read_langchain_chunk(item: object, _is_expected: bool) -> ModelEvent | None:
    chunk = _langchain_chunk_in(item)
    metadata = field(chunk, "response_metadata")
    if _text_field(chunk, "type") not in ("ai", "AIMessageChunk") or not isinstance(metadata, Mapping):
        return None
    content = field(chunk, "content")
    blocks = (block for block in _listed(content) if string_of(block) or field(block, "type") == "text")
    text = string_of(content) or _text_of(blocks)
    more = field(chunk, "additional_kwargs")
    reason = _langchain_reason_in(metadata) or field(more, "stop_reason")
    event = ended(reason, ANY_HOST_REASONS, text) if reason else ModelEvent(text, "unsure" if text else None)
    if event.failure and _text_field(chunk, "type") == "ai":  # applications write whole messages, but no chunks
        event = ModelEvent(text, "ended", string_of(reason))
    is_refusal = field(more, "refusal") or any(field(block, "type") == "refusal" for block in _listed(content))
    return event._replace(early_reason="refusal") if is_refusal else event


def _langchain_chunk_in(item: object) -> object:
    """LangGraph's mode `messages` pairs each chunk with its node, and `astream_events` wraps it."""
    if isinstance(item, tuple) and len(item) == 2 and has(item[1], "langgraph_node"):
        return item[0]
    return field(field(item, "data"), "chunk") if _text_field(item, "event") == "on_chat_model_stream" else item


def _langchain_reason_in(metadata: Mapping[str, object]) -> object:
    status = metadata.get("status") if metadata.get("object") == "response" else None
    reasons = [
        *map(metadata.get, _LANGCHAIN_REASON_FIELDS),
        field(metadata.get("incomplete_details"), "reason"),
        None if status in ("queued", "in_progress") else status,
    ]
    return next(filter(None, reasons), None)


def _read_gemini_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    """Google's SDKs rename the fields of the JSON, and the older ones number the reasons."""
    candidate = _first_of(field(chunk, "candidates"))
    content = field(candidate, "content")
    text = _text_of(part for part in _listed(field(content, "parts")) if not field(part, "thought"))
    is_from_model = _text_field(content, "role") == "model"
    reason = (
        field(candidate, "finish_reason")
        or field(candidate, "finishReason")
        or field(field(chunk, "prompt_feedback"), "block_reason")
        or field(field(chunk, "promptFeedback"), "blockReason")
    )
    if reason and isinstance(reason, int) and (is_from_model or is_expected):
        is_stop = candidate is not None and reason == _GEMINI_STOP
        return ended("STOP" if is_stop else field(reason, "name", str(reason)), GEMINI_REASONS, text)
    name = string_of(reason)
    if name.isupper() and not name.endswith("UNSPECIFIED"):
        return ended(name, GEMINI_REASONS, text)
    return ModelEvent(text, "unsure" if text else None) if is_from_model else _read_error(chunk, is_expected)


def _read_ollama_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    done = field(chunk, "done")
    text = field(field(chunk, "message"), "content", field(chunk, "response"))
    has_shape = _text_field(chunk, "model") and field(chunk, "created_at") and isinstance(done, bool)
    if not has_shape or not isinstance(text, str):
        return _read_error(chunk, is_expected)
    return ended(field(chunk, "done_reason") or "stop", OLLAMA_REASONS, text) if done else ModelEvent(text, "unsure")


def _read_bedrock_event(event: object, _is_expected: bool) -> ModelEvent | None:
    """The Converse API."""
    if _text_field(field(event, "messageStart"), "role") == "assistant":
        return ModelEvent(state="unsure")
    if isinstance(delta := field(field(event, "contentBlockDelta"), "delta"), Mapping):
        return ModelEvent(field(delta, "text"), "unsure")
    reason = _text_field(field(event, "messageStop"), "stopReason")
    return ended(reason, BEDROCK_REASONS) if reason else None


_FORMATS: tuple[Format, ...] = (
    _read_chat_chunk,
    _read_text_chunk,
    _read_response_event,
    _read_anthropic_event,
    _read_langchain_chunk,
    _read_gemini_chunk,
    _read_ollama_chunk,
    _read_bedrock_event,
)

"""Reads OpenAI's formats, which Mistral and many other hosts use too."""

import re

from .model_events import (
    REFUSED,
    ModelEvent,
    ended,
    error_in,
    failure_of,
    field,
    first_of,
    has,
    is_object,
    listed,
    read_error,
    string_of,
    text_field,
)
from .model_reasons import is_failure_reason, is_tool_reason

_RESPONSE_ENDING = re.compile(r"response\.(completed|incomplete|failed|cancelled|done)")


def read_chat_chunk(item: object, is_expected: bool) -> ModelEvent | None:
    chunk = _chunk_in(item)
    return read_error(chunk, is_expected) if _has_text_choice(chunk) else _read_completion_chunk(chunk, is_expected)


def read_text_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    """The older completions API."""
    return _read_completion_chunk(chunk, is_expected) if _has_text_choice(chunk) else read_error(chunk, is_expected)


def _chunk_in(item: object) -> object:
    """OpenAI's `chat.completions.stream` and Mistral's SDK wrap their chunks."""
    if text_field(item, "type") == "chunk":
        return field(item, "chunk", item)
    data = field(item, "data")
    return data if data is not None and _is_completion_chunk(data) and not _is_completion_chunk(item) else item


def _has_text_choice(chunk: object) -> bool:
    choice = first_of(field(chunk, "choices"))
    return field(choice, "delta") is None and field(choice, "text") is not None


def _read_completion_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    choices = field(chunk, "choices", ...)
    choice = first_of(choices)
    delta = field(choice, "delta")
    text = field(choice, "text") if delta is None else _text_in(field(delta, "content"))
    if not _is_completion_chunk(chunk):
        has_choices = choices is None or isinstance(choices, list | tuple)
        return read_error(chunk, is_expected) or (ModelEvent(text) if has_choices else None)
    if error := error_in(chunk) or error_in(choice):
        return ModelEvent(failure=failure_of(error), changes_format=True)
    refusal = text_field(delta, "refusal")
    has_output = text or refusal or listed(field(delta, "tool_calls"))
    event = ModelEvent(text, "open" if has_output else "seen", changes_format=True, reply_id=text_field(chunk, "id"))
    if reason := field(choice, "finish_reason"):
        event = event.ending_with(reason)._replace(divides_after=is_tool_reason(string_of(reason)))
    return event._replace(early_stop=REFUSED) if refusal else event


def _text_in(content: object) -> object:
    """Mistral's other blocks are thoughts and references. Its SDK has an empty object for a missing field."""
    if not isinstance(content, list):
        return content or None
    return "".join(text_field(block, "text") for block in content if text_field(block, "type") in ("text", ""))


def _is_completion_chunk(chunk: object) -> bool:
    if text_field(chunk, "object").startswith(("chat.completion", "text_completion")):
        return True
    if any(is_object(field(one, "delta")) or has(one, "finish_reason") for one in listed(field(chunk, "choices"))):
        return True
    return bool(listed(field(chunk, "prompt_filter_results")))


def read_response_event(event: object, is_expected: bool) -> ModelEvent | None:
    kind = text_field(event, "type")
    is_numbered = isinstance(field(event, "sequence_number"), int)
    if kind == "error":
        error = field(event, "error") or event
        if is_numbered and (has(event, "code") or has(error, "code")):
            return ModelEvent(failure=failure_of(error))
        has_form = has(event, "code") or text_field(error, "code") != ""
        return ModelEvent(possible_failure=failure_of(error), has_error_form=has_form) if is_expected else None
    if not kind.startswith("response."):
        return read_error(event, is_expected)
    response = field(event, "response")
    status = text_field(response, "status")
    if not (is_expected or is_numbered or status or isinstance(field(event, "delta"), str)):
        return ModelEvent()
    is_ending = _RESPONSE_ENDING.fullmatch(kind)
    if kind == "response.failed" or (is_ending and is_failure_reason(status)):
        return ModelEvent(failure=failure_of(field(response, "error") or status))
    if is_ending:
        reason = text_field(field(response, "incomplete_details"), "reason")
        return ended(reason or status or kind.removeprefix("response."))
    if kind == "response.output_text.delta":
        return ModelEvent(field(event, "delta"), "open", changes_format=True, message_key=field(event, "output_index"))
    if kind.startswith("response.refusal."):
        return ModelEvent(None, "open", REFUSED)
    if kind == "response.created":
        return ModelEvent(state="begun", changes_format=True)
    return ModelEvent(divides_before=kind == "response.output_item.added")

"""Reads the two formats of Google's Gemini."""

from .model_events import (
    ModelEvent,
    ended,
    failure_of,
    field,
    first_of,
    has,
    has_only,
    is_object,
    listed,
    read_error,
    string_of,
    text_field,
)
from .model_gaps import joined

_NUMBERED_REASONS = {1: "STOP", 2: "MAX_TOKENS", 3: "SAFETY", 4: "RECITATION"}
_TOOL_FIELDS = (
    *("function_call", "tool_call", "executable_code", "code_execution_result"),
    *("functionCall", "toolCall", "executableCode", "codeExecutionResult"),
)
_UNFINISHED_STATUSES = ("", "queued", "in_progress", "idle")


def read_gemini_chunk(chunk: object, is_expected: bool) -> ModelEvent | None:
    """The API `generateContent`. Google's SDKs rename the fields of the JSON, and the older ones number the reasons."""
    candidate = first_of(field(chunk, "candidates"))
    content = field(candidate, "content")
    reply_id = text_field(chunk, "response_id") or text_field(chunk, "responseId")
    event = joined(map(_block_of, listed(field(content, "parts"))))._replace(reply_id=reply_id)
    is_from_model = text_field(content, "role") == "model"
    reason = (
        field(candidate, "finish_reason")
        or field(candidate, "finishReason")
        or field(field(chunk, "prompt_feedback"), "block_reason")
        or field(field(chunk, "promptFeedback"), "blockReason")
    )
    if reason and isinstance(reason, int) and (is_from_model or is_expected):
        return event.ending_with(field(reason, "name") or _NUMBERED_REASONS.get(reason, str(reason)))
    name = string_of(reason)
    if name.isupper() and not name.endswith("UNSPECIFIED"):
        return event.ending_with(name)
    return event._replace(state="open" if event.text else "seen") if is_from_model else read_error(chunk, is_expected)


def _block_of(part: object) -> str | None:
    text = "" if field(part, "thought") else text_field(part, "text")
    return None if not text and any(field(part, name) for name in _TOOL_FIELDS) else text


def read_interaction_event(event: object, is_expected: bool) -> ModelEvent | None:
    """The Interactions API. Its earlier revision has `content` for `step`, and `start` and `complete`."""
    interaction = field(event, "interaction")
    delta_type = text_field(field(event, "delta"), "type")
    match text_field(event, "event_type"):
        case "error":
            return _read_interaction_error(event, is_expected)
        case "interaction.created" | "interaction.start" if is_object(interaction):
            return ModelEvent(state="begun", changes_format=True)
        case "step.start" if is_expected and has(event, "step"):
            return ModelEvent(divides_before=True)
        case "content.start" if is_expected:
            return ModelEvent(divides_before=text_field(field(event, "content"), "type") != "text")
        case "step.delta" | "content.delta" if delta_type:
            return ModelEvent(field(field(event, "delta"), "text") if delta_type == "text" else None, "open")
        case "interaction.status_update" if is_expected and text_field(event, "status") not in _UNFINISHED_STATUSES:
            return ended(field(event, "status"))
        case "interaction.completed" | "interaction.complete" if is_object(interaction):
            return ended(field(interaction, "status") or "completed")
        case _:
            return read_error(event, is_expected)


def _read_interaction_error(event: object, is_expected: bool) -> ModelEvent | None:
    error = field(event, "error")
    if has_only(event, "event_type", "event_id", "error") and (is_expected or is_object(error)):
        return ModelEvent(failure=failure_of(error))
    return ModelEvent(possible_failure=failure_of(error)) if is_expected else None

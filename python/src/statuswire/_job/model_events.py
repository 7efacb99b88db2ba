"""What an item of a model's stream can say: its text, and how the answer ends."""

from collections.abc import Callable, Collection, Mapping
from enum import Enum
from typing import Any, Literal, NamedTuple

from .._errors import StreamError

# The reasons of a whole answer, in lower case.
ANTHROPIC_REASONS = ("end_turn", "stop_sequence", "tool_use")
BEDROCK_REASONS = ANTHROPIC_REASONS
RESPONSE_REASONS = ("completed",)
GEMINI_REASONS = ("stop",)
OLLAMA_REASONS = ("stop",)
_COHERE_REASONS = ("complete", "tool_call")
_COMPATIBLE_HOST_REASONS = ("eos", "eos_token", *ANTHROPIC_REASONS)
CHAT_REASONS = ("stop", "tool_calls", "function_call", *_COMPATIBLE_HOST_REASONS)
ANY_HOST_REASONS = (*CHAT_REASONS, *RESPONSE_REASONS, *_COHERE_REASONS)

# Reasons with which a host gives up. OpenAI has none, but compatible hosts and Anthropic do.
FAILURE_REASONS = (
    "error",
    "abort",
    "cancelled",
    "failed",
    "network_error",
    "insufficient_system_resource",
    "server_timeout",
    "schema_enforcement_failed",
)
_MAX_REASON_LENGTH = 64

AnswerState = Literal["begun", "open", "seen", "unsure", "ended"]
"""`begun` is an answer's first item, `open` a later one, and `seen` one that may also follow the ending. `unsure` is
text whose answer may be whole without an ending."""


class ModelEvent(NamedTuple):
    text: object = None
    state: AnswerState | None = None
    early_reason: str | None = None
    """Why the model has stopped, unless the reason is a good one."""
    failure: StreamError | None = None
    possible_failure: StreamError | None = None
    """A failure that may be the application's own item. It counts only if the answer breaks off there."""
    has_error_form: bool = False
    """The possible failure has only the fields of the host's errors, so ignoring it is worth a warning."""
    changes_format: bool = False
    """The item also counts in a stream that has had another format."""


Format = Callable[[object, bool], ModelEvent | None]
"""Returns None for an item of another format. The flag says that the items before it had this one."""


def field(value: object, name: str, default: object = None) -> Any:
    try:
        return value.get(name, default) if isinstance(value, Mapping) else getattr(value, name, default)
    except Exception:  # an application's class may raise any error for a field that it lacks
        return default


def has(value: object, name: str) -> bool:
    return field(value, name, ...) is not ...


def has_only(value: object, *names: str) -> bool:
    return set(value if isinstance(value, Mapping) else field(value, "__dict__", ())) <= set(names)


def string_of(value: object) -> str:
    """Returns a plain string, which is empty for a value of any other type."""
    value = value.value if isinstance(value, Enum) else value
    return str.__str__(value) if isinstance(value, str) else ""


def failure_of(cause: object) -> StreamError:
    detail = string_of(field(cause, "message")) or string_of(cause)
    return StreamError("the model's stream has failed" + (f": {detail}" if detail else ""))


def ended(reason: object, good: Collection[str], text: object = None) -> ModelEvent:
    name = string_of(reason)[:_MAX_REASON_LENGTH] or "unknown"
    if name in FAILURE_REASONS:
        return ModelEvent(failure=failure_of(name))
    return ModelEvent(text, "ended", None if name.lower() in good else name)

"""What an item of a model's stream can say: its text, where a message ends, and how the answer ends."""

from collections.abc import Callable, Mapping
from enum import Enum
from typing import Any, Literal, NamedTuple

from .._errors import StreamError
from .model_reasons import EarlyStop, early_stop_of, is_failure_reason

AnswerState = Literal["begun", "open", "seen", "unsure", "ended"]
"""`begun` is an answer's first item, `open` a later one, and `seen` one that may also follow the ending. `unsure` is
text whose answer may be whole without an ending."""

REFUSED = early_stop_of("refusal")


class ModelEvent(NamedTuple):
    text: object = None
    state: AnswerState | None = None
    early_stop: EarlyStop | None = None
    failure: StreamError | None = None
    possible_failure: StreamError | None = None
    """A failure that may be the application's own item. It counts if the answer breaks off there."""
    has_error_form: bool = False
    """The possible failure has only the fields of the host's errors, so it counts unless the model's text follows."""
    changes_format: bool = False
    """The item also counts in a stream that has had another format."""
    divides_before: bool = False
    """A message ends before the item's text."""
    divides_after: bool = False
    message_key: object = None
    """Differs between two messages."""
    reply_id: str = ""
    """The host's id of the reply. Some hosts send an ending with each piece of one reply."""

    def ending_with(self, reason: object) -> "ModelEvent":
        name = string_of(reason)
        if is_failure_reason(name):
            return self._replace(failure=failure_of(name))
        return self._replace(state="ended", early_stop=early_stop_of(name))


Format = Callable[[object, bool], ModelEvent | None]
"""Returns None for an item of another format. The flag says that the items before it had this one."""


def field(value: object, name: str, default: object = None) -> Any:
    try:
        return value.get(name, default) if isinstance(value, Mapping) else getattr(value, name, default)
    except Exception:  # an application's class may raise any error for a field that it lacks
        return default


def text_field(value: object, name: str) -> str:
    return string_of(field(value, name))


def has(value: object, name: str) -> bool:
    return field(value, name, ...) is not ...


def has_only(value: object, *names: str) -> bool:
    """An SDK's object has None in the fields that the host has not sent."""
    fields = value if isinstance(value, Mapping) else field(value, "__dict__", {})
    return all(name in names or content is None for name, content in fields.items())


def string_of(value: object) -> str:
    """Returns a plain string, which is empty for a value of any other type."""
    value = value.value if isinstance(value, Enum) else value
    return str.__str__(value) if isinstance(value, str) else ""


def listed(value: object) -> list[Any]:
    return list(value) if isinstance(value, list | tuple) else []


def first_of(alternatives: object) -> Any:
    return next((one for one in listed(alternatives) if not field(one, "index")), None)


def is_object(value: object) -> bool:
    return value is not None and not isinstance(value, str | bytes | int | float | list | tuple)


def failure_of(cause: object) -> StreamError:
    detail = text_field(cause, "message") or string_of(cause)
    return StreamError("the model's stream has failed" + (f": {detail}" if detail else ""))


def ended(reason: object) -> ModelEvent:
    return ModelEvent().ending_with(reason)


def error_in(value: object) -> object:
    error = field(value, "error")
    return error if isinstance(error, str | Mapping) or text_field(error, "message") else None


def read_error(item: object, is_expected: bool) -> ModelEvent | None:
    """For an item with `error` in a stream of a known format. Hosts add fields of their own."""
    error = error_in(item) if is_expected else None
    if not error:
        return None
    has_form = has_only(item, "error", "error_type", "choices", "request_id")
    return ModelEvent(possible_failure=failure_of(error), has_error_form=has_form)


def read_first_error(item: object, _is_expected: bool) -> ModelEvent | None:
    """For an item before the first of any format. With nothing else to go by, `error` too must have a host's fields."""
    error = field(item, "error")
    if not text_field(error, "message") or all(field(error, name) is None for name in ("type", "code", "status")):
        return None
    has_form = has_only(item, "type", "error", "request_id") and field(item, "type") in (None, "error")
    return ModelEvent(possible_failure=failure_of(error), has_error_form=True) if has_form else None

"""Keeps the text of a failed tool's AG-UI message from users, unless the application has marked it."""

from collections.abc import Callable
from typing import Any

from .._json import Object, encode, objects_in


def _error_fields_in(message: Object) -> list[str]:
    """Names the fields that quote the error: of AG-UI's tool message, or of LangChain's in an agent's state."""
    if message.get("role") == "tool" and message.get("error"):
        return ["error", "content"]
    return ["content"] if message.get("type") == "tool" and message.get("status") == "error" else []


def _texts_in(message: Object) -> list[str]:
    fields = filter(None, map(message.get, _error_fields_in(message)))
    return list(dict.fromkeys(field if isinstance(field, str) else encode(field).decode() for field in fields))


class ToolErrors:
    """The failed tools of one turn."""

    def __init__(self, messages: object, explain: Callable[[str], str]) -> None:
        self._explain = explain
        self._shown = {text for message in objects_in(messages) for text in _texts_in(message)}  # by the request
        self._explained: dict[str, str] = {}  # the text for users, by the whole text: each snapshot repeats it

    def hide(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self.hide(item) for item in value]
        if not isinstance(value, dict):
            return value
        texts = _texts_in(value)
        if self._shown.issuperset(texts):
            return {name: self.hide(field) for name, field in value.items()}
        whole = ": ".join(texts)
        if whole not in self._explained:
            self._explained[whole] = self._explain(whole)
        return value | dict.fromkeys(_error_fields_in(value), self._explained[whole])

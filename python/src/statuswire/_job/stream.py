"""Follows the items of one stream. Models' SDKs end a stream without an error when a gateway closes it."""

from collections.abc import Callable
from typing import Any

from .._errors import StreamError, log
from .._json import is_text, text_of
from .model_events import Format, format_of

# Reasons with which a model stops early by a rule. A retry would meet the same rule.
_LIMIT_REASONS = (
    "length",
    "max_tokens",
    "max_output_tokens",
    "max_messages",
    "model_context_window_exceeded",
    "reasoning_deadline_exceeded",
    "content_filter",
    "refusal",
)
_CUT = "the model's stream was closed before its ending"


class StreamReader:
    def __init__(self, items: object, text: Callable[[Any], str | None] | None, require_end: bool) -> None:
        self._text = text
        self._require_end = require_end
        self._is_from_sdk = type(items).__module__.partition(".")[0] in ("openai", "anthropic")
        self._format: Format | None = None
        self._limit: object = None
        self._is_empty = True
        self._is_open = False
        self._has_ended = False
        self._was_cut = False

    def read(self, item: object) -> str:
        """Returns the item's text. Raises if it reports a failure."""
        self._is_empty = False
        own_text = item if item is None or isinstance(item, str) else self._follow(item)
        if self._text:
            return text_of(self._text(item))
        if own_text is not None and not is_text(own_text):
            kind = type(own_text).__name__
            raise TypeError(f"the stream has a {kind}: pass `text`, a function that returns an item's text")
        return text_of(own_text)

    def _follow(self, item: object) -> object:
        """Returns the text of a model's item, and any other item as it is."""
        own_format = format_of(item)
        self._format = own_format or self._format
        if not self._format or (not own_format and is_text(item)):
            return item
        event = self._format(item)
        self._was_cut |= event.state == "begun" and self._is_open
        self._has_ended |= event.state == "ended"
        if event.state:
            self._is_open = event.state != "ended"
        if event.reason in _LIMIT_REASONS:
            self._limit = event.reason
        return event.text

    def check_ending(self, run: str) -> None:
        """Call it after the last item."""
        if self._is_cut():
            if self._require_end:
                raise StreamError(_CUT, code="stream_cut")
            log.warning("the text of the run %r may be cut: %s. With require_end, that is an error", run, _CUT)
        if self._limit:
            log.warning("the model has stopped its answer for the run %r early, with the reason %s", run, self._limit)

    def _is_cut(self) -> bool:
        if self._is_empty:
            return self._is_from_sdk or self._require_end
        return self._format is not None and (self._was_cut or self._is_open or not self._has_ended)

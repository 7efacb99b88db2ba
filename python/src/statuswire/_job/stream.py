"""Follows the items of one stream. Models' SDKs end a stream without an error when a gateway closes it."""

from collections.abc import Callable
from typing import Any, Literal

from .._errors import StreamError, log
from .._json import is_text, text_of
from .model_events import AnswerState, Format, ModelEvent, string_of
from .model_formats import readings_of

_CUT = "the model's stream was closed before its ending"


class StreamReader:
    def __init__(self, items: object, text: Callable[[Any], str | None] | None, require_end: bool) -> None:
        self._text = text
        self._require_end = require_end
        self._is_from_sdk = type(items).__module__.partition(".")[0] in ("openai", "anthropic")
        self._format: Format | None = None
        self._state: Literal["open", "unsure", "ended"] | None = None  # of the last answer so far
        self._early_reason: str | None = None
        self._possible_failure: StreamError | None = None  # it counts unless the model goes on
        self._has_error_form = False
        self._has_ignored_text = False
        self._has_known_shape = False
        self._has_model_items = False
        self._unreadable: TypeError | None = None  # it counts unless a model's item follows
        self._is_empty = True
        self._was_cut = False

    def read(self, item: object) -> str:
        """Returns the item's text. Raises if a model's item reports a failure."""
        self._is_empty = False
        event = None if item is None or type(item) is str else self._follow(item)
        if self._text:
            return text_of(self._text(item))
        own_text = item if event is None else event.text
        if own_text is None or _is_text(own_text):
            return text_of(own_text)
        error = TypeError(
            f"the stream has a {type(own_text).__name__}: pass `text`, a function that returns an item's text"
        )
        if event is not None:
            raise error
        if not self._has_known_shape:
            self._unreadable = self._unreadable or error
        return ""

    def _recognize(self, item: object) -> tuple[Format, ModelEvent] | None:
        """Once the stream has a format, an item of another shape is the application's."""
        for format, event in readings_of(item, self._format):
            if self._format in (None, format) or event.changes_format:
                return format, event
            self._has_ignored_text |= event.state is not None and string_of(event.text) != ""
        return None

    def _follow(self, item: object) -> ModelEvent | None:
        """Returns None for the application's own item."""
        recognized = self._recognize(item)
        if not recognized:
            return None
        format, event = recognized
        self._has_known_shape = True
        self._has_model_items |= event.state is not None or event.text is not None
        if event.failure:
            raise event.failure
        if self._state == "open":
            self._possible_failure = event.possible_failure or self._possible_failure
        self._has_error_form |= event.has_error_form
        if event.state:
            self._advance(format, event.state)
        self._early_reason = event.early_reason or self._early_reason
        return event

    def _advance(self, format: Format, state: AnswerState) -> None:
        if state == "seen" and self._state:
            return
        if state == "begun":
            self._raise_possible_failure()
            self._was_cut |= self._state == "open"
        self._possible_failure = None
        self._format = format
        self._state = "open" if state == "begun" or state == "seen" else state

    def _raise_possible_failure(self) -> None:
        if self._possible_failure:
            raise self._possible_failure

    def check_ending(self, run: str) -> None:
        """Call it after the last item."""
        if self._unreadable and not self._has_model_items:
            raise self._unreadable
        self._raise_possible_failure()
        if self._is_cut():
            if self._require_end:
                raise StreamError(_CUT, code="stream_cut")
            log.warning("the text of the run %r may be cut: %s. With require_end, that is an error", run, _CUT)
        elif self._require_end and self._state != "ended":
            log.warning("the text of the run %r may be cut: require_end cannot check this stream", run)
        if reason := self._early_reason:
            log.warning("the model has stopped its answer for the run %r early, with the reason %s", run, reason)
        if self._has_error_form:
            log.warning("an item for the run %r looks like an error, but it may be the application's own", run)
        if self._has_ignored_text and not self._text:
            log.warning("the run %r lacks the text of items in a second format: pass `text` to write it", run)

    def _is_cut(self) -> bool:
        if self._is_empty:
            return self._is_from_sdk or self._require_end
        return self._was_cut or self._state == "open"


def _is_text(value: object) -> bool:
    try:
        return is_text(value)
    except Exception:  # from the application's `__getattr__`
        return False

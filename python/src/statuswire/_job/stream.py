"""Follows the items of one stream. Models' SDKs end a stream without an error when a gateway closes it."""

from collections.abc import Callable
from types import FrameType
from typing import Any, Literal

from .._errors import StreamError, log
from .._json import is_text, text_of
from .model_events import AnswerState, Format, ModelEvent, field, string_of
from .model_formats import readings_of
from .model_gaps import Gaps
from .model_reasons import EarlyStop, lasting

_CUT = "the model's stream was closed before its ending: if your host never sends one, pass require_end=False"
_SDK_PACKAGES = ("openai.", "anthropic.", "google.genai.", "mistralai.", "ollama.", "botocore.")


class StreamReader:
    def __init__(
        self, items: object, text: Callable[[Any], str | None] | None, require_end: bool | None, gaps: Gaps
    ) -> None:
        self.gaps = gaps
        self.early_stop: EarlyStop | None = None
        self._text = text
        self._require_end = require_end
        self._is_from_sdk = f"{_module_of(items)}.".startswith(_SDK_PACKAGES)
        self._format: Format | None = None
        self._state: Literal["open", "unsure", "ended"] | None = None  # of the last answer so far
        self._possible_failure: StreamError | None = None  # it counts unless the model goes on
        self._host_failure: StreamError | None = None  # it counts unless the model's text follows
        self._has_error_form = False
        self._has_ignored_text = False
        self._has_known_shape = False
        self._has_model_items = False
        self._unreadable: TypeError | None = None  # it counts unless a model's item follows
        self._skipped: type | None = None  # of the first item that is not text
        self._is_empty = True
        self._has_text = False
        self._was_cut = False

    def read(self, item: object) -> tuple[str, str]:
        """Returns what to write, and what to add to the stream's own text. Raises if a model's item reports a failure.

        The two differ in the gap that divides the stream's first text from an earlier stream's.
        """
        self._is_empty = False
        event = None if item is None or type(item) is str else self._follow(item)
        piece = self._piece_of(item, event)
        if piece and not self._has_model_items:  # in a stream of no known format, any text counts as the model's
            self._host_failure = None
        written = self.gaps.before(piece, event) + piece
        own = written if self._has_text else piece
        self._has_text |= piece != ""
        return written, own

    def _piece_of(self, item: object, event: ModelEvent | None) -> str:
        if self._text:
            return text_of(self._text(item))
        if item is not None and not _is_text(item):
            self._skipped = self._skipped or type(item)
        own_text = item if event is None else event.text
        if own_text is None or _is_text(own_text):
            return text_of(own_text)
        error = _not_text(type(own_text))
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
        if event.has_error_form:
            self._host_failure = event.possible_failure
            self._has_error_form = True
        elif string_of(event.text):
            self._host_failure = None
        if event.state:
            self._advance(format, event.state)
        if event.early_stop or event.state in ("begun", "open", "unsure"):
            self.early_stop = lasting(self.early_stop) or event.early_stop
        return event

    def _advance(self, format: Format, state: AnswerState) -> None:
        if (state == "seen" and self._state) or (state == "unsure" and self._state == "open"):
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
        self._raise_possible_failure()
        if self._host_failure:
            raise self._host_failure
        if self._unreadable and not self._has_model_items:
            raise self._unreadable
        if self._is_cut() and self._require_end is not False:
            raise StreamError(_CUT, code="stream_cut")
        if self._skipped and not self._has_model_items and not self._has_text:
            raise _not_text(self._skipped)
        if self._has_model_items:
            self.gaps.end_stream()
        if stop := lasting(self.early_stop):
            log.warning("the model has stopped its answer for the run %r early, with the reason %s", run, stop.reason)
        if self._has_error_form:
            log.warning("an item for the run %r looks like an error, but it may be the application's own", run)
        if self._has_ignored_text and not self._text:
            log.warning("the run %r lacks the text of items in a second format: pass `text` to write it", run)

    def _is_cut(self) -> bool:
        if self._is_empty:
            return self._is_from_sdk or self._require_end is True
        return self._was_cut or self._state == "open"


def _not_text(kind: type) -> TypeError:
    return TypeError(f"the stream has a {kind.__name__}: pass `text`, a function that returns an item's text")


def _module_of(items: object) -> object:
    """A generator has no class of its own, so this is the module that defines its function."""
    frame = field(items, "gi_frame") or field(items, "ag_frame")
    return frame.f_globals.get("__name__") if isinstance(frame, FrameType) else type(items).__module__


def _is_text(value: object) -> bool:
    try:
        return is_text(value)
    except Exception:  # from the application's `__getattr__`
        return False

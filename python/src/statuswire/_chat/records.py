"""Writes a stream of events to a run's parts.

A record is U+001E, one JSON object and a line feed. Text between records continues the delta event before it.
"""

import re
from collections.abc import Mapping
from typing import Any

from .._json import Object, decode, dump_model, encode_exactly, fields_of, is_model, plain
from .._throttle import Throttle
from .._worker import Worker

APPENDED_BUDGET = 65_536
"""The characters of snapshots that are appended before each subject gets a part that is replaced."""
MAX_SNAPSHOTS = 200
"""Of the 256 parts that a run may have by default."""
RAW_FIELDS = ("rawEvent", "raw_event")

_REPLACE_SECONDS = 0.1  # every version goes to every viewer whole
_PREVIEW_LENGTH = 160
_NEEDS_ESCAPE = re.compile("[\x1e\ud800-\udfff]")
_NULLABLE = {"after", "data", "input", "output", "snapshot", "value"}


def json_form(value: Any) -> Any:
    """Like `plain`, for a request or an event.

    It leaves out the fields of models that are None only to mean absent, and raw events, which may be any object.
    """
    if (value.get("type") if isinstance(value, Mapping) else getattr(value, "type", None)) == "RAW":
        return {"type": "RAW"}
    if is_model(value):
        explicit = _NULLABLE & (value.model_fields_set if hasattr(value, "model_dump") else value.__fields_set__)
        return dict.fromkeys(explicit) | plain(dump_model(value, exclude_none=True, exclude=set(RAW_FIELDS)))
    if not isinstance(value, Mapping):
        return plain(value)
    fields = {name: item for name, item in value.items() if name not in RAW_FIELDS}
    if isinstance(fields.get("messages"), list):
        fields["messages"] = [json_form(message) for message in fields["messages"]]
    return plain(fields)


def record_of(event: Object) -> str:
    return f"\x1e{encode_exactly(event).decode()}\n"


def utf16_of(text: str) -> bytes:
    return text.encode("utf-16-le", "surrogatepass")


def read_record(text: str) -> Object:
    return fields_of(decode(text[1:].encode()))


def line_of(text: str) -> str:
    """Returns the beginning of a text as one line, for a title or a preview."""
    line = " ".join(text[: 4 * _PREVIEW_LENGTH].split())
    return line if len(line) <= _PREVIEW_LENGTH else line[: _PREVIEW_LENGTH - 1] + "…"


class Parts:
    def __init__(self, worker: Worker, delta_fields: Mapping[str, str]) -> None:
        """`delta_fields` has, by type of event, the field that plain text may continue."""
        self._worker = worker
        self._delta_fields = delta_fields
        self._current: Object | None = None  # the event that plain text continues
        self._unsent: dict[str, str] = {}  # snapshots, by part
        self._throttle = Throttle(worker, _REPLACE_SECONDS, self._queue_snapshots)
        self._preview = ""
        self.length = 0
        """Of the part `chat`, in UTF-16 code units, as pages count."""

    def append(self, event: Object) -> None:
        field = self._delta_fields.get(event["type"])
        text = event.get(field) if field else None
        if field and isinstance(text, str) and not _NEEDS_ESCAPE.search(text):
            before, self._current = self._current, event | {field: ""}
            stored = text if self._current == before else record_of(self._current) + text
        else:
            self._current = None
            stored = record_of(event)
        self._worker.write(stored, "chat")
        self.length += len(utf16_of(stored)) // 2

    def replace(self, part: str, record: str) -> None:
        with self._throttle.lock:
            self._unsent[part] = record
            self._throttle.changed()

    def clear(self, part: str) -> None:
        with self._throttle.lock:
            self._unsent.pop(part, None)
            self._worker.write("", part, replace=True)

    def preview(self, text: object) -> None:
        if isinstance(text, str) and len(self._preview) < 4 * _PREVIEW_LENGTH:
            self._preview += text

    def finish(self) -> None:
        self._throttle.flush()
        self._worker.write(line_of(self._preview), "preview")

    def _queue_snapshots(self) -> None:
        unsent, self._unsent = self._unsent, {}
        for part, record in unsent.items():
            self._worker.write(record, part, replace=True)

"""Stores the long strings of an AG-UI turn's input once.

An agent may keep its messages in its state, and send both again as snapshots. An attachment would then count four
times towards the run's limit.
"""

import re
from collections.abc import Callable
from typing import Any

from .._json import Object, encode_exactly
from .ag_ui_filter import DELTA_FIELDS

_WHOLE_BYTES = 3 << 20  # the format promises readers that copies are stored whole within this
_MIN_LENGTH = 1_024
_DATA_URL_HEADER = re.compile("data:[^,]{0,256},")

Path = list[str | int]


def _split(text: str) -> tuple[str, str]:
    """A message has an attachment as bare base64, and a model's own format as a data URL."""
    length = header.end() if (header := _DATA_URL_HEADER.match(text)) else 0
    return text[:length], text[length:]


def _map_long(value: Any, path: Path, change: Callable[[str, Path], str]) -> Any:
    if isinstance(value, str):
        return value if len(value) < _MIN_LENGTH else change(value, path)
    if isinstance(value, list):
        return [_map_long(item, [*path, index], change) for index, item in enumerate(value)]
    if isinstance(value, dict):
        return {name: _map_long(item, [*path, name], change) for name, item in value.items()}
    return value


class Repeats:
    """Takes the input, and then the events, of one turn."""

    def __init__(self) -> None:
        self._sources: dict[str, Path] = {}  # in the input's record, by text without a header
        self._replaced: dict[str, int] = {}  # the bytes of a whole snapshot, by part
        self._free = _WHOLE_BYTES

    def input(self, input: Object) -> Object:
        """Returns the fields of the record in the part `input`."""
        rest = dict(input)
        messages, state = {"messages": rest.pop("messages")}, rest.pop("state", {})
        self._free = free = _WHOLE_BYTES - len(encode_exactly(messages["messages"]))
        _map_long(messages, [], self._note)
        event = self.event({"type": "STATE_SNAPSHOT", "snapshot": state})
        stored = {"state_event": event} if event["type"] == "compact" else {"state": state}
        self._free = free - len(encode_exactly(stored))
        _map_long(stored, [], self._note)
        return messages | stored | rest

    def event(self, event: Object, part: str | None = None) -> Object:
        """Returns the event itself, or its compact record. `part` is the one that it replaces, if any."""
        if not self._sources or event["type"] in DELTA_FIELDS or event["type"] == "RUN_FINISHED":
            return event
        repeats: list[Object] = []

        def refer(text: str, at: Path) -> str:
            header, body = _split(text)
            if body not in self._sources:
                return text
            repeats.append({"at": at, "from": self._sources[body]})
            return header

        compact = _map_long(event, [], refer)
        if not repeats:
            return event
        self._free += self._replaced.pop(part, 0) if part else 0
        if (size := len(encode_exactly(event))) > self._free:
            return {"type": "compact", "event": compact, "repeats": repeats}
        self._free -= size
        if part:
            self._replaced[part] = size
        return event

    def _note(self, text: str, path: Path) -> str:
        self._sources.setdefault(_split(text)[1], path)
        return text

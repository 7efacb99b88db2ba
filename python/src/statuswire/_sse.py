"""Parses the server's event stream. httpx's line reader would also split a status at U+2028 and U+0085."""

from typing import NamedTuple

_MAX_EVENT_BYTES = 1 << 20


class Event(NamedTuple):
    name: str
    id: str
    data: bytes


class EventParser:
    def __init__(self) -> None:
        self._rest = b""
        self._event = Event("", "", b"")

    def feed(self, chunk: bytes) -> list[Event]:
        """Returns the events that the chunk completes. Raises ValueError for one that is too large."""
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        events = []
        for line in lines:
            line = line.removesuffix(b"\r")
            field, _, value = line.partition(b":")
            value, event = value.removeprefix(b" "), self._event
            if not line and any(event):
                events.append(event)
                self._event = Event("", "", b"")
            elif field == b"event":
                self._event = event._replace(name=value.decode(errors="replace"))
            elif field == b"id":
                self._event = event._replace(id=value.decode(errors="replace"))
            elif field == b"data":
                self._event = event._replace(data=event.data + b"\n" + value if event.data else value)
        if len(self._rest) + len(self._event.data) > _MAX_EVENT_BYTES:
            raise ValueError(f"an event has more than {_MAX_EVENT_BYTES} bytes")
        return events

"""Stores only what differs from the previous data of the same type: docs/reference/chat-format.md."""

from bisect import bisect_left

from .._json import Object, encode_exactly, given
from .records import utf16_of


class EditEncoder:
    def __init__(self) -> None:
        self._previous: dict[str, bytes] = {}  # the data in UTF-16, by type

    def encode(self, piece: Object) -> Object:
        data = piece.get("data")
        name, text = ("text", data) if isinstance(data, str) else ("json", encode_exactly(data).decode())
        before, now = self._previous.get(piece["type"], b""), utf16_of(text)
        self._previous[piece["type"]] = now
        head = _common_units(before, now)
        tail = _common_units(before[2 * head :][::-1], now[2 * head :][::-1])
        middle = now[2 * head : len(now) - 2 * tail].decode("utf-16-le", "surrogatepass")
        edit = given(type=piece["type"], id=piece.get("id"), event=piece.get("event"), keep=[head, tail])
        return edit | {name: middle}


def _common_units(a: bytes, b: bytes) -> int:
    """Counts the UTF-16 code units with which both begin."""
    lengths = range(2, min(len(a), len(b)) + 1, 2)
    return bisect_left(lengths, True, key=lambda length: a[:length] != b[:length])

"""The log of a turn's transient data chunks, which no message keeps: docs/reference/chat-format.md.

Nobody can tell whether such a chunk replaces the one before it or adds to it, so the log has every one. A record
holds only what differs from the previous chunk of its type, and new segments replace the oldest.
"""

from bisect import bisect_left
from dataclasses import dataclass, field

from .._json import Object, encode_exactly, given
from .._worker import Worker
from .records import record_of, utf16_of

_PARTS = ("transient-0", "transient-1", "transient-2")
_SEGMENT_BYTES = 512 << 10  # apart from the segment's largest record
_KEPT_BYTES = 1_280 << 10  # the most that the segments before the current one may take


def is_transient(chunk: Object) -> bool:
    return chunk["type"].startswith("data-") and chunk.get("transient") is True


@dataclass
class _Segment:
    part: str
    size: int = 0
    largest: int = 0
    previous: dict[str, bytes] = field(default_factory=dict)  # the data in UTF-16, by type

    def record_for(self, chunk: Object, at: int) -> str:
        data = chunk.get("data")
        name, text = ("text", data) if isinstance(data, str) else ("json", encode_exactly(data).decode())
        before, now = self.previous.get(chunk["type"], b""), utf16_of(text)
        self.previous[chunk["type"]] = now
        head = _common_units(before, now)
        tail = _common_units(before[2 * head :][::-1], now[2 * head :][::-1])
        middle = now[2 * head : len(now) - 2 * tail].decode("utf-16-le", "surrogatepass")
        return record_of(given(type=chunk["type"], id=chunk.get("id"), at=at, keep=[head, tail]) | {name: middle})

    def has_room_for(self, size: int) -> bool:
        return self.size + size <= _SEGMENT_BYTES + max(self.largest, size)

    def count(self, size: int) -> None:
        self.size += size
        self.largest = max(self.largest, size)


def _common_units(a: bytes, b: bytes) -> int:
    """Counts the UTF-16 code units with which both begin."""
    lengths = range(2, min(len(a), len(b)) + 1, 2)
    return bisect_left(lengths, True, key=lambda length: a[:length] != b[:length])


class TransientLog:
    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._segments: list[_Segment] = []  # oldest first
        self._chunks = 0

    def write(self, chunk: Object, at: int) -> None:
        """`at` is the length of the part `chat` in UTF-16 code units."""
        if not (self._segments and self._append(self._segments[-1], chunk, at)):
            self._begin_segment(chunk, at)
        self._chunks += 1

    def seal(self) -> None:
        """Keeps later text from overtaking or superseding what the log has so far."""
        if self._segments:
            self._worker.outbox.seal()

    def _append(self, segment: _Segment, chunk: Object, at: int) -> bool:
        record = segment.record_for(chunk, at)
        size = len(record.encode())
        if not segment.has_room_for(size):
            return False
        self._worker.write(record, segment.part)
        segment.count(size)
        return True

    def _begin_segment(self, chunk: Object, at: int) -> None:
        self.seal()
        segments = self._segments
        while len(segments) == len(_PARTS) or sum(one.size for one in segments) > _KEPT_BYTES:
            self._worker.write("", segments.pop(0).part, replace=True)
        segment = _Segment(next(part for part in _PARTS if all(one.part != part for one in segments)))
        text = record_of({"type": "segment", "first": self._chunks}) + segment.record_for(chunk, at)
        self._worker.outbox.seal()  # the emptied parts make room first
        self._worker.write(text, segment.part, replace=True)
        segment.count(len(text.encode()))
        segments.append(segment)

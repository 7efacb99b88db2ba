"""The log of a turn's transient data and custom events, which no message keeps: docs/reference/chat-format.md.

Nobody can tell whether such a chunk replaces the one before it or adds to it, so the log has every one. A record
holds only what differs from the previous chunk of its type, and new segments replace the oldest.
"""

from dataclasses import dataclass, field

from .._json import Object
from .._worker import Worker
from .edits import EditEncoder
from .records import APPENDED_BUDGET, record_of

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
    edits: EditEncoder = field(default_factory=EditEncoder)

    def record_for(self, chunk: Object, at: int) -> str:
        return record_of(self.edits.encode(chunk) | {"at": at})

    def has_room_for(self, size: int) -> bool:
        return self.size + size <= _SEGMENT_BYTES + max(self.largest, size)

    def count(self, size: int) -> None:
        self.size += size
        self.largest = max(self.largest, size)


class TransientLog:
    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._segments: list[_Segment] = []  # oldest first
        self._budget = APPENDED_BUDGET
        self._chunks = 0

    def is_needed_for(self, chunk: Object) -> bool:
        """Counts a chunk towards the budget. Returns False if it is to be appended to the part `chat`."""
        if self._budget >= 0:
            self._budget -= len(record_of(chunk))
        return self._budget < 0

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

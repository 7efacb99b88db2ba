"""Puts an empty line between two messages of a model, such as a remark before a tool call and the answer."""

from collections.abc import Iterable

from .model_events import ModelEvent


def gap_between(before: str, after: str) -> str:
    """Returns the line breaks that two messages lack for an empty line between them."""
    if not before or not after:
        return ""
    breaks = len(before) - len(before.rstrip("\n")) + len(after) - len(after.lstrip("\n"))
    return "\n\n"[breaks:]


def joined(blocks: Iterable[str | None]) -> ModelEvent:
    """For the blocks of one item: their texts, and None for each block that ends a message."""
    text = ""
    divides_before = False
    is_divided = False
    for block in blocks:
        is_divided |= block is None
        if not block:
            continue
        divides_before |= is_divided and not text
        text += (gap_between(text, block) if is_divided else "") + block
        is_divided = False
    return ModelEvent(text, divides_before=divides_before, divides_after=is_divided)


class Gaps:
    """Follows the text of one part, which may come from several streams."""

    def __init__(self) -> None:
        self._last_characters = ""
        self._is_divided = False
        self._is_interrupted = False  # the model was stopped inside a message, so its next text continues that message
        self._message_key: object = None
        self._ended_reply_id = ""

    def before(self, piece: str, event: ModelEvent | None) -> str:
        """Returns what to write before an item's piece. `event` is None for the application's own item."""
        gap = ""
        if event:
            self._note_beginning(event)
            continues = self._is_interrupted or (event.reply_id and event.reply_id == self._ended_reply_id)
            if self._is_divided and event.text and not continues:
                gap = gap_between(self._last_characters, piece)
        if piece:
            self._last_characters = (self._last_characters + gap + piece)[-2:]
            self._is_divided = False
            self._is_interrupted = False
        if event:
            self._note_end(event)
        return gap

    def end_stream(self) -> None:
        self._is_divided = True
        self._ended_reply_id = ""

    def _note_beginning(self, event: ModelEvent) -> None:
        self._is_divided |= event.divides_before or event.state == "begun"
        if event.message_key is not None:
            self._is_divided |= self._message_key not in (None, event.message_key)
            self._message_key = event.message_key

    def _note_end(self, event: ModelEvent) -> None:
        self._is_divided |= event.divides_after or event.state == "ended"
        if event.divides_after or event.state == "ended":
            self._ended_reply_id = event.reply_id if event.text and not event.divides_after else ""
        if event.early_stop and event.early_stop.is_inside_text:
            self._is_interrupted = True

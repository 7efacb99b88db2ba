"""Reads LangChain's messages, also inside LangGraph's pairs and the events of `astream_events`."""

import re
from collections.abc import Iterator, Mapping

from .model_events import REFUSED, ModelEvent, field, has, listed, string_of, text_field
from .model_gaps import joined

# Their chunks pass on the host's ending. A whole answer of another model may have none.
_PROVIDERS_WITH_ENDING = ("openai", "anthropic")
_REASON_FIELDS = ("finish_reason", "finishReason", "stop_reason", "stopReason", "done_reason")
_TOOL_BLOCK = re.compile("tool|_call$")


def read_langchain_chunk(item: object, _is_expected: bool) -> ModelEvent | None:
    chunk, message_key = _unwrapped(item)
    metadata = field(chunk, "response_metadata")
    kind = text_field(chunk, "type")
    if kind not in ("ai", "AIMessageChunk") or not isinstance(metadata, Mapping):
        return None
    is_chunk = kind == "AIMessageChunk"
    event = joined(_blocks_of(chunk))._replace(message_key=message_key, reply_id=text_field(chunk, "id"))
    more = field(chunk, "additional_kwargs")
    if reason := _reason_in(metadata) or field(more, "stop_reason"):
        event = event.ending_with(reason)
    elif event.text:
        has_ending = is_chunk and metadata.get("model_provider") in _PROVIDERS_WITH_ENDING
        event = event._replace(state="open" if has_ending else "unsure")
    if event.failure and not is_chunk:  # applications write whole messages, but no chunks
        event = event._replace(failure=None, state="ended")
    has_refusal_block = any(field(block, "type") == "refusal" for block in listed(field(chunk, "content")))
    return event._replace(early_stop=REFUSED) if field(more, "refusal") or has_refusal_block else event


def _unwrapped(item: object) -> tuple[object, object]:
    """Returns the message, and what differs between two calls of a model."""
    if isinstance(item, tuple | list) and len(item) == 2 and has(item[1], "langgraph_node"):
        return item[0], field(item[1], "langgraph_step")
    if text_field(item, "event") == "on_chat_model_stream":
        return field(field(item, "data"), "chunk"), field(item, "run_id")
    return item, None


def _blocks_of(chunk: object) -> Iterator[str | None]:
    content = field(chunk, "content")
    yield from map(_block_of, listed(content) or [string_of(content)])
    if listed(field(chunk, "tool_calls")) or listed(field(chunk, "tool_call_chunks")):
        yield None


def _block_of(block: object) -> str | None:
    """An empty block with an id marks the edge of a message of OpenAI's responses."""
    if isinstance(block, str):
        return block
    kind = text_field(block, "type")
    if kind != "text":
        return None if _TOOL_BLOCK.search(kind) else ""
    return text_field(block, "text") or (None if field(block, "id") else "")


def _reason_in(metadata: Mapping[str, object]) -> object:
    status = metadata.get("status") if metadata.get("object") == "response" else None
    reasons = [
        field(metadata.get("incomplete_details"), "reason"),
        *map(metadata.get, _REASON_FIELDS),
        None if status in ("queued", "in_progress") else status,
    ]
    return next((reason for reason in reasons if reason and not string_of(reason).endswith("UNSPECIFIED")), None)

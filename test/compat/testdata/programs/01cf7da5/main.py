"""This program was written against 01cf7da5."""

from typing import Any

from pytest import raises

from statuswire import Client, StreamError


def chunk(content: str | None, finish_reason: str | None = None) -> dict[str, Any]:
    choice = {"index": 0, "delta": {"content": content}, "finish_reason": finish_reason}
    return {"object": "chat.completion.chunk", "choices": [choice]}


whole = [chunk("Se"), chunk("nt."), chunk(None, "stop")]
message = [
    {"type": "message_start", "message": {"role": "assistant"}},
    {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": "Hi."}},
    {"type": "message_delta", "delta": {"stop_reason": "end_turn"}},
    {"type": "message_stop"},
]

with Client() as sw:
    assert sw.job("c1", "chat", lambda job: job.stream(whole, require_end=True)) == "Sent."
    assert sw.job("c1", "message", lambda job: job.stream(message, require_end=True)) == "Hi."
    with raises(StreamError) as cut:
        sw.job("c1", "cut", lambda job: job.stream(whole[:1], require_end=True))
    assert (cut.value.code, cut.value.retryable) == ("stream_cut", True)
    assert [sw.get_run("c1", id).state for id in ("chat", "message", "cut")] == ["completed", "completed", "failed"]
print("ok")

"""Translates between the page's AI SDK messages and the agent's LangChain messages."""

import json
from collections.abc import AsyncIterator, Iterator
from uuid import uuid4

from agent import State, graph
from langchain_core.messages import AIMessage, AIMessageChunk, BaseMessage, HumanMessage, ToolMessage
from langchain_core.messages.tool import tool_call
from store import Json


def state_of(messages: list[Json]) -> State:
    state = State(messages=[], decisions=[])
    for message in messages:
        for part in message["parts"]:
            if part["type"] == "text":
                kind = HumanMessage if message["role"] == "user" else AIMessage
                state["messages"].append(kind(part["text"]))
            elif part["type"] == "tool-refund" and message["role"] == "assistant":
                call = tool_call(name="refund", args=part.get("input", {}), id=part["toolCallId"])
                state["messages"].append(AIMessage("", tool_calls=[call]))
                # Statuswire has checked the decisions of the last message against the stored answers.
                if message is messages[-1] and part["state"] == "approval-responded":
                    state["decisions"].append((call, part["approval"]["approved"]))
                else:
                    output = json.dumps(part.get("output", part["state"]))
                    state["messages"].append(ToolMessage(output, tool_call_id=call["id"]))
    return state


async def answer(messages: list[Json]) -> AsyncIterator[Json]:
    """Yields the chunks of the answer, and adds it to the messages as it goes."""
    state = state_of(messages)
    if messages[-1]["role"] != "assistant":
        messages.append({"id": uuid4().hex, "role": "assistant", "parts": []})
    parts, text = messages[-1]["parts"], {"type": "text", "text": ""}
    yield {"type": "start", "messageId": messages[-1]["id"]}
    async for event in graph.astream(state, stream_mode=["messages", "updates"], version="v2"):
        if event["type"] == "updates":
            for update in event["data"].values():
                for message in update["messages"]:
                    for chunk in tool_chunks(message, parts):
                        yield chunk
        elif event["type"] == "messages" and isinstance(token := event["data"][0], AIMessageChunk) and token.text:
            if not text["text"]:
                parts += [{"type": "step-start"}, text]
                yield {"type": "start-step"}
                yield {"type": "text-start", "id": "0"}
            text["text"] += token.text
            yield {"type": "text-delta", "id": "0", "delta": token.text}
    if text["text"]:
        yield {"type": "text-end", "id": "0"}
    yield {"type": "finish"}


def tool_chunks(message: BaseMessage, parts: list[Json]) -> Iterator[Json]:
    if isinstance(message, ToolMessage):
        output = {"output": json.loads(message.text)} if message.status == "success" else {}
        state = "output-available" if output else "output-denied"
        next(part for part in parts if part.get("toolCallId") == message.tool_call_id).update(output, state=state)
        yield {"type": f"tool-{state}", "toolCallId": message.tool_call_id, **output}
    elif isinstance(message, AIMessage):
        for call in message.tool_calls:
            id, fields = uuid4().hex, {"toolCallId": call["id"], "input": call["args"]}
            parts.append(
                {"type": f"tool-{call['name']}", "state": "approval-requested", "approval": {"id": id}, **fields}
            )
            yield {"type": "tool-input-available", "toolName": call["name"], **fields}
            yield {"type": "tool-approval-request", "approvalId": id, "toolCallId": call["id"]}

"""A model that needs no account: "refund" makes it call the tool, and "audit" gives a long answer."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from typing import Any
from uuid import uuid4

from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, AIMessageChunk, BaseMessage, HumanMessage, ToolMessage
from langchain_core.messages.tool import tool_call, tool_call_chunk
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult


def reply_to(messages: list[BaseMessage]) -> AIMessage:
    question = next((one.text.lower() for one in reversed(messages) if isinstance(one, HumanMessage)), "")
    order = next(iter(re.findall(r"\d+", question)), "1042")
    if isinstance(last := messages[-1], ToolMessage):
        done = f"Done. The customer will have the money for order {order} within three working days."
        return AIMessage(done if last.status == "success" else f"Understood. Order {order} stays as it is.")
    if "refund" in question:
        call = tool_call(name="refund", args={"order": order, "amount": 49.9}, id=uuid4().hex)
        return AIMessage(f"Order {order} arrived damaged. I need your approval to refund it.", tool_calls=[call])
    if "audit" in question:
        return AIMessage("\n".join(f"Check {n} of 40 has passed." for n in range(1, 41)))
    return AIMessage(
        f"Order {order} left the warehouse on Monday and was delivered on Wednesday. The customer wrote "
        "the same evening that the box was crushed and the lamp inside was cracked."
    )


class FakeModel(BaseChatModel):
    @property
    def _llm_type(self) -> str:
        return "fake"

    def bind_tools(self, *args: Any, **kwargs: Any) -> "FakeModel":
        return self

    def _generate(self, messages: list[BaseMessage], *args: Any, **kwargs: Any) -> ChatResult:
        return ChatResult(generations=[ChatGeneration(message=reply_to(messages))])

    async def _astream(
        self, messages: list[BaseMessage], *args: Any, **kwargs: Any
    ) -> AsyncIterator[ChatGenerationChunk]:
        reply = reply_to(messages)
        for word in re.split("(?<= )", reply.text):
            await asyncio.sleep(0.05)
            yield ChatGenerationChunk(message=AIMessageChunk(content=word))
        for call in reply.tool_calls:
            chunk = tool_call_chunk(name=call["name"], args=json.dumps(call["args"]), id=call["id"], index=0)
            yield ChatGenerationChunk(message=AIMessageChunk(content="", tool_call_chunks=[chunk]))

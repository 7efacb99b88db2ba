"""The LangGraph agent. It stops at a tool call, and the next turn starts with the users' decision.

All its state is in the transcript, so an approval can wait for days and survives a restart.
"""

from typing import Annotated

from fake_model import FakeModel
from langchain_core.messages import SystemMessage, ToolCall, ToolMessage
from langchain_core.tools import InjectedToolCallId, tool
from langgraph.graph import START, MessagesState, StateGraph
from pydantic import PositiveFloat
from store import Json, record_refund


class State(MessagesState):
    decisions: list[tuple[ToolCall, bool]]


@tool
async def refund(order: str, amount: PositiveFloat, call_id: Annotated[str, InjectedToolCallId]) -> Json:
    """Refund an order, in euros."""
    record_refund({"toolCallId": call_id, "order": order, "amount": amount})
    return {"refunded": True}


model = FakeModel().bind_tools([refund])  # or any of LangChain's chat models


async def run_tools(state: State) -> Json:
    results = [
        await refund.ainvoke(call) if approved else ToolMessage("Denied.", tool_call_id=call["id"], status="error")
        for call, approved in state["decisions"]
    ]
    return {"messages": results}


async def call_model(state: State) -> Json:
    prompt = SystemMessage("You help a shop's support team with orders. Be brief.")
    return {"messages": [await model.ainvoke([prompt, *state["messages"]])]}


graph = StateGraph(State).add_sequence([run_tools, call_model]).add_edge(START, "run_tools").compile()

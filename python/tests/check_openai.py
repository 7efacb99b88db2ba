"""job.stream with OpenAI's SDK and LangChain on mock models. Run by `make check-python`."""

import asyncio
import json
from contextlib import nullcontext, suppress

import openai
import pytest
from langchain_core.language_models import FakeListChatModel
from langchain_core.messages import AIMessage, AIMessageChunk, ToolMessage
from langgraph.graph import MessagesState, StateGraph
from proxy import Proxy
from server import until
from test_job_stream import events_of

from statuswire import AsyncClient, StreamError

REQUEST = {"model": "mock", "messages": [], "stream": True}


@pytest.fixture
def model():
    deltas = [{"role": "assistant"}, {"content": "It is "}, {"content": "Paris."}]
    chunks = [{"choices": [{"index": 0, "delta": delta}]} for delta in deltas] + [{"choices": []}]
    with Proxy() as mock:
        mock.intercept = lambda request: (200, "".join(f"data: {json.dumps(one)}\n\n" for one in chunks).encode())
        yield {"base_url": mock.url, "api_key": "none"}


def test_both_clients_write_the_whole_answer(server, sw, c, model):
    async def work(job):
        async with openai.AsyncOpenAI(**model) as sdk:
            return await job.stream(await sdk.chat.completions.create(**REQUEST))

    async def deliver():
        async with AsyncClient(server.url, server.token) as client:
            await client.job(c, "async", work)

    asyncio.run(deliver())
    with openai.OpenAI(**model) as sdk:
        sw.job(c, "sync", lambda job: job.stream(sdk.chat.completions.create(**REQUEST)))
    for id in ("sync", "async"):
        assert sw.get_run(c, id).result == sw.get_run(c, id).parts["answer"] == "It is Paris."


def test_a_cancel_closes_the_stream(sw, c, model):
    def work(job):
        sw.cancel_run(c, "j", user="alice")
        job.stream(stream, text=lambda chunk: until(lambda: job.cancelled) and "")

    with openai.OpenAI(**model) as sdk:
        stream = sdk.chat.completions.create(**REQUEST)
        sw.job(c, "j", work)
        assert (sw.get_run(c, "j").state, stream.response.is_closed) == ("cancelled", True)


@pytest.fixture(scope="module")
def gateway():
    """The model's name is its ending in model-streams.json."""

    def reply(request):
        ending = json.loads(request.body)["model"]
        events = [] if ending == "empty" else events_of(request.path, ending)
        chunks = [{"object": "chat.completion.chunk", **one} if "choices" in one else one for one in events]
        return 200, "".join(f"data: {json.dumps(one)}\n\n" for one in chunks).encode()

    with Proxy() as mock, openai.OpenAI(base_url=mock.url, api_key="none") as sdk:
        mock.intercept = reply
        yield sdk


CALLS = {
    "chat": lambda sdk, model: nullcontext(sdk.chat.completions.create(model=model, messages=[], stream=True)),
    "chat helper": lambda sdk, model: sdk.chat.completions.stream(model=model, messages=[]),
    "responses": lambda sdk, model: nullcontext(sdk.responses.create(model=model, input="Go", stream=True)),
    "responses helper": lambda sdk, model: sdk.responses.stream(model=model, input="Go"),
}


@pytest.mark.parametrize("call", CALLS)
def test_the_ending_decides_the_outcome(sw, c, gateway, caplog, call):
    def streamed(model, require_end):
        id = f"{model} {require_end}"
        with suppress(StreamError, openai.APIError), CALLS[call](gateway, model) as stream:
            sw.job(c, id, lambda job: job.stream(stream, require_end=require_end))
        return sw.get_run(c, id)

    assert (streamed("whole", True).result, caplog.text) == ("aaaa", "")
    assert [streamed(model, False).state for model in ("gives up", "fails")] == ["failed"] * 2
    for model in ("cut", "empty"):
        caplog.clear()
        assert "before its ending" in streamed(model, True).error
        assert (streamed(model, False).state, "require_end" in caplog.text) == ("completed", True)


def test_langchains_chunks_show_an_ending_or_else_require_end_warns(sw, c, caplog):
    def streamed(id, items):
        return sw.job(c, id, lambda job: job.stream(items, require_end=True))

    chunk = AIMessageChunk("a", response_metadata={"finish_reason": "stop"})
    forms = [chunk, (chunk, {"langgraph_node": "agent"}), {"event": "on_chat_model_stream", "data": {"chunk": chunk}}]
    assert ([streamed(id, [item]) for id, item in enumerate(forms)], caplog.text) == (["a"] * 3, "")
    assert streamed("unknown", FakeListChatModel(responses=["abcd"]).stream("Go")) == "abcd"
    assert "cannot check" in caplog.text


def test_langgraphs_messages_may_begin_with_a_tools(sw, c):
    graph = StateGraph(MessagesState)
    graph.add_node("tool", lambda state: {"messages": [ToolMessage("found", tool_call_id="1")]})
    graph.add_node("model", lambda state: {"messages": [FakeListChatModel(responses=["abcd"]).invoke("Go")]})
    items = graph.set_entry_point("tool").add_edge("tool", "model").compile().stream
    assert sw.job(c, "j", lambda job: job.stream(items({"messages": []}, stream_mode="messages"))) == "abcd"


@pytest.mark.parametrize(
    "kind, metadata, state",
    [
        (AIMessage, {"order": 7, "status": "cancelled"}, "completed"),
        (AIMessage, {"stop_reason": "cancelled"}, "completed"),
        (AIMessageChunk, {"order": 7, "status": "cancelled"}, "completed"),
        (AIMessageChunk, {"object": "response", "status": "failed"}, "failed"),
        (AIMessageChunk, {"finish_reason": "error"}, "failed"),
    ],
)
def test_only_a_hosts_chunk_of_langchain_fails_the_job(sw, c, kind, metadata, state):
    with suppress(StreamError):
        sw.job(c, "j", lambda job: job.stream([kind("a", response_metadata=metadata)]))
    assert sw.get_run(c, "j").state == state

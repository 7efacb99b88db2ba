"""job.stream behind the models' SDKs, on a mock host. Run by `make test-python-models`."""

import asyncio
import json
import struct
import zlib
from contextlib import suppress
from functools import partial

import anthropic
import boto3
import ollama
import openai
import pytest
from google import genai
from langchain_core.language_models import FakeListChatModel
from langchain_core.messages import AIMessage, AIMessageChunk, ToolMessage
from langchain_openai import ChatOpenAI
from langgraph.graph import MessagesState, StateGraph
from mistralai import Mistral
from model_table import FORMATS, check_table, requests_of
from proxy import Handler, Proxy
from server import until

from statuswire import AsyncClient, StreamError

REQUEST = {"model": "m", "messages": [{"role": "user", "content": "Go"}]}


def frame_of(item):
    """AWS's event stream."""
    [(name, content)] = item.items()
    kind = "exception" if name.endswith("Exception") else "event"
    fields = {":message-type": kind, f":{kind}-type": name, ":content-type": "application/json"}
    headers = b"".join(bytes([len(k), *k.encode(), 7, 0, len(v), *v.encode()]) for k, v in fields.items())
    body = json.dumps(content).encode()
    prelude = struct.pack(">II", 16 + len(headers) + len(body), len(headers))
    frame = prelude + struct.pack(">I", zlib.crc32(prelude)) + headers + body
    return frame + struct.pack(">I", zlib.crc32(frame))


def event_of(item):
    name = item.get("type") or item.get("event_type")
    return ((f"event: {name}\n" if name else "") + f"data: {json.dumps(item)}\n\n").encode()


WIRES = {"events": event_of, "lines": lambda item: f"{json.dumps(item)}\n".encode(), "frames": frame_of}


class StreamHandler(Handler):
    def end_headers(self):
        self.send_header("Content-Type", "text/event-stream")
        super().end_headers()


class Host(Proxy):
    def __init__(self):
        super().__init__()
        self.RequestHandlerClass = StreamHandler

    def reply(self, format, items):
        self.intercept = lambda request: (200, b"".join(map(WIRES[FORMATS[format]["wire"]], items)))


@pytest.fixture
def host():
    with Host() as mock:
        yield mock


def with_openai(call):
    return lambda url: partial(call, openai.OpenAI(base_url=url, api_key="none"))


def with_anthropic(call):
    return lambda url: partial(call, anthropic.Anthropic(base_url=url, api_key="none"))


def with_google(call):
    return lambda url: partial(call, genai.Client(api_key="none", vertexai=False, http_options={"base_url": url}))


def entered(manager):
    with manager as stream:
        yield from stream


def bedrock(url):
    keys = {"aws_access_key_id": "none", "aws_secret_access_key": "none"}
    sdk = boto3.client("bedrock-runtime", endpoint_url=url, region_name="us-east-1", **keys)
    return lambda: sdk.converse_stream(modelId="m", messages=[])["stream"]


def gpt(url, **options):
    return ChatOpenAI(model="m", base_url=url, api_key="none", **options)


def graph_of(model):
    graph = StateGraph(MessagesState).add_node("model", lambda state: {"messages": [model.invoke("Go")]})
    return partial(graph.set_entry_point("model").compile().stream, {"messages": []}, stream_mode="messages")


chat = with_openai(lambda sdk: sdk.chat.completions.create(**REQUEST, stream=True))
interactions = with_google(lambda sdk: sdk.interactions.create(model="m", input="Go", stream=True))

# Each takes the host's address, and returns a function that makes a request.
SDKS = {
    ("chat", "openai"): chat,
    ("chat", "openai's helper"): with_openai(lambda sdk: entered(sdk.chat.completions.stream(**REQUEST))),
    ("chat", "langchain"): lambda url: partial(gpt(url).stream, "Go"),
    ("chat", "langgraph"): lambda url: graph_of(gpt(url)),
    ("completions", "openai"): with_openai(lambda sdk: sdk.completions.create(model="m", prompt="Go", stream=True)),
    ("mistral", "mistral"): lambda url: partial(Mistral(api_key="none", server_url=url).chat.stream, **REQUEST),
    ("mistral", "openai"): chat,
    ("responses", "openai"): with_openai(lambda sdk: sdk.responses.create(model="m", input="Go", stream=True)),
    ("responses", "openai's helper"): with_openai(lambda sdk: entered(sdk.responses.stream(model="m", input="Go"))),
    ("responses", "langchain"): lambda url: partial(gpt(url, use_responses_api=True).stream, "Go"),
    ("anthropic", "anthropic"): with_anthropic(lambda sdk: sdk.messages.create(**REQUEST, max_tokens=9, stream=True)),
    ("anthropic", "helper"): with_anthropic(lambda sdk: entered(sdk.messages.stream(**REQUEST, max_tokens=9))),
    ("gemini", "google"): with_google(lambda sdk: sdk.models.generate_content_stream(model="m", contents="Go")),
    ("interactions", "google"): interactions,
    ("earlier interactions", "google"): interactions,
    ("ollama", "ollama"): lambda url: partial(ollama.Client(url).chat, **REQUEST, stream=True),
    ("bedrock", "boto3"): bedrock,
}


# Google's SDK warns that its interactions are experimental, and Pydantic of a reason that an SDK does not list.
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("format, sdk", SDKS)
def test_every_case_has_the_tables_outcome(sw, c, host, format, sdk):
    request = SDKS[format, sdk](host.url)

    def source_of(items):
        host.reply(format, items)
        return request()

    check_table(sw, c, format, source_of, sdk)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("format, sdk", [key for key in SDKS if "helper" not in key[1] and "lang" not in key[1]])
def test_a_stream_without_any_item_fails_the_job(sw, c, host, format, sdk):
    request = SDKS[format, sdk](host.url)
    host.reply(format, [])
    with pytest.raises(StreamError, match="before its ending"):
        sw.job(c, "j", lambda job: job.stream(request()))


def test_the_async_client_writes_the_whole_answer(server, sw, c, host):
    async def work(job):
        async with openai.AsyncOpenAI(base_url=host.url, api_key="none") as sdk:
            return await job.stream(await sdk.chat.completions.create(**REQUEST, stream=True))

    async def deliver():
        async with AsyncClient(server.url, server.token) as client:
            await client.job(c, "j", work)

    host.reply("chat", *requests_of("chat", ["begin", "text It is ", "text Paris.", "end stop"]))
    asyncio.run(deliver())
    assert sw.get_run(c, "j").result == sw.get_run(c, "j").parts["answer"] == "It is Paris."


def test_a_cancel_closes_the_stream(sw, c, host):
    def work(job):
        sw.cancel_run(c, "j", user="alice")
        job.stream(stream, text=lambda chunk: until(lambda: job.cancelled) and "")

    host.reply("chat", *requests_of("chat", ["begin", "text It is ", "end stop"]))
    stream = chat(host.url)()
    sw.job(c, "j", work)
    assert (sw.get_run(c, "j").state, stream.response.is_closed) == ("cancelled", True)


def test_langchains_chunks_need_no_ending_from_other_models(sw, c, caplog):
    def streamed(id, items):
        return sw.job(c, id, lambda job: job.stream(items))

    chunk = AIMessageChunk("a", response_metadata={"finish_reason": "stop"})
    forms = [chunk, (chunk, {"langgraph_node": "agent"}), {"event": "on_chat_model_stream", "data": {"chunk": chunk}}]
    assert ([streamed(id, [item]) for id, item in enumerate(forms)], caplog.text) == (["a"] * 3, "")
    assert streamed("unknown", FakeListChatModel(responses=["abcd"]).stream("Go")) == "abcd"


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

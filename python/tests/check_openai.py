"""job.stream with OpenAI's SDK on a mock model. Run by `make check-python`."""

import asyncio
import json

import openai
import pytest
from proxy import Proxy
from server import until

from statuswire import AsyncClient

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

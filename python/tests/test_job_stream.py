"""job.stream reads how a model's stream ends. check_openai.py repeats this with OpenAI's SDK."""

import asyncio
import json
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from server import ROOT

from statuswire import AsyncClient, StreamError

APIS = json.loads((ROOT / "test" / "queue" / "model-streams.json").read_text())


def events_of(api, ending):
    return [*APIS[api]["start"], *[APIS[api]["token"]] * 4, *APIS[api]["endings"].get(ending, [])]


def as_objects(events):
    return json.loads(json.dumps(events), object_hook=lambda fields: SimpleNamespace(**fields))


@pytest.fixture(params=["sync", "async"])
def streamed(request, server, sw, c):
    """Does a job that streams the items, and returns its run."""

    async def deliver(id, items, options):
        async def source():
            for item in items:
                yield item

        async with AsyncClient(server.url, server.token) as client:
            await client.job(c, id, lambda job: job.stream(source(), **options))

    def run(id, items, **options):
        with suppress(StreamError):
            if request.param == "sync":
                sw.job(c, id, lambda job: job.stream(items, **options))
            else:
                asyncio.run(deliver(id, items, options))
        return sw.get_run(c, id)

    return run


@pytest.mark.parametrize("api", APIS)
def test_the_ending_decides_the_outcome(streamed, caplog, api):
    for id, items in enumerate([events_of(api, "whole"), as_objects(events_of(api, "whole"))]):
        run = streamed(id, items, require_end=True)
        assert (run.state, run.result, run.parts, caplog.text) == ("completed", "aaaa", {"answer": "aaaa"}, "")
    assert streamed("limited", events_of(api, "limited"), require_end=True).state == "completed"
    assert "early" in caplog.text
    assert "overloaded" in streamed("fails", events_of(api, "fails")).error
    assert streamed("gives up", as_objects(events_of(api, "gives up")), text=lambda item: "b").state == "failed"


@pytest.mark.parametrize("api", APIS)
def test_a_missing_ending_only_warns_unless_it_is_required(streamed, caplog, api):
    assert "before its ending" in streamed("strict", events_of(api, "cut"), require_end=True).error
    assert streamed("second", events_of(api, "whole") + events_of(api, "cut"), require_end=True).state == "failed"
    assert not caplog.text
    assert streamed("lenient", events_of(api, "cut")).state == "completed"
    assert "require_end" in caplog.text


def test_strings_and_own_items_need_no_ending(streamed, caplog):
    own = [{"type": "error", "message": "a"}, {"type": "chunk", "message": "b"}]
    assert streamed("strings", ["a", None, "b"], require_end=True).result == "ab"
    assert streamed("own", own, text=lambda item: item["message"]).result == "ab"
    assert streamed("empty", []).state == "completed"
    assert not caplog.text
    assert streamed("nothing", [], require_end=True).state == "failed"


def test_an_applications_mock_of_a_chunk_is_no_failure(streamed):
    chunks = [MagicMock(choices=[MagicMock(index=0, delta=MagicMock(content=text))]) for text in ("a", None)]
    assert streamed("j", [*chunks, SimpleNamespace(choices=None)]).result == "a"

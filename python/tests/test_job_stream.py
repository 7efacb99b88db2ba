"""job.stream reads how a model's stream ends. check_openai.py repeats this with OpenAI's SDK."""

import asyncio
import json
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from server import ROOT

from statuswire import AsyncClient, StatuswireError

APIS = json.loads((ROOT / "test" / "queue" / "model-streams.json").read_text())
ENDINGS = json.loads((ROOT / "test" / "queue" / "model-endings.json").read_text())
FORMATS = {name: format for name, format in ENDINGS["formats"].items() if not format.get("onlyJavaScript")}
WHOLE_FORMATS = [name for name in FORMATS if FORMATS[name]["good"]]


def answer_of(name, reason=None, between=()):
    """Has the text aa. Without a reason, it is cut."""
    format = FORMATS[name]
    end = json.loads(json.dumps(format["end"]).replace("REASON", reason)) if reason else []
    return [*format["start"], format["token"], *between, format["token"], *end]


def text_in(name):
    return lambda item: "a" if item is FORMATS[name]["token"] else None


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
            await client.job(c, id, lambda job: job.stream(source(), **options), on_error=str)

    def run(id, items, **options):
        with suppress(StatuswireError):
            if request.param == "sync":
                sw.job(c, id, lambda job: job.stream(items, **options), on_error=str)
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
    assert streamed("strings", ["a", None, "b"]).result == "ab"
    assert streamed("own", own, text=lambda item: item["message"]).result == "ab"
    assert streamed("empty", []).state == "completed"
    assert not caplog.text
    assert streamed("nothing", [], require_end=True).state == "failed"


def test_an_applications_mock_of_a_chunk_is_no_failure(streamed):
    chunks = [MagicMock(choices=[MagicMock(index=0, delta=MagicMock(content=text))]) for text in ("a", None)]
    assert streamed("j", [*chunks, SimpleNamespace(choices=None)]).result == "a"


@pytest.mark.parametrize("name", FORMATS)
def test_every_reason_but_the_good_ones_is_a_warning(streamed, caplog, name):
    format = FORMATS[name]
    for reason in format["good"]:
        for id, items in enumerate([answer_of(name, reason), as_objects(answer_of(name, reason))]):
            if id == 0 or name not in ("bedrock", "langchain"):  # their SDKs keep the dictionaries
                assert (streamed(f"{reason} {id}", items, require_end=True).result, caplog.text) == ("aa", "")
    for reason in format["early"]:
        assert streamed(reason, answer_of(name, reason), require_end=True).result == "aa"
        assert caplog.messages.pop().endswith(f"early, with the reason {reason}")
    if "refusal" in format:
        assert streamed("refused", answer_of(name, format["good"][0], [format["refusal"]])).result == "aa"
        assert caplog.messages.pop().endswith("early, with the reason refusal")


@pytest.mark.parametrize("name", FORMATS)
def test_require_end_fails_only_where_a_whole_answer_has_an_ending(streamed, caplog, name):
    expected = ("completed", True) if FORMATS[name].get("mayLackEnding") else ("failed", False)
    assert (streamed("j", answer_of(name), require_end=True).state, "cannot check" in caplog.text) == expected


def test_require_end_warns_that_it_cannot_check_other_items(streamed, caplog):
    assert streamed("strings", ["a", "b"], require_end=True).result == "ab"
    assert streamed("own", ENDINGS["own"], text=lambda item: "", require_end=True).state == "completed"
    assert ["cannot check" in message for message in caplog.messages] == [True, True]


@pytest.mark.parametrize("name", WHOLE_FORMATS)
def test_an_applications_own_item_does_not_fail_the_job(streamed, name):
    for id, own in enumerate([*ENDINGS["own"], *as_objects(ENDINGS["own"])]):
        items = [own, *answer_of(name, FORMATS[name]["good"][0], [own]), own]
        assert streamed(id, items, text=text_in(name)).result == "aa", own


@pytest.mark.parametrize("name", ["chat", "responses", "anthropic"])
def test_an_applications_own_item_neither_ends_nor_cuts_an_answer(streamed, name):
    others = [{"type": "finish"}, *([{"type": "message_stop"}] if name != "anthropic" else [])]
    own = [*others, *ENDINGS["own"]]
    assert streamed("cut", answer_of(name) + own, text=text_in(name), require_end=True).state == "failed"
    whole = own + answer_of(name, FORMATS[name]["good"][0], own) + own
    assert streamed("whole", whole, text=text_in(name), require_end=True).result == "aa"


class Touchy:
    def refuse(self, *_):
        raise RuntimeError("do not look")

    __getattr__ = __eq__ = __hash__ = __bool__ = __iter__ = __len__ = refuse


class TouchyDict(dict):
    get = __getitem__ = __iter__ = Touchy.refuse


class Lazy:
    __class__ = property(Touchy.refuse)


@pytest.mark.parametrize("name", ["chat", "responses", "anthropic"])
def test_looking_at_an_applications_own_item_never_raises(streamed, name):
    fields = ["type", "error", "choices", "delta", "response", "candidates", "created_at"]
    own = [Touchy(), TouchyDict(), Lazy(), *({field: Touchy()} for field in fields), {"choices": [Touchy()]}]
    own.append({"type": "response.note", "response": {"status": Touchy()}})
    assert streamed("j", own + answer_of(name, FORMATS[name]["good"][0], own), text=text_in(name)).result == "aa"


def test_an_error_in_the_models_form_is_a_warning_if_the_model_goes_on(streamed, caplog):
    assert streamed("j", answer_of("chat", "stop", [{"error": {"message": "no such order"}}])).result == "aa"
    assert "looks like an error" in caplog.text


@pytest.mark.parametrize("name", [name for name in FORMATS if "breaks" in FORMATS[name]])
def test_an_error_at_which_the_answer_breaks_off_fails_the_job(streamed, name):
    for id, error in enumerate([*FORMATS[name]["breaks"], *as_objects(FORMATS[name]["breaks"])]):
        assert "overloaded" in streamed(id, [*answer_of(name), error]).error, error


@pytest.mark.parametrize("name", WHOLE_FORMATS)
def test_an_item_of_another_shape_changes_nothing(streamed, caplog, name):
    search = {"tool": "search", "error": "no such order"}
    for id, own in enumerate([search, 7, *(one["item"] for one in ENDINGS["foreign"] if one["like"] != name)]):
        items = [search, *answer_of(name, FORMATS[name]["good"][0], [own]), own]
        assert (streamed(id, items, require_end=True).result, caplog.text) == ("aa", ""), own


def test_an_answer_of_openai_or_anthropic_may_follow_another_and_other_text_is_reported(streamed, caplog):
    def answers(*names):
        return [item for name in names for item in answer_of(name, FORMATS[name]["good"][0])]

    items = answers("gemini", "chat", "anthropic", "responses", "completions", "chat")
    assert (streamed("whole", items, require_end=True).result, caplog.text) == ("aa" * 6, "")
    assert streamed("mixed", answers("chat", "gemini")).result == "aa"
    assert "second format" in caplog.text


def test_other_items_need_the_option_text_unless_a_models_follow(streamed):
    for id, items in enumerate([["a", {"word": "b"}], [{"word": "b"}, {"choices": []}], [7]]):
        with pytest.raises(TypeError, match="pass `text`"):
            streamed(id, items, require_end=True)
    assert streamed("bare", [{"word": "b"}, {"choices": [{"text": "a"}]}]).result == "a"


@pytest.mark.parametrize("reason, is_early", [(1, False), (2, True)])
def test_geminis_reason_may_be_a_number(streamed, caplog, reason, is_early):
    chunk = {"candidates": [{"content": {"role": "model", "parts": [{"text": "a"}]}, "finish_reason": reason}]}
    assert streamed("j", [chunk], require_end=True).result == "a"
    assert [message.endswith("with the reason 2") for message in caplog.messages] == [True] * is_early

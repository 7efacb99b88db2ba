"""job.stream reads how a model's stream ends. check_models.py repeats the table behind the SDKs."""

import asyncio
import json
from contextlib import suppress
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from model_table import FORMATS, check_table, requests_of
from server import ROOT

from statuswire import AsyncClient, StatuswireError, StreamError

LOOKALIKES = json.loads((ROOT / "test" / "queue" / "model-lookalikes.json").read_text())


def items_of(format, *stream):
    return [item for request in requests_of(format, stream) for item in request]


def chat(text, reason):
    return items_of("chat", "begin", f"text {text}", f"end {reason}")


TOKENS = {name: items_of(name, "text a")[0] for name in FORMATS}


def cut_answer(name, between=()):
    """Has the text aa."""
    return [*items_of(name, "begin"), TOKENS[name], *between, TOKENS[name]]


def whole_answer(name, between=()):
    return [*cut_answer(name, between), *items_of(name, "end $stop")]


def text_in(name):
    return lambda item: "a" if item is TOKENS[name] else None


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


@pytest.mark.parametrize("format", FORMATS)
def test_every_case_has_the_tables_outcome(sw, c, format):
    check_table(sw, c, format, lambda items: items)


def test_both_clients_report_a_cut_a_stop_and_a_gap(streamed):
    assert "before its ending" in streamed("cut", cut_answer("chat")).error
    assert streamed("lenient", cut_answer("chat"), require_end=False).result == "aa"
    run = streamed("limited", chat("a", "tool_calls") + chat("b", "length"))
    assert (run.result, run.parts) == ("a\n\nb", {"answer": "a\n\nb", "answer.stopped_early": "length: length"})
    assert streamed("paused", chat("a", "pause_turn")).parts["answer.stopped_early"] == "pause: pause_turn"


def test_what_the_run_says_about_a_stop_goes_with_the_parts_text(sw, c):
    def work(job):
        job.stream(chat("a", "length"), part="draft")
        job.stream(chat("b", "length"))
        job.replace("")
        job.stream(chat("c", "stop"))

    sw.job(c, "j", work)
    parts = {"draft": "a", "draft.stopped_early": "length: length", "answer": "c", "answer.stopped_early": ""}
    assert sw.get_run(c, "j").parts == parts


@pytest.mark.parametrize(
    "keep_text, reason, text, stop",
    [(False, "length", "b", ""), (True, "length", "ab", "length: length"), (True, "pause_turn", "ab", "")],
)
def test_a_later_attempt_corrects_what_the_run_says_about_a_stop(sw, c, keep_text, reason, text, stop):
    def work(job, items):
        job.stream(items)
        job.ask_and_release("Go on?", id="q")

    sw.job(c, "j", lambda job: work(job, chat("a", reason)), keep_text=keep_text)
    assert reason in sw.get_run(c, "j").parts["answer.stopped_early"]
    sw.answer_run(c, "j", question="q", value="yes", user="alice")
    sw.job(c, "j", lambda job: work(job, chat("b", "stop")), keep_text=keep_text)
    assert sw.get_run(c, "j").parts == {"answer": text, "answer.stopped_early": stop}


def test_no_gap_follows_the_works_own_text_or_an_ending_in_the_middle_of_one_reply(sw, c):
    def work(job):
        job.stream(chat("a", "stop"))
        job.write(" and ")
        job.stream({"id": "r", "choices": [{"delta": {"content": text}, "finish_reason": "stop"}]} for text in "bc")
        return job.stream(chat("d", "stop"))

    assert sw.job(c, "j", work) == "d"
    assert sw.get_run(c, "j").parts["answer"] == "a and bc\n\nd"


def test_strings_and_own_items_need_no_ending(streamed, caplog):
    own = [{"type": "error", "message": "a"}, {"type": "chunk", "message": "b"}]
    assert streamed("strings", ["a", None, "b"]).result == "ab"
    assert streamed("own", own, text=lambda item: item["message"]).result == "ab"
    assert streamed("empty", []).state == "completed"
    assert streamed("lookalikes", LOOKALIKES["own"], text=lambda item: "").state == "completed"
    assert not caplog.text
    assert streamed("nothing", [], require_end=True).state == "failed"


def test_an_applications_mock_of_a_chunk_is_no_failure(streamed):
    chunks = [MagicMock(choices=[MagicMock(index=0, delta=MagicMock(content=text))]) for text in ("a", None)]
    assert streamed("j", [*chunks, SimpleNamespace(choices=None)]).result == "a"


@pytest.mark.parametrize("name", FORMATS)
def test_an_item_that_resembles_a_models_neither_fails_ends_nor_cuts_an_answer(sw, c, caplog, name):
    def read(id, items, **options):
        return sw.job(c, id, lambda job: job.stream(items, **options))

    search = {"tool": "search", "error": "no such order"}
    for id, own in enumerate([search, 7, *(one["item"] for one in LOOKALIKES["foreign"] if one["like"] != name)]):
        assert (read(f"foreign {id}", [search, *whole_answer(name, [own]), own]), caplog.text) == ("aa", ""), own
    for id, own in enumerate([*LOOKALIKES["own"], *as_objects(LOOKALIKES["own"])]):
        assert read(id, [own, *whole_answer(name, [own]), own], text=text_in(name)) == "aa", own
    with pytest.raises(StreamError):
        read("cut", cut_answer(name) + LOOKALIKES["own"], text=text_in(name))


@pytest.mark.parametrize("name", FORMATS)
def test_an_item_of_an_unknown_type_changes_nothing_wherever_it_is(sw, c, name):
    def read(id, items, at):
        return sw.job(c, f"{id} {at}", lambda job: job.stream([*items[:at], {"type": "new_kind"}, *items[at:]]))

    for at in range(len(whole_answer(name)) + 1):
        assert read("whole", whole_answer(name), at) == "aa"
        with pytest.raises(StreamError, match="closed before its ending"):
            read("cut", cut_answer(name), at)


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
    assert streamed("j", own + whole_answer(name, own), text=text_in(name)).result == "aa"


@pytest.mark.parametrize("name", [name for name in FORMATS if name != "langchain"])  # it raises its hosts' errors
def test_an_item_with_only_the_fields_of_a_hosts_error_counts_unless_text_follows(streamed, caplog, name):
    for id, error in enumerate(LOOKALIKES["errors"]):
        assert "overloaded" in streamed(id, [*whole_answer(name), error], text=text_in(name)).error, error
        assert streamed(f"inside {id}", whole_answer(name, [error])).result == "aa"
        assert "looks like an error" in caplog.messages.pop()
    for id, error in enumerate([*LOOKALIKES["breaks"], *as_objects(LOOKALIKES["breaks"])]):
        assert "overloaded" in streamed(f"breaks {id}", [*cut_answer(name), error]).error, error


def test_a_hosts_error_before_any_other_item_fails_the_job_also_with_the_option_text(streamed):
    for name in ("chat", "responses", "anthropic", "gemini", "interactions", "bedrock"):
        assert "overloaded" in streamed(name, items_of(name, "error"), text=lambda item: None).error


def test_an_answer_of_openai_or_anthropic_may_follow_another_and_other_text_is_reported(streamed, caplog):
    def answers(*names):
        return [item for name in names for item in whole_answer(name)]

    items = answers("gemini", "chat", "anthropic", "responses", "completions", "chat")
    assert (streamed("whole", items).result, caplog.text) == ("\n\n".join(["aa"] * 6), "")
    assert streamed("mixed", answers("chat", "gemini")).result == "aa"
    assert "second format" in caplog.text


def test_other_items_need_the_option_text_unless_a_models_follow(streamed):
    ai_sdk = [{"type": "start"}, {"type": "text-delta", "id": "0", "delta": "a"}, {"type": "finish"}]
    all_skipped = [ai_sdk, [{"choices": []}, {"word": "b"}], [{"type": "response.note"}, ""]]
    for id, items in enumerate([["a", {"word": "b"}], [{"word": "b"}, {"choices": []}], [7], *all_skipped]):
        with pytest.raises(TypeError, match="pass `text`"):
            streamed(id, items)
    assert streamed("bare", [{"word": "b"}, {"choices": [{"text": "a"}]}]).result == "a"


@pytest.mark.parametrize("reason, is_early", [(1, False), (2, True)])
def test_geminis_reason_may_be_a_number(streamed, caplog, reason, is_early):
    chunk = {"candidates": [{"content": {"role": "model", "parts": [{"text": "a"}]}, "finish_reason": reason}]}
    assert streamed("j", [chunk]).result == "a"
    assert [message.endswith("with the reason MAX_TOKENS") for message in caplog.messages] == [True] * is_early

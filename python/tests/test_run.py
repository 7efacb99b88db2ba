"""Faults of the network and the server are in the scenarios that all worker libraries share, in test/."""

import gc
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from server import until

import statuswire
from statuswire import Client, RunCancelledError, RunDoneError


def test_the_block_decides_the_end(sw, c):
    for error, state, text in [
        (ValueError("no rows"), "failed", "ValueError: no rows"),
        (KeyboardInterrupt(), "failed", "KeyboardInterrupt"),
        (OSError("x" * 2_000_000), "failed", "OSError: xxx"),
    ]:
        with pytest.raises(type(error)), sw.run(c) as run:
            run.write("so far")
            raise error
        stored = run.get()
        assert (stored.state, stored.parts, stored.error[: len(text)]) == (state, {"answer": "so far"}, text)
    with sw.run(c, id="a/b: ü?", title="t" * 2_000_000) as run:
        assert run.end(result={"rows": 3}) == "completed"
    assert sw.get_run(c, "a/b: ü?").result == {"rows": 3}
    with pytest.raises(statuswire.ClosedError):
        run.write("late")
    with pytest.raises(RunDoneError):
        sw.run(c, id=run.id, attempt=2)
    page = sw.list_runs(c, states=["failed"], limit=2)
    assert (len(page.runs), len(sw.list_runs(c, states=["failed"], cursor=page.next).runs)) == (2, 1)
    failed = sw.get_run(c, page.runs[0].id)
    with sw.run(c, id=failed.id, attempt=2) as run:
        assert run.get().failed_attempts == (
            statuswire.FailedAttempt(
                number=1, state="failed", error=failed.error, at=failed.ended_at, user_error="An error occurred."
            ),
        )


@pytest.mark.parametrize("result", [object(), "x" * 200_000], ids=["not JSON", "too large"])
def test_an_invalid_result_fails_the_run(sw, c, result):
    with pytest.raises(statuswire.BadRequestError), sw.run(c) as run:
        run.end(result=result)
    assert run.get().state == "failed"


@pytest.mark.parametrize("interval", [0, 0.04])
def test_any_writes_give_the_exact_text(server, c, interval):
    rng, want = random.Random(1), {"a": "", "b": ""}
    pieces = ["", " ", "\r\n", "\r", "\0", '"\\', "é", "😀", "\u2028", "word"]
    with Client(server.url, server.token, flush_interval=interval, buffer_size=50_000) as sw:
        with sw.run(c, replace=True) as run:
            for _ in range(1_000):
                part, text = rng.choice("ab"), rng.choice(pieces) * (40_000 if rng.random() < 0.02 else 1)
                if rng.random() < 0.01:
                    assert run.get().parts.get(part, "") == want[part]
                    run.write("superseded", part=part)
                    run.replace(text, part=part)
                    want[part] = text
                else:
                    run.write(text or None, part=part)
                    want[part] += text
        assert run.get().parts == want


def test_surrogates_do_not_fail_the_run(sw, c):
    with sw.run(c) as run:
        for text in ["a\ud83d", "\ude00", " caf\udce9", " \ud83dx"]:
            run.write(text)
            run.flush()
    assert run.get().parts["answer"] == "a😀 caf\ufffd \ufffdx"


def test_the_first_token_goes_at_once_and_later_ones_are_merged(server, c, history):
    with Client(server.url, server.token, flush_interval="3650d") as sw, sw.run(c) as run:
        run.write("first")
        until(lambda: history("engine"))
        for token in "merged":
            run.write(token)
        run.publish("tool", "status")
        with pytest.raises(statuswire.BadRequestError):
            run.publish("nope", "rejected")
        print("last", file=run)
    assert [status["text"] for status in history("engine", "tool")] == ["first", "merged", "status", "last\n"]


def test_threads_share_a_run(sw, c):
    with sw.run(c) as run, ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda part: [run.write(f"{n} ", part=part) for n in range(5_000)], range(4)))
    assert run.get().parts == dict.fromkeys("0123", "".join(f"{n} " for n in range(5_000)))


def test_text_over_the_limit_fails_the_run_even_if_the_error_is_ignored(sw, c):
    with pytest.raises(statuswire.BadRequestError) as raised, sw.run(c) as run:
        with pytest.raises(statuswire.BadRequestError):
            run.write("x" * 5_000_000)
        until(lambda: sw.get_run(c, run.id, parts=False).state == "failed")
    assert raised.value.code == "run_limit"
    assert run.get(parts=False).state == "failed"


def test_a_cancel_raises_at_every_call(sw, c):
    with sw.run(c) as run:
        run.write("kept")
        sw.cancel_run(c, run.id, user="bob")
        until(lambda: run.cancelled)
        calls = [lambda: run.write(""), lambda: run.ask("?"), lambda: run.publish("info", "a"), run.flush, run.check]
        for call in [*calls, lambda: list(run.track([1]))]:
            with pytest.raises(RunCancelledError):
                call()
    stored = run.get()
    assert (stored.state, stored.cancelled_by, stored.parts) == ("cancelled", "bob", {"answer": "kept"})


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("run end {} r", RunCancelledError),
        ("run end {} r --state=failed", statuswire.RunEndedError),
        ("conversation delete {}", RunCancelledError),
    ],
)
def test_an_operator_stops_a_waiting_worker(server, sw, c, command, error):
    def work():
        with sw.run(c, id="r") as run:
            run.ask("Go on?")

    with ThreadPoolExecutor() as pool:
        job = pool.submit(work)
        until(lambda: sw.list_runs(c, states=["waiting"]).runs)
        server.cli(*command.format(c).split())
    assert type(job.exception()) is error


def test_the_run_continues_after_a_question_expires(sw, c):
    with sw.run(c) as run, pytest.raises(statuswire.QuestionExpiredError):
        run.ask("Anyone?", timeout=0.1)
    assert run.state == "completed"


def test_waiting_without_a_worker(sw, alice, c):
    def job():
        with sw.run(c, id="refund", attempt="next", resume=True) as run:
            run.write(f"{run.attempt} ")
            question = run.ask_without_waiting("How much?", id="amount", timeout="7d")
            if question.state == "open":
                run.release()
        return run.state, question.answer, question.answered_by

    assert job() == ("waiting", None, None)
    alice.answer_run(c, "refund", question="amount", value=0, attempt=1)
    assert job() == ("completed", 0, "alice")
    assert sw.get_run(c, "refund").parts == {"answer": "1 2 "}


def test_an_answer_names_the_question_that_the_user_saw(sw, alice, c):
    with sw.run(c, id="r") as run:
        asked_at = run.ask_without_waiting("Refund?", id="q").asked_at
        with pytest.raises(statuswire.ConflictError):
            alice.answer_run(c, "r", question="q", value=1, asked_at="2020-01-01T00:00:00Z")
        for malformed in ("", "yesterday"):
            with pytest.raises(statuswire.BadRequestError):
                alice.answer_run(c, "r", question="q", value=1, asked_at=malformed)
        assert alice.answer_run(c, "r", question="q", value=1, asked_at=asked_at).questions["q"].answer == 1


def test_closing_the_client_sends_the_text_and_fails_only_an_open_block(sw, alice, c):
    other = sw.run(c)
    with pytest.raises(statuswire.ClosedError), sw.run(c) as run:
        run.write("kept")
        other.write("too")
        sw.close()
        run.check()
    stored = [alice.get_run(c, one.id) for one in (run, other)]
    assert [(one.state, one.parts["answer"]) for one in stored] == [("failed", "kept"), ("running", "too")]


def test_a_dropped_run_times_out(sw, c):
    sw.run(c, id="dropped", timeout=1)
    until(lambda: (gc.collect(), sw.get_run(c, "dropped").state)[1] == "timed_out")


def test_track(sw, c, history):
    with sw.run(c) as run:
        assert sum(run.track(range(100_000), "Rows", interval="1h")) == sum(range(100_000))
        assert list(run.track([], interval="1h")) == []
        for n in run.track(iter(range(9)), interval="1h"):
            if n == 2:
                break
        run.flush()
        texts = [status["text"] for status in history("progress")]
        assert texts == ["Rows: 0 of 100000", "Rows: 100000 of 100000", "0 of 0", "0", "2"]
        for n in run.track(iter(range(4)), total=4):
            if n == 3:  # a slow item after fast ones
                until(lambda: history("progress")[-1]["text"] == "3 of 4")
    assert run.get().progress["metadata"].items() >= {"step": 4, "total_steps": 4, "remaining_seconds": 0}.items()


def test_nested_loops_are_throttled_together(sw, c, history):
    started, rows = time.monotonic(), 0
    with sw.run(c) as run:
        for _ in run.track(range(2_000), "Files"):
            rows += sum(1 for _ in run.track(range(3), "Rows"))
    seconds, texts = time.monotonic() - started, [status["text"] for status in history("progress")]
    assert (rows, texts[-1]) == (6_000, "Files: 2000 of 2000")
    assert len(texts) < 15 + 16 * seconds


def test_rejected_progress_does_not_harm_the_run(server, c, caplog):
    token = server.key("no-progress", "--category=engine", "--category=workflow")
    with Client(server.url, token) as sw, sw.run(c) as run:
        for token in run.track("abc"):
            run.write(token)
    assert run.state == "completed"
    assert caplog.text.count("could not publish progress") == 1


@pytest.mark.parametrize("fault", [None, "unknown route", "lost reply", "lookups"])
def test_runs_share_requests(server, proxy, c, fault):
    def intercept(request):
        if request.path == "/v1/statuses" and fault == "unknown route":
            return 404, b"not found"
        if request.path == "/v1/statuses" and fault == "lookups":
            alone = {"error": {"code": 503, "err_code": 20030}, "alone": True}
            return 200, json.dumps({"results": [alone] * len(json.loads(request.body))}).encode()
        if fault == "lost reply" and proxy.seen("/v1/statuses")[:1] == [request]:
            return request.forward() and (502, b"")
        return None

    def write():
        tokens.append(f"{len(tokens)} ")
        for run in runs:
            run.write(tokens[-1])
        return proxy.seen("/v1/statuses")

    proxy.intercept, tokens = intercept, []
    with Client(proxy.url, server.token) as sw:
        rejected, *runs = [sw.run(c) for _ in range(6)]
        until(write)
        rejected.write("a", category="nope")
        write()
        assert [(run.end(), run.get().parts["answer"]) for run in runs] == [("completed", "".join(tokens))] * 5
        with pytest.raises(statuswire.BadRequestError, match="nope"):
            rejected.end()
    for request in proxy.seen("/v1/statuses"):
        ids = [item["status"]["run"] for item in json.loads(request.body)]
        assert len(ids) == len(set(ids)) > 1


def test_replacing_needs_the_option(sw, c):
    with sw.run(c) as run, pytest.raises(statuswire.BadRequestError, match="replace=True"):
        run.replace("text")


@pytest.mark.parametrize("length", [2_000, 500_000])
def test_questions_that_differ_only_in_their_cut_end_conflict(sw, c, length):
    with sw.run(c) as run:
        for _ in range(2):
            assert run.ask_without_waiting("€" * length + "staging", id="q").text.endswith("€…")
        with pytest.raises(statuswire.ConflictError):
            run.ask_without_waiting("€" * length + "production", id="q")

"""The job call, beyond the shared table of outcomes."""

import asyncio
import logging
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from server import BINARY, MAY_HANG, Server, until

from statuswire import (
    AsyncClient,
    AuthenticationError,
    BadRequestError,
    Client,
    ClosedError,
    LogHandler,
    NotFoundError,
    QuestionExpiredError,
    RunReplacedError,
    StatuswireError,
    testing,
)


def fail(job):
    raise ValueError("boom")


def forbidden(job):
    pytest.fail("the work was called")


async def coroutine(job=None):
    pass


def generator(job=None):
    yield


async def async_generator(job=None):
    yield


@pytest.mark.parametrize("lazy", [coroutine, generator, async_generator])
def test_work_that_was_not_run_is_not_completed(sw, c, lazy):
    for work in (lazy, lambda job: job.commit(lazy) and None, lambda job: job.step("s", lazy) and None):
        with pytest.raises(TypeError, match="the function returned"):
            sw.job(c, "j", work)
        assert sw.get_run(c, "j").state == "failed"


def test_a_mistake_in_the_call_raises_before_the_work(server, sw, c):
    for kind, options in [
        (TypeError, {"attempt": 1}),
        (BadRequestError, {"queue": "default"}),
        (BadRequestError, {"pause_on": KeyError()}),
        (NotFoundError, {"if_exists": True}),
    ]:
        with pytest.raises(kind):
            sw.job(c, "j", forbidden, **options)
    with Client(server.url, "swk_wrong") as unauthenticated, pytest.raises(AuthenticationError):
        unauthenticated.job(c, "j", forbidden)
    assert sw.list_runs(c).runs == []


def test_an_empty_job_costs_three_requests_at_most(server, proxy, c):
    with Client(proxy.url, server.token) as sw:
        sw.job(c, "j", lambda job: None)
    assert sorted(request.command for request in proxy.requests) in (["GET", "POST", "PUT"], ["POST", "PUT"])


def test_logs_and_progress_go_to_the_job_or_its_step_on_the_test_server():
    log = logging.Logger("job")
    log.addHandler(LogHandler(part="log"))

    def work(job):
        log.info("job")
        job.step("s", lambda step: [log.info("row %d", n) for n in step.track(range(2))])
        job.publish("no-such-category", "is dropped")
        for n in range(1_000):
            job.progress("Rows", n + 1, 1_000)
        return [job.ask("First?"), job.ask_and_release("Second?")]

    with testing.Server(binary=BINARY) as server:
        sw, c = server.client, server.conversation
        server.will_answer("a")
        assert sw.job(c, "j", work, timeout="7m") is None
        server.answer("j", "b")
        assert sw.job(c, "j", work) == ["a", "b"]
        job, step = server.get_run("j"), server.get_run("j.s")
        assert (job.parts, job.progress["metadata"]["step"]) == ({"log": "job\njob\n"}, 1_000)
        assert (step.title, step.parts, step.progress["text"]) == ("s", {"log": "row 0\nrow 1\n"}, "2 of 2")

        sw.job(c, "k", lambda job: job.step("s", lambda step: server.cancel("k") or step.check() or forbidden(step)))
        assert server.get_run("k").state == "cancelled"


@pytest.mark.parametrize("result", [object(), "x" * 40_000], ids=["not JSON", "too large"])
def test_a_result_that_cannot_be_stored_is_omitted(sw, c, result):
    assert sw.job(c, "j", lambda job: result) is result
    assert sw.get_run(c, "j").result == {"result_omitted": True}
    with pytest.raises(ValueError, match="boom"):
        sw.job(c, "k", lambda job: fail(job.step("s", lambda step: result)))
    with pytest.raises(StatuswireError, match=r"cannot be restored.*decode"):
        sw.job(c, "k", lambda job: len(job.step("s", forbidden)))


def test_a_named_pause_and_keep_text_continue_the_text(sw, c):
    def work(job):
        job.write(str(job.attempt))
        fail(job)

    for options, error in [({"pause_on": ValueError}, None), ({"will_retry": True}, "ValueError: boom")]:
        with pytest.raises(ValueError):
            sw.job(c, "j", work, **options)
        assert (sw.get_run(c, "j").queued, sw.get_run(c, "j").error) == (True, error)
    sw.job(c, "j", lambda job: job.write("3"), keep_text=True)
    assert sw.get_run(c, "j").parts == {"answer": "123"}


def test_an_expired_question_raises(sw, c):
    def work(job):
        job.ask_and_release("Go?", timeout=1)

    sw.job(c, "j", work)
    until(lambda: sw.get_run(c, "j").state != "waiting")
    with pytest.raises(QuestionExpiredError):
        sw.job(c, "j", work)


def test_a_duplicate_without_an_adapter_waits_for_the_first_worker(sw, c, caplog, monkeypatch):
    monkeypatch.setattr("statuswire._job.job.sleep", lambda seconds: time.sleep(seconds / 100))

    def first(job):
        duplicates.append(pool.submit(sw.job, c, "j", forbidden))
        return until(lambda: "another worker holds" in caplog.text)

    with ThreadPoolExecutor() as pool:
        duplicates = []
        assert sw.job(c, "j", first) is duplicates[0].result() is True


def test_a_replaced_worker_stops_its_step_and_raises(sw, c):
    with pytest.raises(RunReplacedError):
        sw.job(c, "j", lambda job: job.step("s", lambda step: sw.run(c, id="j", attempt="next") and until(step.check)))
    assert (sw.get_run(c, "j").attempt, sw.get_run(c, "j.s").queued) == (2, True)


def test_a_loop_cannot_swallow_the_cancel_of_a_step(sw, c):
    def swallow():
        with suppress(Exception):
            steps[0].check()

    def part(step):
        steps.append(step)
        sw.cancel_run(c, step.id, user="alice")
        until(swallow)

    steps = []
    assert sw.job(c, "j", lambda job: forbidden(job.step("s", part))) is None
    assert [(run.state, run.error) for run in (sw.get_run(c, "j"), sw.get_run(c, "j.s"))] == [("cancelled", None)] * 2


def test_work_that_began_in_an_outage_stops_if_the_job_was_completed(server, proxy, sw, c):
    sw.job(c, "j", lambda job: "stored")
    proxy.disconnect()
    with Client(proxy.url, server.token) as late:
        assert late.job(c, "j", lambda job: proxy.reconnect() or until(job.check)) == "stored"


def test_the_work_begins_if_the_start_gets_no_reply(server, proxy, c, monkeypatch):
    monkeypatch.setattr("statuswire._job.worker._SILENCE_SECONDS", 0.05)
    release = proxy.hold("/runs/j")
    with Client(proxy.url, server.token) as sw:
        sw.job(c, "j", lambda job: job.write("a") or release.set())
        assert sw.get_run(c, "j").parts == {"answer": "a"}


def test_the_work_goes_on_without_its_key_but_cannot_commit(server, proxy, c, caplog):
    def work(job):
        proxy.intercept = lambda request: request.headers.replace_header("Authorization", "Bearer swk_revoked")
        job.write("a")
        results.append(job.step("s", lambda step: step.write("b") or "done"))
        job.commit(pytest.fail)

    results = []
    with Client(proxy.url, server.token) as sw, pytest.raises(AuthenticationError):
        sw.job(c, "j", work)
    assert results == ["done"] and "goes unreported" in caplog.text


def test_closing_the_client_queues_the_job(server, sw, c):
    client = Client(server.url, server.token)
    with pytest.raises(ClosedError):
        client.job(c, "j", lambda job: client.close())
    assert sw.get_run(c, "j").queued


def test_work_goes_on_through_a_restore_and_says_that_text_is_missing(tmp_path):
    def work(job):
        backup = server.back_up()
        job.write("lost")
        job.get()
        server.restore(backup)
        job.write("kept")
        return job.commit(lambda: job.attempt)

    with Server(tmp_path) as server, Client(server.url, server.token) as sw:
        sw.put_conversation("c", owner="alice")
        assert sw.job("c", "j", work) > 1
        run = sw.get_run("c", "j")
    assert (run.state, run.parts) == ("completed", {"answer": "[… earlier output is missing]\nkept"})


@pytest.mark.parametrize("by", ["user", "shutdown"])
def test_parallel_steps_stop_and_finish_their_clean_up(server, sw, c, by):
    started, cleaned = [], []

    async def part(step):
        try:
            started.append(step.id)
            await asyncio.sleep(MAY_HANG)
        finally:
            cleaned.append((await step.get()).id)

    async def work(job):
        await asyncio.gather(job.step("a", part), job.step("b", part), return_exceptions=True)

    async def main():
        async with AsyncClient(server.url, server.token) as client:
            call = asyncio.create_task(client.job(c, "j", work))
            await asyncio.to_thread(until, lambda: len(started) == 2)
            call.cancel() if by == "shutdown" else await client.cancel_run(c, "j", user="alice")
            await asyncio.wait([call])
            assert call.cancelled() if by == "shutdown" else call.result() is None

    asyncio.run(main())
    want = ("running", True, None) if by == "shutdown" else ("cancelled", False, None)
    assert [((run := sw.get_run(c, id)).state, run.queued, run.error) for id in ("j", "j.a", "j.b")] == [want] * 3
    assert sorted(cleaned) == ["j.a", "j.b"]


def test_a_long_log_keeps_the_beginning_of_an_earlier_attempt(sw, c):
    def work(job):
        job.write(f"attempt {job.attempt}\n", part="log")
        job.ask_and_release("Go?", id="q")
        for n in range(2_000):
            job.write(f"{n:0999d}\n", part="log")

    sw.job(c, "j", work)
    sw.answer_run(c, "j", question="q", value="yes", user="alice")
    sw.job(c, "j", work)
    beginning, end = sw.get_run(c, "j").parts["log"].split("[… earlier output omitted]\n")
    assert beginning.startswith("attempt 1\nattempt 2\n000") and end.endswith("1999\n") and len(end) == 1 << 20

"""With best_effort, the work goes on whatever happens to its report."""

import asyncio
import re

import pytest
from server import Server, until

import statuswire
from statuswire import AsyncClient, Client

LINES = [f"{n:06} {'é' * 46}\n" for n in range(50_000)]  # 5 MB


def assert_cut(text, whole):
    omitted, end = re.fullmatch(r"\[… (\d+) bytes of earlier output omitted\]\n(.+)", text, re.DOTALL).groups()
    assert whole.encode()[int(omitted) :] == end.encode()


@pytest.mark.parametrize("kind", ["sync", "async"])
def test_too_much_text_is_cut_visibly(server, sw, c, kind):
    def work(run):
        run.write("Summary", part="short")
        for line in LINES:
            run.write(line)
            done.append(line)
        run.write(" of all", part="short")

    async def main():
        async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="r", best_effort=True) as run:
            work(run)

    done = []
    if kind == "async":
        asyncio.run(main())
    else:
        with sw.run(c, id="r", best_effort=True) as run:
            work(run)
    stored = sw.get_run(c, "r")
    assert (done, stored.state, stored.result, stored.parts["short"]) == (LINES, "completed", None, "Summary of all")
    assert_cut(stored.parts["answer"], "".join(LINES))
    assert len(stored.parts["answer"].encode()) > 1_000_000


def test_a_small_limit_still_shows_the_end_while_the_work_goes_on(tmp_path):
    with Server(tmp_path, "runs { text: 64KB }") as server, Client(server.url, server.token) as sw:
        sw.put_conversation("c1", owner="alice")
        with sw.run("c1", best_effort=True) as run:
            run.write(whole := "".join(LINES[:3_000]))
            until(lambda: sw.get_run("c1", run.id).parts.get("answer", "").endswith(LINES[2_999]))
        assert_cut(run.get().parts["answer"], whole)
        assert run.state == "completed"


def test_the_work_starts_during_an_outage_and_is_reported_after_it(server, sw, proxy, c, history, caplog):
    proxy.intercept = lambda _: (503, b"")
    with Client(proxy.url, server.token) as client, client.run(c, id="r", attempt="next", best_effort=True) as run:
        run.write("early ")
        assert (run.publish("info", "queued").sequence, run.attempt) == (0, 0)
        proxy.intercept = lambda _: None
        until(lambda: run.attempt)
        run.write("late")
    stored = sw.get_run(c, "r")
    assert (stored.state, stored.parts) == ("completed", {"answer": "early late"})
    assert [(status["text"], status["run"]) for status in history("info")] == [("queued", "r")]
    assert "not reported yet" in caplog.text


def test_text_lost_in_an_outage_is_sent_again(server, sw, proxy, c):
    with Client(proxy.url, server.token, retry_for=0) as client, client.run(c, best_effort=True) as run:
        run.write("a ")
        run.flush()
        proxy.intercept = lambda request: (503, b"") if request.path.endswith("/statuses") else None
        run.write("b ")
        run.flush()
        proxy.intercept = lambda _: None
        run.write("c")
    stored = sw.get_run(c, run.id)
    assert (stored.state, stored.parts) == ("completed", {"answer": "a b c"})


@pytest.mark.parametrize("fault", ["down", "hangs", "token"])
def test_without_a_server_the_work_is_done_but_nothing_is_decided(server, proxy, c, caplog, fault):
    release, done = proxy.hold("" if fault == "hangs" else "never"), []
    if fault == "down":
        proxy.intercept = lambda _: (502, b"")
    with Client(proxy.url, server.token[:-1] if fault == "token" else server.token, retry_for=0) as sw:
        with sw.run(c, best_effort=True) as run:
            for n in run.track(range(3)):
                run.write("row")
                run.publish("info", "row", metadata={"bad": object()})
                done.append(n)
            for decide in (lambda: run.ask("Go on?"), run.point_of_no_return):
                with pytest.raises((statuswire.UnavailableError, statuswire.AuthenticationError)):
                    decide()
    release.set()
    assert done == [0, 1, 2]
    assert re.search("goes unreported|could not report the end", caplog.text)


def test_a_server_that_falls_behind_does_not_hold_up_the_work(server, sw, proxy, c):
    release, line = proxy.hold("/statuses"), "x" * 99_999 + "\n"
    with Client(proxy.url, server.token) as client, client.run(c, best_effort=True) as run:
        for _ in range(300):
            run.write(line)
        release.set()
    stored = sw.get_run(c, run.id)
    assert stored.state == "completed"
    assert_cut(stored.parts["answer"], line * 300)


def test_a_start_is_given_up_after_the_work_has_ended(server, proxy, c):
    proxy.intercept = lambda _: (503, b"")
    with Client(proxy.url, server.token, retry_for=0).run(c, best_effort=True) as run:
        run.write("lost")
    until(run._core.closing.done)
    assert not proxy.seen("/statuses")


def test_a_run_that_an_operator_fails_goes_on_unreported(server, sw, c, caplog):
    with sw.run(c, id="r", best_effort=True) as run:
        server.cli("run", "end", c, "r", "--state=failed")
        until(lambda: "goes unreported" in caplog.text)
        run.write("ignored")
        with pytest.raises(statuswire.RunEndedError):
            run.ask("Go on?")
    assert run.state == "failed"


def test_what_cannot_be_stored_is_named_in_the_result(sw, c):
    with sw.run(c, best_effort=True) as run:
        run.write("lost", part="other", category="nope")
        run.write("kept")
        assert run.end(result="x" * 200_000) == "completed"
    stored = run.get()
    assert (stored.parts, stored.result) == ({"answer": "kept"}, {"result_omitted": True, "output_incomplete": True})


def test_decisions_still_stop_the_work(sw, c):
    with pytest.raises(statuswire.RunCancelledError), sw.run(c, id="r", best_effort=True) as run:
        until(lambda: sw.list_runs(c).runs)
        sw.cancel_run(c, "r", user="alice")
        until(lambda: run.write("a"))
    assert run.state == "cancelled"
    with pytest.raises(statuswire.RunDoneError):
        sw.run(c, id="r", attempt=2, best_effort=True)
    with pytest.raises(statuswire.BadRequestError, match="best_effort"):
        sw.run(c, exclusive="one", best_effort=True)

"""A run's end says what happened to the work."""

import asyncio
import copy
import logging
import pickle
import pprint
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from server import until

import statuswire
from statuswire import AsyncClient, Client, RunCancelledError, RunStoppedError, StatuswireError


@pytest.fixture
def cancel(sw, c):
    """Cancels, and waits until the library knows, without asking as the application would."""

    def cancel(run):
        sw.cancel_run(c, run.id, user="alice")
        until(lambda: run._core.reason)

    return cancel


@pytest.fixture(params=["sync", "async"])
def in_block(request, server, sw, c):
    """Calls a blocking function in the block of the run "r"."""

    def plain(work):
        with sw.run(c, id="r") as run:
            work(run)

    async def in_task(work):
        async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="r") as run:
            work(run)

    async def catching(work):
        try:
            await in_task(work)
        except BaseException as error:
            return error

    def in_loop(work):
        if error := asyncio.run(catching(work)):
            raise error

    return plain if request.param == "sync" else in_loop


def test_work_that_finishes_after_a_cancel_is_completed(sw, c, in_block, cancel, tmp_path):
    in_block(lambda run: (cancel(run), (tmp_path / "report").write_text("done")))
    stored = sw.get_run(c, "r")
    assert ((tmp_path / "report").read_text(), stored.state, stored.cancel_requested) == ("done", "completed", True)


@pytest.mark.parametrize("how", ["asks", "catches"])
def test_work_that_sees_the_cancel_and_returns_is_cancelled(sw, c, in_block, cancel, how):
    done = []

    def work(run):
        with suppress(RunCancelledError):
            for n in range(3):
                if run.cancelled if how == "asks" else run.check():
                    break
                done.append(n)
                cancel(run)

    in_block(work)
    stored = sw.get_run(c, "r")
    assert (done, stored.state, stored.error) == ([0], "cancelled", None)


SIGHTINGS = {
    "get": lambda sw, run: run.get().cancel_requested,
    "user": lambda sw, run: run.get(parts=False).cancelled_by,
    "question": lambda sw, run: run.get().questions["q"].state == "closed",
    "get_run": lambda sw, run: sw.get_run(run.conversation, run.id).cancel_requested,
    "list_runs": lambda sw, run: sw.list_runs(run.conversation).runs[0].cancel_requested,
    "thread": lambda sw, run: in_thread(lambda: run.get().cancel_requested),
}


def in_thread(function):
    with ThreadPoolExecutor() as pool:
        return pool.submit(function).result()


@pytest.mark.parametrize("how", SIGHTINGS)
def test_work_that_reads_the_cancel_and_returns_is_cancelled(server, sw, c, how):
    with Client(server.url, server.token) as other, sw.run(c, id="r") as run:
        run.ask_without_waiting("Go?", id="q")
        assert not SIGHTINGS[how](other, run)
        sw.cancel_run(c, "r", user="alice")
        assert SIGHTINGS[how](other, run)
    assert (run.state, sw.get_run(c, "r").error) == ("cancelled", None)


@pytest.mark.parametrize("how", ["get", "get_run"])
def test_a_task_that_reads_the_cancel_and_returns_is_cancelled(server, sw, c, how):
    async def main():
        async with AsyncClient(server.url, server.token) as asw:
            run = await asw.run(c, id="r")  # without a block, nothing interrupts the task
            await asw.cancel_run(c, "r", user="alice")
            assert (await (run.get() if how == "get" else asw.get_run(c, "r"))).cancel_requested
            return await run.end()

    assert asyncio.run(main()) == "cancelled"


def test_work_that_follows_its_cancel_and_returns_is_cancelled(sw, alice, c):
    with alice.follow(c) as statuses, sw.run(c, id="r") as run:
        alice.cancel_run(c, "r")
        next(status for status in statuses if status.metadata.get("run_event") == "cancel_requested")
    assert run.state == "cancelled"


def test_a_step_that_sees_the_cancel_of_its_job_is_cancelled(sw, c, cancel):
    with sw.run(c, id="job") as job, job.step(id="step") as step:
        cancel(job)
        assert job.cancelled
    assert (job.state, step.state) == ("cancelled", "cancelled")


def test_work_that_reads_only_its_text_after_a_cancel_is_completed(sw, alice, c, cancel):
    with sw.run(c, id="r") as run:
        run.write("all")
        cancel(run)
        stored = run.get()
        assert stored.parts == {"answer": "all"}
        assert in_thread(lambda: alice.get_run(c, "r").cancel_requested)  # a page, not the work
    assert run.state == "completed"
    assert stored == copy.deepcopy(stored) == pickle.loads(pickle.dumps(stored))
    assert repr(stored).startswith("StoredRun(")


PRINTINGS = {
    "print": lambda sw, run: print(run.get()),
    "format": lambda sw, run: print(f"{run.get()} {run.get()!r}"),
    "pprint": lambda sw, run: pprint.pprint(sw.get_run(run.conversation, run.id)),
    "list": lambda sw, run: print(sw.list_runs(run.conversation)),
    "log": lambda sw, run: logging.getLogger("work").warning("finished %s", run.get()),
}


@pytest.mark.parametrize("how", PRINTINGS)
def test_work_that_prints_its_run_after_a_cancel_is_completed(sw, c, cancel, capsys, caplog, how):
    with sw.run(c, id="r") as run:
        cancel(run)
        PRINTINGS[how](sw, run)
    assert "cancel_requested=True" in capsys.readouterr().out + caplog.text
    assert sw.get_run(c, "r").state == "completed"


@pytest.mark.parametrize("noticed", [False, True])
def test_an_error_after_a_cancel_is_kept(sw, c, in_block, cancel, noticed):
    def work(run):
        try:
            cancel(run)
            if noticed:
                run.check()
        finally:
            raise OSError("the rollback failed")

    with pytest.raises(OSError, match="rollback"):
        in_block(work)
    stored = sw.get_run(c, "r")
    assert (stored.state, stored.error) == ("cancelled", "OSError: the rollback failed")


def test_a_loop_cannot_swallow_a_cancel(sw, c, in_block, cancel):
    done, undone = [], []

    def work(run):
        try:
            for n in range(100):
                with suppress(Exception):
                    run.write(f"{n} ")
                    cancel(run)
                done.append(n)
        finally:
            for n in done:  # clean-up may ignore it
                with suppress(RunCancelledError):
                    run.write("undo")
                undone.append(n)

    with pytest.raises(RunCancelledError):
        in_block(work)
    stored = sw.get_run(c, "r")
    assert (done, undone, stored.state, stored.error) == ([0, 1], [0, 1], "cancelled", None)


@pytest.mark.parametrize("caught", [RunCancelledError, RunStoppedError, StatuswireError])
def test_a_rollback_that_catches_each_cancel_finishes(sw, c, in_block, cancel, caught):
    undone = []

    def work(run):
        cancel(run)
        for n in range(5):
            try:
                run.write(f"undo {n}")
            except caught as error:
                undone.append(error.code)

    in_block(work)
    assert (undone, sw.get_run(c, "r").state) == (["run_cancelled"] * 5, "cancelled")


def test_a_rollback_handles_the_cancel_that_has_left_a_loop(sw, c, in_block, cancel):
    undone = []

    def work(run):
        cancel(run)
        try:
            for _ in range(100):
                with suppress(Exception):
                    run.write("more")
        except RunCancelledError:
            for n in range(5):
                with suppress(Exception):
                    run.write("undo")
                undone.append(n)

    in_block(work)
    assert (undone, sw.get_run(c, "r").state) == ([0, 1, 2, 3, 4], "cancelled")


def test_the_cancel_is_an_ordinary_exception_outside_the_block(c, in_block, cancel):
    def work(run):
        cancel(run)
        for _ in range(100):
            with suppress(Exception):
                run.check()

    with pytest.raises(RunCancelledError) as caught:
        in_block(work)
    assert isinstance(caught.value, Exception)


@pytest.mark.parametrize(("code", "state"), [(0, "completed"), (None, "completed"), (3, "failed"), ("no", "failed")])
def test_an_exit_code_decides(sw, c, in_block, code, state):
    with pytest.raises(SystemExit):
        in_block(lambda run: (run.write("all"), sys.exit(code)))
    stored = sw.get_run(c, "r")
    assert (stored.state, stored.parts) == (state, {"answer": "all"})


@pytest.mark.parametrize("handler", [lambda *_: sys.exit(0), lambda number, frame: sys.exit()])
def test_a_signal_handlers_exit_is_no_success(sw, c, handler):
    before, done = signal.signal(signal.SIGUSR1, handler), []
    try:
        with pytest.raises(SystemExit), sw.run(c, id="r"):
            signal.raise_signal(signal.SIGUSR1)
            done.append(True)
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert (done, sw.get_run(c, "r").state) == ([], "failed")


@pytest.mark.parametrize("removed", [False, True])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_an_exit_after_a_signal_handlers_flag_is_no_success(sw, c, in_block, caplog, number, removed):
    def work(run):
        signal.signal(number, lambda *_: flags.append(True))
        run.write("half")
        signal.raise_signal(number)
        if removed:
            signal.signal(number, before)
        if flags:
            sys.exit(0)

    before, flags = signal.getsignal(number), []
    try:
        with pytest.raises(SystemExit):
            in_block(work)
    finally:
        signal.signal(number, before)
    assert (sw.get_run(c, "r").state, number.name in caplog.text) == ("failed", True)


@pytest.mark.parametrize(
    ("error", "state"), [(KeyboardInterrupt, "failed"), (BrokenPipeError, "failed"), (StopIteration, "completed")]
)
def test_an_exit_that_hides_an_exception_is_no_success(sw, c, error, state):
    with pytest.raises(SystemExit), sw.run(c, id="r") as run:
        try:
            raise error
        except error:
            sys.exit(0)
    assert run.state == state


def test_an_exit_in_a_thread_is_no_success(sw, c):
    def work():
        with sw.run(c, id="r"):
            sys.exit(0)

    with pytest.raises(SystemExit):
        in_thread(work)
    assert sw.get_run(c, "r").state == "failed"


def test_an_exception_outside_the_block_has_not_interrupted_it(sw, c):
    try:
        raise FileNotFoundError
    except FileNotFoundError:
        with pytest.raises(SystemExit), sw.run(c, id="r") as run:
            sys.exit(0)
    assert run.state == "completed"


def test_closing_the_client_stops_and_fails_open_blocks(server, sw, c):
    async def job(asw, id, work):
        async with asw.run(c, id=id) as run:
            await run.write("so far")
            started.put_nowait(id)
            await work(run)

    async def main():
        async with AsyncClient(server.url, server.token) as asw:
            works = {"busy": lambda _: asyncio.Event().wait(), "asking": lambda run: run.ask("Go?", id="q")}
            tasks = [asyncio.create_task(job(asw, *item)) for item in works.items()]
            await started.get(), await started.get()
            await asyncio.to_thread(until, lambda: any(w.run.state == "waiting" for w in list(workers)))
        return await asyncio.gather(*tasks, return_exceptions=True)

    started, workers = asyncio.Queue(), statuswire._worker.open_workers.get()
    assert [type(error) for error in asyncio.run(main())] == [statuswire.ClosedError] * 2
    busy, asking = sw.get_run(c, "busy"), sw.get_run(c, "asking")
    assert (busy.state, busy.parts, "shut down" in busy.error) == ("failed", {"answer": "so far"}, True)
    assert (asking.state, asking.questions["q"].state) == ("waiting", "open")


@pytest.mark.parametrize("cancelled", ["outer", "inner"])
def test_a_cancel_does_not_fail_the_other_run_of_a_task(server, sw, c, cancelled):
    async def main():
        with pytest.raises(RunCancelledError):
            async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="outer"), asw.run(c, id="inner"):
                await asw.cancel_run(c, cancelled, user="alice")
                await asyncio.Event().wait()

    asyncio.run(main())
    runs = [sw.get_run(c, id) for id in ("outer", "inner")]
    assert [(run.state, run.error) for run in runs] == [("cancelled", None)] * 2


def test_a_task_that_outlives_a_cancelled_block_has_its_own_outcome(server, sw, c):
    async def detached(asw, started, outer_ended):
        async with asw.run(c, id="detached") as run:
            started.set()
            await outer_ended.wait()
            await run.point_of_no_return()
            done.append(True)

    async def main():
        started, outer_ended = asyncio.Event(), asyncio.Event()
        async with AsyncClient(server.url, server.token) as asw:
            with suppress(RunCancelledError):
                async with asw.run(c, id="outer"):
                    task = asyncio.create_task(detached(asw, started, outer_ended))
                    await started.wait()
                    await asw.cancel_run(c, "outer", user="alice")
                    await asyncio.Event().wait()
            outer_ended.set()
            await task

    done = []
    asyncio.run(main())
    assert (done, sw.get_run(c, "outer").state, sw.get_run(c, "detached").state) == ([True], "cancelled", "completed")


def test_a_chat_turn_is_completed_only_if_nothing_was_left(sw, c, cancel):
    with sw.chat(c, {"runId": "whole"}) as turn:
        turn.write({"type": "finish"})
        cancel(turn)
    assert turn.state == "completed"
    with sw.chat(c, {"runId": "asking"}) as turn:
        turn.write({"type": "tool-approval-request", "toolCallId": "t", "approvalId": "q"})
        cancel(turn)
    assert (turn.state, sw.list_runs(c, states=["waiting"]).runs) == ("cancelled", [])
    with pytest.raises(KeyError), sw.chat(c, {"runId": "broken"}) as turn:
        cancel(turn)
        raise KeyError("internal")
    assert (turn.state, sw.get_run(c, "broken").user_error) == ("cancelled", "An error occurred.")

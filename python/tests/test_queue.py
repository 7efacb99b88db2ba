"""Queued runs, steps, the point of no return, and questions with approvers."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from server import until

import statuswire
from statuswire import AsyncClient, Client, RunCancelledError, RunDoneError, StepCounts

NO_ROUTE = b'{"error":{"code":%d,"err_code":20101,"description":"no route","reason":"bad_request"}}'


def test_a_queued_run_is_taken_released_and_taken_again(sw, c):
    queued = sw.queue_run(c, id="r", title="Import", queue_timeout="1h")
    assert (queued.state, queued.queued, queued.queue_timeout) == ("running", True, "1h0m0s")
    assert [run.id for run in sw.list_runs(c, states=["queued"]).runs] == ["r"]
    with sw.run(c, id="r", attempt="next") as run:
        assert (run.attempt, sw.queue_run(c, id="r").queued) == (1, False)
        sw.run(c, id="r").release()  # a helper has claimed nothing
        assert not run.get().queued
        run.release()
    assert sw.get_run(c, "r").queued
    with sw.run(c, id="r", attempt="next") as run:
        pass
    assert (run.attempt, run.state, run.get().title) == (2, "completed", "Import")


def test_a_job_that_was_cancelled_in_the_queue_is_skipped(sw, alice, c):
    sw.queue_run(c, id="r")
    assert alice.cancel_run(c, "r").state == "cancelled"
    with pytest.raises(RunDoneError):
        sw.run(c, id="r", attempt="next")


def test_exactly_one_of_a_cancel_and_the_point_of_no_return_wins(sw, c):
    def cancel(id):
        with suppress(statuswire.ConflictError):
            return sw.cancel_run(c, id, user="alice")

    with ThreadPoolExecutor(1) as pool:
        for n in range(30):
            committed = False
            with suppress(RunCancelledError), sw.run(c, id=n) as run:
                cancelling = pool.submit(cancel, n)
                if n % 3 == 0:
                    cancelling.result()
                run.point_of_no_return()
                committed = True
                cancelling.result()
            assert committed == (cancelling.result() is None)
            assert run.state == ("completed" if committed else "cancelled")


def test_a_retry_learns_that_an_earlier_attempt_may_have_committed(sw, c):
    with pytest.raises(OSError), sw.run(c, id="r", attempt=1) as run:
        run.point_of_no_return()
        raise OSError
    with sw.run(c, id="r", attempt=2) as run:
        assert (run.no_return_attempt, run.get().cancelable) == (1, True)


def test_steps_in_blocks_and_by_ids(sw, c):
    sw.queue_run(c, id="job")
    sw.queue_run(c, id="later", parent="job")
    with sw.run(c, id="a", parent="job"), sw.run(c, id="b", as_step=True) as b, sw.run(c, id="own") as own:
        assert (b.parent, own.parent) == ("job", None)
    assert sw.get_run(c, "job").children == StepCounts(queued=1, completed=2)
    assert {run.id for run in sw.list_runs(c, parent="job").runs} == {"later", "a", "b"}
    assert {run.id for run in sw.list_runs(c, steps=False).runs} == {"job", "own"}
    for parent, code in [("missing", 20301), ("later", 20317)]:
        with pytest.raises(statuswire.StatuswireError) as raised:
            sw.run(c, parent=parent)
        assert raised.value.err_code == code
    assert sw.end_run(c, "later", error=KeyError("rows")).error == "KeyError: 'rows'"
    assert sw.end_run(c, "job", result=2).state == "completed"


def test_a_parent_is_cancelled_if_only_its_step_noticed(sw, c):
    with sw.run(c, id="job") as job, job.step(id="a") as step:
        sw.cancel_run(c, "job", user="alice")
        until(lambda: step.cancelled)
    assert (job.state, step.state) == ("cancelled", "cancelled")


def test_no_step_starts_after_a_cancel(sw, c):
    done = []
    with pytest.raises(RunCancelledError), sw.run(c, id="job") as job:
        for n in range(3):
            with job.step(id=n):
                done.append(n)
            sw.cancel_run(c, "job", user="alice")
    assert (done, job.state, job.get().error) == ([0], "cancelled", None)


def test_a_parents_cancel_waits_for_a_step_that_is_committing(server, sw, c):
    async def main():
        with pytest.raises(RunCancelledError):
            async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="job") as job:
                async with job.step(id="commit") as step:
                    await step.point_of_no_return()
                    await asw.cancel_run(c, "job", user="alice")
                    await asyncio.to_thread(until, lambda: job._core.reason)
                    await job.write("Committing")
                    done.append("commit")
                await asyncio.Event().wait()

    done = []
    asyncio.run(main())
    assert (done, sw.get_run(c, "commit").state, sw.get_run(c, "job").state) == (["commit"], "completed", "cancelled")


def test_only_approvers_answer(sw, alice, c):
    with sw.run(c, id="r") as run:
        asked = run.ask_without_waiting("Import?", id="q", approvers=["bob"], needs_worker=True)
        assert (asked.approvers, asked.needs_worker) == (["bob"], True)
        assert alice.get_run(c, "r").questions["q"].can_answer is False
        with pytest.raises(statuswire.AccessError) as raised:
            alice.answer_run(c, "r", question="q", value="yes")
        assert raised.value.err_code == 20316
        assert run.ask_without_waiting("Nobody?", id="p", approvers=[]).approvers == []
        sw.answer_run(c, "r", question="q", value="no", user="bob")
        assert (run.withdraw("q").answer, run.withdraw("p").state, run.state) == ("no", "closed", "running")


def test_a_question_that_nobody_waits_for_is_withdrawn_unless_the_run_is_released(server, sw, c):
    def state(id):
        return getattr(sw.get_run(c, "r").questions.get(id), "state", None)

    async def give_up(run, id):
        asking = asyncio.create_task(run.ask("Go on?", id=id))
        await asyncio.to_thread(until, lambda: state(id) == "open")
        asking.cancel()
        await asyncio.wait([asking])

    async def main():
        async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="r", attempt=1) as run:
            for _ in range(2):  # asking again reopens it
                await give_up(run, "q")
                await asyncio.to_thread(until, lambda: state("q") == "closed")
            await give_up(run, "p")
            await run.release()

    asyncio.run(main())
    assert (state("q"), state("p"), sw.get_run(c, "r").queued) == ("open", "open", True)


@pytest.mark.parametrize("best_effort", [False, True])
def test_a_proxy_that_refuses_routes_never_allows_a_commit(server, sw, proxy, c, caplog, best_effort):
    def refuse(request):
        status = 404 if request.path.endswith("/release") else 405 if request.command == "PATCH" else None
        return status and (status, NO_ROUTE % status)

    proxy.intercept = refuse
    with Client(proxy.url, server.token) as client, client.run(c, attempt=1, best_effort=best_effort) as run:
        with pytest.raises(statuswire.StatuswireError, match="no route"):
            run.point_of_no_return()
        run.release()
    assert (len(proxy.seen("/release")), sw.get_run(c, run.id).state) == (1, "running")
    assert "could not queue the run" in caplog.text

"""What a deletion does to a back end, beyond the rows of job_outcomes.json."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from server import MAY_HANG, until

from statuswire import AsyncClient, Client, NotFoundError, RunCancelledError, RunDoneError


@pytest.mark.parametrize("best_effort", [False, True])
def test_a_run_and_its_step_stop(sw, c, best_effort):
    with pytest.raises(RunCancelledError), sw.run(c, id="j", attempt=1, best_effort=best_effort) as run:
        with run.step(id="s", cancelable=False) as step:
            sw.delete_run(c, "j")
            until(step.check)
    assert (run.state, step.state, sw.list_runs(c).runs) == ("cancelled", "cancelled", [])
    sw.delete_run(c, "j")
    with pytest.raises(RunDoneError):
        sw.run(c, id="j", attempt=2)
    assert sw.run(c, id="j").end() == "completed"


def test_a_run_that_has_committed_goes_on(sw, c):
    with sw.run(c) as run:
        run.point_of_no_return()
        sw.delete_conversation(c)
        with run.step() as step:
            for one in (step, run):
                one.write("a")
                one.publish("info", "b")
                one.point_of_no_return()
    assert (run.state, step.state) == ("completed", "completed")


def test_a_chats_model_call_is_interrupted(server, sw, c):
    async def answer():
        message = {"id": "m", "role": "user", "parts": []}
        async with AsyncClient(server.url, server.token) as client:
            turn = await client.chat(c, {"runId": "t", "messages": [message]})
            with pytest.raises(RunCancelledError):
                async with turn:
                    sw.delete_conversation(c)
                    await asyncio.sleep(MAY_HANG)

    asyncio.run(answer())


def test_a_job_that_has_gone_on_after_a_404_stops(server, proxy, sw, c, caplog):
    lost = {"error": {"code": 404, "err_code": 20301, "reason": "run_not_found", "description": "lost"}}

    def work(job):
        proxy.intercept = lambda request: (404, json.dumps(lost).encode())
        until(lambda: "goes unreported" in caplog.text)
        sw.delete_run(c, "j")
        job.check()
        proxy.reconnect()
        until(job.check)

    with Client(proxy.url, server.token) as client:
        client.job(c, "j", work, timeout=1)
    assert "it was deleted" in caplog.text


def test_a_pending_status_misses_the_next_conversation(server, proxy, sw, c):
    proxy.disconnect()
    with Client(proxy.url, server.token) as client, ThreadPoolExecutor() as pool:
        pending = pool.submit(client.publish, c, "info", "a")
        until(lambda: len(proxy.seen("/statuses")) > 5)
        sw.delete_conversation(c)
        sw.put_conversation(c, owner="carol")
        proxy.reconnect()
        assert isinstance(pending.exception(), NotFoundError)
        client.publish(c, "info", "b")

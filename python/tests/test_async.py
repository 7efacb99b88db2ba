import asyncio
import gc
import sys

import pytest
from server import until

import statuswire
from statuswire import AsyncClient, RunCancelledError


@pytest.fixture
def asw(server):
    client = AsyncClient(server.url, server.token)
    yield client
    asyncio.run(client.aclose())


async def sleep(run):
    await asyncio.Event().wait()


async def ask(run):
    await run.ask("Go on?")


async def spin(run):
    """Never lets the event loop run."""
    until(lambda: run.cancelled)
    await run.write("late")


async def in_children(run):
    await asyncio.gather(sleep(run), ask(run), asyncio.to_thread(until, lambda: run.check()))


@pytest.mark.parametrize("work", [sleep, ask, spin, in_children])
def test_a_cancel_cancels_the_task_once(sw, asw, c, work):
    cleaned = []

    async def job():
        async with asw.run(c, id="r") as run:
            try:
                sw.cancel_run(c, "r", user="alice")
                await work(run)
            finally:
                await asw.publish(c, "info", "cleaning up")
                cleaned.append(True)

    async def main():
        await asyncio.wait([task := asyncio.create_task(job())])
        return task.cancelled()

    assert (asyncio.run(main()), cleaned, sw.get_run(c, "r").state) == (True, [True], "cancelled")


def test_a_worker_loop_can_go_on_after_a_cancel_or_a_takeover(sw, asw, c):
    async def main():
        run = await asw.run(c)
        sw.cancel_run(c, run.id, user="alice")
        until(lambda: run.cancelled)  # before the block
        with pytest.raises(RunCancelledError):
            async with run:
                await sleep(run)
        with pytest.raises(statuswire.RunReplacedError):
            async with asw.run(c, id="r", attempt=1) as run:
                second = sw.run(c, id="r", attempt=2)
                await sleep(run)
        assert second.end() == "completed"
        assert sys.version_info < (3, 11) or asyncio.current_task().cancelling() == 0

    asyncio.run(main())


def test_a_shutdown_fails_the_run_so_that_it_can_be_retried(sw, asw, c):
    async def job(started):
        async with asw.run(c, id="r") as run:
            await run.write("so far")
            started.set()
            await sleep(run)

    async def main():
        task = asyncio.create_task(job(started := asyncio.Event()))
        await started.wait()
        return task

    assert asyncio.run(main()).cancelled()
    stored = sw.get_run(c, "r")
    assert (stored.state, stored.parts) == ("failed", {"answer": "so far"})


def test_a_cancelled_wait_does_not_stop_the_end(server, sw, proxy, c):
    async def main():
        run = await AsyncClient(proxy.url, server.token).run(c, id="r")
        await run.write("all")
        ending = asyncio.create_task(run.end())
        await asyncio.sleep(0)
        ending.cancel()

    release = proxy.hold("/statuses")
    asyncio.run(main())
    gc.collect()
    release.set()
    assert until(lambda: sw.list_runs(c, states=["completed"]).runs)
    assert sw.get_run(c, "r").parts == {"answer": "all"}


def test_heartbeats_and_text_do_not_need_the_applications_loop(server, proxy, c, history):
    async def main():
        async with AsyncClient(proxy.url, server.token) as sw, sw.run(c, timeout=10) as run:
            run.write("not awaited")
            until(lambda: proxy.seen("/heartbeat") and history("engine"))
        return run.state

    assert asyncio.run(main()) == "completed"


def test_writes_that_are_never_awaited_have_a_bound(server, sw, proxy, c):
    async def main():
        async with AsyncClient(proxy.url, server.token).run(c, id="r") as run:
            for _ in range(100):
                run.write("x" * 2**20)

    release = proxy.hold("/statuses")
    with pytest.raises(statuswire.BufferFullError):
        asyncio.run(main())
    assert sw.get_run(c, "r").state == "failed"
    release.set()


def test_track_takes_both_kinds_of_iterable(asw, c, history):
    async def rows():
        yield 1

    async def main():
        async with asw.run(c) as run:
            return [n async for n in run.track(rows(), "a")] + [n async for n in run.track([2], "b")]

    assert asyncio.run(main()) == [1, 2]
    assert [status["text"] for status in history("progress")] == ["a: 0", "a: 1", "b: 0 of 1", "b: 1 of 1"]

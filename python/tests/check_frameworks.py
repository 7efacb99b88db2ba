"""The package with real task groups, RQ, Django, LangGraph, joblib and Click. Run by `make check-python`."""

import asyncio
import sys
from contextlib import suppress

import anyio
import click
import pytest
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import StateGraph
from langgraph.types import Command, interrupt
from redis import Redis
from rq import Queue
from server import running, until

from statuswire import AsyncClient, Client, RunCancelledError


async def with_asyncio(*jobs, body=None):
    async with asyncio.TaskGroup() as group:
        for job in jobs:
            group.create_task(job())
        if body:
            await body()


async def with_anyio(*jobs, body=None):
    async with anyio.create_task_group() as group:
        for job in jobs:
            group.start_soon(job)
        if body:
            await body()


@pytest.mark.parametrize("together", [with_asyncio, with_anyio])
@pytest.mark.parametrize("where", ["waiting", "child", "body", "swallowed"])
def test_a_cancel_in_a_task_group_leaves_the_sibling_alone(server, sw, c, together, where):
    async def job():
        async def write():
            sw.cancel_run(c, "job", user="alice")
            until(lambda: run._core.reason)
            for _ in range(100):
                with suppress(Exception if where == "swallowed" else ()):
                    if where == "waiting":
                        await asyncio.Event().wait()
                    await run.write("late")
                done.append("job")

        try:
            async with asw.run(c, id="job") as run:
                forever = asyncio.Event().wait
                await (together(forever, body=write) if where == "body" else together(forever, write))
                await forever()
        except RunCancelledError:
            stopped.set()

    async def sibling():
        async with asw.run(c, id="sibling"):
            await stopped.wait()
            done.append("sibling")

    asw, stopped, done = AsyncClient(server.url, server.token), asyncio.Event(), []
    asyncio.run(together(job, sibling))
    assert done == ["job"] * (where == "swallowed") + ["sibling"]
    runs = [sw.get_run(c, id) for id in ("job", "sibling")]
    assert [(run.state, run.error) for run in runs] == [("cancelled", None), ("completed", None)]


def test_a_task_group_needs_no_handler_for_a_jobs_cancel(server, sw, c):
    async def job():
        async def write():
            sw.cancel_run(c, "job", user="alice")
            until(lambda: run._core.reason)
            await run.write("late")

        tasks.append(asyncio.current_task())
        async with asw.run(c, id="job") as run:
            await with_asyncio(write)

    async def sibling():
        async with asw.run(c, id="sibling"):
            await asyncio.wait(tasks)
            done.append(True)

    asw, tasks, done = AsyncClient(server.url, server.token), [], []
    asyncio.run(with_asyncio(job, sibling))
    assert (done, sw.get_run(c, "job").state, sw.get_run(c, "sibling").state) == ([True], "cancelled", "completed")


def test_an_error_in_a_cancelled_task_group_is_kept(server, sw, c):
    async def roll_back():
        try:
            sw.cancel_run(c, "r", user="alice")
            await asyncio.Event().wait()
        finally:
            raise OSError("the rollback failed")

    async def main():
        async with AsyncClient(server.url, server.token) as asw, asw.run(c, id="r"):
            await with_asyncio(roll_back)

    with pytest.RaisesGroup(OSError):
        asyncio.run(main())
    stored = sw.get_run(c, "r")
    assert (stored.state, stored.error) == ("cancelled", "OSError: the rollback failed")


@pytest.mark.parametrize(("code", "state"), [(0, "completed"), (1, "failed")])
def test_clicks_exit(sw, c, code, state):
    @click.command()
    def command():
        with sw.run(c, id="r"):
            click.get_current_context().exit(code)

    assert (command([], standalone_mode=False), sw.get_run(c, "r").state) == (code, state)


RQ_JOB = """
import logging, statuswire

def job(c):
    log = logging.getLogger("job")
    log.addHandler(statuswire.LogHandler(statuswire.Client(), c))
    log.warning("first")
    log.warning("last")
"""


def test_an_rq_jobs_last_record_is_stored(server, c, history, tmp_path, tmp_path_factory):
    (tmp_path / "jobs.py").write_text(RQ_JOB)
    socket = tmp_path_factory.mktemp("redis") / "socket"
    worker = [sys.executable, "-m", "rq.cli", "worker", "--url", f"unix://{socket}"]
    with running("redis-server", "--port", "0", "--unixsocket", socket, "--save", "", cwd=socket.parent):
        until(socket.exists)
        queue = Queue(connection=Redis(unix_socket_path=str(socket)))
        jobs = [queue.enqueue("jobs.job", c) for _ in range(2)]
        with running(*worker, cwd=tmp_path, env=server.environment()):
            until(lambda: jobs[1].is_finished or jobs[1].is_failed)
            until(lambda: len(history("info")) == 4)
    assert [status["text"] for status in history("info")] == ["first", "last"] * 2


DJANGO = """
import sys, django, statuswire
from django.conf import settings

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}, USE_I18N=True)
django.setup()
c, sw = sys.argv[1], statuswire.Client()
"""

GEVENT = """
import asyncio, gevent
from django.db import connection

def query():
    with connection.cursor() as cursor:
        return cursor.execute("select 7").fetchone()[0]

def keep_querying():
    while True:
        query()
        gevent.sleep(0)

other = gevent.spawn(keep_querying)
sw.publish(c, "info", "a")
with sw.run(c, id="r") as run:
    run.write(str(query()))
assert not other.dead, other.exception
print(asyncio.run(asyncio.sleep(0, "ran")))
"""


def test_django_under_gevent(server, sw, c):
    code = "from gevent import monkey; monkey.patch_all()" + DJANGO + GEVENT
    done = server.script(code, c, STATUSWIRE_URL=server.url.replace("127.0.0.1", "localhost"))
    stored = sw.get_run(c, "r")
    assert (done.stdout, stored.state, stored.parts) == ("ran\n", "completed", {"answer": "7"})


GEVENT_EXIT = """
import gevent, os, signal, statuswire, sys

stop = []
gevent.signal_handler(signal.SIGTERM, stop.append, True)
with statuswire.Client().run(sys.argv[1], id="r"):
    os.kill(os.getpid(), signal.SIGTERM)
    while not stop:
        gevent.sleep(0.01)
    sys.exit(0)
"""


@pytest.mark.parametrize("patch", ["from gevent import monkey; monkey.patch_all()", ""])
def test_an_exit_under_gevent_is_no_success(server, sw, c, patch):
    server.script(patch + GEVENT_EXIT, c)
    assert sw.get_run(c, "r").state == "failed"


def test_an_exit_completes_the_run_if_gevent_is_only_imported(server, sw, c):
    server.script("import gevent, statuswire, sys\nwith statuswire.Client().run(sys.argv[1], id='r'): sys.exit()", c)
    assert sw.get_run(c, "r").state == "completed"


LAZY = """
from django.utils.translation import gettext_lazy, override

yes = gettext_lazy("Yes")
with override("de"):
    sw.publish(c, "info", yes, metadata={"a": [yes]})
    with sw.run(c, id="r", title=yes) as run:
        run.write(yes)
        list(run.track([], yes))
        run.ask_without_waiting(yes, id="q", options=[yes])
        run.end(result={"a": yes}, error=yes)
    sw.chat(c, {"runId": "turn"}, title=yes).end(error=yes)
"""


def test_lazy_text_is_translated_in_the_callers_language(server, sw, c, history):
    server.script(DJANGO + LAZY, c)
    run, turn, (status,) = sw.get_run(c, "r"), sw.get_run(c, "turn"), history("info")
    question = run.questions["q"]
    texts = [run.title, run.parts["answer"], run.result["a"], run.error, question.text, *question.options]
    assert {*texts, turn.title, turn.error, status["text"], *status["metadata"]["a"]} == {"Ja"}
    assert run.progress["text"] == "Ja: 0 of 0"


JOBLIB = """
import sys, joblib, statuswire

c, sw = sys.argv[1], statuswire.Client()
sw.publish(c, "info", "used")
print(joblib.Parallel(2)(joblib.delayed(sw.job)(c, n, lambda job: job.id) for n in range(2)))
"""


def test_joblib_pickles_a_client_that_has_been_used(server, c):
    assert server.script(JOBLIB, c).stdout == "['0', '1']\n"


@pytest.mark.parametrize("where", ["in a node", "v1", "v2"])
def test_a_langgraph_interrupt_postpones_the_job_and_its_payload_is_not_sent(server, proxy, c, where):
    def node(state):
        if where == "in a node":
            return sw.job(c, "j", lambda job: job.step("s", lambda step: interrupt("secret")))
        return interrupt("secret")

    def invoke(value, text):
        config = {"configurable": {"thread_id": "t"}}
        if where == "in a node":
            return graph.invoke(value, config)
        return sw.job(c, "j", lambda job: job.write(text) or graph.invoke(value, config, version=where))

    graph = StateGraph(dict).add_node(node).set_entry_point("node").compile(checkpointer=InMemorySaver())
    with Client(proxy.url, server.token) as sw:
        assert "secret" in repr(invoke({"n": 1}, "a"))
        assert {(run.state, run.queued) for run in sw.list_runs(c).runs} == {("running", True)}
        assert sw.get_run(c, "j").error is None
        invoke(Command(resume={"n": 2}), "b")
        run = sw.get_run(c, "j")
    assert (run.state, run.retries, run.parts) == ("completed", 0, {} if where == "in a node" else {"answer": "ab"})
    assert not any(b"secret" in request.body for request in proxy.requests)

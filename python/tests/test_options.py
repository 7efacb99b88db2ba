"""The options of a start. TestEveryStartFieldReachesTheWire checks that each is sent."""

import asyncio
import inspect
import typing

import pytest

from statuswire import AsyncClient, AsyncRun, BadRequestError, Client, Run

METHODS = ["job", "run", "queue_run", "chat", "ag_ui"]


@pytest.mark.parametrize(
    "sync, other, name", [(Client, AsyncClient, name) for name in METHODS] + [(Run, AsyncRun, "step")]
)
def test_both_clients_show_the_same_options(sync, other, name):
    parameters = inspect.signature(getattr(sync, name)).parameters
    assert parameters == inspect.signature(getattr(other, name)).parameters
    assert (parameters["title"].kind, parameters["title"].default) == (inspect.Parameter.KEYWORD_ONLY, None)
    assert typing.get_type_hints(getattr(sync, name)).keys() == parameters.keys() - {"self"} | {"return"}


def test_an_option_that_a_call_lacks_is_a_type_error(server, sw, c):
    async_sw = AsyncClient(server.url, server.token)
    with sw.run(conversation=c, id="job") as job:
        for name, call in {
            "titel": lambda: sw.run(c, titel="Import"),
            "worker": lambda: asyncio.run(async_sw.run(c, worker="w")),
            "attempt": lambda: sw.queue_run(c, attempt=1),
            "resume": lambda: asyncio.run(async_sw.queue_run(c, resume=True)),
            "parent": lambda: job.step(parent="other"),
            "exclusive": lambda: sw.chat(c, {}, exclusive="other"),
        }.items():
            with pytest.raises(TypeError, match=f"unexpected keyword argument '{name}'"):
                call()
    assert [run.id for run in sw.list_runs(c).runs] == ["job"]


def test_a_best_effort_step_cannot_have_conditions(sw, c):
    with sw.run(c, best_effort=True) as job, pytest.raises(BadRequestError, match="best_effort"):
        job.step(exclusive="index")


@pytest.mark.parametrize(
    "name, body, last",
    [
        ("chat", {}, {"type": "finish"}),
        ("ag_ui", {"runId": "r", "messages": []}, {"type": "RUN_FINISHED", "threadId": "t", "runId": "r"}),
    ],
)
def test_a_turn_can_be_a_step_that_is_not_cancelable(sw, c, name, body, last):
    sw.queue_run(c, id="job")
    with getattr(sw, name)(c, body | {"threadId": c}, parent="job", cancelable=False) as turn:
        stored = sw.get_run(c, turn.id)
        turn.write(last)
    assert (stored.parent, stored.cancelable) == ("job", False)

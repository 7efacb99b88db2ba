"""statuswire.testing, and the mocks that applications make of the classes."""

import inspect
from unittest.mock import create_autospec

import pytest
from server import BINARY

import statuswire
from statuswire import AsyncClient, Client, RunCancelledError
from statuswire.testing import Server


def refund(sw, conversation, id, load, pay):
    with sw.run(conversation, id=id) as run:
        amount = load()
        run.write(f"Refund of {amount}")
        if run.ask("Pay?", options=["yes", "no"]) == "yes":
            pay(amount)


ACCESS_IN_TOKEN = "directory { kind: token }"
OWN_SECRET = 'directory { kind: token, claim: [app, rooms] }\ntoken { secret: "' + "s" * 32 + '" }'


def test_a_user_who_is_no_member_is_refused_with_access_in_the_token():
    with Server(binary=BINARY, config=ACCESS_IN_TOKEN) as server:
        server.client.queue_run(server.conversation, id="a")
        with pytest.raises(statuswire.StatuswireError, match="not yours"):
            server.cancel("a", user="mallory")


@pytest.mark.parametrize("config", ["", ACCESS_IN_TOKEN, OWN_SECRET], ids=["built-in", "token", "secret"])
def test_a_worker_with_an_answer_and_a_cancel(config):
    paid = []
    with Server(binary=BINARY, config=config) as server:
        server.will_answer("yes")
        server.will_answer("no", user="bob")
        refund(server.client, server.conversation, "a", lambda: 40, paid.append)
        refund(server.client, server.conversation, "b", lambda: 50, paid.append)
        with pytest.raises(RunCancelledError):
            refund(server.client, server.conversation, "c", lambda: server.cancel("c"), paid.append)
        runs = [server.get_run(id) for id in "abc"]
    assert paid == [40]
    assert [run.state for run in runs] == ["completed", "completed", "cancelled"]
    assert runs[2].parts == {}


def test_a_refused_answer_fails_the_test_instead_of_hanging():
    with pytest.raises(statuswire.BadRequestError), Server(binary=BINARY) as server:
        server.will_answer("maybe")
        with pytest.raises(statuswire.RunEndedError):
            refund(server.client, server.conversation, "a", lambda: 40, pytest.fail)


def test_a_server_that_cannot_start_says_why():
    with pytest.raises(statuswire.StatuswireError, match="STATUSWIRE_BIN"):
        Server(binary="missing-statuswire")
    with pytest.raises(statuswire.UnavailableError, match="no_such_setting"):
        Server(binary=BINARY, config="no_such_setting: 1").__enter__()


@pytest.mark.parametrize("name", ["Client", "Run", "Turn"])
def test_signatures_are_true_at_run_time(name):
    for kind in (getattr(statuswire, name), getattr(statuswire, "Async" + name)):
        for method, function in inspect.getmembers(kind, inspect.isfunction):
            assert not hasattr(function, "__wrapped__") or method.startswith("_")
            assert "Coroutine" not in str(inspect.signature(function)) or method.startswith("_")
    assert inspect.signature(Client.run).return_annotation is statuswire.Run


def test_autospec_checks_calls_and_knows_what_is_awaited():
    sw, asw = create_autospec(Client, instance=True), create_autospec(AsyncClient, instance=True)
    sw.publish("c", "info", "a")
    sw.publish.assert_called_once_with("c", "info", text="a")
    with pytest.raises(TypeError):
        sw.run("c", attempts=2)
    call = asw.get_run("c", "r")
    assert inspect.iscoroutine(call)
    call.close()

import asyncio
import dataclasses
import enum
import inspect
import logging
import pickle
import random
import subprocess
import traceback
from collections import UserString
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from uuid import UUID

import pydantic
import pytest
from server import Server

import statuswire
from statuswire import AsyncClient, BadRequestError, Client, StatuswireError


@pytest.mark.parametrize("name", ["Client", "Run", "Turn", "Subscription"])
def test_both_clients_have_the_same_methods(name):
    def methods(kind):
        found = inspect.getmembers(kind, inspect.isfunction)
        return {n.replace("aclose", "close"): inspect.signature(f).parameters for n, f in found if n[0] != "_"}

    assert methods(getattr(statuswire, name)) == methods(getattr(statuswire, "Async" + name)) != {}


def test_metadata_takes_ordinary_values(sw, c, history):
    @dataclasses.dataclass
    class Page:
        day: date
        path: Path

    class Order(pydantic.BaseModel):
        id: UUID
        lines: list[int]

    class AttributeDict(dict):
        __getattr__ = dict.__getitem__

    id, when = UUID(int=7), datetime(2026, 1, 19, 12, tzinfo=timezone(timedelta(hours=2)))
    pairs = [
        (when, "2026-01-19T12:00:00+02:00"),
        (timedelta(minutes=1), 60),
        (Decimal("0.10"), "0.10"),
        (Page(when.date(), Path("a")), {"day": "2026-01-19", "path": "a"}),
        (Order(id=id, lines=[1]), {"id": str(id), "lines": [1]}),
        (enum.Enum("Colour", {"RED": "red"}).RED, "red"),
        ({id: {1}, 2: (3,), None: range(1)}, {str(id): [1], "2": [3], "null": [0]}),
        ([float("nan"), float("inf"), True], [None, None, True]),
        (AttributeDict(a=UserString("text")), {"a": "text"}),
        ("caf\udce9 \ud83d\ude00", "caf\ufffd 😀"),
    ]
    sw.publish(c, "info", "a", metadata={"all": [given for given, _ in pairs]}, timestamp=when, priority="high")
    sw.publish(c, "info", "b", metadata=pairs[4][0])
    first, second = history("info")
    assert first["metadata"]["all"] == [want for _, want in pairs]
    assert (first["timestamp"], first["priority"]) == ("2026-01-19T10:00:00Z", "high")
    assert second["metadata"] == pairs[4][1]


def test_an_id_is_stored_once(sw, c):
    first, second = (sw.publish(c, "info", "a", id=UUID(int=1)) for _ in range(2))
    assert (first.duplicate, second.duplicate, second.sequence) == (False, True, first.sequence)


def test_errors_have_a_class_and_the_servers_code(server, sw, c):
    loop = {}
    loop["self"] = loop
    with sw.run(c, id="r", attempt=2, exclusive="one"):
        for call, kind, code in [
            (lambda: sw.publish(c, "nope", "a"), "BadRequest", "unknown_category"),
            (lambda: sw.publish(c, "info", "a" * 70_000), "BadRequest", "too_large"),
            (lambda: sw.publish(c, "info", "a", metadata={"a": object()}), "BadRequest", "not_json"),
            (lambda: sw.publish(c, "info", "a", metadata=loop), "BadRequest", "too_deep"),
            (lambda: sw.publish("c/d?", "info", "a"), "BadRequest", "bad_request"),
            (lambda: sw.publish(None, "info", "a"), "BadRequest", "bad_request"),
            (lambda: sw.publish("c-missing", "info", "a"), "NotFound", "unknown_conversation"),
            (lambda: sw.publish("other", "info", "a"), "Access", "not_granted"),
            (lambda: sw.remove_member(c, ".."), "BadRequest", "bad_request"),
            (lambda: sw.get_run(c, "missing"), "NotFound", "run_not_found"),
            (lambda: sw.run(c, attempt=0), "BadRequest", "bad_request"),
            (lambda: sw.run(c, timeout="soon"), "BadRequest", "bad_request"),
            (lambda: sw.run(c, exclusive="one"), "Conflict", "run_exclusive"),
            (lambda: sw.run(c, id="r", attempt=2), "Conflict", "attempt_taken"),
            (lambda: sw.run(c, id="r", attempt=1), "RunReplaced", "stale_attempt"),
            (lambda: Client(server.url, server.token[:-1]).publish(c, "info", "a"), "Authentication", "unauthorized"),
            (lambda: Client(server.url + "/wrong", "t").publish(c, "info", "a"), "Statuswire", "not_served"),
        ]:
            with pytest.raises(StatuswireError) as raised:
                call()
            error = pickle.loads(pickle.dumps(raised.value))  # as queues do
            assert (type(error).__name__, error.code, str(error)) == (kind + "Error", code, str(raised.value))


def test_the_token_is_in_no_repr_traceback_or_log(server, proxy, c, caplog):
    caplog.set_level(logging.DEBUG)
    token = server.token
    sw = Client(proxy.url, token, retry_for=0)
    with pytest.raises(KeyError), sw.run(c) as run:
        raise KeyError(token)
    texts = [repr(sw), repr(vars(sw)), repr(run), repr(vars(run)), run.get().error]
    proxy.intercept = lambda _: (400, b'{"error":{"code":400,"err_code":1,"description":"%b"}}' % token.encode())
    for call in [
        lambda: Client(token, server.url),
        lambda: Client(f"http://user:{token}@localhost", "t"),
        lambda: Client(server.url, token + "\nmore"),
        lambda: sw.follow(c),
        lambda: sw.publish(c, "info", "a"),
    ]:
        with pytest.raises(StatuswireError) as raised:
            call()
        texts += traceback.format_exception(raised.value)
    assert token not in "".join(texts) + caplog.text


def test_the_environment_may_have_line_ends(server, c, monkeypatch):
    monkeypatch.setenv("STATUSWIRE_URL", server.url.upper() + "/\n")
    monkeypatch.setenv("STATUSWIRE_TOKEN", f"\ufeff{server.token}\r\n")
    with Client() as sw:
        assert sw.publish(c, "info", "a").sequence
    with pytest.raises(statuswire.ClosedError):
        sw.publish(c, "info", "a")
    monkeypatch.delenv("STATUSWIRE_TOKEN")
    with pytest.raises(BadRequestError, match="STATUSWIRE_TOKEN"):
        Client()


def test_a_proxys_errors_during_a_restart_are_retried(server, proxy, c, history):
    state = random.getstate()
    with Client(proxy.url, server.token) as sw:
        sw.publish(c, "info", "a")
        replies = [None, (200, b"<h1>Maintenance</h1>"), (404, b"page not found"), (502, b"")]
        proxy.intercept = lambda _: replies.pop()
        sw.publish(c, "info", "b")
    assert [status["text"] for status in history("info")] == ["a", "b"]
    assert random.getstate() == state


def test_conversations(sw):
    made = sw.put_conversation("c-own", owner=7, members="bob", title="t" * 9_999, categories=["build"])
    assert (made.owner, made.members, made.categories) == ("7", ["bob"], ["build"])
    assert set(sw.add_member("c-own", "auth0|a/b ü").members) == {"bob", "auth0|a/b ü"}
    assert sw.remove_member("c-own", "auth0|a/b ü") == sw.get_conversation("c-own") == made
    for _ in range(2):
        sw.delete_conversation("c-own")
    assert sw.get_conversation("c-own") is None


def test_one_async_client_serves_several_loops(server, c, history):
    sw = AsyncClient(server.url, server.token)

    async def job():
        await asyncio.gather(*(sw.publish(c, "info", "a") for _ in range(100)))

    asyncio.run(job())
    asyncio.run(job())
    assert len(history("info")) == 200


def test_https_with_a_private_ca(tmp_path):
    request = (
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=test"
    )
    subprocess.run(["openssl", *request.split(), "-addext", "subjectAltName=IP:127.0.0.1"], cwd=tmp_path, check=True)
    with Server(tmp_path, 'tls { cert_file: "cert.pem", key_file: "key.pem" }') as server:
        with pytest.raises(StatuswireError, match="`verify`"):
            Client(server.url, server.token).get_conversation("c1")
        with Client(server.url, server.token, verify=tmp_path / "cert.pem") as sw:
            assert sw.put_conversation("c1", owner="alice").id == "c1"

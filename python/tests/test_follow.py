import asyncio
import random
from itertools import islice

import httpx
import pytest
from server import MAY_HANG, Server

import statuswire
from statuswire import AsyncClient, Client, sign_token
from statuswire._sse import Event, EventParser


def texts(statuses, count):
    return [status.text for status in islice(statuses, count)]


def test_live_snapshot_and_position(sw, alice, c):
    sw.publish(c, "tool", "old")
    sw.publish(c, "tool", "last")
    with alice.follow(c, categories=["tool", "engine"]) as live, alice.follow(c, snapshot=True) as snapshot:
        sw.publish(c, "tool", "✅ a\u2028b\x85c\n", metadata={"n": 1})
        with sw.run(c, id="r") as run:
            run.write("delta")
        first, delta = islice(live, 2)
        assert texts(snapshot, 2) == ["last", first.text]
    assert (first.text, first.metadata, first.run) == ("✅ a\u2028b\x85c\n", {"n": 1}, None)
    assert (delta.text, delta.run, delta.part, delta.truncated) == ("delta", "r", "answer", False)
    assert list(live) == []
    assert next(alice.follow(c, categories=["tool", "engine"], after=first.position)).sequence == delta.sequence


def test_more_than_it_buffers(server, alice, c):
    body, headers = (
        [{"category": "info", "text": f"{n:500}"} for n in range(1_000)],
        {"Authorization": f"Bearer {server.token}"},
    )
    httpx.post(
        f"{server.url}/v1/conversations/{c}/statuses", json=body, headers=headers, timeout=MAY_HANG, trust_env=False
    )
    assert texts(alice.follow(c, after=0), 1_000) == [status["text"] for status in body]


def test_resumes_after_a_restart_and_reports_a_gap(tmp_path):
    with Server(tmp_path, "retention { max_per_subject: 3 }") as server, Client(server.url, server.token) as sw:
        sw.put_conversation("c", owner="alice")
        token = sign_token(secret=server.secret, user="alice")
        with sw.follow("c", token=token) as statuses:
            sw.publish("c", "info", "0")
            first = next(statuses)
            sw.publish("c", "info", "1")
            server.kill()
            server.start()
            sw.publish("c", "info", "2")
            assert texts(statuses, 2) == ["1", "2"]
        for text in "345":
            sw.publish("c", "info", text)
        server.kill()  # empties the replay cache
        server.start()
        late = islice(sw.follow("c", token=token, after=first.position), 2)
        assert [(status.text, status.truncated) for status in late] == [("3", True), ("4", False)]


def test_gets_a_new_token_and_ends_with_lost_access(server, sw, c):
    users = iter(["dave", "carol"])
    sw.add_member(c, "dave")
    sw.add_member(c, "carol")
    with sw.follow(c, token=lambda: sign_token(secret=server.secret, user=next(users))) as statuses:
        server.cli("token", "revoke", "--user=dave")
        sw.publish(c, "info", "a")
        assert texts(statuses, 1) == ["a"]
        sw.remove_member(c, "carol")
        with pytest.raises(statuswire.NotFoundError):
            next(statuses)
    with pytest.raises(statuswire.AuthenticationError):
        sw.follow(c, token=lambda: "invalid")


def test_async(server, sw, c):
    async def main():
        async with AsyncClient(server.url, sign_token(secret=server.secret, user="alice")) as alice:
            statuses = await alice.follow(c)
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(statuses), 0.01)
            sw.publish(c, "info", "a")
            assert (await anext(statuses)).text == (await anext(aiter(alice.follow(c, after=0)))).text == "a"
        assert [status async for status in statuses] == []

    asyncio.run(main())


def test_the_parser_takes_any_bytes_cut_anywhere():
    assert EventParser().feed(b":\n\nid: 1\r\nevent: a\ndata: b\ndata:c\n\nid: 2\n") == [Event("a", "1", b"b\nc")]
    rng = random.Random(1)
    for _ in range(2_000):
        data = b"".join(rng.choices([b"\n", b"\n", b"\r", b"id:", b"data: ", b"event:", rng.randbytes(2)], k=30))
        cut, parser = rng.randrange(len(data)), EventParser()
        assert parser.feed(data[:cut]) + parser.feed(data[cut:]) == EventParser().feed(data)
    with pytest.raises(ValueError, match="more than"):
        EventParser().feed(b"x" * 2**21)

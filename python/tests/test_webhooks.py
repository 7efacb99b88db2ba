import base64
import random
import time

import pytest
from proxy import Proxy
from server import Server, until

from statuswire import AuthenticationError, BadRequestError, Client, verify_webhook

ENCODED, PLAIN = "whsec_" + base64.b64encode(bytes(range(32))).decode(), "0123456789abcdef" * 4


@pytest.fixture(scope="module")
def hook(tmp_path_factory):
    """A request of the real server, signed with both secrets."""
    with Proxy() as receiver:
        receiver.intercept = lambda _: (200, b"")
        config = f'webhooks: [{{ url: "{receiver.url}", secret: ["{ENCODED}", "{PLAIN}"], events: ["run.answered"] }}]'
        with Server(tmp_path_factory.mktemp("hooks"), config) as server, Client(server.url, server.token) as sw:
            with sw.run(sw.put_conversation("c", owner="zoë").id, id="r") as run:
                run.ask_without_waiting("Go?", id="q")
                sw.answer_run("c", "r", question="q", value="yes", user="zoë")
            return until(lambda: receiver.requests)[0]


@pytest.mark.parametrize(
    "secret", [ENCODED, PLAIN.encode(), ["o" * 24, PLAIN], f"\ufeff{ENCODED}\r\n\r\n{'o' * 24}\r\n"]
)
def test_verifies_the_servers_request(hook, secret):
    event = verify_webhook(secret=secret, headers=hook.headers, body=hook.body)
    assert (event.type, event.conversation, event.run, event.question, event.user) == (
        "run.answered",
        "c",
        "r",
        "q",
        "zoë",
    )
    assert event == verify_webhook(secret=secret, headers=dict(hook.headers), body=hook.body.decode())


def test_rejects_changes_and_replays(hook, monkeypatch):
    rng = random.Random(1)
    for _ in range(500):
        parts = {name.lower(): value for name, value in hook.headers.items()} | {"body": hook.body.decode()}
        name = rng.choice(["body", "webhook-id", "webhook-timestamp", "webhook-signature"])
        parts[name] = parts[name][: rng.randrange(9)] + rng.choice(["", "\udcff", " v1,", "é\0"])
        with pytest.raises(AuthenticationError):
            verify_webhook(secret=ENCODED, headers=parts, body=parts["body"])
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now + 301)
    with pytest.raises(AuthenticationError, match="five minutes"):
        verify_webhook(secret=ENCODED, headers=hook.headers, body=hook.body)


@pytest.mark.parametrize("secret", [None, "", "whsec_", "whsec_!", []])
def test_rejects_a_missing_secret(hook, secret):
    with pytest.raises(BadRequestError):
        verify_webhook(secret=secret, headers=hook.headers, body=hook.body)

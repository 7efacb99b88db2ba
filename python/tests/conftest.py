import itertools

import pytest
from proxy import Proxy
from server import MAY_HANG, Server

from statuswire import Client, sign_token

numbers = itertools.count()


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("server")) as server:
        yield server


@pytest.fixture(autouse=True)
def job_start_limits(monkeypatch):
    """A job must not take a busy machine for an outage, and need not wait long in a real one."""
    monkeypatch.setattr("statuswire._job.worker._SILENCE_SECONDS", MAY_HANG)
    monkeypatch.setattr("statuswire._job.worker._DOWN_SECONDS", 0.1)


@pytest.fixture
def sw(server):
    with Client(server.url, server.token) as sw:
        yield sw


@pytest.fixture
def c(sw):
    """A new conversation of alice and bob."""
    return sw.put_conversation(f"c-{next(numbers)}", owner="alice", members=["bob"]).id


@pytest.fixture
def alice(server):
    with Client(server.url, sign_token(secret=server.secret, user="alice")) as alice:
        yield alice


@pytest.fixture
def history(server, c):
    """Returns the stored statuses of the conversation in some categories."""
    return lambda *categories: server.history(c, categories)


@pytest.fixture
def proxy(server):
    with Proxy(server.url) as proxy:
        yield proxy

"""A client that is used before Gunicorn forks its workers. Run by `make check-python`."""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from server import MAY_HANG, running

APPLICATION = """
import os, statuswire

c, sw = os.environ["CONVERSATION"], statuswire.Client()
sw.publish(c, "info", "loaded")

def app(environ, start_response):
    with sw.run(c) as run:
        for token in run.track("abc"):
            run.write(token)
    start_response("200 OK", [])
    return [f"{run.state} {run.get().parts['answer']}".encode()]
"""


@pytest.mark.parametrize("worker", ["sync", "gthread", "gevent"])
def test_preloaded(server, c, tmp_path, worker):
    (tmp_path / "app.py").write_text(APPLICATION)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url, fd = f"http://127.0.0.1:{listener.getsockname()[1]}", listener.fileno()
        command = [sys.executable, "-m", "gunicorn", "--preload", "-w2", "-k", worker, "-b", f"fd://{fd}", "app:app"]
        env = server.environment(CONVERSATION=c, HOME=str(tmp_path))
        with running(*command, cwd=tmp_path, env=env, pass_fds=[fd]), ThreadPoolExecutor(4) as pool:
            replies = pool.map(lambda _: httpx.get(url, timeout=MAY_HANG, trust_env=False).text, range(8))
            assert set(replies) == {"completed abc"}

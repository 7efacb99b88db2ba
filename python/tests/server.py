"""Runs the built binary."""

import json
import os
import random
import signal
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import httpx

from statuswire import sign_token

ROOT = Path(__file__).resolve().parents[2]
BINARY = os.environ.get("STATUSWIRE_BIN") or str(ROOT / "bin" / "statuswire")
MAY_HANG = 120


def until(condition):
    """Returns the condition's first true value."""
    deadline = time.monotonic() + MAY_HANG
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)
    return value


@contextmanager
def running(*command, **options):
    with subprocess.Popen(command, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def _ports():
    """Ports that stay free while a server restarts: the blocks of internal/testutil/addresstest, which says why."""
    blocks = range(10_100, 32_000, 100)
    with ExitStack() as reserved:
        for first in random.sample(blocks, len(blocks)):
            try:
                reserved.enter_context(socket.create_server(("127.0.0.1", first)))
            except OSError:
                continue
            for port in range(first + 1, first + blocks.step):
                with suppress(OSError):
                    socket.create_server(("127.0.0.1", port)).close()
                    yield port


_free = _ports()


def free_ports(count):
    return [next(_free) for _ in range(count)]


def run_browser(script, *args, do):
    """Runs a script of test/page/configured, and calls `do` with each step that it requests. Returns its exit code."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(["node", f"configured/{script}", *args], cwd=ROOT / "test" / "page", **pipes) as browser:
        for line in browser.stdout:
            do(line.strip())
            print(file=browser.stdin, flush=True)
    return browser.returncode


class Server:
    def __init__(self, directory, config=""):
        self.directory = Path(directory)
        self.data = self.directory / "data"
        self.url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.config = self.directory / "statuswire.conf"
        self.config.write_text(f'admin_http: "127.0.0.1:0"\nmetrics: "127.0.0.1:0"\n{config}\n')
        self.config.chmod(0o600)

    def __enter__(self):
        self.start()
        self.token = self.key("backend", "--manage-conversations", "--act-for-users", "--conversation=c")
        self.secret = (self.data / "keys" / "token.secret").read_text()
        return self

    def __exit__(self, *error):
        self.kill()

    def start(self):
        endpoints = self.data / "endpoints.json"
        endpoints.unlink(missing_ok=True)
        flags = ["--http", self.url.split("/")[2], "--nats-listen=127.0.0.1:0", "--log-level=error"]
        self.process = subprocess.Popen(
            [BINARY, "serve", "--data", self.data, *flags], cwd=self.directory, stdout=subprocess.DEVNULL
        )
        until(lambda: endpoints.exists() or self.process.poll() is not None)
        self.url = json.loads(endpoints.read_text())["http"].rstrip("/")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def cli(self, *args):
        command = [BINARY, *args, "--data", self.data]
        done = subprocess.run(command, cwd=self.directory, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def back_up(self):
        self.cli("backup", backup := self.directory / "backup.tar.gz")
        return backup

    def restore(self, backup):
        self.cli("restore", backup, "--replace")

    def key(self, name, *flags):
        return self.cli("key", "create", name, "--role=service", "--bearer", *flags).strip()

    def history(self, conversation, categories):
        reply = httpx.get(
            f"{self.url}/v1/conversations/{conversation}/history?limit=10000&categories={','.join(categories)}",
            headers={"Authorization": f"Bearer {sign_token(secret=self.secret, user='alice')}"},
            timeout=MAY_HANG,
            trust_env=False,
        )
        *lines, last = map(json.loads, reply.content.splitlines())
        assert not last["end"]["more"]
        return [line["status"] for line in lines]

    def environment(self, **more):
        own = {"STATUSWIRE_URL": self.url, "STATUSWIRE_TOKEN": self.token, "PYTHONPATH": str(ROOT / "python" / "src")}
        return os.environ | own | more

    def script(self, code, *args, **environment):
        """Runs a program that must succeed."""
        command = [sys.executable, "-c", code, *args]
        env = self.environment(**environment)
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=MAY_HANG)
        assert done.returncode == 0, done.stderr
        return done

"""Follows docs/how-to/background-jobs.md with its own commands and code. Run by `make test-jobs-guide`."""

import ast
import os
import re
import socket
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
from server import BINARY, MAY_HANG, ROOT, free_ports, run_browser, running, until

PAGE = ROOT / "docs" / "how-to" / "background-jobs.md"


def listens(port):
    with suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
        return True


class Reader:
    """Each step uses up the page's next code blocks, so that none is left out."""

    def __init__(self, directory, stack):
        self.directory = directory
        self.ports = dict(zip(("8000", "8080", "6379"), free_ports(3), strict=True))
        text = re.sub("|".join(self.ports), lambda port: str(self.ports[port[0]]), PAGE.read_text())
        self.blocks = re.findall(r"^```\w*\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
        self.terminals, self.commands = defaultdict(lambda: stack.enter_context(ExitStack())), {}
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("STATUSWIRE_")} | {
            "PATH": os.pathsep.join([str(Path(BINARY).parent), str(Path(sys.executable).parent), os.environ["PATH"]]),
            "PYTHONPATH": str(directory / "libraries" / "python" / "src"),
            "STATUSWIRE_HTTP": f"127.0.0.1:{self.ports['8080']}",
            "STATUSWIRE_NATS_LISTEN": "127.0.0.1:0",
        }

    def take(self):
        return self.blocks.pop(0)

    def run(self, script):
        options = {"cwd": self.directory, "env": self.env, "text": True, "timeout": MAY_HANG}
        return subprocess.check_output(["bash", "-ec", script], **options)

    def start(self, name, command=None):
        """Starts a command in its terminal, or restarts the one that runs there."""
        terminal = self.terminals[name]
        terminal.close()
        command = self.commands.setdefault(name, command)
        terminal.enter_context(running("bash", "-ec", command, cwd=self.directory, env=self.env))

    def start_application(self, command=None):
        if command is None:
            self.terminals["application"].close()
            until(lambda: not listens(self.ports["8000"]))
        self.start("application", command)
        until(lambda: listens(self.ports["8000"]))

    def edit(self, name):
        """Adds the next block's functions to a file, in place of those with the same names."""
        file, added = self.directory / name, ast.parse(self.take()).body
        replaced = {function.name for function in added}
        kept = [node for node in ast.parse(file.read_text()).body if getattr(node, "name", "") not in replaced]
        file.write_text(ast.unparse(ast.Module(kept + added, [])))

    def set_up(self):
        self.start("redis", f"redis-server --bind 127.0.0.1 --port {self.ports['6379']} --save ''")
        self.run(self.take())
        listeners = 'admin_http: "127.0.0.1:0"\nmetrics: "127.0.0.1:0"\n'
        (self.directory / "statuswire.conf").write_text(self.take() + listeners)
        self.start("server", self.take())
        until(lambda: (self.directory / "data" / "endpoints.json").exists() and listens(self.ports["6379"]))
        # This interpreter has the packages already, and PyPI may be out of reach.
        self.run(re.sub(r"^.*\.venv.*\n", "", self.take(), flags=re.MULTILINE))
        for name in ("tasks.py", "app.py"):
            (self.directory / name).write_text(self.take())
        self.start_application(self.take())

    def start_worker(self):
        printed, promised = self.run(self.take()), self.take()
        row = re.escape(promised.splitlines()[1]).replace("8222…", r"\w+").replace("0s", r"\w+")
        assert re.search(re.sub(r"(\\ )+", " +", row), printed), printed
        self.start("worker", self.take())

    def add_commit(self):
        self.edit("tasks.py")
        self.start("worker")

    def add_steps(self):
        self.add_commit()

    def add_approval(self):
        self.edit("tasks.py")
        self.edit("app.py")
        self.start("worker")
        self.start_application()


def test_the_guide_leads_to_what_it_promises(tmp_path):
    with ExitStack() as stack:
        reader = Reader(tmp_path, stack)
        reader.set_up()
        url = f"http://127.0.0.1:{reader.ports['8000']}"
        code = run_browser("jobs-guide.mjs", url, do=lambda step: getattr(reader, step)())
        assert (code, reader.blocks) == (0, [])
    assert not re.search("attempt|resume|if_exists|suppress", (tmp_path / "tasks.py").read_text())


def test_the_application_works_while_statuswire_is_stopped(tmp_path):
    with ExitStack() as stack:
        reader = Reader(tmp_path, stack)
        reader.set_up()
        reader.terminals["server"].close()
        until(lambda: not listens(reader.ports["8080"]))
        # The library's default would wait for a minute.
        options = {"timeout": 45, "follow_redirects": True, "trust_env": False}
        browser = stack.enter_context(httpx.Client(base_url=f"http://127.0.0.1:{reader.ports['8000']}", **options))
        replies = [browser.get("/login/alice"), browser.get("/statuswire-token"), browser.post("/jobs")]
        assert [reply.status_code for reply in replies] == [200] * 3

        endpoints = tmp_path / "data" / "endpoints.json"
        endpoints.unlink(missing_ok=True)
        reader.start("server")
        reader.start("worker", next(block for block in reader.blocks if "celery -A" in block))
        until(endpoints.exists)  # the port opens earlier, and its first connections are closed
        url = f"http://127.0.0.1:{reader.ports['8080']}/v1/conversations/c1/runs/{Path(replies[2].url.path).name}"
        headers = {"Authorization": "Bearer " + (tmp_path / "data" / "keys" / "service.token").read_text().strip()}
        run = until(lambda: (reply := browser.get(url, headers=headers)).is_success and reply.json())
        assert (run["title"], run["controllers"]) == ("Import", ["alice"])

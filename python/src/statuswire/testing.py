"""Tests a worker against a private Statuswire server, with a user who cancels and answers.

It runs the real program, so a test sees the same rules as production.
"""

import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TypeVar

from ._arguments import Id
from ._background import wait
from ._client import Client
from ._errors import BadRequestError, ConflictError, StatuswireError, UnavailableError
from ._models import StoredRun
from ._worker import open_workers

__all__ = ["Server"]

T = TypeVar("T")

_MAY_HANG_SECONDS = 60
_POLL_SECONDS = 0.02
_MEMBERS = ("alice", "bob")  # the first is the owner


class Server:
    """A server with temporary data and one conversation, for the length of a `with` block."""

    conversation: str = "test"
    """Its owner is alice, and bob is a member."""
    url: str
    token: str
    """Of a key that may manage conversations and act for users."""
    client: Client

    def __init__(self, *, binary: str | os.PathLike[str] | None = None, config: str = "") -> None:
        """`binary` defaults to STATUSWIRE_BIN, or `statuswire` on the PATH. `config` is as in statuswire.conf."""
        found = shutil.which(os.fspath(binary or os.environ.get("STATUSWIRE_BIN") or "statuswire"))
        if not found:
            raise StatuswireError("cannot find the program statuswire: put it on the PATH, or set STATUSWIRE_BIN")
        self._binary = os.path.abspath(found)
        self._config = config
        self._cleanup = ExitStack()
        self._answers: list[tuple[object, Id, str | None]] = []
        self._stopping = threading.Event()
        self._failure: StatuswireError | None = None
        self._tokens_give_access = False

    @property
    def environment(self) -> dict[str, str]:
        """The variables with which `Client()` connects to this server."""
        return {"STATUSWIRE_URL": self.url, "STATUSWIRE_TOKEN": self.token}

    def cancel(self, run: Id, *, user: Id = "alice") -> None:
        """Cancels a run. When this returns, its workers in this process know, so their next call raises."""
        with self._acting_as(user) as (client, acting_for):
            client.cancel_run(self.conversation, run, user=acting_for)
        wait(self._tell_workers(str(run)))

    def will_answer(self, value: object, *, user: Id = "alice", question: str | None = None) -> None:
        """Answers the next open question, or the one with this id, once it is asked. Each call answers once.

        If the server refuses the answer, the run fails, and the end of the server's block raises the reason.
        """
        self._answers.append((value, user, question))

    def answer(self, run: Id, value: object, *, user: Id = "alice") -> None:
        """Answers the open question of a run now, for example after `ask_and_release`."""
        questions = [one.id for one in self.get_run(run).questions.values() if one.state == "open"]
        if len(questions) != 1:
            raise ConflictError(f"the run {run!r} has {len(questions)} open questions, but needs one")
        self._answer(run, questions[0], value, user)

    def get_run(self, run: Id) -> StoredRun:
        return self.client.get_run(self.conversation, run)

    def __enter__(self) -> "Server":
        with ExitStack() as cleanup:
            directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="statuswire-")))
            self._start(directory, cleanup)
            self.client = cleanup.enter_context(Client(self.url, self.token))
            self._create_conversation()
            self._stopping.clear()
            user = threading.Thread(target=self._answer_questions, name="statuswire-testing", daemon=True)
            user.start()
            cleanup.callback(user.join)
            cleanup.callback(self._stopping.set)
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *error: object) -> None:
        self._cleanup.close()
        if self._failure:
            raise self._failure

    def _start(self, directory: Path, cleanup: ExitStack) -> None:
        config, log, endpoints = directory / "statuswire.conf", directory / "log", directory / "data/endpoints.json"
        config.write_text(f'admin_http: "127.0.0.1:0"\nmetrics: "127.0.0.1:0"\n{self._config}\n')
        config.chmod(0o600)
        self._directory = directory
        serve = [self._binary, "serve", "--data=data", "--http=127.0.0.1:0", "--nats-listen=127.0.0.1:0"]
        with log.open("wb") as output:
            process = subprocess.Popen(serve, cwd=directory, env=_environment(), stdout=output, stderr=output)
        cleanup.callback(process.wait)
        cleanup.callback(process.kill)
        if not _until(lambda: endpoints.exists() or process.poll() is not None) or not endpoints.exists():
            raise UnavailableError(f"the test server did not start: {log.read_text(errors='replace')[-2_000:]}")
        self.url = json.loads(endpoints.read_text())["http"].rstrip("/")
        rights = ["--manage-conversations", "--act-for-users", f"--conversation={self.conversation}"]
        self.token = self._command("key", "create", "test", "--role=service", "--bearer", *rights)

    def _command(self, *words: str) -> str:
        command = [self._binary, *words, "--data=data"]
        result = subprocess.run(command, cwd=self._directory, env=_environment(), capture_output=True, text=True)
        if result.returncode:
            raise UnavailableError(f"the test server did not run `statuswire {words[0]}`: {result.stderr}")
        return result.stdout.strip()

    def _create_conversation(self) -> None:
        try:
            self.client.put_conversation(self.conversation, owner=_MEMBERS[0], members=_MEMBERS[1:])
        except BadRequestError:  # this kind of directory stores no conversations
            self._tokens_give_access = True

    @contextmanager
    def _acting_as(self, user: Id) -> Iterator[tuple[Client, Id | None]]:
        """Yields a client, and the `user` of its calls. If tokens give access, no key can act for a user."""
        if not self._tokens_give_access:
            yield self.client, user
            return
        access = [f"--conversation={self.conversation}"] if user in _MEMBERS else []
        with Client(self.url, self._command("token", f"--user={user}", "--as-issuer", *access)) as client:
            yield client, None

    def _answer(self, run: Id, question: str, value: object, user: Id, attempt: int | None = None) -> None:
        with self._acting_as(user) as (client, acting_for):
            client.answer_run(self.conversation, run, question=question, value=value, user=acting_for, attempt=attempt)

    async def _tell_workers(self, id: str) -> None:
        for worker in list(open_workers.get()):
            is_here = (worker.session.api.url, worker.run.conversation) == (self.url, self.conversation)
            if is_here and worker.run.rev and id in (worker.run.id, worker.run.parent):
                await worker.refresh()

    def _answer_questions(self) -> None:
        try:
            while not self._stopping.wait(_POLL_SECONDS):
                waiting = self.client.list_runs(self.conversation, states=["waiting"]).runs if self._answers else []
                for run in reversed(waiting):
                    self._answer_in(self.client.get_run(self.conversation, run.id, parts=False))
        except StatuswireError as error:
            self._failure = error

    def _answer_in(self, run: StoredRun) -> None:
        for question in run.questions.values():
            index = next((n for n, (_, _, id) in enumerate(self._answers) if id in (None, question.id)), None)
            if question.state != "open" or index is None:
                continue
            value, user, _ = self._answers[index]
            try:
                self._answer(run.id, question.id, value, user, run.attempt)
            except ConflictError:  # the question has just closed
                continue
            except StatuswireError as error:  # otherwise the worker would wait for a day
                self._failure = error
                self.client.end_run(run.conversation, run.id, error=error, attempt=run.attempt)
                return
            del self._answers[index]


def _environment() -> dict[str, str]:
    """Leaves out the application's own settings, which could point the commands at another server."""
    return {name: value for name, value in os.environ.items() if not name.startswith("STATUSWIRE_")}


def _until(condition: Callable[[], T]) -> T:
    deadline = time.monotonic() + _MAY_HANG_SECONDS
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
    return value

"""examples/celery with Flask, a real prefork worker and Redis. Run by `make check-python`."""

import os
import random
import sqlite3
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import httpx
import pytest
from server import MAY_HANG, ROOT, Server, free_ports, run_browser, running, until

from statuswire import Client

EXAMPLE = ROOT / "examples" / "celery"
C = "imports"
SECRET = "a-webhook-secret-of-the-importer-test"
KILL_POINTS = [f"{when}-{call}" for when in ("before", "after") for call in ("share_of", "set_regions", "commit")]


class Importer:
    def __init__(self, directory, stack):
        self.directory, self.stack = directory, stack
        port = str(free_ports(1)[0])
        config = (EXAMPLE / "statuswire.conf").read_text().replace("5000", port)
        self.server = stack.enter_context(Server(directory, config.replace("$WEBHOOK_SECRET", f'"{SECRET}"')))
        token = self.server.key("importer", "--conversation=imports")
        self.server.cli("conversation", "create", C, "--owner=alice", "--member=bob")
        self.sw = stack.enter_context(Client(self.server.url, token))
        redis = directory / "redis"
        stack.enter_context(running("redis-server", "--port", "0", "--unixsocket", redis, "--save", "", cwd=directory))
        until(redis.exists)
        self.env = self.server.environment(
            STATUSWIRE_TOKEN=token,
            CELERY_BROKER_URL=f"redis+socket://{redis}",
            CELERY_RESULT_BACKEND=f"redis+socket://{redis}",
            WEBHOOK_SECRET=SECRET,
            WEB_TIMEOUT=str(MAY_HANG),  # a busy machine is no outage
            TOKEN_SECRET_FILE=str(self.server.data / "keys" / "token.secret"),
            DATABASE=str(directory / "contacts.db"),
        )
        self.env["PYTHONPATH"] += os.pathsep + str(ROOT / "python" / "tests")
        self.launch("flask", "run", "--port", port)
        self.http = stack.enter_context(
            httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=MAY_HANG, trust_env=False)
        )
        until(self.is_up)

    def is_up(self):
        with suppress(httpx.ConnectError):
            return self.http.get("/").is_success

    def launch(self, *command):
        self.stack.enter_context(running(sys.executable, "-m", *command, cwd=EXAMPLE, env=self.env))

    def start_worker(self):
        self.launch("celery", "-A", "tasks", "worker", "-c", "6", "--without-mingle", "-I", "importer_faults")

    def post(self, name, data):
        return self.http.post("/as/alice/jobs", files={"file": (name, data)})

    def upload(self, name, rows=6):
        reply = self.post(name, "name,email\n" + "".join(f"N{n},n{n}@example.org\n" for n in range(rows)))
        assert reply.status_code == 303, reply.text
        return reply.headers["location"].rpartition("/")[2]

    def act(self, user, job, action, **body):
        """Sends a user's request with the token of the user's page. Returns the status, or 503 without a reply."""
        path = "cancel" if action == "cancel" else "questions/approval/answer"
        headers = {"Authorization": "Bearer " + self.http.get(f"/as/{user}/token").text}
        url = f"{self.server.url}/v1/conversations/{C}/runs/{job}/{path}"
        try:
            return self.http.post(url, json=body, headers=headers).status_code
        except httpx.TransportError:
            return 503

    def wait(self, job, condition):
        return until(lambda: condition(run := self.sw.get_run(C, job)) and run)

    def changes(self):
        """Yields all jobs after each change. On a busy machine, only the time between two changes has a bound."""
        jobs = None
        while True:
            jobs = until(lambda seen=jobs: (now := self.sw.list_runs(C, steps=False, limit=100).runs) != seen and now)
            yield jobs

    def contacts(self, job):
        with closing(sqlite3.connect(self.env["DATABASE"], timeout=MAY_HANG)) as db:
            return db.execute("select name, email, region from contacts where job = ? order by name", (job,)).fetchall()


@pytest.fixture
def importer(tmp_path):
    with ExitStack() as stack:
        yield Importer(tmp_path, stack)


def test_jobs_are_queued_retried_approved_and_cancelled(importer):
    in_queue, in_approval, declined = (importer.upload("a.csv") for _ in range(3))
    saved = "\ufeffEmail; Name\r\n\r\na@example.org;<b>Zoë</b>\r\nb@example.com;Bo\r\n;\r\n"
    approved = importer.post("<i>.csv", saved.encode()).headers["location"].rpartition("/")[2]
    assert (importer.sw.get_run(C, approved).title, importer.sw.get_run(C, approved).queued) == ("Import <i>.csv", True)
    assert "Line 2 has no email address" in importer.post("a.csv", "name,email\nBo\n").text
    assert importer.act("bob", in_queue, "cancel") == 404
    assert importer.act("alice", in_queue, "cancel") == 200
    assert importer.wait(in_queue, lambda run: run.ended).children.cancelled == 3

    importer.server.kill()
    in_outage = importer.upload("a.csv")
    for path in ("/", "/as/alice/token", f"/as/alice/jobs/{in_outage}"):
        assert importer.http.get(path).is_success
    importer.server.start()

    importer.start_worker()
    until(lambda: in_outage in [run.id for run in importer.sw.list_runs(C, states=["waiting"]).runs])
    assert [importer.act(user, in_outage, "cancel") for user in ("bob", "alice")] == [404, 200]
    for job in (approved, in_approval, declined):
        importer.wait(job, lambda run: run.state == "waiting" and run.queued)
    assert [importer.sw.get_run(C, f"{approved}.{part}").retries for part in range(3)] == [0, 1, 0]
    assert importer.act("alice", approved, "answer", value="yes") == 403
    assert importer.act("alice", in_approval, "cancel") == 200
    assert importer.sw.get_run(C, in_approval).state == "cancelled"
    assert importer.act("bob", in_approval, "answer", value="yes") == 409
    assert importer.act("bob", declined, "answer", value="no") == 200
    assert importer.act("bob", approved, "answer", value="yes") == 200

    assert importer.wait(approved, lambda run: run.ended).state == "completed"
    assert importer.contacts(approved) == [("<b>Zoë</b>", "a@example.org", "ORG"), ("Bo", "b@example.com", "COM")]
    assert importer.wait(declined, lambda run: run.ended).error == "NotImported: The import was not approved."
    assert [importer.contacts(job) for job in (in_queue, in_approval, declined)] == [[], [], []]


def test_chromium_follows_a_job_through_a_reload_and_a_server_restart(importer):
    page = importer.http.get("/as/alice/jobs/any").text
    assert sum("statuswire" in line.lower() for line in page.splitlines()) == 2
    steps = {"start the worker": importer.start_worker, "kill": importer.server.kill, "start": importer.server.start}
    url = str(importer.http.base_url)
    code = run_browser("importer.mjs", url, EXAMPLE / "contacts.csv", do=lambda step: steps.pop(step)())
    assert (code, steps) == (0, {})


def test_the_state_matches_the_database_after_cancels_and_crashes(importer):
    seed = int(os.environ.get("SEED", "1"))
    print("SEED", seed)
    rng = random.Random(seed)
    importer.start_worker()
    plans = [
        (point, moment) for point in ["nowhere", *KILL_POINTS] for moment in ("never", "upload", "question", "answer")
    ]
    rng.shuffle(plans)

    def use(job, moment, delay):
        """Bob approves, and Alice cancels some time after a moment. Returns whether her cancel was accepted."""

        def request(user, action, **form):
            return until(lambda: (code := importer.act(user, job, action, **form)) < 500 and code)

        if moment in ("answer", "never"):
            assert request("bob", "answer", value="yes") == 200
        if moment == "never":
            return False
        time.sleep(delay)
        return request("alice", "cancel") == 200

    def is_final(run):
        # A worker that is killed after a cancel leaves its run to time out. A failed run may await its retry.
        return run.state in ("completed", "cancelled") or (run.ended and run.cancel_requested)

    with ThreadPoolExecutor(len(plans)) as users:
        cancels, unasked = {}, {}
        for point, moment in plans:
            job, delay = importer.upload(f"{point}.csv"), rng.expovariate(0.5 if moment == "upload" else 10)
            if moment == "upload":
                cancels[job] = users.submit(use, job, moment, delay)
            else:
                unasked[job] = (moment, delay)
        kills = [share * len(unasked) for share in (0.2, 0.5, 0.8)]
        for jobs in importer.changes():
            for run in jobs:
                if run.state == "waiting" and run.id in unasked:
                    cancels[run.id] = users.submit(use, run.id, *unasked.pop(run.id))
            while kills and len(unasked) <= kills[-1]:
                kills.pop()
                time.sleep(rng.uniform(0, 0.2))
                importer.server.kill()
                importer.server.start()
            if all(map(is_final, jobs)):
                break

    final = {job: importer.sw.get_run(C, job) for job in cancels}
    assert len(final) == len(plans)
    until(lambda: not importer.sw.list_runs(C, states=["running", "waiting"]).runs)
    all_rows = [(f"N{n}", f"n{n}@example.org", "ORG") for n in range(6)]
    for job, run in final.items():
        rows = importer.contacts(job)
        if run.state == "completed":
            assert rows == all_rows, run
        elif run.state == "cancelled" or run.no_return_attempt is None:
            assert rows == [], run
        else:
            assert rows in ([], all_rows), run
        assert cancels[job].result() == run.cancel_requested, run
        assert run.state != "completed" or not run.cancel_requested, run
    states = [run.state for run in final.values()]
    print({state: states.count(state) for state in states})
    assert states.count("completed") >= 7 and states.count("cancelled") >= 7
    killed = {path.name.split("-", 1)[1].rpartition("-")[0] for path in importer.directory.glob("killed-*")}
    assert killed == set(KILL_POINTS)

"""The job call with real Celery and RQ workers on Redis. Run by `make check-python`."""

import os
import signal
import sys
import time
from contextlib import ExitStack, suppress
from unittest.mock import ANY

import pytest
import rq
from celery import Celery, chord, group
from kombu import Queue
from redis import Redis
from server import ROOT, Server, running, until

from statuswire import Client, NotFoundError
from statuswire.celery import CeleryQueue


class Site:
    def __init__(self, directory, stack):
        self.directory = directory
        self.server = stack.enter_context(Server(directory))
        self.sw = stack.enter_context(Client(self.server.url, self.server.token))
        self.sw.put_conversation("c", owner="alice")
        self.socket = directory / "redis"
        stack.enter_context(
            running("redis-server", "--port", "0", "--unixsocket", self.socket, "--save", "", cwd=directory)
        )
        until(self.socket.exists)
        self.redis, url = Redis(unix_socket_path=str(self.socket)), f"redis+socket://{self.socket}"
        self.app = stack.enter_context(Celery(broker=url, backend=url, set_as_current=False))
        self.env = self.server.environment(CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url)
        self.env["PYTHONPATH"] += os.pathsep + str(ROOT / "python" / "tests")

    def launch(self, *command):
        return running(sys.executable, "-m", *command, cwd=self.directory, env=self.env)

    def worker(self, queue="celery"):
        return self.launch("celery", "-A", "queue_tasks", "worker", "-c", "3", "-Q", queue, "--without-mingle")

    def send(self, task, *args, **options):
        self.app.send_task(task, args, ignore_result=True, **options)

    def count(self, name):
        return len(file.read_text()) if (file := self.directory / name).exists() else 0

    def let_go(self, id):
        (self.directory / f"{id}.go").touch()

    def run(self, id):
        with suppress(NotFoundError):
            return self.sw.get_run("c", id)

    def after(self, id, deliveries=1):
        until(lambda: self.count(f"{id}.left") >= deliveries)
        return self.run(id)

    def holds(self, id):
        until(lambda: (run := self.run(id)) and run.parts)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with ExitStack() as stack:
        site = Site(tmp_path_factory.mktemp("site"), stack)
        stack.enter_context(site.worker())
        yield site
        # Celery keeps the results that nobody has awaited. Their finalizers would unsubscribe during a
        # later test, and retry for 20 s because Redis is gone.
        consumer = site.app.backend.result_consumer
        consumer.stop()
        consumer._pubsub = None


@pytest.mark.parametrize(
    "task, action, error",
    [
        ("later", "postpone", None),
        ("plain", "postpone quietly", None),
        ("plain", "retry", "ValueError: boom"),
        ("later", "fail", "ValueError: boom"),
    ],
)
def test_a_job_that_celery_delivers_again_is_queued_and_can_be_cancelled(site, task, action, error):
    site.send(task, id := f"{task} {action}", action)
    run = site.after(id)
    assert (run.state, run.queued, run.error) == ("running", True, error)
    assert (run.retry_at - run.started_at).total_seconds() >= 600
    assert site.sw.cancel_run("c", id, user="alice").state == "cancelled"


def test_a_task_from_before_a_deletion_does_not_take_the_ids_next_run(site):
    site.send("plain", "gate", "hold")
    site.holds("gate")
    first = site.app.signature("plain", ("gate", "hold"), immutable=True)
    (first | site.app.signature("plain", ("reused",), immutable=True)).apply_async()
    site.sw.queue_run("c", id="reused", queue_timeout=1)
    until(lambda: site.run("reused").ended)  # an age is only as exact as a request is fast
    site.sw.delete_run("c", "reused")
    site.sw.queue_run("c", id="reused")
    site.let_go("gate")
    assert site.after("reused").queued
    site.send("plain", "reused")
    assert site.after("reused", 2).state == "completed"


def test_a_deletion_stops_a_chain(site):
    first = site.app.signature("plain", ("deleted", "ask"))
    result = (first | site.app.signature("collect", ("successor",))).apply_async()
    site.after("deleted")
    site.sw.delete_run("c", "deleted")
    until(lambda: result.state == "REVOKED")
    assert site.run("successor") is None


@pytest.mark.parametrize(
    "task, action, tries, error",
    [
        ("plain", "fail", 1, "ValueError"),
        ("twice", "fail", 2, "ValueError"),
        ("later", "fail for good", 1, "KeyError"),
        ("once", "retry", 1, "ValueError"),
        ("once", "postpone", 1, "MaxRetriesExceededError"),
        ("plain", "reject", 1, "Reject"),
        ("later", "ignore", 1, "Ignore"),
    ],
)
def test_a_job_that_celery_gives_up_is_failed(site, task, action, tries, error):
    site.send(task, id := f"{task} {action}", action)
    run = site.after(id, tries)
    assert (run.state, run.retries, run.error.split(":")[0]) == ("failed", tries - 1, error)


def test_a_requeued_job_has_not_failed(site):
    site.send("plain", "requeued", "requeue")
    run = site.after("requeued", 2)
    assert (run.state, run.attempt, run.retries) == ("completed", 2, 0)


def test_the_soft_time_limit_is_an_error_that_can_be_retried(site):
    site.send("later", "soft", "hold", soft_time_limit=3)
    run = site.after("soft")
    assert (run.queued, run.error.split(":")[0]) == (True, "SoftTimeLimitExceeded")


def test_only_the_hard_time_limit_keeps_a_terminated_task_from_returning():
    @Celery(set_as_current=False).task(acks_late=True, shared=False)
    def task():
        pass

    for limit, follows in ((None, True), (3_600, True), (0.1, False)):
        task.push_request(called_directly=False, timelimit=(limit, None))
        assert CeleryQueue(task).retry_for(SystemExit(1)).follows is follows


@pytest.mark.parametrize(
    "options, limit, retries, follows",
    [
        ({"acks_late": True, "acks_on_timeout": False}, 0.1, 0, True),
        ({"acks_late": True, "acks_on_failure_or_timeout": False}, 0.1, 0, True),
        ({"acks_late": True, "acks_on_failure_or_timeout": False, "acks_on_timeout": True}, 0.1, 0, False),
        ({"acks_on_timeout": False}, 0.1, 0, False),
        ({"retry_on_worker_lost": True}, None, 2, True),
        ({"retry_on_worker_lost": True}, None, 3, False),
        ({"retry_on_worker_lost": True}, 0.1, 0, False),
    ],
)
def test_a_terminated_task_returns_as_its_options_say(options, limit, retries, follows):
    @Celery(set_as_current=False).task(shared=False, **options)
    def task():
        pass

    task.push_request(called_directly=False, timelimit=(limit, None), retries=retries)
    assert CeleryQueue(task).retry_for(SystemExit(1)).follows is follows


def test_a_cold_shutdown_queues_the_job_for_the_next_worker(site):
    with site.worker("deploy") as worker:
        site.send("once", "deploy", "hold", queue="deploy")
        site.holds("deploy")
        worker.send_signal(signal.SIGQUIT)
        until(lambda: worker.poll() is not None)
    run = site.run("deploy")
    assert (run.state, run.queued, run.error) == ("running", True, None)
    site.let_go("deploy")
    with site.worker("deploy"):
        run = site.after("deploy", 2)
    assert (run.state, run.retries, run.parts) == ("completed", 0, {"answer": "before after"})


def test_deliveries_after_a_lost_redis_connection_do_not_fight(site):
    with site.worker("dropped") as first, ExitStack() as stack:
        site.send("once", "dropped", "hold", queue="dropped")
        site.holds("dropped")
        (message,) = site.redis.zrange("unacked_index", -1, -1)
        stack.enter_context(site.worker("dropped,second"))
        site.send("once", "second", queue="second")
        site.after("second")
        # After a reconnect, Celery forgets which of its processes are busy, and would queue the duplicate
        # behind the original. So the first worker reconnects later, while its task goes on.
        first.send_signal(signal.SIGSTOP)
        # A worker that reconnects restores the tasks that are older than the visibility timeout.
        with site.redis.pipeline() as drop:
            drop.zincrby("unacked_index", -7_200, message).delete("unacked_mutex")
            drop.client_kill_filter(_type="normal", skipme=True).execute()
        assert site.after("dropped").attempt == 1
        first.send_signal(signal.SIGCONT)
        site.let_go("dropped")
        until(lambda: site.count("dropped.succeeded") >= 2)
    run = site.run("dropped")
    assert (run.state, run.attempt, site.count("dropped.committed")) == ("completed", 1, 1)


@pytest.mark.parametrize("shape", ["chain", "chord"])
def test_a_postponed_duplicate_uses_no_retry_and_keeps_its_place(site, shape):
    held, collect = site.app.signature("once", [shape]), site.app.signature("collect", [f"after {shape}"])
    flow = (
        held | collect
        if shape == "chain"
        else chord([held, site.app.signature("once", ["other"])], collect, app=site.app)
    )

    def first_worker(job):
        flow.delay()
        site.after(shape)
        assert not site.run(f"after {shape}")
        return "first"

    site.sw.job("c", shape, first_worker)
    result = until(lambda: (run := site.run(f"after {shape}")) and run.result)
    assert (result, site.count(f"{shape}.committed")) == ("first" if shape == "chain" else ["first", "other"], 0)
    assert site.count(f"{shape}.retried") == 0


def send_with_successor(site, shape, id, action, **options):
    """Queues the runs `id` and `after <id>`, and sends their tasks."""
    for one in (id, f"after {id}"):
        site.sw.queue_run("c", id=one)
    first = site.app.signature("plain", [id, action], **options)
    second = site.app.signature("collect", [f"after {id}"])
    match shape:
        case "chain":
            return (first | second).delay()
        case "group":
            return (first | group(second, site.app.signature("collect", [f"beside {id}"]), app=site.app)).delay()
        case "link":
            return first.apply_async(link=second)
    return chord([first, site.app.signature("plain", [f"beside {id}"])], second, app=site.app).delay()


def ended(site, id):
    return until(lambda: (run := site.run(id)).ended and run)


def test_successors_wait_for_the_answer_and_never_follow_a_cancel(site):
    shapes = ["chain", "link", "chord"]
    results = {
        f"{shape} {how}": send_with_successor(site, shape, f"{shape} {how}", action)
        for shape in shapes
        for how, action in [("approved", "ask in a step"), ("cancelled", "ask")]
    }
    for id in results:
        assert (site.after(id, 2).attempt, site.run(f"after {id}").queued) == (1, True)
    site.server.kill()
    for id, deliveries in [(id, site.count(f"{id}.left")) for id in results]:
        until(lambda id=id, deliveries=deliveries: site.count(f"{id}.left") > deliveries)
    site.server.start()

    for shape in shapes:
        site.sw.answer_run("c", f"{shape} approved.s", question="q", value="yes", user="alice")
        site.sw.cancel_run("c", f"{shape} cancelled", user="alice")
    for shape in shapes:
        assert f"{shape} approved" in ended(site, f"after {shape} approved").result
        assert (site.run(f"{shape} approved").attempt, site.count(f"{shape} approved.retried")) == (2, 0)
        assert ended(site, f"after {shape} cancelled").state == "cancelled"
        until(results[f"{shape} cancelled"].ready)
        assert not results[f"{shape} cancelled"].successful()


def test_a_chord_continues_after_its_results_would_have_expired(site):
    def task(id, action=None):
        return site.app.signature("plain", [id, action], immutable=True)

    def collect(id):
        return site.app.signature("collect", [id])

    headers = {
        "flat": [task("flat", "ask"), task("flat 2")],
        "chained": [task("chained", "ask") | task("chained 1"), task("chained 2")],
        "nested": [chord([task("nested", "ask"), task("nested 1")], collect("inner"), app=site.app), task("nested 2")],
        "grouped": [task("grouped", "ask"), task("grouped 1") | group(task("grouped 2"), task("3"), app=site.app)],
    }
    for id, header in headers.items():
        chord(header, collect(f"after {id}"), app=site.app).delay()
    for id in [*(f"{id} 2" for id in headers), "nested 1", "3"]:
        site.after(id)

    def look_again():
        for id, deliveries in [(id, site.count(f"{id}.left")) for id in headers]:
            site.after(id, deliveries + 2)

    # A day passes, apart from a few minutes. What the next deliveries do not renew then expires.
    for key in site.redis.keys("celery-task*"):
        site.redis.expire(key, 600)
    look_again()
    site.redis.delete(*[key for key in site.redis.keys("celery-task*") if site.redis.ttl(key) <= 600])

    for id in headers:
        site.sw.answer_run("c", id, question="q", value="yes", user="alice")
    assert {id: until(lambda id=id: (run := site.run(f"after {id}")) and run.result) for id in headers} == {
        "flat": ["flat", "flat 2"],
        "chained": ["chained 1", "chained 2"],
        "nested": [["nested", "nested 1"], "nested 2"],
        "grouped": [ANY, ["grouped 2", "3"]],  # Celery gives None for a task beside a group, also without a wait
    }


@pytest.mark.parametrize(
    "expires, chord_expires, seconds, chord_ttl, result_ttl",
    [
        (86_400, 3, 1, 86_400, 86_400),
        (0, 3, 1, 3_600, -1),
        (3, 604_800, 1, 604_800, 604_800),
        (86_400, 0, 2, -1, 86_400),
        (0, 0, 2, -1, -1),
    ],
)
def test_a_waiting_task_respects_result_chord_expires(site, expires, chord_expires, seconds, chord_ttl, result_ttl):
    app = Celery(broker="memory://", backend=site.env["CELERY_RESULT_BACKEND"], set_as_current=False)
    app.conf.update(result_expires=expires, result_chord_expires=chord_expires)
    backend = app.backend
    if not hasattr(backend, "chord_expires"):  # before Celery 5.7
        backend.chord_expires = chord_expires
    chord_keys = [backend.get_key_for_group("g", suffix) for suffix in ("", ".j", ".s", ".d")]
    result_key = backend.get_key_for_task("sibling")
    saved = backend.encode({"result": [["g", None], [[["sibling", None], None]]]})
    site.redis.mset(dict.fromkeys([*chord_keys, result_key], saved))

    @app.task(shared=False)
    def task():
        pass

    task.push_request(id="t", called_directly=False, args=[], kwargs={}, group="g", chord=task.s())
    assert CeleryQueue(task).postpone_look(2).when == seconds
    ttls = [site.redis.ttl(key) for key in [*chord_keys, result_key]]
    assert ttls == pytest.approx([chord_ttl] * len(chord_keys) + [result_ttl], rel=0.05)


@pytest.mark.parametrize(
    "backend, expires, rate_limit, seconds, warns",
    [
        ("cache+memory://", 86_400, None, 2, False),
        ("cache+memory://", 3, None, 1, False),
        ("cache+memory://", 86_400, "1/s", 30, False),
        ("cache+memory://", 86_400, "1/h", 600, False),
        ("file://{directory}", 86_400, None, 2, True),
    ],
)
def test_a_waiting_task_respects_the_expiry_and_the_rate_limit(
    tmp_path, caplog, backend, expires, rate_limit, seconds, warns
):
    app = Celery(broker="memory://", set_as_current=False)
    app.conf.update(result_expires=expires)
    app.backend_cls = backend.format(directory=tmp_path)

    @app.task(rate_limit=rate_limit, shared=False)
    def task():
        pass

    task.push_request(id="t", called_directly=False, args=[], kwargs={}, group="g", chord=task.s())
    assert (CeleryQueue(task).postpone_look(2).when, "result_expires" in caplog.text) == (seconds, warns)


def test_successors_run_once_if_a_rate_limit_holds_waiting_tasks_beyond_the_visibility_timeout(tmp_path):
    timeout = 3
    ids = [f"asks {number}" for number in range(6)]  # each takes a second of the limit
    with ExitStack() as stack:
        site = Site(tmp_path, stack)
        site.env["VISIBILITY_TIMEOUT"] = str(timeout)
        stack.enter_context(site.worker())
        broker = stack.enter_context(site.app.connection(transport_options={"visibility_timeout": timeout}))
        for id in ids:
            successor = site.app.signature("plain", [f"after {id}"], immutable=True, ignore_result=True)
            site.send("limited", id, "ask", chain=[successor])
        for id in ids:
            site.after(id)

        def has_made_copies():
            if not site.redis.zcount("unacked_index", 0, time.time() - timeout):
                return False
            site.redis.delete("unacked_mutex")
            broker.default_channel.qos.restore_visible(interval=1)  # a worker does this only every 100 s
            return True

        def is_drained():
            with site.redis.pipeline() as counts:
                return not any(counts.llen("celery").hlen("unacked").execute())

        until(has_made_copies)
        until(lambda: any(site.count(f"{id}.ignored") for id in ids))  # while the jobs wait
        until(has_made_copies)
        for id in ids:
            site.sw.answer_run("c", id, question="q", value="yes", user="alice")
        for id in ids:
            site.after(f"after {id}")
        site.send("limited", "last")  # Redis does not count a copy, but it has its turn before this task
        site.after("last")
        until(is_drained)
        assert [(site.count(f"{id}.succeeded"), site.count(f"after {id}.left")) for id in ids] == [(1, 1)] * len(ids)


def test_a_task_id_can_be_used_again(site):
    for id in ("first use", "second use"):
        site.send("plain", id, "ask", task_id="used", chain=[site.app.signature("collect", [f"after {id}"])])
        site.after(id, 2)
        site.sw.answer_run("c", id, question="q", value="yes", user="alice")
        assert until(lambda id=id: (run := site.run(f"after {id}")) and run.result) == id


@pytest.mark.parametrize("backend, warns", [("disabled", True), ("rpc", True), ("cache+memory://", False)])
def test_a_rate_limit_needs_a_backend_that_can_tell_copies(caplog, backend, warns):
    app = Celery(broker="memory://", set_as_current=False)
    app.backend_cls = backend

    @app.task(name=backend, rate_limit="1/s", shared=False)
    def task():
        pass

    task.push_request(id="t", called_directly=False, args=[], kwargs={}, callbacks=[task.s()])
    assert (CeleryQueue(task).postpone_look(2).when, "may run twice" in caplog.text) == (30, warns)


@pytest.mark.parametrize(
    "broker, options, queue_arguments, look, postponed",
    [
        ("redis://", {}, None, 600, 1_000),
        ("redis://", {"visibility_timeout": 120}, None, 40, 40),
        ("sentinel://", {"visibility_timeout": 3}, None, 1, 1),
        ("sqs://", {}, None, 600, 1_000),
        ("sqs://", {"predefined_queues": {"celery": {}}}, None, 10, 10),
        ("sqs://", {"predefined_queues": {"celery": {}}, "visibility_timeout": 1_200}, None, 400, 1_000),
        ("azureservicebus://", {}, None, 20, 20),
        ("azureservicebus://", {"peek_lock_seconds": 900}, None, 100, 100),
        ("amqp://", {}, None, 600, 1_000),
        ("amqp://", {}, {"x-consumer-timeout": 300_000}, 100, 100),
    ],
)
def test_a_postponed_task_is_due_before_its_broker_delivers_a_copy(broker, options, queue_arguments, look, postponed):
    app = Celery(set_as_current=False)
    app.conf.update(broker_read_url=broker, broker_write_url="memory://", broker_transport_options=options)
    app.conf.task_queues = [Queue("celery", queue_arguments=queue_arguments)]

    @app.task(rate_limit="1/m", shared=False)
    def task():
        pass

    task.push_request(id="t", called_directly=False, args=[], kwargs={})
    assert (CeleryQueue(task).postpone_look(2).when, CeleryQueue(task).postpone(1_000).when) == (look, postponed)


@pytest.mark.parametrize("shape", ["chain", "group", "link", "chord"])
def test_the_successor_of_a_failed_job_does_not_stay_queued(site, shape):
    send_with_successor(site, shape, id := f"failed {shape}", "fail")
    assert "a job before it" in ended(site, f"after {id}").error
    assert site.run(id).error == "ValueError: boom"


@pytest.mark.parametrize("how", ["expired", "revoked", "terminated"])
def test_a_dropped_job_does_not_stay_queued(site, how):
    options = {"expires": 1, "countdown": 2} if how == "expired" else {}
    result = send_with_successor(site, "link", how, "ask" if how == "revoked" else "hold", **options)
    if how != "expired":
        site.after(how) if how == "revoked" else site.holds(how)
        result.revoke(terminate=how == "terminated")
    assert how.replace("terminated", "revoked") in ended(site, how).error
    assert ended(site, f"after {how}").state == "failed"


def test_jobs_finish_after_a_restore(site):
    site.sw.queue_run("c", id="untaken")
    site.send("once", "asked", "ask")
    site.after("asked")
    site.server.restore(site.server.back_up())
    site.send("once", "untaken")
    site.send("once", "asked", "ask")
    assert (site.after("untaken").state, site.after("asked", 2).state) == ("completed", "waiting")
    site.sw.answer_run("c", "asked", question="q", value="yes", user="alice", attempt=site.run("asked").attempt)
    site.send("once", "asked", "ask")
    assert (site.after("asked", 3).state, site.count("asked.committed")) == ("completed", 1)


def test_a_long_log_does_not_fail_the_job(site):
    site.send("once", "flood", "flood")
    run = site.after("flood")
    assert (run.state, run.parts["log"][:2], "[…" in run.parts["log"]) == ("completed", "xx", True)


def test_an_outage_does_not_fail_the_job(site):
    site.send("once", "outage", "hold")
    site.holds("outage")
    site.server.kill()
    site.let_go("outage")
    until(lambda: site.count("outage.wrote"))
    site.server.start()
    run = site.after("outage")
    assert (run.state, run.parts) == ("completed", {"answer": "before after"})


@pytest.mark.parametrize(
    "mode, states", [("eager", ["running", "failed"]), ("propagating", ["failed"]), ("direct", ["failed"])]
)
def test_a_task_without_a_worker_is_queued_only_before_a_retry(site, mode, states):
    app, seen = Celery(broker="memory://", set_as_current=False), []
    app.conf.update(task_always_eager=True, task_eager_propagates=mode == "propagating")

    @app.task(bind=True, autoretry_for=(Exception,), max_retries=1, shared=False)
    def task(self):
        try:
            site.sw.job("c", mode, lambda job: 1 / 0, queue=CeleryQueue(self))
        finally:
            seen.append(site.run(mode).state)

    with suppress(Exception):
        task() if mode == "direct" else task.delay()
    assert seen == states


def test_rq_needs_one_argument(site):
    rq.Queue(connection=site.redis).enqueue("queue_tasks.with_rq", retry=rq.Retry(max=2))
    with site.launch("rq.cli", "worker", "--url", f"unix://{site.socket}"):
        until(lambda: site.count("rq.failed"))
    assert (site.count("rq.running"), site.run("rq").retries) == (2, 2)

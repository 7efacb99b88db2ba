"""Runs the table of outcomes that the three libraries share, with both clients."""

import asyncio
import inspect
import json
import logging
import threading
from contextlib import suppress
from datetime import datetime, timedelta, timezone

import pytest
from server import MAY_HANG, ROOT, until

from statuswire import AsyncClient, Client, ConflictError, NotFoundError, Retry, UnavailableError

CASES = json.loads((ROOT / "internal/testutil/runstest/job_outcomes.json").read_text())["cases"]


class Later(Exception):
    """The work's postponement."""


class Postponed(Later):
    """The call's postponement."""


class Queue:
    def __init__(self, kind):
        self.kind = kind

    def retry_for(self, error):
        return Retry(follows=self.kind == "retries", postponed=isinstance(error, Later), after=60)

    def postpone(self, seconds):
        return Postponed()


async def settled(value):
    return await value if inspect.isawaitable(value) else value


def without_loop(coroutine):
    """With the synchronous client, the actions never suspend."""
    with pytest.raises(StopIteration) as stop:
        coroutine.send(None)
    return stop.value.value


def flood_lines(first, last):
    return [f"{number:0999d}\n" for number in range(first, last + 1)]


def actions_in(text):
    return [action.replace("+", ",") for action in text.split(",")]


def unavailable(description):
    return 503, json.dumps({"error": {"code": 503, "err_code": 20030, "description": description}}).encode()


def reject_writes(request):
    return None if request.command == "GET" else unavailable("no space left on device")


def lose_replies(request):
    reply = request.forward()
    return unavailable("the status may not be stored") if request.path.endswith("/statuses") else reply


class Script:
    def __init__(self, server, proxy, sw, c, is_async, caplog):
        self.caplog = caplog
        self.outcomes = []
        self.fault_end = None
        self.server, self.proxy, self.sw, self.c, self.is_async = server, proxy, sw, c, is_async
        self.commits, self.raised, self.mistakes = [], None, []

    def stored(self, id="j"):
        with suppress(NotFoundError):
            return self.sw.get_run(self.c, id)

    def work(self, actions):
        async def work(job):
            try:
                for action in actions:
                    await self.do(job, action)
            except BaseException as error:
                self.raised = error
                raise
            return "ok"

        return work if self.is_async else lambda job: without_loop(work(job))

    def expect(self, got, want):
        """The call would take a failed assertion for an error of the work."""
        if got != want:
            self.mistakes.append((got, want))

    def inject_fault(self, intercept, seconds):
        self.proxy.intercept = intercept
        self.fault_end = threading.Timer(seconds, self.proxy.reconnect)
        self.fault_end.start()

    def act(self, action):
        match action:
            case "queue":
                self.sw.queue_run(self.c, id="j", title="Queued")
            case "delete_run":
                self.sw.delete_run(self.c, "j")
            case "delete_conversation":
                self.sw.delete_conversation(self.c)
            case "create":
                self.sw.put_conversation(self.c, owner="alice")
            case "cancel":
                self.sw.cancel_run(self.c, "j", user="alice")
            case "cancel_refused":
                with suppress(ConflictError):
                    self.mistakes.append(self.sw.cancel_run(self.c, "j", user="alice"))
            case "answer":
                (id,) = [one.id for one in self.stored().questions.values() if one.state == "open"]
                self.sw.answer_run(self.c, "j", question=id, value="yes", user="alice")
            case "take":
                self.other = self.sw.run(self.c, id="j", attempt="next")
            case "finish":
                self.other.end(result="ok")
            case "cancel_step":
                self.sw.cancel_run(self.c, "j.s", user="alice")
            case _ if action.startswith("proxy "):
                code, seconds = map(int, action.split()[1:])
                self.inject_fault(lambda request: (code, b""), seconds)
            case _ if action.startswith("fill_disk "):
                self.inject_fault(reject_writes, int(action.split()[1]))
            case _ if action.startswith("lose_replies "):
                self.inject_fault(lose_replies, int(action.split()[1]))
            case "take_label":
                self.sw.run(self.c, id="other", exclusive="label")
            case "disconnect":
                self.proxy.disconnect()
            case "reconnect":
                self.proxy.reconnect()
            case "time_out":
                self.proxy.disconnect()
                until(lambda: self.stored().state == "timed_out")
            case _:
                self.mistakes.append(action)

    def meanwhile(self, actions):
        for action in actions:
            until(lambda: "another worker holds" in self.caplog.text)
            self.act(action)

    def act_once_waiting(self, action):
        until(lambda: self.stored().state == "waiting")
        self.act(action)

    def stream(self, job, actions):
        def pieces():
            yield "a"
            self.work(actions)(job)

        async def async_pieces():
            yield "a"
            await self.work(actions)(job)

        return job.stream(async_pieces() if self.is_async else pieces())

    async def do(self, job, action):
        errors = {
            "fail": ValueError("boom"),
            "panic": AssertionError("boom"),
            "postpone": Later(),
            "deadline": TimeoutError("deadline"),
            "shut_down": asyncio.CancelledError() if self.is_async else SystemExit(0),
        }
        match action.split(" ", 1):
            case ["write", text]:
                await settled(job.write(text))
            case ["flood", arguments]:
                part, count = arguments.split()
                self.flooded = int(count)
                for line in flood_lines(1, self.flooded):
                    job.write(line, part=part)
            case ["stream", actions]:
                await settled(self.stream(job, actions_in(actions)))
            case ["notice_stop"]:
                until(lambda: job._core.reason)  # every public way to look would stop the work
            case ["dotted_step"]:
                await settled(job.step("s.s", self.work(["forbidden"])))
            case ["ask_of", users]:
                approvers = users.replace("owner", "alice").split()
                self.expect(await settled(job.ask_and_release("Go?", approvers=approvers)), "yes")
            case ["ask"]:
                self.expect(await settled(job.ask_and_release("Go?")), "yes")
            case ["commit"]:
                await settled(job.commit(lambda: self.commits.append(1)))
            case ["commit", actions]:
                await self.do(job, "commit")
                await settled(self.work(actions_in(actions))(job))
            case ["get"]:
                await settled(job.get())
            case ["ask_until", other]:
                acting = threading.Thread(target=self.act_once_waiting, args=[other])
                acting.start()
                try:
                    await settled(job.ask("Go?"))
                finally:
                    acting.join(MAY_HANG)
            case ["stop"]:
                await settled(asyncio.sleep(MAY_HANG) if self.is_async else until(job.check))
            case ["step", actions]:
                self.expect(await settled(job.step("s", self.work(actions_in(actions)))), "ok")
            case ["ignore", inner]:
                with suppress(BaseException):
                    await self.do(job, inner)
            case [name] if name in errors:
                raise errors[name]
            case _:
                self.act(action)

    async def call(self, client, delivery):
        options = {"queue": delivery.get("queue") and Queue(delivery["queue"]), "timeout": delivery.get("timeout")}
        options["exclusive"] = delivery.get("exclusive") and "label"
        if delivery.get("marks"):
            options["on_error"] = lambda error: "Out of paper." if isinstance(error, ValueError) else None
        if enqueued := delivery.get("enqueued"):
            options["enqueued_at"] = datetime.now(timezone.utc) - timedelta(minutes=0 if enqueued == "now" else 1)
        options["on_outcome"] = self.outcomes.append
        try:
            return "returns", await settled(client.job(self.c, "j", self.work(delivery["work"]), **options))
        except Postponed:
            return "postponed", None
        except BaseException as error:
            if isinstance(error, ConflictError) and error.code == "run_exclusive":
                return "excluded", None
            assert error is self.raised
            assert isinstance(error, UnavailableError) == bool(delivery.get("impatient"))
            return "raises", None

    def differences(self, id, want):
        if not (run := self.stored(id)):
            return {} if want.get("state") == "missing" else {"run": None}
        got = vars(run) | {
            "text": run.parts.get("answer", ""),
            "retry_at": bool(run.retry_at),
            "error": run.error or "",
            "questions": len(run.questions),
        }
        if part := want.get("keeps"):
            assert run.parts[part].startswith("".join(flood_lines(1, 100)))
            assert run.parts[part].endswith("".join(flood_lines(self.flooded - 49, self.flooded)))
            got["keeps"] = part
        if want.get("error") and want["error"] in got["error"]:
            got["error"] = want["error"]
        got["notice"] = next((part for part, text in run.parts.items() if "[…" in text), None)
        return {name: got[name] for name in want if got[name] != want[name]}

    async def deliver(self, delivery):
        self.caplog.clear()
        for action in delivery.get("before", []):
            self.act(action)
        threading.Thread(target=self.meanwhile, args=[delivery.get("meanwhile", [])]).start()
        kind, is_impatient = AsyncClient if self.is_async else Client, delivery.get("impatient")
        client = kind(self.proxy.url, self.server.token, retry_for=0.1 if is_impatient else 60)
        try:
            call, result = await self.call(client, delivery)
            assert (call, len(self.commits), self.mistakes) == (delivery["call"], delivery.get("commits", 0), [])
            assert result == delivery.get("result", "ok" if delivery["run"]["state"] == "completed" else None)
            assert len(self.outcomes) == (call == "returns")
            assert delivery.get("outcome") in (None, *self.outcomes)
            assert delivery.get("logs", "") in self.caplog.text
            if is_impatient:
                if self.fault_end:
                    self.fault_end.join()
                self.proxy.reconnect()
                until(lambda: (run := self.stored()) and run.ended)
            assert self.differences("j", delivery["run"]) == {}
            if "step" in delivery:
                until(lambda: not self.differences("j.s", delivery["step"]))
            if "inner" in delivery:
                until(lambda: not self.differences("j.s.s", delivery["inner"]))
        finally:
            await settled(client.aclose() if self.is_async else client.close())


@pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])
@pytest.mark.parametrize("name", [name for name, deliveries in CASES.items() if not deliveries[0].get("signal")])
def test_outcome(server, proxy, sw, c, name, is_async, caplog):
    caplog.set_level(logging.INFO, "statuswire")
    for delivery in CASES[name]:
        (asyncio.run if is_async else without_loop)(Script(server, proxy, sw, c, is_async, caplog).deliver(delivery))

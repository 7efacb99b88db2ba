"""This program was written against 59c6670."""

import asyncio
import os

from pytest import raises

from statuswire import AsyncClient, Client, NotFoundError, RunCancelledError, RunDoneError, TurnRefusedError


def retry(sw: Client) -> None:
    with sw.run("c1", id=7, attempt="next", resume=True, replace=True, controllers=["alice"]) as run:
        run.write("größer 🙂")
        run.replace("draft", part="plan")
        assert run.ask_without_waiting("Refund?", id="q", options=["yes", "no"]).state == "open"
        run.release()
    sw.answer_run("c1", 7, question="q", value="yes", user="alice")
    with sw.run("c1", id=7, attempt="next", resume=True) as run:
        assert run.ask("Refund?", id="q", options=["yes", "no"]) == "yes"
        run.replace("final", part="plan")
    stored = sw.get_run("c1", 7)
    assert (stored.state, stored.attempt, stored.parts) == ("completed", 2, {"answer": "größer 🙂", "plan": "final"})
    with raises(RunDoneError):
        sw.run("c1", id=7, attempt="next")


def chat(sw: Client) -> None:
    messages = [{"id": "m1", "role": "user", "parts": [{"type": "text", "text": "Refund"}]}]
    with sw.chat("c1", {"runId": "t1", "after": None, "messages": messages}) as turn:
        turn.write({"type": "tool-input-available", "toolCallId": "t", "toolName": "refund", "input": {}})
        turn.write({"type": "tool-approval-request", "toolCallId": "t", "approvalId": "q"})
    with raises(TurnRefusedError):
        sw.chat("c1", {"runId": "t2", "after": None, "messages": messages})
    [approvals] = sw.list_runs("c1", states=["waiting"]).runs
    sw.answer_run("c1", approvals.id, question="q", value="yes", user="alice")
    approval = {"id": "q", "approved": True}
    part = {"type": "tool-refund", "toolCallId": "t", "state": "approval-responded", "approval": approval}
    decision = {"id": "m2", "role": "assistant", "parts": [part]}
    assert sw.chat("c1", {"runId": "t3", "after": "t1", "messages": [decision]}).end() == "completed"


async def think(sw: AsyncClient) -> None:
    with raises(RunCancelledError):
        async with sw.run("c1", id="think") as run:
            await run.write("Thinking")
            await asyncio.Event().wait()
    assert run.state == "cancelled"


async def cancel() -> None:
    async with AsyncClient() as sw, AsyncClient(token=os.environ["USER_TOKEN"]) as alice:
        async with alice.follow("c1") as statuses:
            task = asyncio.create_task(think(sw))
            async for status in statuses:
                if (status.run, status.part) == ("think", "answer"):
                    await alice.cancel_run("c1", "think")
                    break
            await task


with Client() as client:
    assert client.put_conversation("c1", owner="alice", title="Refund").title == "Refund"
    assert [client.publish("c1", "tool", "once", id="s1").duplicate for _ in range(2)] == [False, True]
    retry(client)
    chat(client)
    asyncio.run(cancel())
    client.delete_conversation("c1")
    with raises(NotFoundError):
        client.get_run("c1", 7)
print("ok")

"""Who may start a turn. test/node/client/python-chat.mjs checks what is stored, with the JavaScript readers."""

import asyncio
import enum
import json
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pydantic
import pytest
from server import until

from statuswire import AgentError, AsyncClient, BadRequestError, RunDoneError, RunEndedError, TurnRefusedError

FINISHED = {"type": "RUN_FINISHED", "threadId": "t", "runId": "r"}


def message(id, after):
    return {
        "runId": id,
        "after": after,
        "messages": [{"id": id, "role": "user", "parts": [{"type": "text", "text": id}]}],
    }


def decision(id, after, approved):
    part = {
        "type": "tool-pay",
        "toolCallId": "t",
        "state": "approval-responded",
        "approval": {"id": "q", "approved": approved},
    }
    return {"runId": id, "after": after, "messages": [{"id": "m", "role": "assistant", "parts": [part]}]}


def outcome(start, *args, **options):
    try:
        start(*args, **options).end()
    except TurnRefusedError as error:
        return error.code
    except RunDoneError:
        return "repeat"
    return "started"


def ask(sw, c, **options):
    """Returns the id of the approval run."""
    with sw.chat(c, message("1", None), **options) as turn:
        turn.write({"type": "tool-input-available", "toolCallId": "t", "toolName": "pay", "input": {}})
        turn.write({"type": "tool-approval-request", "toolCallId": "t", "approvalId": "q"})
    return sw.get_run(c, "1").result["approval_run"]


@pytest.mark.parametrize(("ending", "is_cut"), [("0000000000", True), ("ed17000000", False)])
def test_a_cut_that_is_no_edit_removes_nothing(sw, c, ending, is_cut):
    id = f"chat-ed17ed0012345678{ending}"
    sw.chat(c, message(id, None)).end()
    stored = json.loads(sw.get_run(c, id).parts["input"].strip("\x1e\n"))
    assert stored.get("changes") == ({"removed": [], "order": [], "changed": []} if is_cut else None)


def test_one_turn_at_a_time(sw, c):
    with sw.chat(c, message("1", None)):
        assert outcome(sw.chat, c, message("1", None)) == "repeat"
        assert outcome(sw.chat, c, message("2", None)) == "turn_in_progress"
    assert outcome(sw.chat, c, message("2", None)) == "turn_outdated"
    with ThreadPoolExecutor() as pool:
        outcomes = list(pool.map(lambda id: outcome(sw.chat, c, message(id, "1")), "abcdab"))
    assert outcomes.count("started") == 1
    assert outcome(sw.chat, c, message("1", None)) == "repeat"
    assert outcome(sw.chat, c, {"runId": "without after"}) == "started"


@pytest.mark.parametrize("state", ["failed", "timed_out"])
def test_an_unfinished_attempt_is_no_repeat(sw, c, state):
    if state == "failed":
        sw.chat(c, message("1", None), attempt=1).end(error="No model.")
    else:
        sw.run(c, id="1", exclusive="chat", timeout="100ms", metadata={"worker": "dead"}).release()
    until(lambda: sw.get_run(c, "1").state == state)
    assert outcome(sw.chat, c, message("1", None)) == "repeat"
    with pytest.raises(RunEndedError):
        sw.chat(c, message("1", None), attempt=1)
    assert outcome(sw.chat, c, message("1", None), attempt=2) == "started"


def test_a_stopped_turn_makes_way_even_if_its_worker_hangs(sw, alice, c):
    with sw.chat(c, message("1", None), attempt=2) as turn:
        alice.cancel_run(c, "1")
        assert outcome(sw.chat, c, message("2", "1")) == "started"
    assert turn.state == "cancelled"


def test_users_do_not_see_an_exception_and_a_retry_starts_over(sw, c):
    with pytest.raises(KeyError), sw.chat(c, message("1", None), attempt=1) as turn:
        turn.write({"type": "start"})
        raise KeyError("internal")
    assert sw.get_run(c, "1").user_error == "An error occurred."
    assert outcome(sw.chat, c, message("1", None), attempt=2) == "started"
    assert list(sw.get_run(c, "1").parts) == ["input"]


def test_a_decision_must_be_the_stored_answer_and_counts_once(sw, alice, c):
    approvals = ask(sw, c, controllers=["alice"])
    assert outcome(sw.chat, c, decision("2", "1", True)) == "turn_outdated"
    alice.answer_run(c, approvals, question="q", value="no")
    assert outcome(sw.chat, c, decision("2", "1", True)) == "turn_outdated"
    with pytest.raises(BadRequestError):
        sw.chat(c, decision("2", "1", "true in Python"))
    assert outcome(sw.chat, c, message("2", "1")) == "turn_in_progress"
    assert outcome(sw.chat, c, decision("2", "1", False)) == "started"
    assert outcome(sw.chat, c, decision("3", "2", False)) == "turn_outdated"


def test_a_new_message_withdraws_the_question(sw, c):
    approvals = ask(sw, c)
    assert outcome(sw.chat, c, message("2", "1")) == "started"
    assert sw.get_run(c, approvals).questions["q"].state == "closed"
    assert outcome(sw.chat, c, decision("3", "2", True)) == "turn_outdated"


@pytest.mark.parametrize("body", [None, {"messages": "a"}, {"messages": [1]}, {"after": 1}, {"runId": [1]}])
def test_an_invalid_request_starts_nothing(sw, c, body):
    for start in (sw.chat, sw.ag_ui):
        with pytest.raises(BadRequestError):
            start(c, body)
    assert sw.list_runs(c).runs == []


def test_the_decision_of_a_failed_ag_ui_turn_can_be_repeated_but_not_changed(sw, alice, c):
    def request(id, *payloads):
        resume = [{"interruptId": "q", "status": "resolved", "payload": payload} for payload in payloads]
        return {"threadId": c, "runId": id, "messages": [], "resume": resume}

    with sw.ag_ui(c, request("1")) as turn:
        turn.write(FINISHED | {"outcome": {"type": "interrupt", "interrupts": [{"id": "q", "reason": "pay"}]}})
    alice.answer_run(c, sw.get_run(c, "1").result["approval_run"], question="q", value=1)
    assert outcome(sw.ag_ui, c, request("2", True)) == "turn_outdated"
    with pytest.raises(AgentError, match="internal"), sw.ag_ui(c, request("2", 1)) as turn:
        turn.write({"type": "RUN_ERROR", "message": "internal"})
    assert outcome(sw.ag_ui, c, request("3", 2)) == "turn_outdated"
    with pytest.raises(AgentError, match="without RUN_FINISHED"):
        sw.ag_ui(c, request("3", 1)).end()
    assert [sw.get_run(c, id).user_error for id in "23"] == ["An error occurred."] * 2


def interrupted(sw, c, schema, **options):
    """Returns the approval run's id, and a function that resumes with a payload."""

    def resume(payload):
        entries = [{"interruptId": "q", "status": "resolved", "payload": payload}]
        return outcome(finished, {"threadId": c, "runId": "2", "messages": [], "resume": entries})

    def finished(request):
        turn = sw.ag_ui(c, request, **options)
        turn.write(FINISHED)
        return turn

    with sw.ag_ui(c, {"threadId": c, "runId": "1", "messages": []}, **options) as turn:
        interrupt = {"id": "q", "reason": "pay", "responseSchema": schema}
        turn.write(FINISHED | {"outcome": {"type": "interrupt", "interrupts": [interrupt]}})
    return sw.get_run(c, "1").result["approval_run"], resume


@pytest.mark.parametrize("controllers", [None, ["alice"]])
def test_a_plain_yes_stands_for_the_payload_of_its_schema(sw, alice, c, controllers):
    schema = {"type": "object", "properties": {"approved": {"type": "boolean"}}}
    approvals, resume = interrupted(sw, c, schema, controllers=controllers)
    alice.answer_run(c, approvals, question="q", value="yes")
    assert [resume({"approved": False}), resume({"approved": True})] == ["turn_outdated", "started"]


@pytest.mark.parametrize("controllers", [None, ["alice"]])
def test_a_plain_yes_that_the_schema_rules_out_is_asked_again(sw, alice, c, controllers):
    approvals, resume = interrupted(sw, c, {"type": "number"}, controllers=controllers)
    alice.answer_run(c, approvals, question="q", value="yes")
    assert resume("yes") == "turn_outdated"
    (again,) = sw.list_runs(c, states=["waiting"]).runs
    alice.answer_run(c, again.id, question="q", value=5)
    assert resume(5) == "started"


def test_a_stop_does_not_interrupt_the_code_after_the_last_event(server, sw, c):
    async def agent(turn):
        yield FINISHED
        sw.cancel_run(c, "1", user="alice")
        await asyncio.to_thread(until, lambda: turn._core.reason)
        yield {"type": "CUSTOM", "name": "ignored"}
        saved.append("thread")

    async def main():
        request = {"threadId": c, "runId": "1", "messages": []}
        async with AsyncClient(server.url, server.token) as asw, asw.ag_ui(c, request) as turn:
            async for event in agent(turn):
                await turn.write(event)

    saved = []
    asyncio.run(main())
    assert (saved, sw.get_run(c, "1").state) == (["thread"], "completed")


def test_the_text_of_errors_goes_to_the_log_and_not_to_members(sw, alice, c, caplog):
    with sw.chat(c, message("1", None)) as turn:
        turn.write({"type": "error", "errorText": "SECRET one"})
    with sw.ag_ui(c, {"threadId": c, "runId": "2", "messages": []}) as turn:
        turn.write({"type": "SUBAGENT_ERROR", "subagentRunId": "s", "message": "SECRET two"})
        turn.write(FINISHED)
    runs = [alice.get_run(c, id) for id in "12"]
    assert [run.state for run in runs] == ["failed", "completed"]
    assert ("SECRET" in repr(runs), caplog.text.count("SECRET")) == (False, 2)
    assert "SECRET one" in sw.get_run(c, "1").error


@pytest.mark.parametrize(
    "reason, state, stop",
    [("stop", "completed", None), ("length", "completed", "length: length"), ("interrupted", "failed", None)],
)
def test_the_reason_of_finish_decides_the_outcome(sw, c, reason, state, stop):
    with sw.chat(c, message("1", None)) as turn:
        turn.write({"type": "finish", "finishReason": reason})
    run = sw.get_run(c, "1")
    assert (run.state, run.parts.get("chat.stopped_early")) == (state, stop)
    assert ("errorText" in run.parts["chat"]) == (state == "failed")


@pytest.mark.parametrize(
    "last, stop",
    [
        ({"type": "tool-output-available", "output": 1}, "steps: stop-condition"),
        ({"type": "tool-input-error", "errorText": "No."}, "steps: stop-condition"),
        ({"type": "tool-output-denied"}, "steps: stop-condition"),
        ({"type": "tool-output-available", "output": 1, "preliminary": True}, None),
        ({"type": "tool-approval-request", "approvalId": "q"}, None),
        ({"type": "finish-step"}, None),
    ],
)
def test_an_agent_has_stopped_early_unless_a_tool_call_waits(sw, c, last, stop):
    with sw.chat(c, message("1", None)) as turn:
        for call in "ab":
            turn.write({"type": "tool-input-available", "toolCallId": call, "toolName": "look", "input": {}})
        turn.write({"type": "tool-output-available", "toolCallId": "a", "output": 1})
        turn.write({**last, "toolCallId": "b"})
        turn.write({"type": "finish", "finishReason": "tool-calls"})
    assert sw.get_run(c, "1").parts.get("chat.stopped_early") == stop


def test_the_error_of_a_tool_goes_to_the_log_and_not_to_members(sw, alice, c, caplog):
    with sw.chat(c, message("1", None)) as turn:
        turn.write({"type": "tool-input-error", "toolCallId": "1", "toolName": "db", "errorText": "SECRET one"})
        turn.write({"type": "tool-output-error", "toolCallId": "1", "errorText": "SECRET two"})
    failed = {"id": "t", "role": "tool", "toolCallId": "1", "content": "SECRET three", "error": "SECRET three"}
    in_state = {"type": "tool", "status": "error", "content": "SECRET three"}
    with sw.ag_ui(c, {"threadId": c, "runId": "2", "messages": []}) as turn:
        turn.write({"type": "MESSAGES_SNAPSHOT", "messages": [failed]})
        turn.write({"type": "STATE_SNAPSHOT", "snapshot": {"messages": [in_state]}})
        turn.write(FINISHED)
    runs = [alice.get_run(c, id) for id in "12"]
    assert [(run.state, run.parts["chat"].count("An error occurred.")) for run in runs] == [
        ("completed", 2),
        ("completed", 3),
    ]
    assert ("SECRET" in repr(runs), caplog.text.count("SECRET")) == (False, 3)


def test_controllers_without_messages_are_refused_before_anything_is_stored(sw, c):
    for request in ({}, {"runId": "1", "after": None}, {"message": decision("1", None, True)["messages"][0]}):
        for controllers in (["alice"], []):
            with pytest.raises(BadRequestError, match="pass the page's whole request"):
                sw.chat(c, request, controllers=controllers)
    assert sw.list_runs(c).runs == []


class EventType(str, enum.Enum):
    CUSTOM = "CUSTOM"
    RAW = "RAW"
    TEXT_MESSAGE_END = "TEXT_MESSAGE_END"


class Event(pydantic.BaseModel):
    type: EventType
    message_id: str | None = pydantic.Field(None, alias="messageId")
    raw_event: Any = pydantic.Field(None, alias="rawEvent")
    value: Any = None


def test_ag_ui_takes_models_and_their_plain_dumps(sw, c):
    with sw.ag_ui(c, {"thread_id": c, "run_id": "1", "messages": [], "state": None, "resume": None}) as turn:
        turn.write(Event(type="TEXT_MESSAGE_END", messageId="m", rawEvent=object()))
        turn.write({"type": EventType.TEXT_MESSAGE_END, "message_id": "m", "timestamp": None, "raw_event": object()})
        turn.write(Event(type="RAW", value=object()))
        turn.write(Event(type="CUSTOM", value=None))
        turn.write(Event(type="CUSTOM", value={"own_name": None}))
        with pytest.raises(BadRequestError):
            turn.write('data: {"type":"RUN_FINISHED"}')
        turn.write(FINISHED)
    assert [json.loads(record) for record in sw.get_run(c, "1").parts["chat"].split("\x1e")[1:]] == [
        *[{"type": "TEXT_MESSAGE_END", "messageId": "m"}] * 2,
        {"type": "CUSTOM", "value": None},
        {"type": "CUSTOM", "value": {"own_name": None}},
        FINISHED,
    ]


@pytest.mark.parametrize(
    ("asked", "sent", "expected"),
    [
        (1234567890123456789, 1234567890123456789, "started"),
        (1234567890123456789, "1234567890123456789", "started"),  # as a page sends it back
        (1234567890123456789, 1234567890123456800, "turn_outdated"),
        (1234567890123456789, 1234567890123456788, "turn_outdated"),
        (1234567890123456800, 1234567890123456789, "turn_outdated"),
        (1.2345678901234568e18, 1234567890123456800, "started"),
    ],
)
def test_an_approval_counts_only_for_the_same_digits(sw, c, asked, sent, expected):
    with sw.chat(c, message("1", None), controllers=["alice"]) as turn:
        turn.write({"type": "tool-input-available", "toolCallId": "t", "toolName": "pay", "input": {"order": asked}})
        turn.write({"type": "tool-approval-request", "toolCallId": "t", "approvalId": "q"})
    sw.answer_run(c, sw.get_run(c, "1").result["approval_run"], question="q", value="yes", user="alice")
    request = decision("2", "1", True)
    request["messages"][0]["parts"][0]["input"] = {"order": sent}
    assert outcome(sw.chat, c, request, controllers=["alice"]) == expected


def approve(sw, c):
    with sw.chat(c, message("1", None)) as turn:
        turn.write({"type": "tool-approval-request", "toolCallId": "t", "approvalId": "q"})
    asked = sw.get_run(c, "1").result["approval_run"]
    sw.answer_run(c, asked, question="q", value="yes", user="alice")
    return asked


def test_a_message_without_after_does_not_drop_a_decision(sw, c):
    approve(sw, c)
    assert outcome(sw.chat, c, {"messages": message("2", None)["messages"]}) == "turn_in_progress"


def test_a_turn_that_fails_before_its_first_chunk_is_not_repeated(sw, c):
    asked = approve(sw, c)
    with pytest.raises(OSError, match="after the tool"), sw.chat(c, decision("2", "1", True)):
        raise OSError("after the tool")
    assert sw.get_run(c, asked).ended
    assert outcome(sw.chat, c, decision("3", "2", True)) == "turn_outdated"


@pytest.mark.parametrize(("reason", "cause"), [("stop", None), ("length", "length"), ("interrupted", "error")])
def test_a_turn_says_why_its_answer_is_incomplete(sw, c, reason, cause):
    with sw.chat(c, message("1", None)) as turn:
        assert turn.incomplete == "error"
        turn.write({"type": "finish", "finishReason": reason})
        assert turn.incomplete == cause

"""Turns whose events are AG-UI's."""

from typing import Any

from .._arguments import Id, id_of
from .._background import Call
from .._errors import AgentError, BadRequestError
from .._json import Object, fields_of, given, objects_in, plain
from .._options import TurnOptions, settings_of
from .._session import Session
from .._worker import Worker
from .admission import LABEL, TurnRequest, start_turn
from .ag_ui_filter import DELTA_FIELDS, EventFilter, clean, normalized, subject_of
from .approvals import Approval, find, newest_before
from .decisions import Decision, same
from .edits import EditEncoder
from .records import APPENDED_BUDGET, MAX_SNAPSHOTS, json_form, line_of, read_record, record_of
from .repeats import Repeats
from .schemas import rules_of
from .tool_errors import ToolErrors
from .transient import TransientLog
from .turn import Answer

_ENTRY_FIELD = "statuswire_resume"
_PATCH_FIELDS = {"STATE_DELTA": "delta", "ACTIVITY_DELTA": "patch"}
_PATCH_BUDGET = 1 << 20  # the characters of long patches that are appended whole
_LONG_PATCH = 256


def ag_ui(self: Session, conversation: Id, request: object, options: TurnOptions) -> Call[Answer]:
    body, conversation, events = fields_of(json_form(request)), id_of("conversation", conversation), EventFilter()
    if "input" in body and "resume" in body:  # the agent might get the decisions that were not checked
        raise BadRequestError("the request has both `input` and `resume`: put resume into the input")
    input = _checked(normalized(body.get("input", body)), conversation)
    repeats = Repeats()
    title = options.get("title") or _title_of(input["messages"])
    metadata = plain(options.get("metadata") or {}) | {"format": "ag-ui", "run_id": input["runId"]}
    settings = settings_of(TurnOptions, {**options, "title": title, "metadata": metadata})
    turn = TurnRequest(
        conversation=conversation,
        id=id_of("runId", body.get("runId") or input["runId"]),
        after=body.get("after", ...),
        input=repeats.input(events.input(input)),
        decisions=[
            Decision(
                entry["interruptId"], _answer_of(entry), _exact_answer_of(entry), is_plain_yes=_is_plain_yes(entry)
            )
            for entry in input.get("resume", [])
        ],
        has_stray_approval=_has_stray_resume(body, input),
        controllers=settings.get("controllers"),
        settings=settings,
    )

    async def start() -> Answer:
        await _accept_repeated_decisions(self, turn)
        return _Events(await start_turn(self, turn), turn.controllers, events, repeats, input["messages"])

    return start()


def _checked(input: Any, conversation: str) -> Object:
    """The errors do not quote the input, which may have a prompt."""
    if not isinstance(input, dict) or input.get("threadId") != conversation or not isinstance(input.get("runId"), str):
        raise BadRequestError("the input must be AG-UI's RunAgentInput, with a runId and the conversation as threadId")
    messages, resume = input.get("messages"), input.get("resume", [])
    if not isinstance(messages, list) or not all(
        isinstance(message.get("id"), str) and isinstance(message.get("role"), str) for message in objects_in(messages)
    ):
        raise BadRequestError("the input's messages must be a list, each with an id and a role")
    if not isinstance(resume, list) or not all(
        isinstance(entry.get("interruptId"), str) and entry.get("status") in ("resolved", "cancelled")
        for entry in objects_in(resume)
    ):
        raise BadRequestError('each entry of resume needs an interruptId and the status "resolved" or "cancelled"')
    return input


def _title_of(messages: list[Object]) -> str | None:
    content = next((message.get("content") for message in reversed(messages) if message["role"] == "user"), "")
    text = content if isinstance(content, str) else " ".join(str(part.get("text", "")) for part in objects_in(content))
    return line_of(text) or None


def _answer_of(entry: Object) -> Any:
    if entry.get("status") == "cancelled":
        return "no"
    return "yes" if entry.get("payload") is None else entry["payload"]


def _is_plain_yes(entry: Object) -> bool:
    return entry.get("status") == "resolved" and entry.get("payload") == "yes"


def _exact_answer_of(entry: Object) -> Any:
    """With `controllers`, "no" must not also stand for an entry that an agent could take for consent."""
    status, payload = entry.get("status"), entry.get("payload")
    ambiguous = payload is not None if status == "cancelled" else payload == "no" or _ENTRY_FIELD in fields_of(payload)
    return {_ENTRY_FIELD: [status, payload]} if ambiguous else _answer_of(entry)


def _has_stray_resume(body: Object, input: Object) -> bool:
    """LangGraph also resumes from `forwardedProps.command.resume`, and takes the names in other spellings."""
    values: list[Any] = [body, input]
    for wanted in ("forwardedprops", "command", "resume"):
        fields = [field for holder in values for field in fields_of(holder).items()]
        values = [value for name, value in fields if value is not None and name.replace("_", "").lower() == wanted]
    return any(not same(entry.get("payload"), value) for value in values for entry in input.get("resume") or [{}])


async def _accept_repeated_decisions(session: Session, request: TurnRequest) -> None:
    """The decisions of a turn that failed were checked then. They may be repeated or withdrawn, but not changed."""
    turn = await newest_before(session, request.conversation, LABEL, request.id) if request.decisions else None
    if turn is None or turn.state not in ("failed", "timed_out") or turn.cancel_requested:
        return
    turn = await find(session, request.conversation, turn.id, parts=True) or turn
    entries = objects_in(read_record(turn.parts.get("input", "")).get("resume"))
    earlier = {entry.get("interruptId"): _exact_answer_of(entry) for entry in entries}
    request.decisions = [
        decision
        for decision in request.decisions
        if decision.id not in earlier
        or not (decision.exact_value == "no" or same(earlier[decision.id], clean(decision.exact_value)))
    ]
    if request.after is ...:
        request.after = turn.id


def _approval_of(interrupt: Object) -> Approval:
    if not isinstance(interrupt.get("id"), str):
        raise AgentError("the agent reported an interrupt without an id")
    reason = str(interrupt.get("reason", ""))
    metadata = given(reason=line_of(reason), tool_call=interrupt.get("toolCallId"))
    metadata |= rules_of(interrupt.get("responseSchema"))
    return Approval(interrupt["id"], str(interrupt.get("message") or reason or "Continue?"), None, metadata)


def _piece_of(kind: str, event: Object, field: str) -> Object:
    others = {name: value for name, value in event.items() if name != field}
    return {"type": kind, "event": others, "data": event.get(field)}


class _Events(Answer):
    def __init__(
        self, worker: Worker, controllers: list[str] | None, events: EventFilter, repeats: Repeats, messages: object
    ) -> None:
        super().__init__(worker, controllers, DELTA_FIELDS)
        self._filter = events
        self._repeats = repeats
        self._tool_errors = ToolErrors(messages, lambda text: self.hide(text).for_users)
        self._budget = APPENDED_BUDGET
        self._snapshots: dict[str, str] = {}  # the part, by subject
        self._version = 0
        self._log = TransientLog(worker)
        self._patches = EditEncoder()
        self._patch_budget = _PATCH_BUDGET
        self._interrupts: list[Approval] | None = None  # set by RUN_FINISHED

    def write(self, event: Object) -> None:
        if self._interrupts is not None or (stored := self._filter.event(event)) is None:
            return
        match stored:
            case {"type": "RUN_ERROR"}:
                raise AgentError(f"the agent reported an error: {stored.get('message')}")
            case {"type": "SUBAGENT_ERROR"}:
                stored = stored | {"message": self.hide(stored.get("message")).for_users}
            case {"type": "RUN_FINISHED", "outcome": {"type": "interrupt", "interrupts": interrupts}}:
                self._interrupts = [_approval_of(interrupt) for interrupt in objects_in(interrupts)]
            case {"type": "RUN_FINISHED"}:
                self._interrupts = []
        stored = self._tool_errors.hide(stored)
        self._store(self._reference(stored) or self._repeats.event(stored))
        if self._interrupts is not None:
            self.let_stream_end()
        if stored["type"].startswith("TEXT_MESSAGE_"):
            self.parts.preview(stored.get("delta", " "))

    def open_approvals(self) -> list[Approval]:
        if self._interrupts is None:
            raise AgentError("the agent's events ended without RUN_FINISHED")
        return self._interrupts

    def finish(self) -> None:
        self._log.seal()
        super().finish()

    def _store(self, event: Object) -> None:
        if event["type"] == "CUSTOM" and "value" in event and self._log.is_needed_for(event):
            self._log.write(_piece_of(f"custom {event.get('name')}", event, "value"), self.parts.length)
        else:
            self.parts.append(self._edit(event) or event)

    def _edit(self, event: Object) -> Object | None:
        """A patch may replace a whole draft after each token. Returns None if the event itself is to be appended."""
        field = _PATCH_FIELDS.get(event["type"])
        if not field or (length := len(record_of(event))) < _LONG_PATCH:
            return None
        self._patch_budget -= length
        if self._patch_budget >= 0:
            return None
        paths = [str(operation.get("path")) for operation in objects_in(event.get(field))]
        kind = " ".join([str(subject_of(event)), *paths])
        return {"type": "edit", "field": field, "edit": self._patches.encode(_piece_of(kind, event, field))}

    def _reference(self, event: Object) -> Object | None:
        """Moves a snapshot to a part of its own. Returns None if the event itself is to be appended."""
        if (
            not event["type"].endswith("_SNAPSHOT")
            or event.get("replace") is False
            or not (subject := subject_of(event))
        ):
            return None
        if self._budget >= 0:
            self._budget -= len(record_of(event))
        if self._budget >= 0 or (subject not in self._snapshots and len(self._snapshots) >= MAX_SNAPSHOTS):
            return None
        part = self._snapshots.setdefault(subject, f"snapshot-{len(self._snapshots)}")
        self._version += 1
        stored = self._repeats.event(event, part)
        self.parts.replace(part, record_of({"type": "snapshot", "version": self._version, "event": stored}))
        count = len(event["messages"]) if subject == "messages" else None
        return given(type="snapshot", part=part, version=self._version, count=count)

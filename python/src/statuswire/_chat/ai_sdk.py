"""Turns whose events are the AI SDK's UIMessageChunks."""

import re

from .._arguments import Id, id_of, random_id
from .._background import Call
from .._errors import BadRequestError
from .._job.answers import STOP_SUFFIX
from .._job.model_reasons import early_stop_of
from .._json import Object, fields_of, given, objects_in, plain
from .._options import TurnOptions, settings_of
from .._session import Session
from .._worker import Worker
from .admission import TurnRequest, start_turn
from .approvals import Approval
from .decisions import Decision
from .metadata import merged_metadata
from .records import APPENDED_BUDGET, MAX_SNAPSHOTS, json_form, line_of, record_of
from .transient import TransientLog, is_transient
from .turn import Answer

_DELTA_FIELDS = {"text-delta": "delta", "reasoning-delta": "delta", "tool-input-delta": "inputTextDelta"}
_BOUNDARIES = ("finish", "abort", "error", "reset-step")  # after these, a snapshot would come too late
_TOOL_ERRORS = ("tool-input-error", "tool-output-error")
_METADATA = "message-metadata"  # the type of its chunks, and their subject
_SHOWN = ("user", "assistant")
_FAILURES = {"interrupted": "the model's stream was closed before its ending", "error": "the model's stream has failed"}
_NULLABLE = ("data", "input", "output")
_CUT_ID = re.compile("chat-ed17ed00(?!.{8}ed17)")  # names removed messages, and no edit: docs/reference/chat-format.md


def chat(self: Session, conversation: Id, request: object, options: TurnOptions, hide_errors: bool) -> Call[Answer]:
    body = json_form(request)
    if not isinstance(body, dict) or not isinstance(body.get("messages", []), list):
        raise BadRequestError("the request must be the page's body, with runId, after and a list of messages")
    messages = objects_in(body.get("messages"))
    last = messages[-1] if messages else {}
    if messages and not (isinstance(last.get("id"), str) and isinstance(last.get("parts"), list)):
        raise BadRequestError("the last of the messages is no UIMessage: it needs an id and parts")
    id = id_of("runId", body.get("runId") or f"chat-{random_id()}")
    title = options.get("title") or _title_of(messages)
    metadata = plain(options.get("metadata") or {}) | {"format": "ai-sdk"}
    settings = settings_of(TurnOptions, {**options, "title": title, "metadata": metadata})
    if "controllers" in settings and "messages" not in body:  # only they show which tool calls the request approves
        raise BadRequestError("controllers cannot guard any tool without messages: pass the page's whole request")
    turn = TurnRequest(
        conversation=id_of("conversation", conversation),
        id=id,
        after=body.get("after", ...),
        input=_input_of(id, messages) if messages else None,
        decisions=_decisions_in(last),
        has_stray_approval=any(_has_stray(step, one is last) for one in messages for step in _steps_of(one)),
        controllers=settings.get("controllers"),
        settings=settings,
    )

    async def start() -> Answer:
        return _Chunks(await start_turn(self, turn), turn.controllers, last, hide_errors)

    return start()


def _input_of(id: str, messages: list[Object]) -> Object:
    """Empty changes keep every page from applying a cut that is no edit."""
    *earlier, last = messages
    if last.get("role") not in _SHOWN:
        return {"messages": []}
    changes: Object | None = {"removed": [], "order": [], "changed": []} if _CUT_ID.match(id) else None
    follows = next((one.get("id") for one in reversed(earlier) if one.get("role") in _SHOWN), None)
    return given(messages=[last], changes=changes) | {"follows": follows}


def _title_of(messages: list[Object]) -> str | None:
    parts = next((objects_in(one.get("parts")) for one in reversed(messages) if one.get("role") == "user"), [])
    return line_of(" ".join(str(part.get("text", "")) for part in parts if part.get("type") == "text")) or None


def _tool_parts(message: Object) -> list[Object]:
    parts = objects_in(message.get("parts")) if message.get("role") == "assistant" else []
    return [part for part in parts if isinstance(part.get("toolCallId"), str)]


def _call_of(part: Object) -> Object:
    kind = str(part.get("type"))
    tool = part.get("toolName") if kind == "dynamic-tool" else kind.removeprefix("tool-")
    return {"id": part.get("toolCallId"), "tool": tool, "input": part.get("input")}


def _decisions_in(message: Object) -> list[Decision]:
    """Returns what users have decided and the back end has not acted on. An automatic denial was no question."""
    parts = [part for part in objects_in(message.get("parts")) if part.get("state") == "approval-responded"]
    responses = [fields_of(part.get("approval")) for part in parts]
    if not all(isinstance(response.get("approved"), bool) for response in responses):
        raise BadRequestError("an approval's `approved` must be true or false")
    return [
        Decision(str(response.get("id")), "yes" if response["approved"] else "no", call=_call_of(part))
        for part, response in zip(parts, responses, strict=True)
        if response["approved"] or response.get("isAutomatic") is not True
    ]


def _steps_of(message: Object) -> list[list[Object]]:
    """Returns the tool parts of each step."""
    steps: list[list[Object]] = [[]]
    for part in objects_in(message.get("parts")):
        if part.get("type") == "step-start":
            steps.append([])
        elif "toolCallId" in part or "approval" in part:
            steps[-1].append(part)
    return steps


def _has_stray(step: list[Object], is_last: bool) -> bool:
    """Reports an approved call that has no result and is no decision, or whose ids could stand for another call."""
    states = [part.get("state") for part in step if fields_of(part.get("approval")).get("approved")]
    allowed = ["output-available", "output-error", "output-denied", *(["approval-responded"] if is_last else [])]
    calls = [str(part.get("toolCallId")) for part in step]
    ids = [str(fields_of(part["approval"]).get("id")) for part in step if part.get("approval")]
    has_duplicate = len(set(calls)) < len(calls) or len(set(ids)) < len(ids)
    return any(state not in allowed or has_duplicate for state in states)


def _subject_of(chunk: Object) -> str | None:
    """Names what a chunk is a version of: a tool's output, a data part with an id, or the message's metadata."""
    if chunk["type"] == _METADATA:
        return _METADATA
    if chunk["type"].startswith("tool-output-"):
        return repr(chunk.get("toolCallId"))
    if chunk["type"].startswith("data-") and "id" in chunk:
        return repr((chunk["type"], chunk["id"]))
    return None


def _is_final_output(chunk: Object) -> bool:
    return chunk["type"].startswith("tool-output-") and chunk.get("preliminary") is not True


class _Chunks(Answer):
    def __init__(self, worker: Worker, controllers: list[str] | None, continued: Object, hide_errors: bool) -> None:
        super().__init__(worker, controllers, _DELTA_FIELDS)
        self._hide_errors = hide_errors
        self._budget = APPENDED_BUDGET
        self._log = TransientLog(worker)
        self._seen: set[str] = set()
        self._snapshots: dict[str, tuple[str, Object]] = {}  # the part and the last version, by subject
        self._free_parts: list[str] = []
        self._tools: dict[str, str] = {}  # the name, by tool call
        self._calls: dict[str, Object] = {}  # those whose input is known
        self._open: dict[str, str] = {}  # the approval's id, by tool call
        self._has_result: dict[str, bool] = {}  # by tool call of this turn
        for part in _tool_parts(continued):
            call = self._calls[part["toolCallId"]] = _call_of(part)
            self._tools[part["toolCallId"]] = call["tool"]
            if part.get("state") == "approval-requested":
                self._open[part["toolCallId"]] = str(fields_of(part.get("approval")).get("id"))

    def write(self, event: Object) -> None:
        chunk = {name: value for name, value in event.items() if value is not None or name in _NULLABLE}
        if chunk["type"] == "finish":
            self._note_reason(str(chunk.get("finishReason", "stop")))
        if self._hide_errors and chunk["type"] == "error":
            failure = self.hide(chunk.get("errorText"))
            self.error = self.error or failure
            chunk = {"type": "error", "errorText": failure.for_users}
        elif self._hide_errors and chunk["type"] in _TOOL_ERRORS:
            chunk["errorText"] = self.hide(chunk.get("errorText")).for_users
        self._store(chunk)
        self._track_approvals(chunk)
        self._track_results(chunk)
        match chunk:
            case {"type": "text-delta" | "text-end"}:
                self.parts.preview(chunk.get("delta", " "))
            case {"type": "start", "messageId": str(id)} if len(id) <= 256:
                self.result.setdefault("message", id)
            case {"type": "finish"}:
                self.let_stream_end()
            case {"type": "error"}:
                self.error = self.error or str(chunk.get("errorText"))

    def open_approvals(self) -> list[Approval]:
        names = self._tools
        return [
            Approval(
                id,
                f"Allow {names.get(call, 'this tool')}?",
                ["yes", "no"],
                given(tool_call=call, tool=names.get(call)),
                self._calls.get(call),
            )
            for call, id in self._open.items()
        ]

    def finish(self) -> None:
        self._append_last_versions()
        super().finish()

    def _note_reason(self, reason: str) -> None:
        """A call without a result waits for an approval or for the page. If all have one, the agent was stopped."""
        if reason == "tool-calls" and self._has_result and all(self._has_result.values()):
            reason = "stop-condition"
        if reason in _FAILURES:
            if not self.error:
                self.write({"type": "error", "errorText": _FAILURES[reason]})
        elif stop := early_stop_of(reason):
            self.worker.write(str(stop), f"chat{STOP_SUFFIX}", replace=True)
            self.incomplete = stop.cause
        else:
            self.incomplete = None

    def _track_results(self, chunk: Object) -> None:
        call = str(chunk.get("toolCallId"))
        if chunk["type"] in ("tool-input-available", "tool-input-error"):
            self._has_result[call] = chunk["type"] == "tool-input-error"
        elif _is_final_output(chunk) and call in self._has_result:
            self._has_result[call] = True

    def _track_approvals(self, chunk: Object) -> None:
        call = str(chunk.get("toolCallId"))
        if "toolName" in chunk:
            self._tools[call] = chunk["toolName"]
        if chunk["type"] == "tool-input-available":
            self._calls[call] = {
                "id": chunk.get("toolCallId"),
                "tool": chunk.get("toolName"),
                "input": chunk.get("input"),
            }
        elif chunk["type"] == "tool-approval-request":
            self._open[call] = str(chunk.get("approvalId"))
        elif chunk["type"] == "tool-approval-response":
            self._open = {other: id for other, id in self._open.items() if id != chunk.get("approvalId")}
        elif chunk["type"].startswith("tool-output-"):
            self._open.pop(call, None)

    def _store(self, chunk: Object) -> None:
        if is_transient(chunk):
            self._store_transient(chunk)
            return
        if chunk["type"] == "start":  # it may have newer metadata
            self._settle(_METADATA)
        if chunk["type"] in _BOUNDARIES:
            self._log.seal()
            self._append_last_versions()
        if chunk["type"] == "reset-step":
            self._seen.clear()
        if (subject := _subject_of(chunk)) is not None:
            if _is_final_output(chunk):
                self._seen.discard(subject)
                self._release(subject)
            elif subject not in self._seen:
                self._seen.add(subject)  # the first version fixes the position in the message
            elif self._replace(subject, chunk):
                return
        self.parts.append(chunk)

    def _store_transient(self, chunk: Object) -> None:
        if self._log.is_needed_for(chunk):
            self._log.write(chunk, self.parts.length)
        else:
            self.parts.append(chunk)

    def _replace(self, subject: str, chunk: Object) -> bool:
        """Returns False if the version is to be appended."""
        record, known = record_of(chunk), self._snapshots.get(subject)
        self._budget -= len(record)
        if self._budget >= 0 or (not known and len(self._snapshots) >= MAX_SNAPSHOTS):
            return False
        if known and subject == _METADATA:
            if (whole := merged_metadata(known[1], chunk)) is None:
                self._settle(subject)
                return False
            chunk, record = whole, record_of(whole)
        if known:
            part = known[0]
        elif self._free_parts:
            part = self._free_parts.pop()
        else:
            part = f"snapshot-{len(self._snapshots)}"
        self._snapshots[subject] = part, chunk
        self.parts.replace(part, record)
        return True

    def _release(self, subject: str) -> None:
        if known := self._snapshots.pop(subject, None):
            self._free_parts.append(known[0])
            self.parts.clear(known[0])

    def _append_last_versions(self) -> None:
        for subject in list(self._snapshots):
            self._settle(subject)

    def _settle(self, subject: str) -> None:
        if known := self._snapshots.get(subject):
            self._release(subject)
            self.parts.append(known[1])

"""Keeps prompts and raw events out of a stored AG-UI turn, which every member can read."""

import re
from typing import Any

from .._arguments import random_id
from .._errors import BadRequestError
from .._json import Object, given, objects_in
from .records import RAW_FIELDS

DELTA_FIELDS = dict.fromkeys(
    [
        *("TEXT_MESSAGE_CONTENT", "TOOL_CALL_ARGS", "REASONING_MESSAGE_CONTENT"),
        *("TEXT_MESSAGE_CHUNK", "TOOL_CALL_CHUNK", "REASONING_MESSAGE_CHUNK"),
    ],
    "delta",
)

_PROMPT_FIELDS = ("content", "parts", "kwargs")
# The fields that hold the protocol's own objects. All others hold the application's data.
_PROTOCOL_FIELDS = ("messages", "toolCalls", "resume", "outcome", "interrupts")


def normalized(value: Any) -> Any:
    """Makes a plain `model_dump()` valid: the AG-UI client rejects snake-case names, and null for an absent field."""
    if isinstance(value, list):
        return [normalized(item) for item in value]
    if not isinstance(value, dict):
        return value
    fields = {re.sub(r"_([a-z])", lambda m: m[1].upper(), name): item for name, item in value.items()}
    if len(fields) < len(value):  # the agent might read the spelling that was not checked
        raise BadRequestError("an AG-UI object has a field both in camel case and in snake case")
    return {
        name: normalized(item) if name in _PROTOCOL_FIELDS else item
        for name, item in fields.items()
        if item is not None or name in ("snapshot", "value")
    }


def subject_of(event: Object) -> str | None:
    """Names what a snapshot replaces or a patch changes."""
    if event["type"] in ("ACTIVITY_SNAPSHOT", "ACTIVITY_DELTA"):
        return f"activity {event.get('messageId')}"
    return {"STATE_SNAPSHOT": "state", "STATE_DELTA": "state", "MESSAGES_SNAPSHOT": "messages"}.get(event["type"])


def _is_prompt(message: Object) -> bool:
    return message.get("role") in ("system", "developer")


def _holds_prompt(value: Object) -> bool:
    """Frameworks also keep messages in their state, in shapes of their own: LangChain's two, and Pydantic AI's."""
    match value:
        case {"type": "system"} | {"id": [*_, "SystemMessage"]} | {"part_kind": "system-prompt"}:
            return True
    return _is_prompt(value)


def clean(value: Any, path: str = "", emptied: set[str] | None = None) -> Any:
    """A prompt is emptied and not removed, so that the indexes in patches stay valid. `emptied` gets its pointer."""
    if isinstance(value, list):
        return [clean(item, f"{path}/{index}", emptied) for index, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    hidden, cleaned = _holds_prompt(value), {}
    for name, item in value.items():
        pointer = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
        if hidden and name in _PROMPT_FIELDS:
            cleaned[name] = type(item)() if isinstance(item, list | dict) else ""
            if emptied is not None:
                emptied.add(pointer)
        elif name not in RAW_FIELDS:
            cleaned[name] = clean(item, pointer, emptied)
    return cleaned


class EventFilter:
    """Filters the input and the events of one turn."""

    def __init__(self) -> None:
        self._prompts: set[object] = set()  # message ids
        self._chunks: dict[object, object] = {}  # the message that a chunk without an id continues, by subagent
        self._emptied: dict[str | None, set[str]] = {}  # by subject
        self._thinking: dict[bool, str] = {}  # the ids of the current span and message

    def input(self, input: Object) -> Object:
        return given(
            messages=clean(self._without_prompts(input["messages"])),
            state=self._document("state", input.get("state", {})),
            resume=clean(input.get("resume")),
        )

    def event(self, event: Object) -> Object | None:
        """Returns what is stored for an event, if anything."""
        if not re.fullmatch("[A-Z][A-Z_]*", event["type"]):
            raise BadRequestError(f"{event['type']!r:.64} is not the type of an AG-UI event, such as RUN_STARTED")
        event = self._renamed(normalized(event))
        if event["type"] in ("RAW", "RUN_STARTED") or self._is_of_prompt(event):
            return None
        if event["type"] in DELTA_FIELDS:
            event.pop("timestamp", None)  # it would make each delta a record
        cleaned: Object = clean(event | self._changes(event))
        return cleaned

    def _renamed(self, event: Object) -> Object:
        """Readers would each give the THINKING events of earlier AG-UI versions another random id."""
        if not event["type"].startswith("THINKING_"):
            return event
        kind = re.sub("^THINKING_(TEXT_)?", "REASONING_", event["type"])
        if kind.endswith("START"):
            self._thinking["MESSAGE" in kind] = random_id()
        role = "reasoning" if kind == "REASONING_MESSAGE_START" else None
        return given(
            type=kind, messageId=self._thinking.get("MESSAGE" in kind, ""), delta=event.get("delta"), role=role
        )

    def _is_of_prompt(self, event: Object) -> bool:
        if not event["type"].startswith("TEXT_MESSAGE_"):
            return False
        agent = event.get("subagentRunId")
        id = event.get("messageId", self._chunks.get(agent, next(reversed(self._chunks.values()), None)))
        if event["type"] == "TEXT_MESSAGE_CHUNK":
            self._chunks[agent] = id
        if _is_prompt(event):
            self._prompts.add(id)
        return id in self._prompts

    def _changes(self, event: Object) -> Object:
        if event["type"] == "MESSAGES_SNAPSHOT":
            return {"messages": self._without_prompts(event.get("messages"))}
        if field := {"STATE_SNAPSHOT": "snapshot", "ACTIVITY_SNAPSHOT": "content"}.get(event["type"]):
            return {field: self._document(subject_of(event), event.get(field))}
        if field := {"STATE_DELTA": "delta", "ACTIVITY_DELTA": "patch"}.get(event["type"]):
            return {field: self._patch(subject_of(event), event.get(field))}
        return {}

    def _without_prompts(self, messages: object) -> list[Object]:
        self._prompts.update(message.get("id") for message in objects_in(messages) if _is_prompt(message))
        return [message for message in objects_in(messages) if not _is_prompt(message)]

    def _document(self, subject: str | None, value: object) -> Any:
        self._emptied[subject] = set()
        return clean(value, "", self._emptied[subject])

    def _patch(self, subject: str | None, operations: object) -> list[Object]:
        """Drops the operations that would fill an emptied prompt or a removed field."""
        emptied, kept = self._emptied.setdefault(subject, set()), []
        for operation in objects_in(operations):
            path = str(operation.get("path"))
            if set(path.split("/")).isdisjoint(RAW_FIELDS) and not any(f"{path}/".startswith(f"{p}/") for p in emptied):
                if operation.get("op") in ("add", "replace", "test"):  # a model leaves out a value of None
                    operation = operation | {"value": clean(operation.get("value"), path, emptied)}
                kept.append(operation)
        return kept

"""Adds a turn to the AI SDK messages that an application has saved.

A page's list cannot replace them: it lacks the turns that the page has missed or has not loaded.
The rules are those of the npm package's `server/history.ts`.
"""

import re
import struct
from collections.abc import Sequence

from .._json import Object, fields_of, objects_in
from .records import json_form

_EDIT_ID = re.compile("chat-ed17ed00([0-9a-f]{8})ed17")  # docs/reference/chat-format.md
_INTERRUPTED = "The answer ended before this tool returned. It may or may not have run."


def with_request(saved: Sequence[Object], request: object) -> list[Object]:
    """Returns the saved messages with the last one of a page's request: the messages for the model.

    Only an edit or a regeneration removes any. Call it once the turn has started, so that a refused
    request changes nothing.
    """
    body = fields_of(json_form(request))
    given = objects_in(body.get("messages"))
    if not given or not _is_shown(given[-1]):
        return list(saved)
    sent = given[-1]
    earlier = [message for message in given[:-1] if _is_shown(message)]
    # Only a shared chat checks its list before it sends. Any other may still show a chat that was deleted.
    may_be_deleted = not saved and "after" not in body
    messages = [] if may_be_deleted else [*(_with_approvals(one, earlier) for one in saved), *_unsaved(saved, earlier)]
    cut = _index(messages, sent)
    if cut is None and sent["role"] == "user":
        cut = _edited(messages, str(body.get("runId")))
    return [*map(_concluded, messages[:cut]), sent]


def with_answer(saved: Sequence[Object], messages: Sequence[Object], *, incomplete: str | None) -> list[Object]:
    """Returns the saved messages with an answer, which is the last of `messages`.

    Pass the turn's `incomplete`, which becomes `metadata.incomplete`.
    A later turn may have been saved first, and it stays.
    """
    result = list(saved)
    answer = messages[-1] if messages else {}
    if answer.get("role") != "assistant" or not answer.get("parts"):
        return result
    answer = _with_incomplete(answer, incomplete)
    if (index := _index(saved, answer)) is not None:
        was_continued = len(saved[index]["parts"]) > len(answer["parts"])
        if not was_continued:
            result[index] = answer
    elif len(messages) > 1 and (question := _index(saved, messages[-2])) is not None:  # or an edit has removed it
        result.insert(question + 1, answer)
    return result


def _with_incomplete(message: Object, cause: str | None) -> Object:
    """Without a cause, it removes the mark of a message that has been continued. Metadata that is no object stays."""
    metadata = {} if message.get("metadata") is None else message["metadata"]
    if not isinstance(metadata, dict) or metadata.get("incomplete") == cause:
        return message
    others = {name: value for name, value in metadata.items() if name != "incomplete"}
    return message | {"metadata": others if cause is None else others | {"incomplete": cause}}


def _with_approvals(message: Object, shown: list[Object]) -> Object:
    """The turn that carried an approval may not have saved it. Such a call must not be concluded as denied."""
    if (index := _index(shown, message)) is None:
        return message
    theirs = objects_in(shown[index].get("parts"))
    approved = [part.get("toolCallId") for part in theirs if fields_of(part.get("approval")).get("approved") is True]
    parts = [
        part | {"state": "approval-responded", "approval": fields_of(part.get("approval")) | {"approved": True}}
        if part.get("state") == "approval-requested" and part.get("toolCallId") in approved
        else part
        for part in objects_in(message.get("parts"))
    ]
    return message | {"parts": parts}


def _is_shown(message: Object) -> bool:
    return message.get("role") in ("user", "assistant")


def _index(messages: Sequence[Object], wanted: Object) -> int | None:
    key = wanted.get("id"), wanted.get("role")
    found = [index for index, message in enumerate(messages) if (message.get("id"), message.get("role")) == key]
    return found[-1] if found else None


def _unsaved(saved: Sequence[Object], shown: list[Object]) -> list[Object]:
    """The messages that a page has after the last saved one. Their worker has died, or is still saving."""
    last = _index(shown, saved[-1]) if saved else -1
    return [] if last is None else [message for message in shown[last + 1 :] if _index(saved, message) is None]


def _edited(messages: list[Object], run_id: str) -> int | None:
    """The index of the user's message that the run's id names."""
    if not (mark := _EDIT_ID.match(run_id)):
        return None
    named = [index for index, message in enumerate(messages) if _hash(str(message.get("id"))) == int(mark[1], 16)]
    return named[-1] if named and messages[named[-1]].get("role") == "user" else None


def _hash(text: str) -> int:
    """32-bit FNV-1a of the UTF-16 code units."""
    value = 0x811C9DC5
    for (unit,) in struct.iter_unpack("<H", text.encode("utf-16-le", "surrogatepass")):
        value = (value ^ unit) * 0x01000193 & 0xFFFFFFFF
    return value


def _concluded(message: Object) -> Object:
    """Models reject a tool call without a result, and an approval without one would run the tool again."""
    if message.get("role") != "assistant":
        return message
    return message | {"parts": [_concluded_part(part) for part in objects_in(message.get("parts"))]}


def _concluded_part(part: Object) -> Object:
    state, approval = part.get("state"), fields_of(part.get("approval"))
    if state == "streaming":
        return part | {"state": "done"}
    if state == "approval-requested" or (state == "approval-responded" and not approval.get("approved")):
        return part | {"state": "output-denied", "approval": approval | {"approved": False}}
    awaits_page = state == "input-available" and not part.get("providerExecuted")
    if state in ("approval-responded", "input-streaming") or awaits_page or part.get("preliminary") is True:
        kept = {name: value for name, value in part.items() if name not in ("output", "preliminary", "rawInput")}
        return {"input": {}} | kept | {"state": "output-error", "errorText": _INTERRUPTED}
    return part

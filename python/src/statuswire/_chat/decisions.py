"""Whether the decisions in a request may reach the agent.

A request comes from a browser, and does not say who sent it. So in a chat with `controllers`, only a
controller's stored answer approves. Whatever has happened to that record, its absence approves nothing.
"""

import json
from dataclasses import dataclass
from typing import Any, NamedTuple

from .._json import Object, fields_of
from .._models import Question, StoredRun
from .approvals import is_current
from .digest import as_pages_read, digest_of


class Decision(NamedTuple):
    """What a request says that the user answered."""

    id: str
    value: Any
    exact_value: Any = None
    """The answer in a chat with `controllers`, if `value` does not determine what the agent gets."""
    call: Object | None = None
    """What the agent would run."""
    is_plain_yes: bool = False
    """The agent would get the word "yes" as its payload."""


@dataclass(kw_only=True)
class Claims:
    decisions: list[Decision]
    has_stray_approval: bool
    """The request has something besides `decisions` that an agent could take for an approval."""
    controllers: list[str] | None

    @property
    def has_claims(self) -> bool:
        return bool(self.decisions) or self.has_stray_approval


class Records(NamedTuple):
    """The newest turn and the newest approval run before the request's own turn."""

    turn: StoredRun | None
    asked: StoredRun | None

    @property
    def current_approvals(self) -> StoredRun | None:
        return self.asked if self.asked and is_current(self.asked, self.turn) else None


def same(a: Any, b: Any) -> bool:
    """Compares JSON values, as pages read them. In Python, True equals 1."""
    return json.dumps(as_pages_read(a), sort_keys=True) == json.dumps(as_pages_read(b), sort_keys=True)


def is_controlled(claims: Claims, records: Records) -> bool:
    return claims.controllers is not None or bool(records.asked and records.asked.metadata.get("controlled"))


def _lacks_payload(decision: Decision, question: Question) -> bool:
    return decision.is_plain_yes and question.metadata.get("needs_payload") is True


def has_unusable_answer(claims: Claims, approvals: StoredRun) -> bool:
    """Reports a stored "yes" that the agent cannot take. Only the first answer counts, so it must be asked again."""
    asked = [(one, approvals.questions[one.id]) for one in claims.decisions if one.id in approvals.questions]
    return any(_lacks_payload(decision, question) and question.answer == "yes" for decision, question in asked)


def _is_answer(question: Question, value: object) -> bool:
    """A stored "yes" also stands for the payload that the question gives for it."""
    stands_for = question.metadata.get("yes", "yes") if question.answer == "yes" else question.answer
    return same(question.answer, value) or same(stands_for, value)


def are_valid(claims: Claims, records: Records) -> bool:
    if claims.has_stray_approval and is_controlled(claims, records):
        return False
    return all(_is_valid(decision, claims, records) for decision in claims.decisions)


def _is_valid(decision: Decision, claims: Claims, records: Records) -> bool:
    approvals, needs_answer = records.current_approvals, is_controlled(claims, records)
    exact_value = decision.value if decision.exact_value is None else decision.exact_value
    is_denial = same(exact_value if needs_answer else decision.value, "no")
    # A restore fails the run, and its answers may have been acted on since the backup.
    if approvals is None or approvals.state == "failed" or decision.id not in approvals.questions:
        return _may_be_open(decision.id, records) and (is_denial or not needs_answer)
    question = approvals.questions[decision.id]
    if approvals.cancel_requested or _lacks_payload(decision, question):
        return False
    if question.state != "answered":  # a page without the npm client, or with a narrow grant, does not answer
        return not needs_answer if question.state == "open" else is_denial
    if not _is_answer(question, exact_value if "controllers_digest" in question.metadata else decision.value):
        return False
    by_controller = bool(approvals.metadata.get("controlled")) or question.answered_by in (claims.controllers or [])
    return not needs_answer or is_denial or (by_controller and _is_about(question, decision.call))


def _may_be_open(id: str, records: Records) -> bool:
    if records.turn:
        return id in fields_of(records.turn.result).get("approvals", [])
    return records.asked is None or id in records.asked.questions


def _is_about(question: Question, call: Object | None) -> bool:
    """An answer counts only for the call that the user saw. Questions of other writers may say less about it."""
    if call is None:
        return True
    if "call_digest" in question.metadata:
        return same(question.metadata["call_digest"], digest_of(call))
    return same(question.metadata.get("tool_call", call["id"]), call["id"])

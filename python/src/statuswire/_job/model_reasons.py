"""What the reason with which a model ends its answer means.

Gateways and frameworks pass on the reasons of any host, so one list serves all formats. The lists are in lower case.
"""

from typing import NamedTuple

_WHOLE = ("stop", "end", "end_turn", "stop_sequence", "eos", "eos_token", "complete", "completed")
_TOOL_CALLS = ("tool_calls", "tool-calls", "tool_call", "tool_use", "function_call", "requires_action")

# The host has given up, so a retry may help.
_FAILURES = (
    "error",
    "abort",
    "cancelled",
    "failed",
    "timeout",
    "network_error",
    "insufficient_system_resource",
    "server_timeout",
    "schema_enforcement_failed",
)

# The next request goes on in the middle of the text.
_CONTINUATIONS = ("continuation", "requires_continuation")

_CAUSES = (
    ("length", ("length", "max_tokens", "max_output_tokens", "model_length", "model_context_window_exceeded")),
    ("refusal", ("refusal",)),
    ("filter", ("content_filter", "content-filter", "content_filtered", "guardrail_intervened", "model_armor")),
    ("filter", ("safety", "recitation", "blocklist", "prohibited_content", "spii")),
    ("filter", ("image_safety", "image_prohibited_content", "image_recitation")),
    ("steps", ("stop-condition", "max_messages", "too_many_tool_calls")),
    ("pause", ("pause_turn", "compaction", "steered", *_CONTINUATIONS)),
)
_MAX_REASON_LENGTH = 64


class EarlyStop(NamedTuple):
    cause: str
    reason: str

    def __str__(self) -> str:
        return f"{self.cause}: {self.reason}"

    @property
    def is_inside_text(self) -> bool:
        return self.cause == "length" or self.reason.lower() in _CONTINUATIONS


def is_failure_reason(reason: str) -> bool:
    return reason.lower() in _FAILURES


def is_tool_reason(reason: str) -> bool:
    return reason.lower() in _TOOL_CALLS


def early_stop_of(reason: str) -> EarlyStop | None:
    """Returns None for the reason of a whole answer."""
    if reason.lower() in _WHOLE or is_tool_reason(reason):
        return None
    cause = next((cause for cause, reasons in _CAUSES if reason.lower() in reasons), "other")
    return EarlyStop(cause, reason[:_MAX_REASON_LENGTH] or "unknown")


def lasting(stop: EarlyStop | None) -> EarlyStop | None:
    """An answer that goes on after a pause is whole. After any other stop, nobody knows what the next text is."""
    return None if stop and stop.cause == "pause" else stop

"""Verifies the server's webhooks, which are signed according to Standard Webhooks."""

import base64
import hmac
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol

from ._errors import AuthenticationError, BadRequestError
from ._json import decode
from ._models import RunState, time_of
from ._tokens import secret_bytes

_TOLERANCE_SECONDS = 300
_MAX_SIGNATURES = 16
_MIN_SECRET_BYTES = 24


class Headers(Protocol):
    def items(self) -> Iterable[tuple[str, str]]: ...


@dataclass(frozen=True, kw_only=True)
class WebhookEvent:
    """Get the run for its text and answers."""

    id: str
    """The same in each delivery of this event."""
    type: str
    """Such as `run.answered`. Ignore types that you do not know."""
    timestamp: datetime
    conversation: str
    run: str
    attempt: int
    rev: int
    state: RunState
    question: str | None
    user: str | None
    parent: str | None = None
    """Set for a step."""
    queued: bool = False
    error: object = None
    """The whole error of a run that has ended. It is not meant for users."""


def verify_webhook(*, secret: str | bytes | Iterable[str | bytes], headers: Headers, body: bytes | str) -> WebhookEvent:
    """Returns the event. Raises AuthenticationError unless it was signed with a secret within five minutes.

    `secret` is as in the server's configuration; give several while you rotate it. `body` must be
    exactly as it was received.
    """
    keys = _keys_of(secret)
    if not isinstance(body, bytes | bytearray | str):
        raise BadRequestError("body must be the request's bytes, before any JSON parser")
    payload = body.encode(errors="replace") if isinstance(body, str) else bytes(body)
    found = {name.lower(): value for name, value in headers.items()}
    id, seconds, signatures = (_header(found, f"webhook-{name}") for name in ("id", "timestamp", "signature"))
    content = b".".join((id, seconds, payload))
    expected = [b"v1," + base64.b64encode(hmac.digest(key, content, "sha256")) for key in keys]
    if not any(hmac.compare_digest(a, b) for a in signatures.split(b" ", _MAX_SIGNATURES) for b in expected):
        raise _refusal("the webhook's signature does not match: check the secret, and pass the body as it was received")
    if not re.fullmatch(rb"\d{1,12}", seconds) or abs(time.time() - int(seconds)) > _TOLERANCE_SECONDS:
        raise _refusal("the webhook was not signed within five minutes of now: it is a replay, or a clock is wrong")
    try:
        event = decode(payload)
        data = event["data"]
        return WebhookEvent(
            id=id.decode(),
            type=event["type"],
            timestamp=time_of(event["timestamp"]),
            **{name: data[name] for name in ("conversation", "run", "attempt", "rev", "state")},
            question=data.get("question"),
            user=data.get("user"),
            parent=data.get("parent"),
            queued=data.get("queued", False),
            error=data.get("error"),
        )
    except (LookupError, TypeError, ValueError, AttributeError):
        raise BadRequestError("the webhook is signed, but is not a Statuswire event") from None


def _keys_of(secret: str | bytes | Iterable[str | bytes]) -> list[bytes]:
    """Text may have one secret on each line, as the server's `secret_file` does."""
    texts = [secret] if isinstance(secret, str | bytes) else secret or []
    keys = [_key_of(line.strip()) for text in texts for line in secret_bytes(text).splitlines() if line.strip()]
    if not keys or any(len(key) < _MIN_SECRET_BYTES for key in keys):
        raise BadRequestError(f"secret must be the webhook's: {_MIN_SECRET_BYTES} bytes or more, base64 after whsec_")
    return keys


def _key_of(secret: bytes) -> bytes:
    if not secret.startswith(b"whsec_"):
        return secret
    encoded = secret.removeprefix(b"whsec_").rstrip(b"=")
    try:
        return base64.b64decode(encoded + b"=" * (-len(encoded) % 4), validate=True)
    except ValueError:
        return b""


def _header(headers: dict[str, str], name: str) -> bytes:
    if not headers.get(name):
        raise _refusal(f"the request has no {name} header")
    return headers[name].encode(errors="replace")


def _refusal(message: str) -> AuthenticationError:
    return AuthenticationError(message, code="webhook_signature")

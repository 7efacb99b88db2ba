"""Recognizes a copy of a postponed task's message. A broker delivers one if a worker holds the message for too long.

Each postponement numbers its message, and the result backend stores the newest number. A lower one is a copy. The
number is stored only after the next message or the successors were sent, so a crash can repeat them but not lose them.
"""

from functools import cache
from typing import Any
from uuid import NAMESPACE_URL, uuid5

from celery.backends.base import DisabledBackend  # type: ignore[import-untyped]
from celery.backends.rpc import RPCBackend  # type: ignore[import-untyped]

from .._errors import log

NUMBER_HEADER = "statuswire_message"
_STATE = "STATUSWIRE_MESSAGE"  # Celery never overwrites SUCCESS


class MessageNumbers:
    def __init__(self, backend: Any, request: Any) -> None:
        self._backend = backend
        self._task_id = request.id
        self._key = str(uuid5(NAMESPACE_URL, f"statuswire:{request.id}"))
        self._own: int = (request.headers or {}).get(NUMBER_HEADER, 0)
        self._can_store = not isinstance(backend, DisabledBackend | RPCBackend)

    def is_copy(self) -> bool:
        """The application's own message has no number. It is never a copy, because a task's id may be used again."""
        return self._own > 0 and self._own < self._newest()

    def next(self) -> int:
        return max(self._own, self._newest()) + 1

    def store(self, number: int) -> None:
        if not self._can_store:
            return
        try:
            self._backend.store_result(self._key, number, _STATE)
        except Exception as error:  # each backend has its own
            log.warning("could not store the newest message of the task %s: %s", self._task_id, error)

    def close(self) -> None:
        """Makes every message a copy, including one that another delivery is just sending."""
        newest = max(self._own, self._newest())
        if newest:
            self.store(newest + 2)

    def warn_if_unprotected(self, task_name: str) -> None:
        if not self._can_store:
            _warn_once(task_name)

    def _newest(self) -> int:
        if not self._can_store:
            return 0
        try:
            return int(self._backend.get_task_meta(self._key, cache=False).get("result") or 0)
        except Exception as error:
            log.warning("could not read the newest message of the task %s: %s", self._task_id, error)
            return 0


@cache
def _warn_once(task_name: str) -> None:
    log.warning(
        "the task %s waits for an answer under a rate limit, so its successors may run twice: "
        "set a result_backend other than rpc, or ask in a task without a rate limit",
        task_name,
    )

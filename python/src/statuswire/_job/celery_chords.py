"""Keeps the records of a postponed task's chords. They expire, and an answer may take longer."""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Any

from celery.backends.base import BaseKeyValueStoreBackend  # type: ignore[import-untyped]

from .._errors import log
from .celery_drops import signatures_in, successors_of

_MIN_KEEP_SECONDS = 3_600  # the next delivery may be late
_DELIVERIES_PER_EXPIRY = 3


def keep_chords(backend: Any, request: Any, seconds: float) -> float:
    """Renews the records. Returns `seconds`, or less if they could expire before a delivery that comes so late."""
    groups = _groups_of(request)
    if not groups or not _can_renew(backend):
        return seconds
    expiries = _expiries_of(backend)
    if not expiries:
        return seconds
    try:
        keys = [key for group in groups for keys_of in expiries for key in keys_of(backend, group)]
        _renew(backend, keys, int(max(*expiries.values(), _MIN_KEEP_SECONDS)))
    except Exception as error:  # each backend has its own
        log.warning("could not renew the chord of the task %s: %s", request.id, error)
    # Each task of the chord that returns sets the expiry back to the configured one.
    return min(seconds, min(expiries.values()) / _DELIVERIES_PER_EXPIRY)


def warn_of_expiry(backend: Any, request: Any) -> None:
    if _groups_of(request) and not _can_renew(backend) and getattr(backend, "expires", None):
        _warn_once(type(backend).__name__)


@cache
def _warn_once(backend: str) -> None:
    log.warning(
        "a job in a chord waits for an answer, and %s cannot renew the chord's results: "
        "set result_expires above the question's timeout, or the chord may never continue",
        backend,
    )


def _can_renew(backend: Any) -> bool:
    return isinstance(backend, BaseKeyValueStoreBackend) and type(backend).expire is not BaseKeyValueStoreBackend.expire


def _groups_of(request: Any) -> set[str]:
    """A chord around a chain or around another chord is named only by the last task inside it."""
    later = (signature.get("options", {}) for signature in signatures_in(successors_of(request)))
    groups = {options.get("group_id") for options in later} | {request.group}
    return {group for group in groups if group}


def _expiries_of(backend: Any) -> dict[Callable[[Any, str], Iterator[bytes]], float]:
    """Returns the lifetime in seconds of each kind of key that expires."""
    of_chord = getattr(backend, "chord_expires", backend.expires)  # `result_chord_expires`, since Celery 5.7
    expiries = {_chord_keys_of: of_chord, _result_keys_of: backend.expires}
    return {keys_of: float(seconds) for keys_of, seconds in expiries.items() if seconds}


def _chord_keys_of(backend: Any, group: str) -> Iterator[bytes]:
    for suffix in ("", ".j", ".t", ".s", ".d"):  # the saved group, and Redis's results, counts and returned tasks
        yield backend.get_key_for_group(group, suffix)
    yield backend.get_key_for_chord(group)


def _result_keys_of(backend: Any, group: str) -> Iterator[bytes]:
    # With a saved group, Celery reads each task's own result. `GroupResult.restore` would subscribe to them all.
    if saved := backend.get(backend.get_key_for_group(group)):
        yield from map(backend.get_key_for_task, _ids_in(backend.decode(saved)["result"]))


def _ids_in(result: Any) -> Iterator[str]:
    """Reads the form of `AsyncResult.as_tuple`."""
    (id, _parent), members = result
    yield id
    for member in members or ():
        yield from _ids_in(member)


def _renew(backend: Any, keys: list[bytes], seconds: int) -> None:
    if not hasattr(backend.client, "pipeline"):
        for key in keys:
            backend.expire(key, seconds)
        return
    with backend.client.pipeline(transaction=False) as pipeline:
        for key in keys:
            pipeline.expire(key, seconds)
        pipeline.execute()

"""The options of the calls that start a run. Client.run describes them."""

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from functools import cache, partial
from inspect import Parameter, signature
from typing import Any, Literal, TypedDict, TypeVar, get_type_hints

from ._arguments import Duration, Id, check_callback, id_of, ids_of, timeout_of
from ._errors import BadRequestError
from ._failures import OnError
from ._json import Object, fields_of, fitting, given, plain

Attempt = int | Literal["next"]
DEFAULT_CATEGORY = "engine"
F = TypeVar("F", bound=Callable[..., Any])


class _Settings(TypedDict, total=False):
    title: str | None
    cancelable: bool | None
    controllers: Iterable[Id] | None
    metadata: object


class _OfWorker(TypedDict, total=False):
    on_error: OnError | None


class _OfJob(_Settings, total=False):
    id: Id | None
    timeout: Duration | None
    if_exists: bool
    exclusive: str | None
    if_newest: Id | None
    replace: bool
    queue_timeout: Duration | None


class QueueOptions(_OfJob, total=False):
    parent: Id | None


class StepOptions(_OfJob, _OfWorker, total=False):
    attempt: Attempt | None
    resume: bool
    category: str


class RunOptions(StepOptions, total=False):
    parent: Id | None
    as_step: bool
    best_effort: bool


class JobStepOptions(_Settings, _OfWorker, total=False):
    timeout: Duration | None
    queue_timeout: Duration | None
    exclusive: str | None
    category: str
    keep_text: bool


class JobOptions(JobStepOptions, total=False):
    enqueued_at: datetime | None
    parent: Id | None
    if_exists: bool


class TurnOptions(_Settings, _OfWorker, total=False):
    """A chat decides the other options for its turns."""

    timeout: Duration
    attempt: Attempt | None
    category: str
    parent: Id | None


@cache
def _defaults_of(kind: type) -> Object:
    defaults: Object = {name: False if hint is bool else None for name, hint in get_type_hints(kind).items()}
    if "category" in defaults:
        defaults["category"] = DEFAULT_CATEGORY
    if kind is TurnOptions:
        defaults["timeout"] = 30
    return defaults


def _attempt_of(attempt: object) -> object:
    if attempt != "next" and (type(attempt) is not int or attempt < 1):
        raise BadRequestError(f'attempt is {attempt!r:.64}: use an integer from 1, such as retries + 1, or "next"')
    return attempt


_CONVERSIONS: dict[str, Callable[[Any], object]] = {
    "id": partial(id_of, "run id"),
    "title": lambda title: fitting(str(title), 0, 4_096),
    "timeout": timeout_of,
    "queue_timeout": timeout_of,
    "controllers": partial(ids_of, "controller"),
    "parent": partial(id_of, "parent"),
    "attempt": _attempt_of,
    "keep_text": bool,
    "as_step": bool,
    "best_effort": bool,
}


def settings_of(kind: type, options: Mapping[str, object]) -> Object:
    """Returns a copy in the form of a request. Unused options are left out, and `on_error` stays a function."""
    defaults = _defaults_of(kind)
    if unknown := options.keys() - defaults.keys():
        raise TypeError(f"got an unexpected keyword argument {min(unknown)!r}")
    used = {
        name: value
        for name, value in {**defaults, **options}.items()
        if (value if defaults[name] is False else value is not None)
    }
    converted = {name: _CONVERSIONS[name](value) for name, value in used.items() if name in _CONVERSIONS}
    on_error = used.pop("on_error", None)
    check_callback("on_error", on_error)
    return fields_of(plain(used | converted)) | given(on_error=on_error)


def takes(kind: type) -> Callable[[F], F]:
    """Lists a method's `**options` in its signature, for `help`, `inspect` and mocks. `Unpack` serves type checkers."""
    hints = get_type_hints(kind)
    keywords = [
        Parameter(name, Parameter.KEYWORD_ONLY, default=default, annotation=hints[name])
        for name, default in _defaults_of(kind).items()
    ]

    def describe(method: F) -> F:
        declared = signature(method)
        *named, options = declared.parameters.values()
        vars(method)["__signature__"] = declared.replace(parameters=named + keywords)
        del method.__annotations__[options.name]
        method.__annotations__ = method.__annotations__ | hints
        return method

    return describe

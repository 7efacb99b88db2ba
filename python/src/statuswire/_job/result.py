"""What is stored of the work's result, and what a later attempt gets for it. It sends nothing."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._arguments import check_callback
from .._errors import BadRequestError, log
from .._json import MAX_RESULT_BYTES, Object, encode, fields_of, given, plain
from .._unrestorable import Unrestorable
from .typed import from_typed, is_plain, to_typed, typed_as_lost

_OMITTED = {"result_omitted": True}
_MAX_TYPED_BYTES = 4 * MAX_RESULT_BYTES
_NOT_STORED = "the result of the run %r is not stored: %s. A step's options encode and decode can store a reference"
_NOT_RESTORED = "a later attempt cannot use all of the result of the run %r: %s. A step's option decode can restore it"
_CLASS_CHANGED = "the result of the run %r is older than its class: %s. A step's option decode can convert it"


@dataclass(frozen=True)
class ResultCodec:
    run: str
    is_step: bool = False
    """Its job goes on computing with the result."""
    encode: Callable[[Any], object] | None = None
    decode: Callable[[Any], Any] | None = None

    def __post_init__(self) -> None:
        check_callback("encode", self.encode)
        check_callback("decode", self.decode)
        if self.encode and not self.decode:
            raise BadRequestError("encode needs decode, or a later attempt would get another value")

    def stored_form(self, value: object) -> Object:
        """Returns the fields of the end, for a value that `encode` has been applied to."""
        result, error = _tried(lambda: _limited(plain(value), MAX_RESULT_BYTES))
        typed, loss = (None, None) if self.decode else self._typed_form(value)
        if error and not typed:
            log.warning(_NOT_STORED, self.run, error)
        elif error and not self.is_step:
            log.warning("pages do not get the result of the run %r: %s", self.run, error)
        elif loss and self.is_step:
            log.warning(_NOT_RESTORED, self.run, loss)
        return given(result=_OMITTED if error else result, typed_result=typed)

    def restore(self, result: object, typed: object) -> Any:
        """Returns the result of a completed run. What a step's result has lost raises when it is used."""
        json = None if result == _OMITTED else result
        for_loss = partial(Unrestorable, self.run)
        if not self.decode and "python" in fields_of(typed):
            warn = partial(log.warning, _CLASS_CHANGED, self.run)
            value, error = _tried(lambda: from_typed(fields_of(typed)["python"], json, for_loss, warn))
            if not error:
                return value
            if self.is_step:
                return for_loss(str(error), json)
            log.warning("the run %r returns its result as JSON: %s", self.run, error)
        if self.is_step and result == _OMITTED:
            return for_loss("it was too large or not JSON", None)
        return self.decode(result) if self.decode else result

    def _typed_form(self, value: object) -> tuple[object, str | None]:
        """Returns None if the JSON is enough, and the reason for a loss.

        A step's form marks what is lost, so that a later attempt never computes with the JSON in its place.
        """
        losses: list[str] = []
        typed, error = _tried(lambda: _typed_or_none(value, losses.append))
        if error:
            losses.append(str(error))
            typed = {"python": typed_as_lost(str(error))}
        if not losses:
            return typed, None
        return typed if self.is_step else None, losses[-1]


def after_rejection(run: str, fields: Object, error: BadRequestError, is_step: bool) -> Object:
    """Returns an end with less of the result. Raises the error if there is nothing to leave out."""
    if "typed_result" in fields:
        log.warning(_NOT_STORED if fields.get("result") == _OMITTED else _NOT_RESTORED, run, error)
        rest = {name: value for name, value in fields.items() if name != "typed_result"}
        # A later attempt would compute with a step's JSON in place of its value.
        return rest | {"result": _OMITTED} if is_step else rest
    if fields.get("result", _OMITTED) == _OMITTED:
        raise error
    log.warning(_NOT_STORED, run, error)
    return fields | {"result": _OMITTED}


def _typed_or_none(value: object, on_loss: Callable[[str], object]) -> object:
    if is_plain(value) and value != _OMITTED:
        return None
    return _limited({"python": to_typed(value, _MAX_TYPED_BYTES, on_loss)}, _MAX_TYPED_BYTES)


def _limited(value: object, max_bytes: int) -> object:
    if len(encode(value)) > max_bytes:
        raise ValueError("it is too large")
    return value


def _tried(compute: Callable[[], object]) -> tuple[object, Exception | None]:
    try:
        return compute(), None
    except Exception as error:  # converting a value runs the application's code
        return None, error

"""Converts applications' values to JSON, and fits text into the server's limits."""

import dataclasses
import hashlib
import json
import math
from collections.abc import Mapping, Sequence, Set, ValuesView
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

from ._errors import BadRequestError
from ._unrestorable import is_unrestorable, json_of

Object = dict[str, Any]

MAX_TEXT_BYTES = 60_000
"""Leaves room for the other fields in a status's 65,536 bytes."""

MAX_RESULT_BYTES = 32 << 10
"""The server's limit."""

_MAX_DEPTH = 128
_MAX_QUESTION_BYTES = 4_096

_dumps = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def plain(value: Any, depth: int = 0) -> Any:
    """Returns a copy that has only JSON's types. NaN and infinity become None, as in JavaScript."""
    if depth > _MAX_DEPTH:
        raise BadRequestError("a value contains itself, or is nested too deeply for JSON", code="too_deep")
    if is_unrestorable(value):
        return json_of(value)
    if isinstance(value, BaseException):  # also one that is a dataclass: its fields can quote a secret
        raise BadRequestError(f"a value of type {type(value).__name__} has no JSON form: convert it", code="not_json")
    if isinstance(value, Enum):
        return plain(value.value, depth + 1)
    if value is None or isinstance(value, str | int):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {_key(key): plain(item, depth + 1) for key, item in value.items()}
    if is_text(value):
        return str(value)
    if isinstance(value, Sequence | Set | ValuesView) and not isinstance(value, bytes | bytearray):
        return [plain(item, depth + 1) for item in value]
    return plain(_convert(value), depth + 1)


def is_text(value: object) -> bool:
    """Also recognizes lazy text, such as that of Django's gettext_lazy, by a method that bytes lack."""
    return isinstance(value, str) or (not isinstance(value, type | Mapping) and hasattr(value, "casefold"))


def text_of(value: object) -> str:
    """Returns the text for a part. None counts as empty."""
    if isinstance(value, str):
        return value
    if value is not None and not is_text(value):
        raise TypeError(f"a part takes str, not {type(value).__name__}")
    return "" if value is None else str(value)


def _key(key: Any) -> str:
    converted = plain(key)
    return converted if isinstance(converted, str) else _dumps(converted)


def _convert(value: Any) -> Any:
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, UUID | Decimal | PurePath):  # a float would round a Decimal
        return str(value)
    if not isinstance(value, type):
        if is_model(value):
            return dump_model(value)
        if dataclasses.is_dataclass(value):
            return set_fields_of(value)
        if hasattr(value, "tolist"):  # NumPy's arrays and numbers
            return value.tolist()
    raise BadRequestError(f"a value of type {type(value).__name__} has no JSON form: convert it", code="not_json")


def set_fields_of(value: Any) -> Object:
    """Returns the fields of a dataclass. One that was restored after a deploy may lack some."""
    names = (field.name for field in dataclasses.fields(value))
    return {name: getattr(value, name) for name in names if hasattr(value, name)}


def is_model(value: Any) -> bool:
    """Reports whether the value is a model of Pydantic 2 or 1."""
    return hasattr(value, "model_dump") or hasattr(value, "__fields_set__")


def dump_model(model: Any, **options: Any) -> Any:
    try:
        if hasattr(model, "model_dump"):
            return model.model_dump(mode="json", by_alias=True, **options)
        return json.loads(model.json(by_alias=True, **options))
    except (TypeError, ValueError) as error:
        raise BadRequestError(f"a {type(model).__name__} has no JSON form: {error}", code="not_json") from error


def encode(value: Any) -> bytes:
    """Encodes a plain value. Surrogate pairs are joined, and a lone surrogate becomes U+FFFD."""
    text = _dumps(value)
    try:
        return text.encode()
    except UnicodeEncodeError:
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


def encode_exactly(value: Any) -> bytes:
    """Encodes a plain value, with surrogates as escapes, so that a reader can join two halves."""
    return _dumps(value).encode(errors="backslashreplace")


def utf8_length(text: str) -> int:
    """Returns the length of the text as a reader of `encode_exactly` gets it, with U+FFFD for a lone surrogate."""
    if text.isascii():
        return len(text)
    return len(text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode())


def decode(data: bytes) -> Any:
    """Returns None for anything that is not JSON."""
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        return None


def given(**fields: Any) -> Object:
    """Returns the fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def fields_of(value: Any) -> Object:
    return value if isinstance(value, dict) else {}


def objects_in(value: Any) -> list[Object]:
    return [fields_of(item) for item in value] if isinstance(value, list) else []


def fitting(text: str, start: int = 0, max_bytes: int = MAX_TEXT_BYTES) -> str:
    """Returns text from `start` on, as far as its JSON fits into `max_bytes`."""
    piece = text[start : start + max_bytes]
    while len(piece) * 6 + 2 > max_bytes and (size := len(encode_exactly(piece))) > max_bytes:
        piece = piece[: len(piece) * max_bytes // size]
    return piece


def cut_text(text: str) -> str:
    """Fits text into one status, and marks a cut."""
    piece = fitting(text)
    return text if piece == text else piece + "…"


def cut_question(text: str) -> str:
    """Cuts a long question as the server does. The hash of the whole text keeps different questions different."""
    data = text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()
    digest = hashlib.sha256(data).hexdigest()
    if len(data) <= _MAX_QUESTION_BYTES + len(digest):
        return text
    return data[:_MAX_QUESTION_BYTES].decode(errors="ignore") + digest

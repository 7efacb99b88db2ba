"""Writes a value as JSON that keeps its types, and reads it again.

None, booleans, integers, finite floats, text and dictionaries with text keys stand for themselves. Every other
value is a list: the name of its type, and then its contents. Stored runs have this format, so only add to it.

Reading imports no module, and calls no function that the data names. It only fills the fields of an enum, named
tuple, dataclass or Pydantic model that the process has loaded.
"""

import dataclasses
import math
import re
import sys
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from itertools import chain, repeat
from pathlib import PosixPath, PurePosixPath, PureWindowsPath, WindowsPath
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

from .._json import fields_of, set_fields_of
from .classes import class_of, dataclass_of, model_of, named_tuple_of

_LOST = "unrestorable"  # the type of a value that cannot be restored; its content is the reason
_SURROGATE = re.compile("[\ud800-\udfff]")
_FACTORIES = {kind.__name__: kind for kind in (list, dict, set, int, float, str, bool, Decimal, Counter)}


class _Codec(NamedTuple):
    contents_of: Callable[[Any], Iterable[Any]]
    create: Callable[..., Any]


def _as_text(kind: type) -> _Codec:
    return _Codec(lambda value: [str(value)], kind)


def _as_items(kind: type) -> _Codec:
    return _Codec(iter, lambda *items: kind(items))


def _as_base64(kind: type) -> _Codec:
    return _Codec(lambda value: [b64encode(value).decode()], lambda text: kind(b64decode(text)))


def _as_clock(kind: type[datetime | time]) -> _Codec:
    return _Codec(
        lambda value: [value.replace(tzinfo=None).isoformat(), _zone_of(value), value.fold],
        lambda text, zone, fold: kind.fromisoformat(text).replace(tzinfo=zone, fold=fold),
    )


def _zone_of(value: datetime | time) -> tzinfo | None:
    """The zone of another library, such as pytz or Pydantic, becomes its offset at that time."""
    if isinstance(value.tzinfo, ZoneInfo) and value.tzinfo.key:
        return value.tzinfo
    offset = value.utcoffset()
    return None if offset is None else timezone(offset)


def _factory_name(value: defaultdict[Any, Any]) -> str:
    name = getattr(value.default_factory, "__name__", "")
    if _FACTORIES.get(name) is not value.default_factory:
        raise TypeError("the factory of a defaultdict cannot be restored")
    return name


_CODECS: dict[type, _Codec] = {
    **{kind: _as_text(kind) for kind in (float, complex, Decimal, Fraction, UUID, ZoneInfo)},
    **{kind: _as_text(kind) for kind in (PosixPath, PurePosixPath, PureWindowsPath, WindowsPath)},
    **{kind: _as_items(kind) for kind in (list, tuple, set, frozenset)},
    **{kind: _as_base64(kind) for kind in (bytes, bytearray)},
    str: _Codec(lambda value: [value.encode(errors="surrogatepass")], lambda data: data.decode(errors="surrogatepass")),
    dict: _Codec(lambda value: chain(*value.items()), lambda *items: dict(zip(items[::2], items[1::2], strict=True))),
    Counter: _Codec(lambda value: [dict(value)], Counter),
    OrderedDict: _Codec(lambda value: [dict(value)], OrderedDict),
    defaultdict: _Codec(
        lambda value: [_factory_name(value), dict(value)], lambda name, items: defaultdict(_FACTORIES.get(name), items)
    ),
    deque: _Codec(lambda value: [list(value), value.maxlen], deque),
    range: _Codec(lambda value: [value.start, value.stop, value.step], range),
    date: _Codec(lambda value: [value.isoformat()], date.fromisoformat),
    datetime: _as_clock(datetime),
    time: _as_clock(time),
    timedelta: _Codec(lambda value: [value.days, value.seconds, value.microseconds], timedelta),
    timezone: _Codec(lambda value: [value.utcoffset(None).total_seconds()], lambda s: timezone(timedelta(seconds=s))),
}
_BY_NAME = {kind.__name__: codec for kind, codec in _CODECS.items()}


def _codec_of_class(kind: Any, problems: set[str]) -> _Codec | None:
    """For an application's own class."""
    if not isinstance(kind, type):
        return None
    if issubclass(kind, Enum):
        return _Codec(lambda member: [member.value], kind)
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return _Codec(lambda value: [value._asdict()], lambda fields: named_tuple_of(kind, fields, problems))
    if dataclasses.is_dataclass(kind):
        return _Codec(lambda value: [_attributes_of(value)], lambda fields: dataclass_of(kind, fields, problems))
    if issubclass(kind, getattr(sys.modules.get("pydantic"), "BaseModel", ())):
        return _Codec(lambda model: [model.__getstate__()], lambda state: model_of(kind, state, problems))
    return None


def _attributes_of(value: Any) -> dict[str, Any]:
    return set_fields_of(value) | getattr(value, "__dict__", {})


def _loaded_class(name: str) -> object:
    module, _, path = name.partition(":")
    found: object = sys.modules.get(module)
    for attribute in path.split("."):
        found = getattr(found, "__dict__", {}).get(attribute)
    return found


def _codec_named(name: str, problems: set[str]) -> _Codec:
    if name in _BY_NAME:
        return _BY_NAME[name]
    kind = _loaded_class(name)
    codec = _codec_of_class(kind, problems)
    if not codec:
        raise TypeError(
            f"the type {name} cannot be restored" + (", because it is not imported" if kind is None else "")
        )
    return codec


def _name_of(kind: type) -> str:
    if kind in _CODECS:
        return kind.__name__
    name = f"{kind.__module__}:{kind.__qualname__}"
    if _loaded_class(name) is not kind:
        raise TypeError(f"the type {name} cannot be restored, because its module does not have it under this name")
    return name


def _stands_for_itself(value: Any) -> bool:
    if type(value) is str:
        return not _SURROGATE.search(value)
    if type(value) is float:
        return math.isfinite(value)
    return value is None or type(value) in (bool, int)


def _is_object(value: Any) -> bool:
    return type(value) is dict and all(type(key) is str and _stands_for_itself(key) for key in value)


def is_plain(value: Any) -> bool:
    """Reports whether JSON alone keeps the value."""
    if _is_object(value):
        return all(map(is_plain, value.values()))
    return all(map(is_plain, value)) if type(value) is list else _stands_for_itself(value)


def typed_as_lost(reason: str) -> object:
    return [_LOST, reason]


def to_typed(root: object, max_length: int, on_loss: Callable[[str], object]) -> object:
    """Calls `on_loss` for each value that `from_typed` cannot restore. Raises once the JSON exceeds `max_length`."""
    room = max_length

    def convert(value: Any) -> object:
        nonlocal room
        room -= len(value) if type(value) in (str, bytes, bytearray) else 1
        if room < 0:
            raise ValueError("it is too large")
        if _stands_for_itself(value):
            return value
        if _is_object(value):
            return {key: convert(item) for key, item in value.items()}
        try:
            name = _name_of(class_of(value))
            contents = _codec_named(name, set()).contents_of(value)
        except TypeError as error:
            on_loss(str(error))
            return typed_as_lost(str(error))
        return [name, *map(convert, contents)]

    return convert(root)


def from_typed(
    root: object, root_json: object, for_loss: Callable[[str, object], object], warn: Callable[[str], object]
) -> Any:
    """Calls `warn` once for each change of a class that has left a field without its value.

    `root_json` is the same value as JSON. `for_loss` gets the reason and the JSON of a value that was stored as lost,
    and returns what stands for it.
    """
    problems: set[str] = set()

    def restore(typed: Any, json: object = None) -> Any:
        if isinstance(typed, dict):
            return {key: restore(item, fields_of(json).get(key)) for key, item in typed.items()}
        if not isinstance(typed, list):
            return typed
        name, *contents = typed
        if name == _LOST:
            return for_loss(contents[0], json)
        items = json if name in ("list", "tuple") and isinstance(json, list) else []
        return _codec_named(name, problems).create(*map(restore, contents, chain(items, repeat(None))))

    value = restore(root, root_json)
    for problem in sorted(problems):
        warn(problem)
    return value

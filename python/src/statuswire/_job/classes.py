"""Fills an application's class with stored fields. A deploy may have changed the class since they were stored.

A new field gets its default, or else stays unset. A field that the class has lost is left out. Each function adds
what the developer must know to `problems`. Neither `__init__` nor a validator runs again, or it could change the value.
"""

import copy
import dataclasses
from collections import namedtuple
from collections.abc import Collection, Mapping
from functools import cached_property
from typing import Any

_NO_DEFAULT: Any = dataclasses.MISSING
_SHORTENED_FROM = "_statuswire_shortened_from"


def named_tuple_of(kind: Any, state: Mapping[str, Any], problems: set[str]) -> object:
    fields = {name: dataclasses.field(default=kind._field_defaults.get(name, _NO_DEFAULT)) for name in kind._fields}
    values = _filled(kind, fields, _attributes_in(state), problems)
    if len(values) < len(fields):
        kind = _shortened(kind, values)
    return kind._make(values.values())


def _shortened(kind: Any, names: Collection[str]) -> type:
    """A tuple cannot leave a field unset, so this subclass has only the named ones."""
    layout = namedtuple(kind.__name__, names, rename=True)  # type: ignore[misc]
    unset = {name: property() for name in kind._fields if name not in names}
    return type(kind.__name__, (layout, kind), {"__slots__": (), _SHORTENED_FROM: kind, **unset})


def class_of(value: object) -> type:
    """Returns the application's class, also for a named tuple that was restored without one of its fields."""
    kind: type = vars(type(value)).get(_SHORTENED_FROM, type(value))
    return kind


def _attributes_in(state: Mapping[str, Any]) -> Mapping[str, Any]:
    """The class may have been a Pydantic model when it was stored."""
    attributes: Mapping[str, Any] = state.get("__dict__", state)
    return attributes


def dataclass_of(kind: Any, state: Mapping[str, Any], problems: set[str]) -> object:
    stored = _attributes_in(state)
    fields = {field.name: _declaration_of(kind, field) for field in dataclasses.fields(kind)}
    value: object = object.__new__(kind)
    for name, attribute in _filled(kind, fields, stored, problems).items():
        object.__setattr__(value, name, attribute)
    if hasattr(value, "__dict__"):
        # These may be lost fields, or attributes that `__post_init__` has set.
        vars(value).update({name: attribute for name, attribute in stored.items() if name not in fields})
    return value


def model_of(kind: Any, state: Mapping[str, Any], problems: set[str]) -> object:
    model = object.__new__(kind)
    model.__setstate__(state)
    if "__dict__" not in state and not vars(model):
        raise TypeError(f"{kind.__qualname__} was not a Pydantic model when it was stored")
    if hasattr(kind, "model_fields"):
        _fit_model(model, problems)
    else:
        _fit_model_of_pydantic_1(model, problems)
    return model


def _fit_model(model: Any, problems: set[str]) -> None:
    kind = type(model)
    stored = (getattr(model, "__pydantic_extra__", None) or {}) | vars(model)
    cached = {name: stored.pop(name) for name in list(stored) if _is_cached_property(kind, name)}
    values = _filled(kind, kind.model_fields, stored, problems)
    extra = {name: value for name, value in stored.items() if name not in values}
    allows_extra = kind.model_config.get("extra") == "allow"
    known = stored if allows_extra else values
    object.__setattr__(model, "__dict__", values | cached)
    object.__setattr__(model, "__pydantic_fields_set__", set(model.__pydantic_fields_set__) & set(known))
    if not kind.__pydantic_root_model__:
        object.__setattr__(model, "__pydantic_extra__", extra if allows_extra else None)
    if kind.__private_attributes__:
        private = getattr(model, "__pydantic_private__", None) or {}
        object.__setattr__(model, "__pydantic_private__", _private_defaults(kind, private, values) | private)


def _fit_model_of_pydantic_1(model: Any, problems: set[str]) -> None:
    kind = type(model)
    stored = vars(model)
    values = _filled(kind, kind.__fields__, stored, problems)
    if kind.__config__.extra == "allow":
        values |= stored
    object.__setattr__(model, "__dict__", values)
    model.__fields_set__.intersection_update(values)
    private = [name for name in kind.__private_attributes__ if hasattr(model, name)]
    for name, default in _private_defaults(kind, private, values).items():
        object.__setattr__(model, name, default)


def _is_cached_property(kind: type, name: str) -> bool:
    return any(isinstance(vars(base).get(name), cached_property) for base in kind.__mro__)


def _private_defaults(kind: Any, stored: Collection[str], values: Mapping[str, Any]) -> dict[str, Any]:
    added = {name: attribute for name, attribute in kind.__private_attributes__.items() if name not in stored}
    defaults = {name: _default_of(attribute, values) for name, attribute in added.items()}
    return {name: default for name, default in defaults.items() if default is not _NO_DEFAULT}


def _declaration_of(kind: type, field: "dataclasses.Field[Any]") -> object:
    """In Pydantic's dataclasses, the default may be inside a `Field`."""
    if declared := getattr(kind, "__pydantic_fields__", {}).get(field.name):
        return declared
    return field.default if hasattr(field.default, "default_factory") and _is_pydantics(field.default) else field


def _is_pydantics(value: object) -> bool:
    return type(value).__module__.partition(".")[0] in ("pydantic", "pydantic_core")


def _filled(kind: type, fields: Mapping[str, Any], stored: Mapping[str, Any], problems: set[str]) -> dict[str, Any]:
    """Returns the value of each field that has one: the stored one, or else its default."""
    values: dict[str, Any] = {}
    for name, field in fields.items():
        value = stored[name] if name in stored else _default_of(field, values)
        if value is _NO_DEFAULT:
            problems.add(f"{kind.__qualname__} has a new field {name!r} without a default, which stays unset")
        else:
            values[name] = value
    added = [name for name in values if name not in stored]
    lost = [name for name in stored if name not in fields and not name.startswith("_")]
    if added and lost:
        problems.add(f"{kind.__qualname__} gets defaults for {added}, and has no fields {lost}, as after a rename")
    return values


def _default_of(field: Any, earlier: Mapping[str, Any]) -> object:
    """Reads a field of a dataclass or of either version of Pydantic. `earlier` has the values of those before it."""
    factory = getattr(field, "default_factory", None)
    if factory is not None and factory is not _NO_DEFAULT:
        takes_earlier = getattr(field, "default_factory_takes_validated_data", False)
        try:
            return factory(dict(earlier)) if takes_earlier else factory()
        except Exception:  # it may need a field that is unset, or a web request
            return _NO_DEFAULT
    default = getattr(field, "default", _NO_DEFAULT)
    if not _is_pydantics(field):
        return default
    is_undefined = default is ... or type(default).__name__ in ("PydanticUndefinedType", "UndefinedType")
    return _NO_DEFAULT if is_undefined or getattr(field, "required", False) is True else copy.deepcopy(default)

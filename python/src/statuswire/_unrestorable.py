"""Takes the place of a value that a skipped step cannot return.

A job that ignores the result goes on, and one that uses it gets an error, never another value.
"""

from typing import Any, NoReturn

from ._errors import StatuswireError

_ARITHMETIC = ("add", "sub", "mul", "matmul", "truediv", "floordiv", "mod", "divmod", "pow", "and", "or", "xor")
# Python looks these up in the class, without `__getattribute__`.
_SPECIAL_METHODS = (
    *("getattribute", "setattr", "call", "enter", "exit", "fspath"),
    *("bool", "str", "format", "bytes", "int", "float", "index", "round", "hash"),
    *("eq", "ne", "lt", "le", "gt", "ge", "neg", "pos", "abs", "invert"),
    *("len", "iter", "contains", "getitem", "setitem"),
    *_ARITHMETIC,
    *(f"r{name}" for name in _ARITHMETIC),
)


class Unrestorable:
    def __init__(self, step: str, cause: str, json: object) -> None:
        """`json` is the value's stored JSON, or None. With it, a job can still pass the value on as its result."""
        message = (
            f"the step {step!r} is skipped, and its result cannot be restored, because {cause}: "
            "give the step the option decode, and if needed encode"
        )
        _state_of(self).update(message=message, json=json)

    def __repr__(self) -> str:
        return f"<{_state_of(self)['message']}>"


def is_unrestorable(value: object) -> bool:
    """`isinstance` would count as a use."""
    return type(value) is Unrestorable


def json_of(value: object) -> Any:
    """Returns the stored JSON of an Unrestorable. Raises if it has none."""
    json = _state_of(value)["json"]
    return refuse(value) if json is None else json


def refuse(value: object, *_args: object, **_kwargs: object) -> NoReturn:
    raise StatuswireError(_state_of(value)["message"], code="result_omitted")


def _state_of(value: object) -> dict[str, Any]:
    state: dict[str, Any] = object.__getattribute__(value, "__dict__")
    return state


for _name in _SPECIAL_METHODS:
    setattr(Unrestorable, f"__{_name}__", refuse)

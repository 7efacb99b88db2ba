"""python api.py DIRECTORY

Prints a line for each public name and member of the package statuswire in the directory, including
its module testing and the private classes that those return. The lines do not depend on the version of Python.
"""

import dis
import importlib.util
import inspect
import sys
import types
import typing
from collections.abc import Coroutine, Iterator
from dataclasses import dataclass, field
from typing import Any

PROTOCOLS = {
    f"__{name}__"
    for name in ("init", "call", "len", "enter", "exit", "aenter", "aexit", "iter", "next", "aiter", "anext", "await")
}


class Cases(frozenset[str]):
    """A type, as the alternatives of a union."""

    def __repr__(self) -> str:
        return " | ".join(sorted(self))


@dataclass
class Entry:
    kind: str
    type: Cases = field(default_factory=Cases)
    """Of the value, or of the function's result."""
    signature: inspect.Signature | None = None
    """Its annotations are Cases."""

    def __str__(self) -> str:
        return f"{self.kind}{f'{self.signature} ->' if self.signature else ''} {self.type!r}".strip()


def is_own(value: object) -> bool:
    return inspect.isclass(value) and value.__module__.partition(".")[0] == "statuswire"


class Api:
    def __init__(self, directory: str) -> None:
        for name in [name for name in sys.modules if name.partition(".")[0] == "statuswire"]:
            del sys.modules[name]
        sys.path.insert(0, directory)
        package = importlib.import_module("statuswire")
        self._exports = {name: getattr(package, name) for name in package.__all__}
        if importlib.util.find_spec("statuswire.testing") if hasattr(package, "__path__") else None:
            testing = importlib.import_module("statuswire.testing")
            self._exports |= {name: getattr(testing, name) for name in testing.__all__}
        self._pending = list(self._exports.items())
        self.entries: dict[str, Entry] = {}
        for name, value in self._pending:
            if name in self.entries:
                continue
            if is_own(value):
                self.entries[name] = Entry("class" if name in self._exports else "unexported class")
                self.entries.update((name + member, entry) for member, entry in self._members(value))
            elif inspect.isfunction(value):
                self.entries[name] = self._function(value, skip=0)
            else:
                self.entries[name] = Entry("type", self._cases(value))

    def _cases(self, hint: Any) -> Cases:
        origin, arguments = typing.get_origin(hint), typing.get_args(hint)
        if origin in (typing.Union, types.UnionType):
            return Cases(case for argument in arguments for case in self._cases(argument))
        if origin is typing.Literal:
            return Cases(map(repr, arguments))
        if origin is not None:
            return Cases([f"{self._cases(origin)!r}{self._cases(list(arguments))!r}"])
        if isinstance(hint, list):
            return Cases([repr([self._cases(one) for one in hint])])
        if is_own(hint):
            self._pending.append((hint.__name__, hint))
        return Cases(["None" if hint is types.NoneType else getattr(hint, "__name__", repr(hint))])

    def _members(self, cls: type) -> Iterator[tuple[str, Entry]]:
        """Yields the members of base classes first, so that overrides replace them."""
        for base in reversed(cls.__mro__):
            if base not in (cls, object) and (not is_own(base) or base.__name__ in self._exports):
                yield f"({base.__name__})", Entry("base class")
        members: dict[str, Any] = {}
        for base in filter(is_own, reversed(cls.__mro__)):
            if inspect.isfunction(init := vars(base).get("__init__")):
                members |= {step.argval: None for step in dis.get_instructions(init) if step.opname == "STORE_ATTR"}
            members |= vars(base)
        hints = typing.get_type_hints(cls)
        for name in members.keys() | hints.keys():
            value = members.get(name)
            if name.startswith("_") and name not in PROTOCOLS:
                continue
            if name == "__init__" and not self._is_constructible(cls, value):
                continue
            if isinstance(value, property):
                yield f".{name}", Entry("attribute", self._function(value.fget, skip=1).type)
            elif inspect.isroutine(value):
                yield f".{name}", self._function(getattr(cls, name), skip=int(inspect.isfunction(value)))
            else:
                yield f".{name}", Entry("attribute", self._cases(hints.get(name, Any)))

    def _is_constructible(self, cls: type, init: Any) -> bool:
        """Programs cannot call a constructor that needs an instance of a private class."""
        needed = filter(is_own, [cls, *typing.get_type_hints(init).values()])
        return all(any(is_own(one) and need in one.__mro__ for one in self._exports.values()) for need in needed)

    def _function(self, function: Any, skip: int) -> Entry:
        hints = typing.get_type_hints(function)
        result, is_async = hints.get("return", Any), inspect.iscoroutinefunction(function)
        if hasattr(function, "__wrapped__") and typing.get_origin(result) is Coroutine:
            # The wrappers of release 0.4 have the annotations of what they wrap.
            names = inspect.getclosurevars(function)
            result = names.nonlocals.get("handle", typing.get_args(result)[2])
            if "Opening" in names.globals:
                result = names.globals["Opening"][result]
        given = list(inspect.signature(function).parameters.values())[skip:]
        signature = inspect.Signature([one.replace(annotation=self._cases(hints.get(one.name, Any))) for one in given])
        return Entry("async def" if is_async else "def", self._cases(result), signature)


if __name__ == "__main__":
    print("\n".join(sorted(f"{name} {entry}" for name, entry in Api(sys.argv[1]).entries.items())))

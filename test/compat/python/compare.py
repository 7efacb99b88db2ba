"""python compare.py RELEASED_DIRECTORY CURRENT_DIRECTORY

Prints the changes of the package statuswire that can break a program.
"""

import sys
from collections.abc import Iterator
from inspect import Parameter, Signature

from api import Api, Cases


def not_covered(cases: Cases, by: Cases) -> Cases:
    return Cases() if by & {"Any", "object"} else Cases(cases - by)


def is_required(one: Parameter) -> bool:
    return one.default is one.empty and one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)


def signature_changes(old: Signature, new: Signature) -> Iterator[tuple[str, str]]:
    for position, (name, before) in enumerate(old.parameters.items()):
        now = new.parameters.get(name)
        if now is None:
            yield name, "removed"
            continue
        has_moved = before.kind < Parameter.KEYWORD_ONLY and list(new.parameters).index(name) != position
        if has_moved or now.kind not in (before.kind, Parameter.POSITIONAL_OR_KEYWORD):
            yield name, "moved"
        if Parameter.empty not in (before.default, now.default) and repr(before.default) != repr(now.default):
            yield name, f"has the default {now.default!r}, was {before.default!r}"
        if lost := not_covered(before.annotation, now.annotation):
            yield name, f"no longer accepts {lost!r}"
    for name, now in new.parameters.items():
        if is_required(now) and not (name in old.parameters and is_required(old.parameters[name])):
            yield name, "now required"


def changes(released: Api, current: Api) -> Iterator[str]:
    for name in current.entries.keys() - released.entries.keys():
        if f"{name.partition('.')[0]}(Protocol)" in released.entries:
            yield f"{name}: now required"
    for name, old in released.entries.items():
        new = current.entries.get(name)
        if new is None:
            yield f"{name}: removed"
        elif old.kind not in (new.kind, f"unexported {new.kind}"):
            yield f"{name}: is {new.kind}, was {old.kind}"
        else:
            if added := not_covered(new.type, old.type):
                yield f"{name}: can now be {added!r}"
            if old.kind == "type" and (lost := not_covered(old.type, new.type)):
                yield f"{name}: no longer accepts {lost!r}"
            if old.signature and new.signature:
                yield from (f"{name}({at}): {what}" for at, what in signature_changes(old.signature, new.signature))


print("\n".join(sorted(changes(Api(sys.argv[1]), Api(sys.argv[2])))))

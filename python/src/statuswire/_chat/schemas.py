"""What a plain "yes", such as an inbox sends, means for an interrupt with a `responseSchema`."""

from typing import Any

from .._json import Object, fields_of, given

# Any other boolean may mean the opposite, as `rejected` does.
_CONSENT_FIELDS = ("approved", "approve", "accepted", "accept", "confirmed", "confirm")


def _listed(value: object) -> list[Any]:
    return value if isinstance(value, list) else [] if value is None else [value]


def _excludes_yes(value: object) -> bool:
    """False in doubt, so that a valid answer is never refused."""
    schema = fields_of(value)
    if "string" not in _listed(schema["type"]) if "type" in schema else "properties" in schema:
        return True
    if (isinstance(schema.get("enum"), list) and "yes" not in schema["enum"]) or schema.get("const", "yes") != "yes":
        return True
    unions = (schema.get("anyOf"), schema.get("oneOf"))
    return any(isinstance(choices, list) and all(map(_excludes_yes, choices)) for choices in unions)


def _is_boolean(schema: object) -> bool:
    return "boolean" in _listed(fields_of(schema).get("type"))


def _payload_of(schema: Object) -> object:
    if _is_boolean(schema):
        return True
    fields = fields_of(schema.get("properties"))
    names = [name for name in _CONSENT_FIELDS if _is_boolean(fields.get(name))]
    is_enough = len(names) == 1 and all(name in names for name in _listed(schema.get("required")))
    return {names[0]: True} if is_enough else None


def rules_of(schema: object) -> Object:
    """Returns the fields for the metadata of the interrupt's question."""
    return given(needs_payload=True, yes=_payload_of(fields_of(schema))) if _excludes_yes(schema) else {}

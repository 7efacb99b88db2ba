"""Combines `message-metadata` chunks, which the AI SDK merges deeply into the message's metadata."""

from .._json import Object


def merged_metadata(earlier: Object, later: Object) -> Object | None:
    """Returns the chunk that has the effect of both. There is none if an object follows a value that erased one."""
    metadata = _merged(earlier.get("messageMetadata"), later.get("messageMetadata"))
    return None if metadata is None else {"type": "message-metadata", "messageMetadata": metadata}


def _merged(earlier: object, later: object) -> Object | None:
    if not isinstance(earlier, dict) or not isinstance(later, dict):
        return None
    fields = earlier | later
    for name, value in later.items():
        if name in earlier and isinstance(value, dict):
            fields[name] = _merged(earlier[name], value)
            if fields[name] is None:
                return None
    return fields

"""The digest of a JSON value, which stays the same on its way through pages and other languages."""

import hashlib
import json
import struct
import sys
from decimal import Decimal

_DOUBLE_DIGITS = 15  # a double keeps so many


def as_pages_read(value: object) -> object:
    """Returns a copy of a JSON value. As in a page, an integer that a double would change is a string."""
    return json.loads(json.dumps(value), parse_int=_integer_or_digits)


def _integer_or_digits(text: str) -> int | str:
    is_kept = len(text.strip("-0")) <= _DOUBLE_DIGITS or Decimal(repr(float(text))) == Decimal(text)
    return int(text) if is_kept else text


def _canonical(value: object) -> str:
    if isinstance(value, list):
        return "[" + ",".join(map(_canonical, value)) + "]"
    if isinstance(value, dict):
        names = sorted(value, key=lambda name: name.encode("utf-16-be", "surrogatepass"))
        return "{" + ",".join(f"{_canonical(name)}:{_canonical(value[name])}" for name in names) + "}"
    if isinstance(value, int | float) and not isinstance(value, bool):
        # As a page sends it back: 1.0 as 1, -0.0 as 0, and what is no finite double as null.
        return struct.pack(">d", value or 0).hex() if abs(value) <= sys.float_info.max else "null"
    return json.dumps(value, ensure_ascii=False)


def digest_of(value: object) -> str:
    return hashlib.sha256(_canonical(as_pages_read(value)).encode(errors="backslashreplace")).hexdigest()

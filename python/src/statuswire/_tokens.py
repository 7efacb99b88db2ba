"""Signs the tokens with which users log in."""

import codecs
import time
from collections.abc import Mapping

from ._arguments import Duration, Id, id_of, seconds_of
from ._errors import BadRequestError
from ._json import given, plain

_MIN_SECRET_BYTES = 32


def secret_bytes(secret: str | bytes) -> bytes:
    """Ignores a byte order mark and white space around a secret, as the server does in its files."""
    data = secret.encode(errors="surrogateescape") if isinstance(secret, str) else secret
    return data.removeprefix(codecs.BOM_UTF8).strip(b" \t\r\n") if isinstance(data, bytes) else b""


def sign_token(
    *,
    secret: str | bytes,
    user: Id,
    expires_in: Duration = "1h",
    issuer: str | None = None,
    audience: str | None = None,
    claims: Mapping[str, object] | None = None,
) -> str:
    """Returns an HS256 JSON Web Token for a user whom your application has authenticated.

    `secret` is the server's `token.secret`. Needs the extra `statuswire[jwt]`.
    """
    try:
        import jwt
    except ImportError:
        raise ImportError("sign_token needs PyJWT: install statuswire[jwt]") from None
    key, seconds = secret_bytes(secret), int(seconds_of("expires_in", expires_in))
    if len(key) < _MIN_SECRET_BYTES:
        raise BadRequestError(f"secret must be the server's token secret, of at least {_MIN_SECRET_BYTES} bytes")
    if seconds < 1:
        raise BadRequestError("expires_in must be at least a second")
    now = int(time.time())
    own = given(sub=id_of("user", user), iat=now, exp=now + seconds, iss=issuer, aud=audience)
    return jwt.encode(plain(claims or {}) | own, key, algorithm="HS256")

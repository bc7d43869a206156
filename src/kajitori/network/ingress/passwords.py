"""Checks a password against the hashes that `htpasswd` writes, and against the other forms that nginx accepts."""

import base64
import binascii
import hashlib
import hmac
import re
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from typing import Any

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.settings import BasicAuth

_BCRYPT = re.compile(r"\$2[abxy]\$(0\d|1[0-4])\$.{53}")
_CRYPT_SCHEMES = {
    "apr_md5_crypt": re.compile(r"\$apr1\$.*"),
    "md5_crypt": re.compile(r"\$1\$.*"),
    "sha256_crypt": re.compile(r"\$5\$(rounds=\d{1,6}\$|(?!rounds=)).*"),
    "sha512_crypt": re.compile(r"\$6\$(rounds=\d{1,6}\$|(?!rounds=)).*"),
    "des_crypt": re.compile(r"[./0-9A-Za-z]{13}"),
}
"""The keys are passlib's names. The patterns exclude hashes of huge cost, for which every Ingress would wait."""
_BCRYPT_PASSWORD_BYTES = 72


def read_users(secret: Object, auth: BasicAuth) -> Mapping[str, str]:
    """Hashes by user. Raises ValueError when the Secret does not have the form that the Ingress names."""
    data = secret.get("data") or {}
    if auth.by_user:
        return {user: _decoded(value).strip() for user, value in data.items()}
    if "auth" not in data:
        raise ValueError("it has no key auth")
    lines = [line.strip() for line in _decoded(data["auth"]).splitlines()]
    pairs = [line.partition(":") for line in lines if ":" in line and not line.startswith("#")]
    return {user: hashed for user, _, hashed in pairs}


def _decoded(value: str) -> str:
    try:
        return base64.b64decode(value, validate=True).decode()
    except binascii.Error, UnicodeDecodeError:
        raise ValueError("its data is not text") from None


def is_password(password: bytes, hashed: str) -> bool:
    """May take seconds. A malformed or unknown hash matches no password."""
    if hashed.startswith("{SHA}"):
        digest = hashlib.sha1(password, usedforsecurity=False).digest()
        return hmac.compare_digest(base64.b64encode(digest), hashed[5:].encode())
    if hashed.startswith("{SSHA}"):
        return _is_salted(password, hashed[6:])
    if hashed.startswith("{PLAIN}"):
        return hmac.compare_digest(password, hashed[7:].encode())
    with suppress(ValueError):
        if _BCRYPT.fullmatch(hashed) and b"\0" not in password:
            import bcrypt

            return bcrypt.checkpw(password[:_BCRYPT_PASSWORD_BYTES], hashed.encode())
        for name, pattern in _CRYPT_SCHEMES.items():
            if pattern.fullmatch(hashed):
                return bool(_scheme(name).verify(password, hashed))
    return False


def _is_salted(password: bytes, encoded: str) -> bool:
    try:
        raw = base64.b64decode(encoded, validate=True)
    except binascii.Error:
        return False
    return hmac.compare_digest(hashlib.sha1(password + raw[20:], usedforsecurity=False).digest(), raw[:20])


@cache
def _scheme(name: str) -> Any:
    """passlib's handler, but for any salt: `openssl passwd -salt` does not keep to the alphabet of crypt(3)."""
    from passlib.registry import get_crypt_handler

    return type(name, (get_crypt_handler(name),), {"salt_chars": None})

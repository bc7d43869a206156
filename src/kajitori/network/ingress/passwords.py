"""Checks a password against the hashes that `htpasswd` writes, and against the other forms that nginx accepts."""

import base64
import binascii
import ctypes
import hashlib
import hmac
import re
from collections.abc import Mapping
from functools import lru_cache

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.settings import BasicAuth

_APR1_ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
_CHEAP = re.compile(
    r"\$2[abxy]\$(0\d|1[0-4])\$.{53}|\$1\$.*|\$[56]\$(rounds=\d{1,5}\$)?.*|[./0-9A-Za-z]{13}", re.DOTALL
)
"""Hashes that are cheap enough to check. Others may ask for years of work, for which every other Ingress would wait."""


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
    except (binascii.Error, UnicodeDecodeError):
        raise ValueError("its data is not text") from None


def is_password(password: bytes, hashed: str) -> bool:
    """May take a tenth of a second."""
    if hashed.startswith("$apr1$"):
        return hmac.compare_digest(apr1(password, hashed.split("$")[2]).encode(), hashed.encode())
    if hashed.startswith("{SHA}"):
        digest = hashlib.sha1(password, usedforsecurity=False).digest()
        return hmac.compare_digest(base64.b64encode(digest), hashed[5:].encode())
    if hashed.startswith("{SSHA}"):
        return _is_salted(password, hashed[6:])
    if hashed.startswith("{PLAIN}"):
        return hmac.compare_digest(password, hashed[7:].encode())
    if not _CHEAP.fullmatch(hashed) or b"\0" in password:
        return False
    found = _crypt(password, hashed.encode())
    return found is not None and hmac.compare_digest(found, hashed.encode())


def _is_salted(password: bytes, encoded: str) -> bool:
    try:
        raw = base64.b64decode(encoded, validate=True)
    except binascii.Error:
        return False
    return hmac.compare_digest(hashlib.sha1(password + raw[20:], usedforsecurity=False).digest(), raw[:20])


def _crypt(password: bytes, setting: bytes) -> bytes | None:
    """Calls crypt(3) of libxcrypt, which supports bcrypt too. Python's own module `crypt` is gone from 3.13 on."""
    library = _libcrypt()
    if library is None:
        return None
    room = ctypes.create_string_buffer(32768)
    found: bytes | None = library.crypt_rn(password, setting, room, len(room))
    return found


@lru_cache(maxsize=1)
def _libcrypt() -> ctypes.CDLL | None:
    try:
        library = ctypes.CDLL("libcrypt.so.1")
    except OSError:
        return None
    library.crypt_rn.restype = ctypes.c_char_p
    library.crypt_rn.argtypes = [ctypes.c_char_p, ctypes.c_char_p, ctypes.c_void_p, ctypes.c_int]
    return library


def apr1(password: bytes, salt: str) -> str:
    """Apache's variant of MD5 crypt, which `htpasswd` writes by default (apr_md5_encode)."""
    salt = salt[:8]
    salted = salt.encode()
    inner = _md5(password + salted + password)
    text = password + b"$apr1$" + salted + (inner * (len(password) // 16 + 1))[: len(password)]
    length = len(password)
    while length:
        text += b"\0" if length & 1 else password[:1]
        length >>= 1
    digest = _md5(text)
    for turn in range(1000):
        part = password if turn & 1 else digest
        part += salted if turn % 3 else b""
        part += password if turn % 7 else b""
        digest = _md5(part + (digest if turn & 1 else password))
    order = ((0, 6, 12), (1, 7, 13), (2, 8, 14), (3, 9, 15), (4, 10, 5))
    groups = [(digest[a] << 16 | digest[b] << 8 | digest[c], 4) for a, b, c in order] + [(digest[11], 2)]
    encoded = "".join(_APR1_ALPHABET[value >> 6 * i & 0x3F] for value, size in groups for i in range(size))
    return f"$apr1${salt}${encoded}"


def _md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).digest()

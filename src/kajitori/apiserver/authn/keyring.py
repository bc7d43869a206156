"""Keys that sign and verify tokens: those of service accounts, of an external signer and of OIDC issuers."""

import asyncio
import base64
import hashlib
import logging
import math
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from kajitori.api.meta import Object
from kajitori.configuration.section import BadConfiguration, read_file
from kajitori.kit.clock import Clock
from kajitori.kit.shielding import shielded

log = logging.getLogger(__name__)

FETCH_INTERVAL_S = 1.0
"""The least time between two fetches for failed tokens. Anybody can send such tokens."""
_ONLY_SIGNATURE: Any = {f"verify_{claim}": False for claim in ("aud", "exp", "nbf", "iat", "jti")}
PublicKey = ec.EllipticCurvePublicKey | rsa.RSAPublicKey
_CURVES = {"secp256r1": "ES256", "secp384r1": "ES384", "secp521r1": "ES512"}


class VerifyingKey:
    """A public key. Its default id is the SHA-256 of the key in DER, as in upstream."""

    def __init__(self, public: Any, key_id: str = "", *, is_published: bool = True) -> None:
        if not isinstance(public, PublicKey):
            raise ValueError("a service account key must be an RSA or EC key")
        self.public = public
        self.is_published = is_published
        self.der = public.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        self.id = key_id or base64.urlsafe_b64encode(hashlib.sha256(self.der).digest()).rstrip(b"=").decode()
        if isinstance(public, rsa.RSAPublicKey):
            self.algorithm = "RS256"
        elif public.curve.name in _CURVES:
            self.algorithm = _CURVES[public.curve.name]
        else:
            raise ValueError(
                f"the curve {public.curve.name} is not supported for signing tokens; use P-256, P-384 or P-521"
            )

    def jwk(self) -> Object:
        """The public key as a JSON Web Key (RFC 7517)."""
        from jwt.algorithms import ECAlgorithm, RSAAlgorithm

        public = self.public
        shown = (
            RSAAlgorithm.to_jwk(public, as_dict=True)
            if isinstance(public, rsa.RSAPublicKey)
            else ECAlgorithm.to_jwk(public, as_dict=True)
        )
        shown.pop("key_ops", None)
        return {"use": "sig", "kid": self.id, "alg": self.algorithm, **shown}


class SigningKey(VerifyingKey):
    """A private key, read from PEM. Raises ValueError."""

    def __init__(self, private_key: bytes) -> None:
        key = serialization.load_pem_private_key(private_key, password=None)
        if not isinstance(key, ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey):
            raise ValueError("a service account key must be an RSA or EC key")
        super().__init__(key.public_key())
        self.private = key


class Keyring:
    """The keys that verify tokens. There may be several, so that tokens stay valid when the signing key is replaced."""

    def __init__(self, keys: Sequence[VerifyingKey], *, must_match_id: bool = False) -> None:
        """Without `must_match_id`, a token that names an unknown key is tried with all keys."""
        self._keys: list[VerifyingKey] = []
        self._must_match_id = must_match_id
        self._shared_fetch: _SharedFetch | None = None
        self.on_revoked: list[Callable[[], None]] = []
        self.use(keys)

    def use(self, keys: Sequence[VerifyingKey]) -> None:
        """Replaces all keys."""
        before = self._keys
        self._keys = list({(key.id, key.der): key for key in keys}.values())
        kept = {(key.id, key.der) for key in keys}
        if any((key.id, key.der) not in kept for key in before):
            for listener in self.on_revoked:
                listener()

    def fetch_on_failure(self, fetch: Callable[[], Awaitable[object]], clock: Clock, source: str) -> None:
        """Lets `verify` call `fetch`, which passes the present keys to `use`, or raises OSError or ValueError."""
        self._shared_fetch = _SharedFetch(fetch, clock, source)

    def __contains__(self, key_id: object) -> bool:
        return any(key.id == key_id for key in self._keys)

    def __iter__(self) -> Iterator[VerifyingKey]:
        return iter(self._keys)

    async def verify(self, token: str, key_id: object, algorithm: str = "") -> Object | None:
        """The claims of a token that one of the keys has signed, otherwise None. Without an `algorithm`, each key is
        used with its own. The keys are fetched again after any failure, because a new key may have an old one's ID."""
        claims = self._try_keys(token, key_id, algorithm)
        if claims is None and self._shared_fetch is not None:
            await self._shared_fetch.wait()
            claims = self._try_keys(token, key_id, algorithm)
        return claims

    def _try_keys(self, token: str, key_id: object, algorithm: str) -> Object | None:
        import jwt

        candidates = [key for key in self._keys if key.id == key_id]
        if not candidates and not (key_id and self._must_match_id):
            candidates = self._keys
        for key in candidates:
            with suppress(jwt.PyJWTError, RecursionError, TypeError, ValueError):
                bound = jwt.Key.load(key.public, algorithm or key.algorithm)
                claims: Object = jwt.decode(token, bound, options=_ONLY_SIGNATURE)
                return claims
        return None


class _SharedFetch:
    """One fetch at a time, for all who wait, and at most one in `FETCH_INTERVAL_S`."""

    def __init__(self, fetch: Callable[[], Awaitable[object]], clock: Clock, source: str) -> None:
        self._fetch = fetch
        self._clock = clock
        self._source = source
        self._allowed_at_s = -math.inf
        self._task: asyncio.Task[None] | None = None
        self._logged_error = ""

    async def wait(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._fetch_when_allowed(), name=f"keys of {self._source}")
        await shielded(self._task)  # one client may disconnect while others still wait

    async def _fetch_when_allowed(self) -> None:
        # Waiting instead of giving up keeps other clients' bad tokens from getting a new, valid one rejected.
        if (early_s := self._allowed_at_s - self._clock.monotonic()) > 0:
            await self._clock.sleep(early_s)
        self._allowed_at_s = self._clock.monotonic() + FETCH_INTERVAL_S
        try:
            await self._fetch()
            self._logged_error = ""
        except (OSError, ValueError) as error:
            if str(error) != self._logged_error:
                log.warning("cannot fetch the keys of %s, so the previous ones stay: %s", self._source, error)
            self._logged_error = str(error)


def read_signing_key(path: Path) -> SigningKey:
    """Reads a private key. Raises BadConfiguration."""
    try:
        return SigningKey(read_file(path))
    except (ValueError, TypeError) as error:
        raise BadConfiguration(f"{path}: no private key to sign tokens with ({error}): specify a PEM file") from error


def read_verifying_keys(path: Path) -> list[VerifyingKey]:
    """Reads all keys of a PEM file: public keys, certificates, and the public halves of private keys."""
    keys = []
    for block in _blocks(read_file(path)):
        try:
            keys.append(VerifyingKey(_public(block)))
        except (ValueError, TypeError) as error:
            raise BadConfiguration(f"{path}: key {len(keys) + 1}: {error}: use RSA or EC keys in PEM format") from error
    if not keys:
        raise BadConfiguration(f"{path}: contains no PEM block: use RSA or EC public keys in PEM format")
    return keys


def _public(block: bytes) -> Any:
    if b"CERTIFICATE" in block:
        return x509.load_pem_x509_certificate(block).public_key()
    if b"PRIVATE KEY" in block:
        return serialization.load_pem_private_key(block, password=None).public_key()
    return serialization.load_pem_public_key(block)


def _blocks(pem: bytes) -> Iterator[bytes]:
    lines: list[bytes] = []
    for line in pem.splitlines():
        if line.startswith(b"-----BEGIN"):
            lines = []
        lines.append(line)
        if line.startswith(b"-----END"):
            yield b"\n".join(lines)
            lines = []

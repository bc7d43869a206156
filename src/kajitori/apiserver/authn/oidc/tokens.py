"""Verifies the ID tokens of one issuer: signature, times and audience, then the rules about its claims."""

import logging
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import jwt

from kajitori.api.errors import Unauthorized
from kajitori.api.meta import Object
from kajitori.apiserver.authn.chain import Found
from kajitori.apiserver.authn.keyring import Keyring
from kajitori.apiserver.authn.oidc.claims import ClaimRejected, Mappings, user_of
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

ALGORITHMS = ("RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512")
_EARLY_S = 300.0
"""How far the issuer's clock may be ahead of ours when a token's start of validity is checked. Upstream's value."""
_UNVERIFIED: Any = {"verify_signature": False}


@dataclass(frozen=True, slots=True, kw_only=True)
class Issuer:
    """An issuer's configuration. `ca` is a PEM bundle; if it is empty, the machine's CAs are trusted."""

    url: str
    audiences: tuple[str, ...]
    mappings: Mappings
    algorithms: tuple[str, ...] = ALGORITHMS
    discovery_url: str = ""
    ca: bytes = b""


class IdTokens:
    """Authenticates ID tokens. `audiences` are this server's own."""

    def __init__(self, issuer: Issuer, keys: Keyring, audiences: Sequence[str], clock: Clock) -> None:
        self._issuer = issuer
        self._keys = keys
        self._audiences = tuple(audiences)
        self._clock = clock

    async def authenticate(self, token: str, audiences: Sequence[str] = ()) -> Found | None:
        try:
            # Still unverified: it only shows which issuer the token claims to be from.
            unverified = jwt.decode(token, options=_UNVERIFIED)
            header = jwt.get_unverified_header(token)
        except jwt.PyJWTError, RecursionError:
            return None
        if unverified.get("iss") != self._issuer.url:
            return None
        try:
            claims = await self._verified(token, header)
            self._check(claims)
            user = user_of(claims, self._issuer.mappings)
        except ClaimRejected as error:
            log.info("rejected a token from %s: %s", self._issuer.url, error)
            raise Unauthorized() from error
        shared = tuple(a for a in audiences if a in self._audiences) if audiences else self._audiences
        if not shared:
            raise Unauthorized()
        return user, shared

    async def _verified(self, token: str, header: Object) -> Object:
        algorithm, key_id = header.get("alg"), header.get("kid")
        if algorithm not in self._issuer.algorithms:
            raise ClaimRejected(f"signed with {algorithm}")
        if (claims := await self._keys.verify(token, key_id, algorithm)) is None:
            raise ClaimRejected("it is not signed by any key of the issuer")
        return claims

    def _check(self, claims: Object) -> None:
        now_s = self._clock.now()
        expires = claims.get("exp")
        if not isinstance(expires, int | float) or expires < now_s:
            raise ClaimRejected("expired")
        begins = claims.get("nbf", 0)
        if not isinstance(begins, int | float) or begins > now_s + _EARLY_S:
            raise ClaimRejected("not valid yet")
        named = claims.get("aud")
        reported = [named] if isinstance(named, str) else named if isinstance(named, list) else []
        if not any(audience in self._issuer.audiences for audience in reported):
            raise ClaimRejected("the audience does not match")

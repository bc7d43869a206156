"""Service account tokens: JSON Web Tokens signed by this server, bound to live objects.

A signature is verified once and the result cached. The objects that a token is bound to are checked on every use, so
that a token becomes invalid with its service account, pod, secret or node (KEP-1205, KEP-4193).
"""

import base64
import hashlib
import uuid
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import jwt

from kajitori.api.errors import NotFound, StatusError, Unauthorized
from kajitori.api.kinds import core
from kajitori.api.meta import Object, is_deleting, labels_of, name_of, namespace_of, uid_of
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.api.well_known import LABEL_TOKEN_INVALID_SINCE, LABEL_TOKEN_LAST_USED
from kajitori.apiserver.authn.keyring import Keyring, SigningKey
from kajitori.apiserver.requests.interfaces import Objects, User
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock
from kajitori.serving.client_certificates import CREDENTIAL_ID
from kajitori.storage.interface import StorageError

LEGACY_ISSUER = "kubernetes/serviceaccount"
_CACHED_MAX = 4096
# The token of a deleted pod stays valid for this long after its deletion time.
_DELETION_LEEWAY_S = 60.0
_LEGACY = "kubernetes.io/serviceaccount/"
# Times and audiences are checked on every use, not only together with the signature.

_BOUND: dict[str, Resource] = {"pod": core.POD, "secret": core.SECRET, "node": core.NODE}
_POD_NAME, _POD_UID = "authentication.kubernetes.io/pod-name", "authentication.kubernetes.io/pod-uid"
NODE_NAME, _NODE_UID = "authentication.kubernetes.io/node-name", "authentication.kubernetes.io/node-uid"


_USE_OTHERS = "Use tokens from the TokenRequest API or manually created secret-based tokens"
_INVALIDATED = "service account token has been invalidated"


class InvalidToken(Unauthorized):
    """One of our own tokens that is invalid. A TokenReview gives the reason; the client only gets the general response
    for wrong credentials."""

    def __init__(self, why: str) -> None:
        super().__init__()
        self.why = why


def go_list(values: Sequence[str]) -> str:
    return "[" + " ".join(f'"{value}"' for value in values) + "]"


@dataclass(slots=True)
class TokenIssuer:
    """Signs tokens for service accounts. The key may be replaced while it serves."""

    key: SigningKey
    issuer: str
    replaced: frozenset[str] = frozenset()
    """The ids of earlier keys, which are about to be forgotten."""

    def is_outdated(self, token: str) -> bool:
        """Whether a token without an end was signed by such a key."""
        try:
            return jwt.get_unverified_header(token).get("kid") in self.replaced
        except jwt.InvalidTokenError:
            return False

    def claims(
        self,
        account: Object,
        audiences: Sequence[str],
        lifetime_s: int,
        now_s: float,
        bound: Object | None = None,
        node: Object | None = None,
        warn_after_s: int | None = None,
        token_id: str = "",
    ) -> Object:
        """The claims of a token for `account`. It is bound to `bound` (a Pod, Secret or Node), and through a pod to its
        node. `token_id` is generated if it is not given."""
        meta = account["metadata"]
        claims: dict[str, Any] = {
            "namespace": meta["namespace"],
            "serviceaccount": {"name": meta["name"], "uid": meta["uid"]},
        }
        if bound is not None:
            claims[bound["kind"].lower()] = {"name": name_of(bound), "uid": uid_of(bound)}
        if node is not None:
            claims["node"] = {field: node["metadata"][field] for field in ("name", "uid") if field in node["metadata"]}
        now = int(now_s)
        if warn_after_s is not None:
            claims["warnafter"] = now + warn_after_s
        return {
            "aud": list(audiences),
            "exp": now + lifetime_s,
            "iat": now,
            "iss": self.issuer,
            "jti": token_id or str(uuid.uuid4()),
            "kubernetes.io": claims,
            "nbf": now,
            "sub": f"system:serviceaccount:{meta['namespace']}:{meta['name']}",
        }

    def issue_legacy(self, account: Object, secret: Object) -> str:
        """Signs the token without expiry for a Secret of type kubernetes.io/service-account-token."""
        meta = account["metadata"]
        payload = {
            "iss": LEGACY_ISSUER,
            f"{_LEGACY}namespace": meta["namespace"],
            f"{_LEGACY}secret.name": name_of(secret),
            f"{_LEGACY}service-account.name": meta["name"],
            f"{_LEGACY}service-account.uid": meta["uid"],
            "sub": f"system:serviceaccount:{meta['namespace']}:{meta['name']}",
        }
        return self.sign(payload)

    def sign(self, payload: Object) -> str:
        key = jwt.Key.load(self.key.private, self.key.algorithm)
        return jwt.encode(payload, key, headers={"kid": self.key.id, "typ": ""})


class _Bound(NamedTuple):
    """An object that must exist for a token to be valid."""

    resource: Resource
    name: str
    namespace: str
    uid: str


LEEWAY_S = 60.0
"""The tolerance for a token's times, so that tokens in use survive corrections of the clock."""


class _Accepted(NamedTuple):
    user: User
    begins_s: float
    ends_s: float
    bound: tuple[_Bound, ...]


def _bound_by(claims: Object) -> Iterator[_Bound]:
    """The objects that must exist: the service account and those that the token names. A pod's node is excluded,
    because its name is only information."""
    private = claims.get("kubernetes.io") or {}
    namespace, account = private.get("namespace", ""), private.get("serviceaccount") or {}
    yield _Bound(core.SERVICE_ACCOUNT, account.get("name", ""), namespace, account.get("uid", ""))
    for kind, resource in _BOUND.items():
        if (named := private.get(kind)) and not (kind == "node" and private.get("pod")):
            where = namespace if resource.namespaced else ""
            yield _Bound(resource, named.get("name", ""), where, named.get("uid", ""))


class ServiceAccountAuthenticator:
    """Checks tokens of these issuers. It caches the claims of the last 4096 tokens with a valid signature."""

    def __init__(
        self, keys: Keyring, issuers: Sequence[str], audiences: Sequence[str], objects: Objects, clock: Clock
    ) -> None:
        self._keys = keys
        self._issuers = frozenset((*issuers, LEGACY_ISSUER))
        self.audiences = tuple(audiences)
        self._objects = objects
        self._clock = clock
        self._verified: BoundedCache[bytes, Object] = BoundedCache(shortcuts.cache_size("credentials", _CACHED_MAX))
        self._accepted: BoundedCache[str, _Accepted] = BoundedCache(shortcuts.cache_size("credentials", _CACHED_MAX))
        keys.on_revoked += [self._verified.clear, self._accepted.clear]

    def remembered(self, token: str) -> User | None:
        """The user of a bound token that was accepted for this server before. None if the token must be checked again,
        because it has expired or an object that it is bound to has changed."""
        accepted = self._accepted.get(token)
        if accepted is None:
            return None
        if accepted.begins_s <= self._clock.now() <= accepted.ends_s and all(map(self._stands, accepted.bound)):
            return accepted.user
        del self._accepted[token]
        return None

    def _stands(self, bound: _Bound) -> bool:
        found = self._objects.cached(bound.resource, bound.name, bound.namespace)
        return found is not None and found["metadata"]["uid"] == bound.uid and not is_deleting(found)

    async def authenticate(self, token: str, audiences: Sequence[str] = ()) -> tuple[User, tuple[str, ...]] | None:
        """Returns the user, and those of the requested audiences that the token is for. None if it is from another
        issuer.

        Raises Unauthorized if it is from one of these issuers but invalid.
        """
        digest = hashlib.sha256(token.encode()).digest()
        if digest not in self._verified and (token.count(".") != 2 or not self._is_ours(token)):
            return None
        claims = await self._verify(token, digest)
        is_legacy = claims["iss"] == LEGACY_ISSUER
        named = self.audiences if is_legacy else claims.get("aud") or ()
        wanted = audiences or self.audiences
        shared = tuple(audience for audience in named if audience in wanted)
        if not shared:
            raise InvalidToken(
                f"token audiences {go_list(named)} is invalid for the target audiences {go_list(wanted)}"
            )
        if is_legacy:
            return await self._legacy_user(token, claims), shared
        user = await self._bound_user(claims)
        if not audiences and digest in self._verified:  # its key may have been revoked meanwhile
            begins_s, ends_s = claims.get("nbf", 0) - LEEWAY_S, claims.get("exp", 0) + LEEWAY_S
            self._accepted[token] = _Accepted(user, begins_s, ends_s, tuple(_bound_by(claims)))
        return user, shared

    def _is_ours(self, token: str) -> bool:
        try:
            claims = jwt.decode(token, options={"verify_signature": False})
        except jwt.PyJWTError, RecursionError:
            return False
        issuer = claims.get("iss")
        return isinstance(issuer, str) and issuer in self._issuers

    async def _verify(self, token: str, digest: bytes) -> Object:
        claims = self._verified.get(digest)
        if claims is None:
            claims = await self._signed(token)
            self._verified[digest] = claims
        now = self._clock.now()
        # A legacy token has neither time; a bound one always has both.
        if claims["iss"] != LEGACY_ISSUER:
            if now > claims.get("exp", 0) + LEEWAY_S:
                raise InvalidToken("service account token has expired")
            if now + LEEWAY_S < claims.get("nbf", 0):
                raise InvalidToken("service account token is not valid yet")
        return claims

    async def _signed(self, token: str) -> Object:
        """The claims of a token that one of the keys signed. Raises Unauthorized."""
        try:
            key_id = jwt.get_unverified_header(token).get("kid")
        except jwt.PyJWTError as error:
            raise Unauthorized() from error
        if (claims := await self._keys.verify(token, key_id)) is None:
            raise InvalidToken("go-jose/go-jose: error in cryptographic primitive")
        return claims

    async def _bound_user(self, claims: Object) -> User:
        for bound in _bound_by(claims):
            await self._live(bound)
        private = claims["kubernetes.io"]
        extra: dict[str, tuple[str, ...]] = {}
        if claims.get("jti"):
            extra[CREDENTIAL_ID] = (f"JTI={claims['jti']}",)
        pod, node = private.get("pod"), private.get("node")
        if pod:
            extra |= {_POD_NAME: (pod["name"],), _POD_UID: (pod["uid"],)}
        if node:
            extra[NODE_NAME] = (node["name"],)
            if node.get("uid"):
                extra[_NODE_UID] = (node["uid"],)
        account = private["serviceaccount"]
        return service_account_user(private["namespace"], account["name"], account["uid"], extra)

    async def _legacy_user(self, token: str, claims: Object) -> User:
        namespace = claims.get(f"{_LEGACY}namespace", "")
        secret_name = claims.get(f"{_LEGACY}secret.name", "")
        account = {
            "name": claims.get(f"{_LEGACY}service-account.name", ""),
            "uid": claims.get(f"{_LEGACY}service-account.uid", ""),
        }
        secret = await self._find(core.SECRET, secret_name, namespace)
        stored = (secret.get("data") or {}).get("token", "")
        if is_deleting(secret) or base64.b64decode(stored) != token.encode():
            raise InvalidToken(_INVALIDATED)
        found = await self._live(_Bound(core.SERVICE_ACCOUNT, account["name"], namespace, account["uid"]))
        await self._record_use(secret)
        if labels_of(secret).get(LABEL_TOKEN_INVALID_SINCE):
            raise InvalidToken(
                f"the token in secret {namespace}/{secret_name} for service account {namespace}/{account['name']} has "
                f"been marked invalid. {_USE_OTHERS}, or remove the '{LABEL_TOKEN_INVALID_SINCE}' label from the "
                "secret to temporarily allow use of this token"
            )
        user = service_account_user(namespace, account["name"], account["uid"], {})
        if any(reference.get("name") == secret_name for reference in found.get("secrets") or ()):
            return replace(user, warning=f"{_USE_OTHERS} instead of auto-generated secret-based tokens.")
        return user

    async def _record_use(self, secret: Object) -> None:
        """Labels the Secret once a day (KEP-2799). Another server's clock may be at the next day already."""
        today, tomorrow = (timestamp(self._clock.now() + days * 86400)[:10] for days in (0, 1))
        if labels_of(secret).get(LABEL_TOKEN_LAST_USED) in (today, tomorrow):
            return

        def label(found: Object) -> Object:
            found["metadata"]["labels"] = {**labels_of(found), LABEL_TOKEN_LAST_USED: today}
            return found

        with suppress(StatusError, StorageError):  # the token stays valid, and its next use tries again
            await self._objects.change(core.SECRET, name_of(secret), namespace_of(secret), label)

    async def _live(self, bound: _Bound) -> Object:
        found = await self._find(bound.resource, bound.name, bound.namespace, bound.uid)
        deleted = found["metadata"].get("deletionTimestamp")
        if deleted and parse_timestamp(deleted) + _DELETION_LEEWAY_S < self._clock.now():
            raise InvalidToken(_INVALIDATED)
        if uid_of(found) != bound.uid:
            kind = bound.resource.kind.lower()
            claim = f"service account {kind} ref claim"
            if bound.resource is core.SERVICE_ACCOUNT:
                kind, claim = "service account", "claim"
            raise InvalidToken(f"{kind} UID ({uid_of(found)}) does not match {claim} ({bound.uid})")
        return found

    async def _find(self, resource: Resource, name: str, namespace: str, uid: str = "") -> Object:
        """Gets an object from memory, or from the store if memory may lag behind a newly made token."""
        found = self._objects.cached(resource, name, namespace)
        if found is not None and (not uid or uid_of(found) == uid):
            return found
        try:
            return await self._objects.get(resource, name, namespace)
        except NotFound as error:
            gone = error.message if resource is core.SERVICE_ACCOUNT else _INVALIDATED
            raise InvalidToken(gone) from None


def service_account_user(namespace: str, name: str, uid: str, extra: dict[str, tuple[str, ...]]) -> User:
    """The user that stands for a service account."""
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated")
    return User(f"system:serviceaccount:{namespace}:{name}", groups, uid, extra)

"""Asks the API server who a caller is and what they may do (TokenReview, SubjectAccessReview).

Its responses are cached for a while, so that a scraper costs a query now and then, not two per scrape.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from kajitori.api.kinds.authentication import TOKEN_REVIEW
from kajitori.api.kinds.authorization import SUBJECT_ACCESS_REVIEW
from kajitori.api.meta import Object, status_of
from kajitori.api.resource import Resource
from kajitori.client.interface import Client
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock

MASTERS = "system:masters"
RESPONSES_MAX = 1024
"""Cached responses; the oldest are evicted."""


@dataclass(frozen=True, slots=True)
class Caller:
    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: Mapping[str, list[str]] = field(default_factory=dict)

    @property
    def is_master(self) -> bool:
        """Cluster administrators may do everything, even while the API server is away."""
        return MASTERS in self.groups


@dataclass(frozen=True, slots=True, kw_only=True)
class ResponseLives:
    """How long responses are cached: the owner of a token, a permission, a rejection."""

    known_s: float = 10.0
    allowed_s: float = 10.0
    rejected_s: float = 10.0


class Reviews:
    """Both methods raise StatusError or Disconnected when the API server cannot be asked."""

    def __init__(self, client: Client, clock: Clock, lives: ResponseLives | None = None) -> None:
        self._client = client
        self._clock = clock
        self._lives = lives or ResponseLives()
        self._callers: _Responses[Caller | None] = _Responses()
        self._verdicts: _Responses[bool] = _Responses()

    async def bearer(self, token: str) -> Caller | None:
        """The owner of this token; None if it is invalid."""
        key, now_s = sha256(token.encode()).hexdigest(), self._clock.monotonic()
        if (known := self._callers.get(key, now_s)) is not None:
            return known[0]
        status = await self._reviewed(TOKEN_REVIEW, {"token": token})
        caller = _caller(status.get("user") or {}) if status.get("authenticated") else None
        self._callers.put(key, caller, now_s + (self._lives.known_s if caller else self._lives.rejected_s))
        return caller

    async def allows(self, caller: Caller, **attributes: Object) -> bool:
        """`attributes` are `resourceAttributes` or `nonResourceAttributes` of a SubjectAccessReview."""
        spec = {"user": caller.name, "groups": list(caller.groups), "uid": caller.uid, "extra": caller.extra}
        spec |= attributes
        key, now_s = json.dumps(spec, sort_keys=True), self._clock.monotonic()
        if (known := self._verdicts.get(key, now_s)) is not None:
            return known[0]
        allowed = bool((await self._reviewed(SUBJECT_ACCESS_REVIEW, spec)).get("allowed"))
        self._verdicts.put(key, allowed, now_s + (self._lives.allowed_s if allowed else self._lives.rejected_s))
        return allowed

    async def _reviewed(self, resource: Resource, spec: Object) -> Object:
        review = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {}, "spec": spec}
        return status_of(await self._client.create(resource, review))


def _caller(user: Object) -> Caller:
    groups = tuple(user.get("groups") or ())
    return Caller(user.get("username") or "", groups, user.get("uid") or "", user.get("extra") or {})


class _Responses[T]:
    """Cached responses, each with its own expiry. `get` returns the value in a tuple, as it may itself be None; None
    alone means that nothing is cached."""

    def __init__(self) -> None:
        self._kept: BoundedCache[str, tuple[T, float]] = BoundedCache(RESPONSES_MAX)

    def get(self, key: str, now_s: float) -> tuple[T] | None:
        found = self._kept.get(key)
        return (found[0],) if found is not None and now_s < found[1] else None

    def put(self, key: str, value: T, until_s: float) -> None:
        self._kept[key] = (value, until_s)

"""Authenticates bearer tokens by a webhook, with a TokenReview (authentication.k8s.io/v1)."""

import hashlib
import logging
from collections.abc import Sequence
from typing import Any, Protocol

from kajitori.api.errors import Unauthorized
from kajitori.api.meta import Object
from kajitori.apiserver.authn.chain import Found
from kajitori.apiserver.external.remote import RemoteError, Responses
from kajitori.apiserver.requests.interfaces import User
from kajitori.kit.clock import Clock

log = logging.getLogger(__name__)

CACHE_S = 120.0
TOKEN_BYTES_MAX = 16 << 10
"""Longer tokens are rejected without a request, so that clients cannot cause large ones."""


class Caller(Protocol):
    async def post(self, document: Object) -> Object:
        """Sends a review and returns the response. Raises RemoteError."""


class WebhookTokens:
    """Caches accepted and rejected tokens for `cache_s`. If the webhook does not respond, the token is rejected and
    nothing is cached."""

    def __init__(self, caller: Caller, audiences: Sequence[str], clock: Clock, cache_s: float = CACHE_S) -> None:
        self._caller = caller
        self._audiences = tuple(audiences)
        self._cache_s = cache_s
        self._responses: Responses[tuple[Found | None]] = Responses(clock)

    async def authenticate(self, token: str, audiences: Sequence[str] = ()) -> Found | None:
        if len(token) > TOKEN_BYTES_MAX:
            return None
        wanted = tuple(audiences) or self._audiences
        question = (hashlib.sha256(token.encode()).digest(), wanted)

        async def ask() -> tuple[tuple[Found | None], float]:
            return (await self._ask(token, wanted),), self._cache_s

        try:
            (found,) = await self._responses.of(question, ask)
        except RemoteError as error:
            log.warning("the authentication webhook did not respond: %s", error)
            raise Unauthorized() from error
        return found

    async def _ask(self, token: str, wanted: tuple[str, ...]) -> Found | None:
        spec: Object = {"token": token, "audiences": list(wanted)}
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec}
        response = await self._caller.post(review)
        status = response.get("status")
        if not isinstance(status, dict):
            raise RemoteError("the response has no status")
        if status.get("authenticated") is not True:
            return None
        reported = status.get("audiences")
        # A webhook that returns no audiences does not know about them; the token is then valid for this server's only.
        shared = tuple(a for a in wanted if a in (reported if isinstance(reported, list) else self._audiences))
        if wanted and not shared:
            return None
        return user_of(status.get("user")), shared


def user_of(info: Any) -> User:
    """The user for a UserInfo. Raises RemoteError if it is malformed."""
    if not isinstance(info, dict) or not isinstance(info.get("username"), str) or not info["username"]:
        raise RemoteError("the user in the response has no name")
    groups = info.get("groups") or []
    extra = info.get("extra") or {}
    if not isinstance(groups, list) or not isinstance(extra, dict):
        raise RemoteError("groups or extra in the response have the wrong type")
    return User(
        info["username"],
        tuple(str(group) for group in groups),
        str(info.get("uid") or ""),
        {str(key): tuple(str(v) for v in values or ()) for key, values in extra.items()},
    )

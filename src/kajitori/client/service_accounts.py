"""Requests as a service account: each controller writes under its own name, with its own permissions.

The code that starts a loop sets ACTING once in the loop's task; everything that the loop starts inherits it
(`contextvars`). Watches belong to all controllers, and keep the client's own identity.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from contextvars import ContextVar
from dataclasses import dataclass

from kajitori.api.errors import AlreadyExists, NotFound
from kajitori.api.kinds.core import SERVICE_ACCOUNT
from kajitori.api.meta import Object
from kajitori.api.times import parse_timestamp
from kajitori.client.interface import Client
from kajitori.client.wire import Wire, WireResponse
from kajitori.kit.clock import Clock

ACTING: ContextVar[str] = ContextVar("acting", default="")
"""A service account of kube-system; empty for the client's own identity."""

_NAMESPACE = "kube-system"
_LIFETIME_S = 3600
_RENEWED_AFTER = 0.8
"""The share of a token's life after which it is renewed."""


@dataclass(frozen=True, slots=True)
class _Token:
    text: str
    until_s: float


class AccountTokens:
    """Tokens of service accounts, requested when first needed, one request per account at a time."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._known: dict[str, _Token] = {}
        self._locks: dict[str, asyncio.Lock] = {}

    async def of(self, account: str) -> str:
        """A valid token of the account. Raises StatusError, Disconnected."""
        if (known := self._valid(account)) is None:
            async with self._locks.setdefault(account, asyncio.Lock()):
                # Check again: another request may have got a token while this one waited for the lock.
                known = self._valid(account) or await self._request_token(account)
                self._known[account] = known
        return known.text

    def _valid(self, account: str) -> _Token | None:
        known = self._known.get(account)
        return known if known is not None and known.until_s > self._clock.now() else None

    def forget(self, account: str, token: str) -> None:
        """Drop a token that the API server no longer accepts, for example because its account was deleted and made
        again."""
        if (known := self._known.get(account)) is not None and known.text == token:
            del self._known[account]

    async def _request_token(self, account: str) -> _Token:
        """Request a new token, and create the service account first if it turns out to be missing."""
        request = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "metadata": {},
            "spec": {"expirationSeconds": _LIFETIME_S},
        }

        async def create_token() -> Object:
            return await self._client.create(SERVICE_ACCOUNT, request, _NAMESPACE, name=account, subresource="token")

        try:
            response = await create_token()
        except NotFound:
            with suppress(AlreadyExists):
                await self._client.create(SERVICE_ACCOUNT, {"metadata": {"name": account, "namespace": _NAMESPACE}})
            response = await create_token()
        status, now_s = response["status"], self._clock.now()
        lasts_s = parse_timestamp(status["expirationTimestamp"]) - now_s
        return _Token(status["token"], now_s + lasts_s * _RENEWED_AFTER)


class ActingWire:
    """Sends each request as the service account that the context variable `ACTING` names.

    Such requests use the account's token and the wire `others`, which has no credentials of its own. Watches, and
    requests while `ACTING` is empty, use the wire `own`.
    """

    def __init__(self, own: Wire, others: Wire, tokens: AccountTokens) -> None:
        self._own = own
        self._others = others
        self._tokens = tokens

    @property
    def address(self) -> object:
        return self._own.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        account = ACTING.get()
        if not account:
            return await self._own.request(method, target, body, headers)
        # After a 401, try once more with a new token: the account may have been deleted and created again.
        for _ in range(2):
            token = await self._tokens.of(account)
            sent = {**headers, "Authorization": f"Bearer {token}"}
            response = await self._others.request(method, target, body, sent)
            if response.status != 401:
                break
            self._tokens.forget(account, token)
        return response

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        return self._own.stream(target, accept)

    async def close(self) -> None:
        await self._own.close()
        await self._others.close()

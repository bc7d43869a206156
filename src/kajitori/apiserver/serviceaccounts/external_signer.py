"""An external JWT signer (KEP-740): another process holds the private keys of service account tokens."""

import asyncio
import logging
from typing import Any

import orjson
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_der_public_key
from jwt.utils import base64url_decode, base64url_encode

from kajitori.api.errors import InternalError
from kajitori.api.meta import Object
from kajitori.apiserver.authn.keyring import Keyring, VerifyingKey
from kajitori.apiserver.external.json_object import json_object
from kajitori.apiserver.serviceaccounts.signer_api import api_pb2 as api
from kajitori.apiserver.serviceaccounts.token_requests import LIFETIME_MIN_S, TokenLifetimes
from kajitori.configuration.section import BadConfiguration
from kajitori.kit import rpc
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family

log = logging.getLogger(__name__)

_START_S, _CALL_S, _RETRY_S = 60.0, 10.0, 10.0
_KEY_ID_MAX = 1024


def open_channel(endpoint: str) -> rpc.Channel:
    """`endpoint` is a socket's path, or @NAME for an abstract socket."""
    return rpc.Channel(f"unix-abstract:{endpoint[1:]}" if endpoint.startswith("@") else f"unix:{endpoint}")


class ExternalSigner:
    """Keeps `keys` equal to the signer's, and `lifetimes` within its limit. While it is down, its last keys verify."""

    def __init__(self, channel: rpc.Channel, keys: Keyring, lifetimes: TokenLifetimes, clock: Clock) -> None:
        self._channel, self._keys, self._lifetimes, self._clock = channel, keys, lifetimes, clock
        self._fetching = asyncio.Lock()
        self._data_time_s = 0.0
        self._follower: asyncio.Task[None] | None = None
        keys.fetch_on_failure(self._fetch, clock, source="the external signer")
        self.family = Family(
            "apiserver_externaljwt_fetch_keys_data_timestamp",
            "gauge",
            "When the external signer read the keys that are in use, in seconds since the epoch.",
            lambda: [({}, self._data_time_s)],
        )

    async def start(self) -> None:
        """Waits a minute for the signer. Raises BadConfiguration."""
        try:
            longest_s = (await self._call("Metadata", timeout_s=_START_S)).max_token_expiration_seconds
            if longest_s < (needed_s := self._lifetimes.most_s or LIFETIME_MIN_S):
                raise ValueError(f"it signs tokens for at most {longest_s} s, but {needed_s} s are required")
            refresh_s = await self._fetch()
        except ValueError as error:
            raise BadConfiguration(f"--service-account-signing-endpoint: {error}: check the signer") from error
        self._lifetimes.most_s = self._lifetimes.most_s or longest_s
        self._follower = asyncio.create_task(self._follow(refresh_s), name="keys of the external signer")

    async def close(self) -> None:
        if self._follower is not None:
            self._follower.cancel()
            await asyncio.wait([self._follower])
        await self._channel.close()

    async def sign(self, payload: Object) -> str:
        """Raises InternalError."""
        claims = base64url_encode(orjson.dumps(payload)).decode()
        step = "signing jwt"
        try:
            signed = await self._call("Sign", api.SignRequest(claims=claims).SerializeToString())
            if not signed.signature:
                raise ValueError("empty signature returned")
            step = "validating header"
            await self._check_header(json_object(base64url_decode(signed.header)))
        except ValueError as error:
            raise InternalError(f"failed to generate token: while {step}: {error}") from error
        return f"{signed.header}.{claims}.{signed.signature}"

    async def _check_header(self, header: Object) -> None:
        key_id = header.get("kid")
        if unknown := header.keys() - {"alg", "kid", "typ"}:
            raise ValueError(f'unknown field "{min(unknown)}"')
        if header.get("typ") != "JWT":
            raise ValueError("bad type")
        if not isinstance(key_id, str) or not 0 < len(key_id) <= _KEY_ID_MAX:
            raise ValueError("key id missing or too long")
        if header.get("alg") not in ("RS256", "ES256", "ES384", "ES512"):
            raise ValueError(f'bad signing algorithm "{header.get("alg")}"')
        if key_id not in self._keys:
            await self._fetch()
        if any(key.id == key_id and not key.is_published for key in self._keys):
            raise ValueError(f"key used for signing JWT (kid: {key_id}) is excluded from OIDC discovery docs")

    async def _follow(self, refresh_s: float) -> None:
        while True:
            await self._clock.sleep(refresh_s)
            try:
                refresh_s = await self._fetch()
            except ValueError as error:
                log.warning("cannot refresh the external signer's keys, so the previous ones stay: %s", error)
                refresh_s = _RETRY_S

    async def _fetch(self) -> float:
        """Returns the seconds until the next fetch. Raises ValueError."""
        async with self._fetching:
            found = await self._call("FetchKeys")
        if found.refresh_hint_seconds <= 0 or not found.keys or not all(key.key_id for key in found.keys):
            raise ValueError("FetchKeys must return keys with IDs, and a refresh hint")
        try:
            self._keys.use(
                [
                    VerifyingKey(
                        load_der_public_key(key.key), key.key_id, is_published=not key.exclude_from_oidc_discovery
                    )
                    for key in found.keys
                ]
            )
        except UnsupportedAlgorithm as error:
            raise ValueError(str(error)) from error
        self._data_time_s = found.data_timestamp.seconds + found.data_timestamp.nanos / 1e9
        return float(found.refresh_hint_seconds)

    async def _call(self, method: str, request: bytes = b"", timeout_s: float = _CALL_S) -> Any:
        try:
            response = await self._channel.call(f"/v1.ExternalJWTSigner/{method}", request, timeout_s, wait=True)
            return rpc.parse(getattr(api, f"{method}Response"), response)
        except rpc.RpcError as error:
            raise ValueError(f"{method}: {error.code}: {error.details}") from error

"""An issuer's public keys: discovered, cached, and fetched again when a token names an unknown one."""

from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

import jwt

from kajitori.apiserver.external.json_object import json_object
from kajitori.apiserver.external.remote import RemoteError
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.transport import Transport, TransportSettings
from kajitori.kit.clock import Clock

Fetch = Callable[[str], Awaitable[bytes]]
"""Returns the body at an https URL. Raises RemoteError."""

DISCOVERY = "/.well-known/openid-configuration"
REFETCH_AFTER_S = 10.0
"""The least time between two fetches. Clients choose the key ids in their tokens, so unknown ids must not cause more
requests to the issuer."""
_KEYS_MAX = 256


def https_fetch(ca: bytes, clock: Clock) -> Fetch:
    """Makes a function that fetches over TLS. `ca` is the trusted PEM bundle; empty uses the CA bundle of the
    machine."""

    async def fetch(url: str) -> bytes:
        parts = urlsplit(url)
        server = f"{parts.scheme}://{parts.netloc}"
        transport: Transport | None = None
        try:
            access = ClusterAccess(server=server, certificate_authority=ca)
            transport = Transport(access, clock, "kajitori-apiserver", TransportSettings(timeout_s=10.0))
            target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
            response = await transport.request("GET", target, b"", {})
        except (Disconnected, ValueError, OSError) as error:
            raise RemoteError(f"{url}: {error}") from error
        finally:
            if transport is not None:
                await transport.close()
        if response.status != 200:
            raise RemoteError(f"{url} responded with {response.status}")
        return response.body

    return fetch


class IssuerKeys:
    def __init__(self, issuer: str, discovery_url: str, fetch: Fetch, clock: Clock) -> None:
        self._issuer = issuer
        self._discovery_url = discovery_url or issuer.rstrip("/") + DISCOVERY
        self._fetch = fetch
        self._clock = clock
        self._keys: dict[str, jwt.PyJWK] = {}
        self._fetched_s: float | None = None

    async def candidates(self, key_id: str | None) -> list[jwt.PyJWK]:
        """The keys that may have signed a token. Raises RemoteError if the issuer does not respond."""
        found = self._known(key_id)
        if found:
            return found
        now_s = self._clock.monotonic()
        if self._fetched_s is not None and now_s - self._fetched_s < REFETCH_AFTER_S:
            return []
        self._fetched_s = now_s
        self._keys = await self._read()
        return self._known(key_id)

    def _known(self, key_id: str | None) -> list[jwt.PyJWK]:
        if key_id is None:
            return list(self._keys.values())
        found = self._keys.get(key_id)
        return [found] if found is not None else []

    async def _read(self) -> dict[str, jwt.PyJWK]:
        document = _object(await self._fetch(self._discovery_url), self._discovery_url)
        if document.get("issuer") != self._issuer:
            raise RemoteError(f"{self._discovery_url} names another issuer: {document.get('issuer')!r}")
        url = document.get("jwks_uri")
        if not isinstance(url, str) or not url.startswith("https://"):
            raise RemoteError(f"{self._discovery_url} has no https jwks_uri")
        keys: dict[str, jwt.PyJWK] = {}
        listed = _object(await self._fetch(url), url).get("keys")
        for number, entry in enumerate(listed[:_KEYS_MAX] if isinstance(listed, list) else []):
            if not isinstance(entry, dict) or entry.get("use", "sig") != "sig" or entry.get("kty") == "oct":
                continue
            try:
                keys[str(entry.get("kid") or f"#{number}")] = jwt.PyJWK(entry)
            except (jwt.PyJWTError, ValueError, TypeError):
                continue  # a kind of key that no accepted algorithm uses
        if not keys:
            raise RemoteError(f"{url} lists no usable key")
        return keys


def _object(body: bytes, url: str) -> dict[str, object]:
    try:
        return json_object(body)
    except ValueError as error:
        raise RemoteError(f"{url}: {error}") from error

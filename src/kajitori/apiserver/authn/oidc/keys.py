"""Fetches an issuer's public keys, through its discovery document."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

import jwt

from kajitori.api.meta import Object
from kajitori.apiserver.authn.keyring import Keyring, VerifyingKey
from kajitori.apiserver.external.json_object import json_object
from kajitori.client.fetch import Fetch, fetch_url
from kajitori.kit.clock import Clock

Download = Callable[[str], Awaitable[bytes]]
"""Returns the body at an https URL. Raises OSError."""

DISCOVERY = "/.well-known/openid-configuration"
_KEYS_MAX = 256


def https_download(ca: bytes, clock: Clock) -> Download:
    """`ca` is the trusted PEM bundle; if it is empty, the host's CAs are trusted."""
    return lambda url: fetch_url(Fetch(url, cas=ca), clock)


def issuer_keys(issuer: str, discovery_url: str, download: Download, clock: Clock) -> Keyring:
    """The issuer's keys. They are fetched for its first token."""
    keys = Keyring((), must_match_id=True)
    source = KeySource(issuer, discovery_url or issuer.rstrip("/") + DISCOVERY, download)

    async def fetch() -> None:
        keys.use(await source.fetch())

    keys.fetch_on_failure(fetch, clock, source=issuer)
    return keys


class KeySource:
    """Remembers the URL of the keys, and discovers it again when it stops working."""

    def __init__(self, issuer: str, discovery_url: str, download: Download) -> None:
        self._issuer = issuer
        self._discovery_url = discovery_url
        self._download = download
        self._keys_url = ""

    async def fetch(self) -> list[VerifyingKey]:
        """Raises OSError and ValueError."""
        if self._keys_url:
            with suppress(OSError, ValueError):
                return await _fetch_keys(self._keys_url, self._download)
        self._keys_url = await self._discover()
        return await _fetch_keys(self._keys_url, self._download)

    async def _discover(self) -> str:
        discovery = await _document(self._discovery_url, self._download)
        if discovery.get("issuer") != self._issuer:
            raise ValueError(f"{self._discovery_url} names another issuer: {discovery.get('issuer')!r}")
        url = discovery.get("jwks_uri")
        if not isinstance(url, str) or not url.startswith("https://"):
            raise ValueError(f"{self._discovery_url} has no https jwks_uri")
        return url


async def _fetch_keys(url: str, download: Download) -> list[VerifyingKey]:
    listed = (await _document(url, download)).get("keys")
    keys = []
    for entry in listed[:_KEYS_MAX] if isinstance(listed, list) else []:
        if not isinstance(entry, dict) or entry.get("use", "sig") != "sig":
            continue
        try:
            keys.append(VerifyingKey(jwt.PyJWK(entry).key, str(entry.get("kid") or "")))
        except jwt.PyJWTError, ValueError, TypeError:
            continue  # a kind of key that no accepted algorithm uses
    if not keys:
        raise ValueError(f"{url} lists no usable key")
    return keys


async def _document(url: str, download: Download) -> Object:
    body = await download(url)
    try:
        return json_object(body)
    except ValueError as error:
        raise ValueError(f"{url}: {error}") from error

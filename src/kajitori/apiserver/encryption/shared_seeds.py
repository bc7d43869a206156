"""Lets the workers of an API server use the KMS seeds that any of them has, as the threads of one process would.

Each worker encrypts with its own seed. If the others had to ask the plugin for it, one write during an outage of the
plugin would stop their watch caches, and with them all their requests.
"""

from contextlib import suppress
from typing import TYPE_CHECKING

from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.kit.cache import BoundedCache
from kajitori.storage.interface import Unavailable

if TYPE_CHECKING:  # these modules need gRPC
    from kajitori.apiserver.encryption.envelope import EncryptedSeed
    from kajitori.apiserver.encryption.kms_service import Plugin, Status

_SEEDS_MAX = 4096
"""Beyond this, the oldest is dropped, and others ask the plugin for it."""
_Key = tuple[object, ...]


class SharedSeeds:
    def __init__(self, worker_group: WorkerGroup) -> None:
        self._known: BoundedCache[_Key, bytes] = BoundedCache(_SEEDS_MAX)
        self._ask = worker_group.in_all("kms seeds", self._find)

    async def _find(self, key: _Key) -> bytes | None:
        return self._known.get(key)

    def keep(self, key: _Key, secret: bytes) -> None:
        self._known[key] = secret

    async def find(self, key: _Key) -> bytes | None:
        with suppress(Unavailable):
            return await self._ask(key)
        return None


class SharingPlugin:
    """Asks the workers before the plugin at `address`."""

    def __init__(self, plugin: Plugin, address: str, seeds: SharedSeeds) -> None:
        self._plugin = plugin
        self._address = address
        self._seeds = seeds

    async def status(self) -> Status:
        return await self._plugin.status()

    async def encrypt(self, secret: bytes) -> EncryptedSeed:
        wrap = await self._plugin.encrypt(secret)
        self._seeds.keep(self._key(wrap), secret)
        return wrap

    async def decrypt(self, wrap: EncryptedSeed) -> bytes:
        secret = await self._seeds.find(self._key(wrap)) or await self._plugin.decrypt(wrap)
        self._seeds.keep(self._key(wrap), secret)
        return secret

    async def close(self) -> None:
        await self._plugin.close()

    def _key(self, wrap: EncryptedSeed) -> _Key:
        return self._address, wrap.key_id, wrap.source, wrap.annotations

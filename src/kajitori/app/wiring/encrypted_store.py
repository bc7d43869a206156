"""The store with its encryption, if any is configured."""

import logging
from dataclasses import dataclass
from pathlib import Path

from kajitori.apiserver.encryption.configuration import Encryption, read_encryption
from kajitori.apiserver.encryption.metrics import EncryptionMetrics
from kajitori.apiserver.encryption.plugins import kms_providers
from kajitori.apiserver.encryption.shared_seeds import SharedSeeds
from kajitori.apiserver.encryption.storage import EncryptedStorage
from kajitori.apiserver.server import ApiServer
from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage, StorageError

log = logging.getLogger(__name__)


@dataclass(slots=True)
class Encrypted:
    storage: EncryptedStorage
    metrics: EncryptionMetrics
    clock: Clock
    seeds: SharedSeeds | None = None

    def read(self, path: Path) -> Encryption:
        """Raises BadConfiguration."""
        return read_encryption(path, kms_providers(self.clock, self.metrics, self.seeds))

    def attach(self, server: ApiServer, *, reloads: bool) -> None:
        """Add the storage's health check and metrics to the server, with upstream's names."""
        server.backend.stale = self.storage.stale
        if server.journal is not None:
            server.journal.cipher = self.storage
        for family in self.metrics.families():
            server.metrics.register(family)
        if reloads or self.storage.has_services:
            server.health.live["kms-providers"] = self.storage.health

    async def renew(self) -> None:
        """Rewrite stored objects as the configuration says, after the server has read them all."""
        try:
            if renewed := await self.storage.renew():
                log.info("rewrote %d objects to match the encryption configuration", renewed)
        except StorageError as error:
            log.warning("some objects do not match the encryption configuration until the next start: %s", error)


async def encrypted_storage(
    storage: Storage, path: Path | None, clock: Clock, worker_group: WorkerGroup | None = None
) -> Encrypted | None:
    """The storage with encryption; None without a configuration file. Raises BadConfiguration."""
    if path is None:
        return None
    metrics, seeds = EncryptionMetrics(clock), SharedSeeds(worker_group) if worker_group is not None else None
    encryption = read_encryption(path, kms_providers(clock, metrics, seeds))
    found = EncryptedStorage(storage, encryption, clock, metrics)
    await found.begin()
    return Encrypted(found, metrics, clock, seeds)

"""Connects a worker to the main process of its API server."""

import asyncio
import hashlib
import socket
from pathlib import Path
from typing import cast

from kajitori import __version__
from kajitori.apiserver.worker_group import WorkerGroup, committed
from kajitori.apiserver.workers.barrier import AnnouncingStorage
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.host.worker import Worker
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.link import Link, notice
from kajitori.kit.shared_numbers import SharedNumbers
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Storage
from kajitori.storage.replica import ReplicaStorage

_READ_ONCE = (
    "admission-control-config-file",
    "audit-policy-file",
    "audit-webhook-config-file",
    "authentication-token-webhook-config-file",
    "authorization-webhook-config-file",
    "service-account-key-file",
    "service-account-signing-key-file",
    "token-auth-file",
)
"""The flags whose files a server reads only at its start."""


class WorkerLinks:
    """The methods are called in their order."""

    def __init__(self, worker: Worker, clock: Clock, stopping: asyncio.Event) -> None:
        self._worker = worker
        self._clock = clock
        self._memory = SharedNumbers(worker.memory)
        self._link = Link({})
        self.worker_group = WorkerGroup(worker.number, worker.identity, self._memory, self._link, clock)
        self.worker_group.restart = stopping.set
        self.connections = socket.socket(fileno=worker.connections)

    async def join(self, flags: Flags) -> None:
        """Raises CommandError if this worker would use other keys or rules than those that already run."""
        await self._link.open(socket.socket(fileno=self._worker.calls))
        if not await self._link.call("join", fingerprint(flags)):
            raise CommandError("the configuration has changed since the other workers started")

    async def open_storage(self, where: str | Path) -> tuple[Storage, Storage]:
        """The store as it was opened, and as the server must use it. Raises StorageError."""
        if self._worker.store is None:
            etcd = await open_storage(where, self._clock)
            return etcd, cast(Storage, AnnouncingStorage(etcd, self.worker_group))
        replica = await ReplicaStorage.open(socket.socket(fileno=self._worker.store), committed(self._memory))
        return replica, replica

    async def bootstrapped(self) -> None:
        """Waits until the first worker has written the keys and the bootstrap objects, unless this is the first."""
        if not self.worker_group.is_first:
            await self._link.call("bootstrapped")

    def notify_ready(self) -> None:
        self._link.send(notice("ready"))


def fingerprint(flags: Flags) -> dict[str, str]:
    """The state of everything that a worker reads only once, by its name in a message."""
    reloads_encryption = flags.flag("encryption-provider-config-automatic-reload", False)
    found = {"the version of Kajitori": __version__}
    for name in _READ_ONCE if reloads_encryption else (*_READ_ONCE, "encryption-provider-config"):
        for path in map(Path, flags.all(name)):
            if path.is_file():
                found[f"--{name} {path}"] = hashlib.sha256(path.read_bytes()).hexdigest()
    return found

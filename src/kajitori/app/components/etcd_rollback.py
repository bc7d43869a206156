"""Lets an API server recover when etcd has returned to earlier data, as after the restore of a snapshot.

The server's caches, and those of its clients, then hold objects that are lost. So the server exits, and the revisions
continue above all earlier ones, which makes every client list again.
"""

import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Storage
from kajitori.storage.revision_mark import read_mark
from kajitori.storage.sqlite_file import RESTORED_SKIP

log = logging.getLogger("kajitori.app")


async def skip_lost_revisions(layout: Layout, storage: Storage) -> None:
    """Handle a restore of external etcd that happened while this server was stopped. Raises StorageError."""
    assert isinstance(storage, EtcdStorage)
    reached = read_mark(layout.revision_mark) or 0
    revision = (await storage.scan("/", limit=1)).revision
    if revision < reached:
        log.warning("etcd has lost the writes from revision %d to %d; serving what it has", revision + 1, reached)
        await storage.skip_revisions(await storage.offset(), reached + RESTORED_SKIP)


@asynccontextmanager
async def exiting_on_rollback(
    storage: Storage, stop: Callable[[], None], external_url: str, clock: Clock
) -> AsyncIterator[None]:
    """Call `stop` when a rollback is detected, and then raise CommandError at the end of the block.

    `external_url` is empty for the embedded etcd, whose loss only `up --accept-data-loss` may accept.
    """
    assert isinstance(storage, EtcdStorage)
    offset = await storage.offset()
    storage.calls.on_rollback = stop
    yield
    if storage.calls.rollback is None:
        return
    if external_url:
        restored = await open_storage(external_url, clock)
        assert isinstance(restored, EtcdStorage)
        try:
            await restored.skip_revisions(offset, storage.calls.newest + offset + RESTORED_SKIP)
        finally:
            await restored.close()
    raise CommandError(str(storage.calls.rollback))

"""Lets an API server recover when etcd has returned to earlier data, as after the restore of a snapshot.

The server's caches, and those of its clients, then hold objects that are lost. So the server exits, and the revisions
continue above all earlier ones, which makes every client list again.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from kajitori.app.settings.external_etcd import ExternalEtcd
from kajitori.kit.errors import CommandError
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.interface import Storage


@asynccontextmanager
async def exiting_on_rollback(
    storage: Storage, stop: Callable[[], None], external: ExternalEtcd | None
) -> AsyncIterator[None]:
    """Call `stop` when a rollback is detected, and then raise CommandError at the end of the block.

    `external` is None for the embedded etcd, whose loss only `up --accept-data-loss` may accept.
    """
    assert isinstance(storage, EtcdStorage)
    offset = await storage.offset()
    storage.calls.on_rollback = stop
    yield
    if storage.calls.rollback is None:
        return
    if external is not None:
        await external.continue_after_rollback(offset, storage.calls.newest + offset)
    raise CommandError(str(storage.calls.rollback))

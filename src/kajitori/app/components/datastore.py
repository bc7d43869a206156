"""Opens a cluster's own datastore for its API server, and keeps the revision mark (`cluster/datadir/lost_state.py`)."""

import asyncio
from collections.abc import Callable

from kajitori.api.kinds.core import SERVICE_ACCOUNT
from kajitori.apiserver.store.documents import prefix_of
from kajitori.cluster.datadir.datastore_check import reject_lost_state
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.lost_state import mark_revision
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.store_reserve import needs_reserve, reserve_of
from kajitori.kit.clock import Clock
from kajitori.storage.revision_mark import advance_mark
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_full_disk import StoreReserve

MARK_INTERVAL_S = 5.0
CONTROLLER_ACCOUNTS = f"{prefix_of(SERVICE_ACCOUNT)}kube-system/"
"""A controller creates its ServiceAccount before its first write, which may be the removal of a finalizer."""


async def open_sqlite(layout: Layout, record: ClusterRecord) -> SqliteStorage:
    """Files can also be lost between `up` and a restart of this process. Raises CommandError, CannotOpen."""
    reject_lost_state(layout, record)
    reserve = StoreReserve(reserve_of(layout, record), CONTROLLER_ACCOUNTS) if needs_reserve(record) else None
    storage = await SqliteStorage.open(layout.store, mark=layout.revision_mark, reserve=reserve)
    mark_revision(layout, storage.newest)
    return storage


async def keep_mark(layout: Layout, newest: Callable[[], int], clock: Clock) -> None:
    """For etcd, to which other servers write too. Runs until it is cancelled. The mark never goes back, even if etcd
    does under a running server."""
    marked = newest()
    mark_revision(layout, marked)
    try:
        while True:
            await clock.sleep(MARK_INTERVAL_S)
            if newest() > marked:
                marked = newest()
                await asyncio.to_thread(advance_mark, layout.revision_mark, marked)
    finally:
        mark_revision(layout, max(marked, newest()))

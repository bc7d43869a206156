"""Moves a stopped cluster from SQLite into an embedded etcd, and back.

The SQLite file is the truth as long as it has its name. An interrupted move leaves it as it was, and what etcd has then
is thrown away by the next one. A restored cluster moves in the same way: backups have their objects in SQLite's format.
"""

import asyncio
import os
import shutil
import time
from pathlib import Path

from kajitori.api.kinds.coordination import LEASE
from kajitori.apiserver.store.documents import prefix_of
from kajitori.client.servers import NAMESPACE, SERVER_LEASE
from kajitori.cluster.datadir.datastore_check import check_revision, reject_lost_state
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import lock_data_dir
from kajitori.cluster.datadir.record import ETCD, ClusterRecord, write_record
from kajitori.cluster.etcd.member import member_address, member_name, peer_url, write_initial_cluster
from kajitori.cluster.etcd.temporary_member import brief_member, running_store
from kajitori.kit import durability
from kajitori.kit.clock import SystemClock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.storage.copying import copy_to_etcd, copy_to_sqlite
from kajitori.storage.etcd_cluster import EtcdCluster
from kajitori.storage.interface import Delete, Revision, Storage, StorageError
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_file import RESTORED_SKIP, open_writer


def keep_store(layout: Layout, before: ClusterRecord | None, record: ClusterRecord) -> None:
    """Move the store of before to the place that the record names, if that is another. Raises CommandError."""
    if record.store == ETCD and layout.store.exists():
        reject_lost_state(layout, record)
        was_restored = before is not None and before.store == ETCD
        move_to_etcd(layout, record, RESTORED_SKIP if was_restored else 0)
    elif before is not None and before.store == ETCD != record.store:
        move_to_sqlite(layout, before, record)


def move_to_etcd(layout: Layout, record: ClusterRecord, skipped: Revision = 0) -> None:
    """Copy all objects into a new etcd; `record` already names it as the store. Raises CommandError."""
    began_s, held = time.monotonic(), lock_data_dir(layout)
    progress(f"migrating the objects from {layout.store} to etcd")
    try:
        shutil.rmtree(layout.etcd.root, ignore_errors=True)
        write_initial_cluster(layout, {member_name(record): peer_url(member_address(record))}, joins=False)
        if skipped:
            layout.etcd.restored.touch()
        count = asyncio.run(_fill(layout, record, skipped))
        write_record(layout, record)
        open_writer(layout.store, whole=False).close()  # the last one to close brings the log into the file
        durability.rename(layout.store, layout.moved_store)
    except StorageError as error:
        raise CommandError(f"the migration failed, and the objects remain in {layout.store}: {error}") from error
    finally:
        os.close(held)
    progress(
        f"migrated {count} objects in {time.monotonic() - began_s:.1f} s; {layout.moved_store} is the old datastore "
        "and can be deleted"
    )


async def _fill(layout: Layout, record: ClusterRecord, skipped: Revision) -> int:
    source = await SqliteStorage.open(layout.store)
    try:
        await forget_servers(source)
        async with brief_member(layout, record, SystemClock(), ("--snapshot-count=100000",)) as target:
            return await copy_to_etcd(source, target, skipped)
    finally:
        await source.close()


async def forget_servers(store: Storage) -> None:
    """Delete the leases that name API servers; each makes its own when it starts. A restored cluster would find the
    servers of the one that was saved, which may still run, and accept its keys."""
    leases = f"{prefix_of(LEASE)}{NAMESPACE}/{SERVER_LEASE}"
    for record in (await store.scan(leases)).records:
        await store.commit(Delete(record.key))


def move_to_sqlite(layout: Layout, before: ClusterRecord, record: ClusterRecord) -> None:
    """Copy all objects from the only member into a new SQLite file. Raises CommandError."""
    draft, held = layout.store.with_name(f".{layout.store.name}"), lock_data_dir(layout)
    progress(f"migrating the objects from etcd to {layout.store}")
    try:
        draft.unlink(missing_ok=True)
        count = asyncio.run(_empty(layout, before, draft))
        durability.rename(draft, layout.store)
        write_record(layout, record)
        shutil.rmtree(layout.etcd.root, ignore_errors=True)
    except StorageError as error:
        raise CommandError(f"the migration failed, and the objects remain in etcd: {error}") from error
    finally:
        os.close(held)
    progress(f"migrated {count} objects")


async def _empty(layout: Layout, before: ClusterRecord, draft: Path) -> int:
    async with brief_member(layout, before, SystemClock()) as source:
        if len(await EtcdCluster(source.calls).members()) > 1:
            raise CommandError(
                "SQLite supports only one server, and this cluster has several: start this server with `kajitori up`, "
                "remove the others with `kajitori down --purge --keep-volumes` on each of their machines, "
                "then run `kajitori down` here and retry"
            )
        await check_revision(layout, before, source)
        return await copy_to_sqlite(source, draft)


def save_etcd(layout: Layout, record: ClusterRecord, copy: Path) -> None:
    """Write all objects into a new SQLite file, whether the cluster runs or not. Raises CommandError, StorageError."""
    asyncio.run(_save(layout, record, copy))


async def _save(layout: Layout, record: ClusterRecord, copy: Path) -> None:
    async with running_store(layout, record, SystemClock()) as store:
        await check_revision(layout, record, store)
        await copy_to_sqlite(store, copy)

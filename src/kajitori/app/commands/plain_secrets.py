"""Encrypts the Secrets of a stopped cluster, and removes their plain values from the files of its datastore.

Those files keep old revisions, free pages and logs. etcd cannot be made to forget its log, so it is created anew.
"""

import asyncio
import mmap
from pathlib import Path

from kajitori.api.kinds.core import SECRET
from kajitori.apiserver.encryption.configuration import read_encryption
from kajitori.apiserver.encryption.metrics import EncryptionMetrics
from kajitori.apiserver.encryption.storage import EncryptedStorage
from kajitori.apiserver.store.documents import head_of, prefix_of
from kajitori.app.settings.secure_defaults import ENCRYPTION, has_default_encryption
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.configuration.section import BadConfiguration
from kajitori.kit import durability
from kajitori.kit.clock import SystemClock
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.storage.interface import StorageError
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_compaction import erase_history


def erase_plain_secrets(layout: Layout, before: ClusterRecord, record: ClusterRecord) -> None:
    """`record` has been stored. An interrupted attempt can be repeated. Raises CommandError and OSError."""
    if not has_default_encryption(layout, record):
        return
    of_sqlite = (layout.store, Path(f"{layout.store}-wal"))
    files = [each for each in (layout.etcd.data.rglob("*") if record.runs_etcd else of_sqlite) if each.is_file()]
    if not files or (has_default_encryption(layout, before) and not any(map(_has_plain_secret, files))):
        return
    if not record.runs_etcd and layout.moved_store.exists() and _has_plain_secret(layout.moved_store):
        warn(f"the old datastore {layout.moved_store} has unencrypted Secrets: delete it")
    try:
        if record.runs_etcd:
            _rebuild_etcd(layout, record)
        else:
            _encrypt_file(layout, layout.store, layout.revision_mark)
    except (StorageError, BadConfiguration) as error:
        raise CommandError(
            f"cannot remove the unencrypted Secrets from the datastore: {error}: fix that, and repeat this command"
        ) from error


def _has_plain_secret(path: Path) -> bool:
    if not path.stat().st_size:
        return False
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return content.find(head_of(SECRET) + b'"metadata"') >= 0


def _encrypt_file(layout: Layout, path: Path, mark: Path | None = None) -> None:
    count = asyncio.run(_encrypt_secrets(layout, path, mark))
    erase_history(path)
    progress(f"encrypted {count} Secrets, and removed all earlier revisions from the datastore")


async def _encrypt_secrets(layout: Layout, path: Path, mark: Path | None) -> int:
    clock, encryption = SystemClock(), read_encryption(layout.settings / ENCRYPTION)
    store = EncryptedStorage(await SqliteStorage.open(path, mark=mark), encryption, clock, EncryptionMetrics(clock))
    try:
        await store.scan(prefix_of(SECRET))  # reading them shows which are not encrypted
        return await store.renew()
    finally:
        await store.close()


def _rebuild_etcd(layout: Layout, record: ClusterRecord) -> None:
    """Take the way of a restore: once the SQLite file has its name, this or the next `up` moves it into a new etcd."""
    from kajitori.cluster.etcd.member import other_servers
    from kajitori.cluster.etcd.move import keep_store, save_etcd

    if other_servers(layout, record):
        warn(
            "etcd's files keep the unencrypted Secrets, because this cluster has several servers: when all have the "
            'same key, make a backup and follow "Restore with several servers" in the guide to backups'
        )
        return
    draft = layout.store.with_name(f".{layout.store.name}")
    _remove_database(draft)
    try:
        save_etcd(layout, record, draft)
        _encrypt_file(layout, draft)
        durability.rename(draft, layout.store)
    finally:
        _remove_database(draft)
    keep_store(layout, record, record)


def _remove_database(path: Path) -> None:
    for suffix in ("", "-wal", "-shm", ".lock"):
        Path(f"{path}{suffix}").unlink(missing_ok=True)

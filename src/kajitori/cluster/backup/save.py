"""`kajitori backup` saves a cluster's objects, keys, settings and record in one file; on a worker, its volumes.

Images and logs are not included, and the data of volumes only on request. The file gets its name only when it is
verified and on disk.
"""

import fcntl
import json
import os
import shutil
import socket
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

import apsw

from kajitori.cluster.backup.archive import CLAIMS_FIELD, HISTORY_FIELD, MARK_FIELD, VOLUMES_MEMBER, verify_archive
from kajitori.cluster.backup.coverage import report_saved
from kajitori.cluster.backup.omissions import omitted_by_backup, read_contents
from kajitori.cluster.backup.volume_data import read_inventory
from kajitori.cluster.backup.volumes import pack_volumes
from kajitori.cluster.datadir.claim_history import encode_history, pruned, read_history
from kajitori.cluster.datadir.datastore_check import reject_lost_state
from kajitori.cluster.datadir.failure import ANOTHER_DATA_DIR, about_file
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.lost_state import has_content
from kajitori.cluster.datadir.record import ETCD, ClusterRecord, encode_record, require_record
from kajitori.cluster.datadir.volume_claims import known_claims
from kajitori.cluster.datadir.volume_inventory import Volume
from kajitori.cluster.datadir.volume_mark import encode_mark, read_expected
from kajitori.kit import durability
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.storage.copying import verify_records
from kajitori.storage.interface import StorageError
from kajitori.storage.sqlite_file import open_reader, unavailable

_COMPRESSION = 1
"""The level of gzip: objects are JSON, which even the lowest level reduces to a tenth."""


def back_up(root: Path, archive: Path, *, volumes: bool = False) -> int:
    """Save a running or stopped cluster without downtime. Returns the archive's size in bytes. Raises CommandError."""
    layout = Layout(root)
    record = require_record(layout)
    if saved := write_backup(layout, record, archive, volumes=volumes):
        report_saved(layout, record, saved)
    return archive.stat().st_size


def stream_backup(root: Path, output: BinaryIO, *, volumes: bool = False) -> int:
    """Like `back_up`. Nothing is sent before the whole archive is verified."""
    layout = Layout(root)
    record = require_record(layout)
    with as_command_error(layout.backups, "write the backup to a file on another disk"):
        layout.backups.mkdir(mode=0o700, exist_ok=True)
        with _scratch_directory(layout.backups) as scratch:
            archive = scratch / "backup.tar.gz"
            saved = write_backup(layout, record, archive, volumes=volumes)
            size_bytes = archive.stat().st_size
            try:
                with archive.open("rb") as file:
                    shutil.copyfileobj(file, output)
                output.flush()
            except OSError as error:
                raise CommandError(
                    f"the backup was not sent completely ({error.strerror}): check its target"
                ) from error
    if saved:
        report_saved(layout, record, saved)
    return size_bytes


def write_backup(
    layout: Layout, record: ClusterRecord, archive: Path, *, volumes: bool, is_scheduled: bool = False
) -> list[Volume]:
    """Returns the saved volumes. Raises CommandError."""
    is_server = record.role.is_server
    if not is_server and not volumes:
        raise CommandError(
            f"this machine is the worker {record.joined_as}: add --volumes to save its volumes, or run this on a server"
        )
    if record.store == "memory":
        raise CommandError(f"the cluster in {layout.root} keeps its objects in memory, which cannot be backed up")
    if archive.exists():
        raise CommandError(f"{archive} already exists: choose another name, or remove it")
    with as_command_error(archive, "write the backup elsewhere"), _scratch_directory(archive.parent) as scratch:
        reject_lost_state(layout, record)
        _require_settings(layout, record)
        draft = scratch / f"{archive.name[:50]}.draft"
        draft.touch(mode=0o600)
        copies = Layout(scratch)
        if is_server and record.store in ("sqlite", ETCD):
            _copy_store(layout, record, copies.store)
        inventory = read_inventory(layout, record, copies.store)
        omitted = list(omitted_by_backup(layout, record, read_contents(copies.store), inventory, has_volumes=volumes))
        saved = pack_volumes(layout, inventory, scratch / VOLUMES_MEMBER, skips_busy=is_scheduled) if volumes else []
        copies.record.touch(mode=0o600)
        copies.record.write_bytes(_encode_with_volumes(layout, record, saved))
        keys = (layout.pki, layout.settings) if is_server else ()
        with tarfile.open(draft, "w:gz", compresslevel=_COMPRESSION, dereference=True) as file:
            # The record comes last, so that an incomplete archive is recognised.
            for path in filter(Path.exists, (*keys, copies.store, scratch / VOLUMES_MEMBER, copies.record)):
                file.add(path, path.name)
        durability.sync_path(draft)
        verify_archive(draft)
        durability.rename(draft, archive)
    if record.store not in ("sqlite", ETCD):
        warn(f"the objects are in {record.store}, not in this backup: save them with `etcdctl snapshot save`")
    for line in () if is_scheduled else omitted:
        progress(f"not in the backup: {line}")
    return saved


def _encode_with_volumes(layout: Layout, record: ClusterRecord, saved: list[Volume]) -> bytes:
    """Return the record with the mark of the volumes, and the claims of the saved ones with their history."""
    document = json.loads(encode_record(layout, record))
    if expected := read_expected(layout):
        document[MARK_FIELD] = encode_mark(expected)
    claims = known_claims(layout)
    claims |= {each.name: each.declared.claim for each in saved if each.declared and each.declared.claim}
    if saved:
        document[CLAIMS_FIELD] = {each.name: claims[each.name] for each in saved if each.name in claims}
        document[HISTORY_FIELD] = encode_history(pruned(read_history(layout.volumes), {each.name for each in saved}))
    return json.dumps(document, indent=2).encode()


def _require_settings(layout: Layout, record: ClusterRecord) -> None:
    """A running server has read them already. Without the encryption key, the backup's Secrets would be lost."""
    for flag in record.apiserver:
        name = flag.partition(f"={{data-dir}}/{layout.settings.name}/")[2]
        if name and not has_content(layout.settings / name):
            raise CommandError(f"{layout.settings / name} is missing or empty: get it from an earlier backup")


@contextmanager
def _scratch_directory(parent: Path) -> Iterator[Path]:
    """A private directory, locked while it is in use. Those that killed backups left in `parent` are deleted. The name
    has the host's, because a network file system may not show the locks of other hosts."""
    prefix = f".kajitori-backup@{socket.gethostname()}@"
    for left in parent.glob(f"{prefix}*"):
        with suppress(OSError), durability.open_directory(left) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if os.fstat(lock).st_uid == os.geteuid():
                shutil.rmtree(left)
    with tempfile.TemporaryDirectory(prefix=prefix, dir=parent) as name, durability.open_directory(Path(name)) as lock:
        with suppress(OSError):  # where locks are not supported, nothing is deleted above
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield Path(name)


def _copy_store(layout: Layout, record: ClusterRecord, copy: Path) -> None:
    """Write a consistent copy of the store as a SQLite file, while others write to the store."""
    # The objects of a cluster that is just moving to etcd are still in the file.
    if record.store == ETCD and not layout.store.exists():
        from kajitori.cluster.etcd.move import save_etcd

        save_etcd(layout, record, copy)
    else:
        _copy_file(layout.store, copy)
    if fault := verify_records(copy):
        raise CommandError(f"the datastore in {layout.root} is damaged ({fault}): restore an earlier backup")


def _copy_file(store: Path, copy: Path) -> None:
    source = open_reader(store)
    target = apsw.Connection(str(copy))
    try:
        with unavailable(copy), target.backup("main", source, "main") as backup:
            backup.step()
    finally:
        target.close()
        source.close()


@contextmanager
def as_command_error(place: Path, alternative: str = ANOTHER_DATA_DIR) -> Iterator[None]:
    """Translate errors of files and stores."""
    try:
        yield
    except OSError as error:
        raise CommandError(about_file(error, place, alternative)) from error
    except (StorageError, apsw.Error) as error:
        raise CommandError(str(error)) from error

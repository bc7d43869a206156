"""Backup archives: `kajitori backup` saves a cluster's objects, keys, settings and record in one file.

Images and logs are not included, and the data of volumes only on request.
"""

import os
import shutil
import tarfile
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path, PurePosixPath

import apsw

from kajitori.app.commands.backup_volumes import MEMBER, add_volumes
from kajitori.app.state.failure import about_file
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ETCD, ClusterRecord, require_server
from kajitori.cli.console import warn
from kajitori.cli.interface import CommandError
from kajitori.kit.files import draft_of
from kajitori.storage.interface import StorageError
from kajitori.storage.sqlite_file import open_reader, unavailable

_COMPRESSION = 1
"""The level of gzip: objects are JSON, which even the lowest level reduces to a tenth."""


def back_up(root: Path, archive: Path, *, volumes: bool = False) -> int:
    """Save a running or stopped cluster without downtime. Returns the archive's size in bytes. Raises CommandError."""
    layout = Layout(root)
    record = require_server(layout)
    if record.store == "memory":
        raise CommandError(f"the cluster in {root} keeps its objects in memory, which cannot be backed up")
    if archive.exists():
        raise CommandError(f"{archive} already exists: choose another name, or remove it")
    with as_command_error(archive), draft_of(archive) as draft:
        with tarfile.open(draft, "w:gz", compresslevel=_COMPRESSION) as file:
            for path in (layout.pki, layout.settings):
                if path.exists():
                    file.add(path, path.name)
            if record.store in ("sqlite", ETCD):
                with _copy_of_store(layout, record, archive.parent) as copy:
                    file.add(copy, layout.store.name)
            if volumes:
                add_volumes(layout, file, archive.parent)
            # The record comes last, so that an incomplete archive is recognised.
            file.add(layout.record, layout.record.name)
        draft.replace(archive)
    if record.store not in ("sqlite", ETCD):
        warn(f"the objects are in {record.store}, not in this backup: save them with `etcdctl snapshot save`")
    return archive.stat().st_size


def unpack(layout: Layout, archive: Path) -> None:
    """Extract only a cluster's plain files and directories, readable by their owner alone."""
    parts = (layout.pki.name, layout.settings.name, layout.store.name, layout.record.name, MEMBER)
    try:
        with tarfile.open(archive, "r:gz") as file:
            for member in file:
                path = PurePosixPath(member.name)
                if not path.parts or path.is_absolute() or ".." in path.parts or path.parts[0] not in parts:
                    raise CommandError(f"{archive} is not a backup of a cluster: it contains {member.name}")
                target = layout.root / path
                if member.isdir():
                    target.mkdir(mode=0o700, exist_ok=True)
                elif member.isfile() and (content := file.extractfile(member)):
                    target.parent.mkdir(mode=0o700, exist_ok=True)
                    with open(target, "xb", opener=_private) as copy:
                        shutil.copyfileobj(content, copy, 1 << 20)
    except (tarfile.TarError, EOFError, zlib.error) as error:
        raise CommandError(f"{archive} is not a backup, or is incomplete: {error}") from error


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


@contextmanager
def _copy_of_store(layout: Layout, record: ClusterRecord, folder: Path) -> Iterator[Path]:
    """A consistent copy of the store as a SQLite file, taken while others write to it."""
    with tempfile.TemporaryDirectory(prefix=".kajitori-", dir=folder) as place:
        copy = Path(place) / layout.store.name
        # The objects of a cluster that is just moving to etcd are still in the file.
        if record.store == ETCD and not layout.store.exists():
            from kajitori.app.etcd.move import save_etcd

            save_etcd(layout, record, copy)
        else:
            _copy_file(layout.store, copy)
        yield copy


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
def as_command_error(place: Path) -> Iterator[None]:
    """Translate errors of files and stores."""
    try:
        yield
    except OSError as error:
        raise CommandError(about_file(error, place)) from error
    except (StorageError, apsw.Error) as error:
        raise CommandError(str(error)) from error

"""Reads a backup: a gzip-compressed tar archive, whose CRC covers all members. All functions raise OSError or
CommandError."""

import errno
import gzip
import os
import shutil
import sys
import tarfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath
from typing import IO

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError

VOLUMES_MEMBER = "volumes.tar"
MARK_FIELD = "volume_mark"
"""A field of a backup's record. Earlier releases ignore it, whereas they would reject another member."""
CLAIMS_FIELD = "volume_claims"
"""Another such field: the claim of each saved volume."""
HISTORY_FIELD = "claim_history"
"""Another such field: the directories that these claims have used."""
STANDARD_STREAM = Path("-")
_CHUNK_BYTES = 1 << 20
_BOLT_MAGIC = (0xED0CDAED).to_bytes(4, "little")
"""It follows the first page header in a database of bbolt, the format of etcd's snapshots."""


def verify_archive(archive: Path) -> None:
    with _checked_stream(archive):
        pass


def has_volumes(archive: Path) -> bool:
    """Standard input can be read only once, so it is assumed to have some."""
    if archive == STANDARD_STREAM:
        return True
    with suppress(tarfile.TarError, OSError, EOFError, zlib.error), tarfile.open(archive, "r|gz") as file:
        return any(member.name == VOLUMES_MEMBER for member in file)
    return False  # `unpack` reports the fault


def unpack(layout: Layout, archive: Path, packed_volumes: Path | None = None) -> None:
    """Extract only a cluster's plain files and directories, readable by their owner alone. With `packed_volumes`,
    the archive of the volumes is written there, and linked."""
    parts = (layout.pki.name, layout.settings.name, layout.store.name, layout.record.name, VOLUMES_MEMBER)
    with _checked_stream(archive) as stream, tarfile.open(fileobj=stream, mode="r:") as file:
        for member in file:
            path = PurePosixPath(member.name)
            if not path.parts or path.is_absolute() or ".." in path.parts or path.parts[0] not in parts:
                raise CommandError(f"{archive} is not a backup of a cluster: it contains {member.name}")
            target = layout.root / path
            if member.isdir():
                target.mkdir(mode=0o700, exist_ok=True)
            elif member.isfile() and (content := file.extractfile(member)):
                target.parent.mkdir(mode=0o700, exist_ok=True)
                if packed_volumes and member.name == VOLUMES_MEMBER:
                    target.symlink_to(packed_volumes)
                    target = packed_volumes
                _write_file(content, target)
                if target == layout.record:  # its time is that of the backup
                    os.utime(target, (member.mtime, member.mtime))


def _write_file(content: IO[bytes], target: Path) -> None:
    try:
        with open(target, "xb", opener=_private) as copy:
            shutil.copyfileobj(content, copy, _CHUNK_BYTES)
    except OSError as error:
        if error.errno == errno.ENOSPC:  # the message must name the disk that is full
            error.filename = str(target.parent)
        raise


@contextmanager
def _checked_stream(archive: Path) -> Iterator[gzip.GzipFile]:
    """The uncompressed content. The rest is read at the end of the context, because the CRC follows tar's end
    marker."""
    try:
        with gzip.open(sys.stdin.buffer if archive == STANDARD_STREAM else archive) as stream:
            yield stream
            while stream.read(_CHUNK_BYTES):
                pass
    except (tarfile.TarError, gzip.BadGzipFile, EOFError, zlib.error) as error:
        if _is_etcd_snapshot(archive):
            raise CommandError(
                f"{archive} is a snapshot of etcd, but this command takes an archive of `kajitori backup`, which "
                "also has the cluster's keys; restore an external etcd with `etcdctl snapshot restore`"
            ) from error
        raise CommandError(
            f"{archive} is not a backup, is damaged or is incomplete ({error}): use another copy"
        ) from error


def _is_etcd_snapshot(archive: Path) -> bool:
    if archive == STANDARD_STREAM or not archive.is_file():
        return False
    with archive.open("rb") as file:
        return file.read(20)[16:] == _BOLT_MAGIC


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)

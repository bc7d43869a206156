"""Reads a backup (`archive_format`). All functions raise OSError or CommandError.

A restore reads the archive twice: first to verify it and to unpack everything but the volumes, and then for the volumes
that it has chosen. So those need no space until they are extracted.
"""

import asyncio
import errno
import io
import json
import os
import sys
import tarfile
import tempfile
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from itertools import groupby
from pathlib import Path, PurePosixPath
from typing import IO

from isal import igzip, isal_zlib

from kajitori.cluster.datadir.archive_format import (
    PIECE_BYTES,
    REMOVED,
    VOLUMES_DIRECTORY,
    VOLUMES_FIELD,
    SavedVolume,
)
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.migration.single_tar import SINGLE_TAR, SingleTar
from kajitori.kit import tar
from kajitori.kit.archives import scan_tar
from kajitori.kit.disk_space import SpaceLimit
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import waiting_for
from kajitori.kubelet.volumes.copying.directory import remove_paths

STANDARD_STREAM = Path("-")
_DAMAGE: tuple[type[Exception], ...] = (tarfile.TarError, igzip.BadGzipFile, EOFError, isal_zlib.error)
_OF_VOLUMES = (VOLUMES_DIRECTORY, SINGLE_TAR)
_BOLT_MAGIC = (0xED0CDAED).to_bytes(4, "little")
"""It follows the first page header in a database of bbolt, the format of etcd's snapshots."""


class Archive:
    """`file` can be read again. `volumes` is known after `unpack`."""

    def __init__(self, path: Path, file: IO[bytes], space: SpaceLimit) -> None:
        self.path = path
        self.volumes: dict[str, SavedVolume] = {}
        self._file, self._space = file, space
        self._single_tar = SingleTar()

    def unpack(self, saved: Layout) -> None:
        """Verify the archive, and extract a cluster's plain files and directories, readable by their owner alone."""
        parts = (saved.pki.name, saved.settings.name, saved.store.name, saved.record.name, *_OF_VOLUMES)
        with self._reading("the verification of") as file:
            for member in file:
                path = PurePosixPath(member.name)
                if not path.parts or path.is_absolute() or ".." in path.parts or path.parts[0] not in parts:
                    raise CommandError(f"{self.path} is not a backup of a cluster: it contains {member.name}")
                if member.name == SINGLE_TAR:
                    self.volumes |= self._single_tar.list_volumes(file.extractfile(member) or io.BytesIO())
                elif path.parts[0] not in _OF_VOLUMES:
                    self._unpack_member(file, member, saved.root / path)
        self.volumes |= self._read_saved_volumes(saved)

    def _unpack_member(self, file: tarfile.TarFile, member: tarfile.TarInfo, target: Path) -> None:
        if member.isdir():
            target.mkdir(mode=0o700, exist_ok=True)
        elif member.isfile():
            target.parent.mkdir(mode=0o700, exist_ok=True)
            self._space.require_essential(target.parent, member.size, f"the backup's {member.name}")
            with _naming_full_disk(target.parent), open(target, "xb", opener=_private) as copy:
                copy.writelines(_pieces_of(file, [member]))
            os.utime(target, (member.mtime, member.mtime))  # that of the record is the time of the backup

    def _read_saved_volumes(self, saved: Layout) -> dict[str, SavedVolume]:
        try:
            listed = json.loads(saved.record.read_bytes()).get(VOLUMES_FIELD, {})
            volumes = {name: SavedVolume(**values) for name, values in listed.items()}
        except FileNotFoundError:
            raise CommandError(f"{self.path} is incomplete: it has no {saved.record.name}") from None
        except (ValueError, TypeError, AttributeError) as error:
            raise CommandError(f"the {saved.record.name} in {self.path} cannot be used ({error})") from error
        if wrong := [name for name in volumes if not name or "/" in name or name.startswith(".")]:
            raise CommandError(f"{self.path} is not a backup of a cluster: it has a volume named {wrong[0]!r}")
        return volumes

    def require_room(self, names: Collection[str], directory: Path) -> None:
        """Raise NoSpace unless these volumes fit on the disk of a directory."""
        chosen = [self.volumes[name] for name in names]
        size_bytes, entries = sum(each.disk_bytes for each in chosen), sum(each.entries for each in chosen)
        self._space.require(directory, size_bytes, "the data of the volumes", files=entries)

    def extract_volumes(self, names: Collection[str], directory: Path) -> None:
        """Create these volumes in a new directory."""
        self.require_room(names, directory)
        with self._reading("the extraction of the volumes in") as file:
            asyncio.run(self._extract(file, names, directory))
        if lacking := [name for name in names if not os.path.lexists(directory / name)]:
            raise CommandError(f"{self.path} is incomplete: it has no files of volume {lacking[0]}")

    async def _extract(self, file: tarfile.TarFile, names: Collection[str], directory: Path) -> None:
        for path, members in groupby(file, lambda member: member.name.split("/")[:3]):
            pieces = _pieces_of(file, members)
            if path == [SINGLE_TAR]:
                await self._single_tar.extract(pieces, names, directory)
            elif path[0] == VOLUMES_DIRECTORY and len(path) == 3 and path[1] in names:
                volume = directory / path[1]
                volume.mkdir(mode=0o700, exist_ok=True)
                if path[2] == REMOVED:
                    remove_paths(volume, b"".join(pieces).split(b"\0"))
                else:
                    await tar.unpack_pieces(pieces, volume)

    @contextmanager
    def _reading(self, step: str) -> Iterator[tarfile.TarFile]:
        size_bytes = self._file.seek(0, os.SEEK_END)
        self._file.seek(0)

        def describe() -> str:
            return f"{step} {self.path}, at {100 * os.lseek(self._file.fileno(), 0, os.SEEK_CUR) // size_bytes} %"

        with (
            waiting_for(describe),
            _checked_stream(self.path, self._file) as stream,
            scan_tar(stream) as file,
        ):
            yield file


@contextmanager
def open_archive(path: Path, space: SpaceLimit, spool_directory: Path) -> Iterator[Archive]:
    """Open a backup. One from a pipe is first stored in `spool_directory`, in a file without a name."""
    with nullcontext(sys.stdin.buffer) if path == STANDARD_STREAM else path.open("rb") as file:
        if path != STANDARD_STREAM and file.seekable():
            yield Archive(path, file, space)
            return
        with tempfile.TemporaryFile(dir=spool_directory) as spool, _naming_full_disk(spool_directory):
            with waiting_for("the backup to arrive"):
                while piece := file.read(PIECE_BYTES):
                    space.require_essential(spool_directory, len(piece), "the backup", written_bytes=spool.tell())
                    spool.write(piece)
            yield Archive(path, spool, space)


def verify_archive(path: Path) -> None:
    with path.open("rb") as file, _checked_stream(path, file):
        pass


def has_volumes(path: Path) -> bool:
    """A pipe can be read only once, so it is assumed to have some."""
    if path == STANDARD_STREAM or path.is_fifo():
        return True
    with suppress(OSError, *_DAMAGE), igzip.open(path) as stream, scan_tar(stream) as file:
        return any(member.name.partition("/")[0] in _OF_VOLUMES for member in file)
    return False  # `unpack` reports the fault


def _pieces_of(file: tarfile.TarFile, members: Iterable[tarfile.TarInfo]) -> Iterator[bytes]:
    for member in members:
        content = file.extractfile(member) if member.isfile() else None
        while content and (piece := content.read(PIECE_BYTES)):
            yield piece


@contextmanager
def _naming_full_disk(directory: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno == errno.ENOSPC:
            error.filename = error.filename or str(directory)
        raise


@contextmanager
def _checked_stream(path: Path, file: IO[bytes]) -> Iterator[IO[bytes]]:
    """Yield the uncompressed content. The rest is read at the end, because the CRC follows tar's end marker."""
    try:
        with igzip.open(file) as stream:
            yield stream
            while stream.read(PIECE_BYTES):
                pass
    except _DAMAGE as error:
        if os.pread(file.fileno(), len(_BOLT_MAGIC), 16) == _BOLT_MAGIC:
            raise CommandError(
                f"{path} is a snapshot of etcd, but this command takes an archive of `kajitori backup`, which "
                "also has the cluster's keys; restore an external etcd with `etcdctl snapshot restore`"
            ) from error
        raise CommandError(
            f"{path} is not a backup, is damaged or is incomplete ({error}): use another copy"
        ) from error


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)

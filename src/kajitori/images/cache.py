"""Keeps the layers of built images for the next build, once each, by digest.

    blobs/sha256/DIGEST   layers, manifests and configurations
    image-KEY/            one image in the OCI layout, whose `blobs` is a link to the shared ones
    image-KEY.oci.tar     its archive, if somebody has asked for one
    NAME                  a link to a layer or an image, by what it was made from
    work-RANDOM/          the files of a running command

What was not used for longest goes first, but nothing that a running command has used.
"""

import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, NamedTuple

from kajitori.images.oci import Layer
from kajitori.kit.durability import sync_path
from kajitori.kit.system.locks import open_lock_file, try_lock

KEPT_BYTES_MAX = 5 * 2**30
ENTRIES_MAX = 3000
"""Every build lists the entries, and each new tag adds a few small ones."""
_WORK, _LOCK = "work-", "lock"
_STARTING_S = 60.0
"""A command has locked its directory within this time."""


def cache_folder() -> Path:
    root = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(root).absolute() / "kajitori" / "images"


def buildah_folder() -> Path:
    """Raises OSError."""
    directory = cache_folder().with_name("buildah")
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    return directory


def cache_key(*parts: str) -> str:
    return hashlib.sha256(os.fsencode("\0".join(parts))).hexdigest()[:16]


class _Entry(NamedTuple):
    used_s: float
    size_bytes: int
    path: Path


@contextmanager
def open_cache() -> Iterator[ImageCache]:
    """Raises OSError."""
    directory = cache_folder()
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    directory.chmod(0o700)  # images have copies of private files
    (directory / "blobs/sha256").mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory(prefix=_WORK, dir=directory) as work,
        os.fdopen(open_lock_file(Path(work, _LOCK))) as lock,
    ):
        try_lock(lock.fileno())
        cache = ImageCache(directory, Path(work))
        yield cache
        cache.make_room(0)


class ImageCache:
    """Methods raise OSError."""

    def __init__(self, directory: Path, work: Path) -> None:
        self.directory = directory
        self._work = work

    def new_directory(self) -> Path:
        """An empty directory on the cache's file system, which is deleted when the command ends."""
        return Path(tempfile.mkdtemp(dir=self._work))

    def find_blob(self, digest: str) -> Layer | None:
        """`digest` is hexadecimal."""
        path = self.directory / "blobs/sha256" / digest
        return Layer(path, digest) if digest.isalnum() and mark_used(path) else None

    def move_in(self, file: Path, digest: str = "") -> Layer:
        """Make a file of the cache's file system a blob. Its digest is computed unless it is given."""
        digest = digest or Layer.of(file).digest
        if known := self.find_blob(digest):
            file.unlink()
            return known
        sync_path(file)  # every later build trusts it, also after a power failure
        blob = file.replace(self.directory / "blobs/sha256" / digest)
        mark_used(blob)
        return Layer(blob, digest)

    def copy_in(self, content: IO[bytes], size_bytes: int) -> Layer:
        self.make_room(size_bytes)
        draft = self.new_directory() / "blob"
        with draft.open("wb") as file:
            shutil.copyfileobj(content, file, 1 << 20)
        return self.move_in(draft)

    def add_document(self, content: bytes) -> Layer:
        draft = self.new_directory() / "blob"
        draft.write_bytes(content)
        return self.move_in(draft)

    def find_layer(self, name: str) -> Layer | None:
        """The layer that was given this name."""
        path = self.directory / name
        if path.is_symlink():
            return self.find_blob(path.readlink().name)
        return self.add_layer(name, path) if path.is_file() else None

    def add_layer(self, name: str, file: Path) -> Layer:
        layer = self.move_in(file)
        self.link(name, layer.path)
        return layer

    def link(self, name: str, target: Path) -> None:
        draft = self.new_directory() / "link"
        draft.symlink_to(target.relative_to(self.directory))
        draft.replace(self.directory / name)

    def make_room(self, size_bytes: int) -> None:
        """Remove entries until a new one of this size fits within the bound."""
        entries = sorted(self._list_entries())
        total_bytes, count = size_bytes + sum(each.size_bytes for each in entries), len(entries)
        in_use_since_s = self._find_oldest_command()
        for entry in entries:
            if entry.used_s >= in_use_since_s or (total_bytes <= KEPT_BYTES_MAX and count <= ENTRIES_MAX):
                break
            _remove(entry.path)
            total_bytes, count = total_bytes - entry.size_bytes, count - 1

    def list_unused(self, kept_digests: Collection[str]) -> dict[Path, int]:
        """The sizes of all entries but these blobs, and those of running commands."""
        in_use_since_s = self._find_oldest_command()
        idle = (each for each in self._list_entries() if each.used_s < in_use_since_s)
        return {each.path: each.size_bytes for each in idle if f"sha256:{each.path.name}" not in kept_digests}

    def remove(self, paths: Collection[Path]) -> None:
        for path in paths:
            _remove(path)

    def _list_entries(self) -> Iterator[_Entry]:
        """Also removes the links whose targets are gone."""
        for directory in (self.directory, self.directory / "blobs/sha256"):
            for each in list(os.scandir(directory)):
                if each.name == "blobs" or each.name.startswith(_WORK):
                    continue
                with suppress(FileNotFoundError):  # another command removes it
                    if not each.is_symlink():
                        status = each.stat()
                        yield _Entry(max(status.st_atime, status.st_mtime), status.st_size, Path(each.path))
                    elif not Path(each.path).exists():
                        Path(each.path).unlink()

    def _find_oldest_command(self) -> float:
        """When the oldest running command began. Also removes what killed ones have left."""
        starts_s = [(self._work / _LOCK).stat().st_mtime]
        for work in self.directory.glob(f"{_WORK}*"):
            with suppress(FileNotFoundError), os.fdopen(open_lock_file(work / _LOCK)) as lock:
                began_s = os.fstat(lock.fileno()).st_mtime
                if work == self._work or began_s > time.time() - _STARTING_S or not try_lock(lock.fileno()):
                    starts_s.append(began_s)
                else:
                    _remove(work)
        return min(starts_s)


def mark_used(path: Path) -> bool:
    """Returns whether it exists."""
    try:
        os.utime(path, ns=(time.time_ns(), path.stat().st_mtime_ns))
    except FileNotFoundError:
        return False
    return True


def _remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)

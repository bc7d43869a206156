"""Builds a directory from the passes of a copy. All functions raise OSError."""

import os
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.kit import tar
from kajitori.kit.disk_space import NoSpace, SpaceLimit
from kajitori.kit.durability import open_directory, sync_file_system
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.runtime.pause import Containers
from kajitori.kubelet.volumes.copying.moment import Copy, OpenTemporary, copy_at_one_moment
from kajitori.kubelet.volumes.copying.source import Source, Usage


@dataclass(frozen=True, slots=True)
class _Directory:
    """A receiver that extracts the copy."""

    path: Path

    async def add_files(self, archive: int) -> None:
        await tar.unpack(archive, self.path)

    async def add_changes(self, removed: Sequence[bytes], archive: int) -> None:
        await in_own_thread(lambda: remove_paths(self.path, removed))
        await tar.unpack(archive, self.path)


async def copy_to_directory(
    source: Source, usage: Usage, target: Path, containers: Containers, open_temporary: OpenTemporary
) -> float:
    """Copy `source` at one moment into an existing directory. Returns `Copy.since_s`."""
    copy = Copy(source, usage, _Directory(target))
    await copy_at_one_moment([copy], containers, open_temporary)
    if copy.error is not None:
        raise copy.error
    return copy.since_s


def remove_paths(copy: Path, paths: Iterable[bytes]) -> None:
    """Delete these entries of a copy. With each directory, they must name all that it has."""
    for path in sorted(paths, reverse=True):  # a directory's entries come before it
        *parents, name = path.split(b"/")
        if not parents or b".." in (*parents, name):
            continue
        # An entry that vanished while it was packed is in no copy.
        with suppress(FileNotFoundError, NotADirectoryError), _opening_inside(copy, parents) as parent:
            try:
                os.unlink(name, dir_fd=parent)
            except IsADirectoryError:
                os.rmdir(name, dir_fd=parent)


@contextmanager
def _opening_inside(top: Path, names: Iterable[bytes]) -> Iterator[int]:
    """Open a subdirectory. A pod has chosen the names, so a link counts as no directory."""
    here = os.open(top, os.O_PATH | os.O_DIRECTORY)
    try:
        for name in names:
            above, here = here, os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=here)
            os.close(above)
        yield here
    finally:
        os.close(here)


class CopySpace:
    """Promises disk space to the copies that a node makes at the same time."""

    def __init__(self, space: SpaceLimit) -> None:
        self._space = space
        self._promised_bytes = 0

    @asynccontextmanager
    async def promised(self, usage: Usage, target: Path) -> AsyncIterator[None]:
        """Raises unless `target` has room for a copy, beside the copies in progress."""
        try:
            self._space.require(target, self._promised_bytes + usage.disk_bytes, "the copy", files=usage.entries)
        except NoSpace as error:
            raise OSError(f"no space left on the node: {error}: free disk space") from None
        self._promised_bytes += usage.disk_bytes
        try:
            yield
        finally:
            self._promised_bytes -= usage.disk_bytes


@asynccontextmanager
async def flushed(directory: Path) -> AsyncIterator[None]:
    """Waits at the end of the context until the directory's file system is on disk, and raises if a write was lost."""
    with open_directory(directory) as disk:
        yield
        try:
            await in_own_thread(lambda: sync_file_system(disk))
        except OSError as error:
            raise OSError(f"the data did not reach the disk ({error.strerror}): check the node's free space") from error

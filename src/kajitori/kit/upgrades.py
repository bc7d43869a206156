"""Notices that the files from which a daemon was started have been replaced, as by `apt upgrade`."""

import shutil
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.clock import Clock

CHECK_EVERY_S = 10.0


class FileVersion(NamedTuple):
    inode: int
    size: int
    modified_ns: int


class UpgradeWatch:
    """Compares files with what they were when the watch was created. `find_files` may give None for a missing one."""

    def __init__(self, find_files: Callable[[], Iterable[Path | str | None]]) -> None:
        self._find_files = find_files
        self._original = self._last = self._read()

    def has_changed(self) -> bool:
        """Call this every `CHECK_EVERY_S`. A change counts once the files have been the same for two calls, because a
        package's files are installed one after the other."""
        before, self._last = self._last, self._read()
        return self._last == before and self._last != self._original

    def _read(self) -> list[FileVersion | None]:
        return [read_file_version(Path(file)) if file else None for file in self._find_files()]


def read_file_version(file: Path) -> FileVersion | None:
    try:
        status = file.stat()
    except OSError:
        return None
    return FileVersion(status.st_ino, status.st_size, status.st_mtime_ns)


async def wait_for_upgrade(program: str, clock: Clock) -> None:
    """Return when another version of the program is installed. A removal is no upgrade."""
    watch = UpgradeWatch(lambda: [shutil.which(program)])
    while not (watch.has_changed() and shutil.which(program)):
        await clock.sleep(CHECK_EVERY_S)

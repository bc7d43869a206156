"""The free space that our own work leaves on a disk, so that it never makes a node evict pods. Raises OSError."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

MIB = 1 << 20
THRESHOLD_BYTES, THRESHOLD_PERCENT = 1024 * MIB, 5
"""A node evicts pods below the smaller of these, unless its owner has set other thresholds."""
_HEADROOM = 1.25
"""Pods keep writing while we work, so we stop a little above the threshold."""
_ESSENTIAL_SHARE = 0.25


class NoSpace(OSError):
    """Work was rejected before it began. The message names the disk and the amounts, but no remedy."""


@dataclass(frozen=True, slots=True)
class SpaceLimit:
    """The default threshold holds on every disk. The fields are a higher one that an owner has set for `node_disk`."""

    node_disk: str = ""
    node_bytes: int = 0
    node_percent: float = 0.0

    def room_bytes(self, directory: Path) -> int:
        """Return how much may be written to the directory's disk. It is negative on a disk that is too full already."""
        free_bytes, threshold_bytes = self._read_disk(directory)
        return free_bytes - int(threshold_bytes * _HEADROOM)

    def _read_disk(self, directory: Path) -> tuple[int, float]:
        """Return the free space, and the threshold."""
        disk = os.statvfs(directory)
        capacity_bytes = disk.f_blocks * disk.f_frsize
        threshold = min(THRESHOLD_BYTES, capacity_bytes * THRESHOLD_PERCENT / 100)
        if os.path.exists(self.node_disk) and Path(self.node_disk).stat().st_dev == directory.stat().st_dev:  # noqa: PTH110
            threshold = max(threshold, self.node_bytes, capacity_bytes * self.node_percent / 100)
        return disk.f_bavail * disk.f_frsize, threshold

    def require(self, directory: Path, size_bytes: int, purpose: str, *, files: int = 0) -> None:
        """Raise NoSpace unless this much can be written to the directory's disk, in this many new files."""
        disk = os.statvfs(directory)
        if size_bytes > (room_bytes := self.room_bytes(directory)):
            raise NoSpace(
                f"{purpose} needs {describe_size(size_bytes)} in {directory.resolve()}, but only "
                f"{max(room_bytes, 0) // MIB} MiB are free above the eviction threshold and its margin"
            )
        # A file system without a fixed number of inodes reports none.
        if disk.f_files and files > (room := max(0, disk.f_favail - disk.f_files * THRESHOLD_PERCENT // 100)):
            raise NoSpace(
                f"{purpose} needs {files} inodes in {directory.resolve()}, but only {room} are free above the "
                "eviction threshold"
            )

    def require_essential(self, directory: Path, size_bytes: int, purpose: str, *, written_bytes: int = 0) -> None:
        """Like `require`, for a cluster's objects and keys. So that they can be saved and restored on a disk that is
        nearly full, they may take a part of what is left, unless that crosses the threshold. `written_bytes` is what
        the same work has taken already."""
        free_bytes, threshold_bytes = self._read_disk(directory)
        crosses = free_bytes >= threshold_bytes > free_bytes - size_bytes
        if crosses or written_bytes + size_bytes > free_bytes * _ESSENTIAL_SHARE:
            self.require(directory, size_bytes, purpose)

    def choose_directory(self, directories: Sequence[Path], size_bytes: int, purpose: str) -> Path:
        """Return the first writable directory that has this much room. Raises NoSpace about the last one."""
        writable = [each for each in directories if os.access(each, os.W_OK)] or directories
        for directory in writable[:-1]:
            if self.room_bytes(directory) >= size_bytes:
                return directory
        self.require(writable[-1], size_bytes, purpose)
        return writable[-1]

    def temporary_file(self, directories: Sequence[Path], size_bytes: int, purpose: str) -> BinaryIO:
        """Open a file without a name in such a directory. Even a killed process leaves nothing behind."""
        import tempfile  # slow to import, and every command imports this module

        return tempfile.TemporaryFile(dir=self.choose_directory(directories, size_bytes, purpose))


def describe_size(size_bytes: int) -> str:
    return f"{-(-size_bytes // MIB)} MiB"

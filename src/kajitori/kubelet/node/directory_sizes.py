"""Counts the files that pods have written, for limits, evictions and statistics.

A directory is counted once for all who ask, in the background. The counts take turns in short slices, so a directory
with millions of files delays neither the small ones nor whoever asked.
"""

import asyncio
import os
import stat
from collections.abc import Collection, Generator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.clock import Clock, within
from kajitori.kit.tree_walk import walk_directories

SLICE_ENTRIES = 2000
SLICES_AT_ONCE = 2
REST = 20
"""Counting a directory takes at most one part in this many of the time, unless the node is short of disk space."""
UNUSED_S = 600.0
"""A directory that nobody has asked about for this long is forgotten."""


class DirectorySize(NamedTuple):
    size_bytes: int = 0
    inodes: int = 0
    is_whole: bool = False
    """Otherwise, the directory has at least this size."""


def count_in_slices(root: Path) -> Generator[DirectorySize]:
    """Yield the total so far after each slice. A file with several names counts once, and other file systems not at
    all. A missing directory is empty."""
    size_bytes = inodes = entries = 0
    linked: set[int] = set()
    try:
        device = root.stat().st_dev
        with closing(walk_directories(root)) as visits:
            for visit in visits:
                size_bytes += visit.status.st_blocks * 512
                inodes += 1
                for name, status in _read_entries(visit.descriptor):
                    if (entries := entries + 1) % SLICE_ENTRIES == 0:
                        yield DirectorySize(size_bytes, inodes)
                    if status.st_dev != device or status.st_ino in linked:
                        continue
                    if stat.S_ISDIR(status.st_mode):
                        visit.subdirectories.append(name)
                        continue
                    if status.st_nlink > 1:
                        linked.add(status.st_ino)
                    size_bytes += status.st_blocks * 512
                    inodes += 1
    except OSError as error:
        yield DirectorySize(size_bytes, inodes, is_whole=isinstance(error, FileNotFoundError) and not inodes)
    else:
        yield DirectorySize(size_bytes, inodes, is_whole=True)


def _read_entries(directory: int) -> Generator[tuple[str, os.stat_result]]:
    with suppress(OSError), os.scandir(directory) as entries:
        for entry in entries:
            try:
                status = entry.stat(follow_symlinks=False)
            except OSError:  # it has vanished
                continue
            yield entry.name, status


@dataclass(slots=True)
class _Directory:
    size: DirectorySize = field(default_factory=DirectorySize)
    """The last whole count, or what a count has found so far if that is more."""
    began_s: float = float("-inf")
    took_s: float = 0.0
    asked_s: float = 0.0
    counting: asyncio.Task[None] | None = None


class DirectorySizes:
    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._directories: dict[Path, _Directory] = {}
        self._turns = asyncio.Semaphore(SLICES_AT_ONCE)

    async def measure(
        self, paths: Collection[Path], *, age_max_s: float, wait_s: float, is_urgent: bool = False
    ) -> dict[Path, DirectorySize]:
        """Count the directories whose sizes are older than `age_max_s`, and return what is known after `wait_s` at the
        latest. With `is_urgent`, a large directory gets no rest."""
        now_s = self._clock.monotonic()
        directories = {path: self._directories.setdefault(path, _Directory()) for path in paths}
        for path, directory in directories.items():
            directory.asked_s = now_s
            rest_s = 0.0 if is_urgent else REST * directory.took_s
            if directory.counting is None and now_s - directory.began_s >= max(age_max_s, rest_s):
                directory.counting = asyncio.create_task(self._count(path, directory), name=f"counting {path}")
        self._forget_unused(now_s)

        if counts := [each.counting for each in directories.values() if each.counting is not None]:
            with suppress(TimeoutError):
                await within(self._clock, wait_s, asyncio.wait(counts))
        return {path: directory.size for path, directory in directories.items()}

    def close(self) -> None:
        """End the counts that are in progress."""
        self._forget_unused(float("inf"))

    def _forget_unused(self, now_s: float) -> None:
        for path in [path for path, each in self._directories.items() if now_s - each.asked_s > UNUSED_S]:
            if counting := self._directories.pop(path).counting:
                counting.cancel()

    async def _count(self, path: Path, directory: _Directory) -> None:
        directory.began_s, directory.took_s = self._clock.monotonic(), 0.0
        slices, found = count_in_slices(path), DirectorySize()
        try:
            while not found.is_whole:
                async with self._turns:
                    began_s = self._clock.monotonic()
                    further = await asyncio.to_thread(next, slices, None)
                    directory.took_s += self._clock.monotonic() - began_s
                if further is None:  # the walk has failed, so the last size may be outdated too
                    directory.size = found
                    return
                found = further
                if found.is_whole or found.size_bytes > directory.size.size_bytes:
                    directory.size = found._replace(is_whole=found.is_whole or directory.size.is_whole)
        finally:
            directory.counting = None

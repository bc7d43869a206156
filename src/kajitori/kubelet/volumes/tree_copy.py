"""Copies the files of a volume that pods may be writing to. All functions raise OSError."""

import asyncio
import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from kajitori.kit.durability import open_directory, sync_file_system
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.command import run

_MIB = 2**20
_RESERVE_MAX_BYTES, _RESERVE_SHARE = 1024 * _MIB, 0.05
_MARGIN_S = 0.1
"""A file's change time comes from a coarse clock, and is set when a write begins."""
_FREEZE = """
trap '' HUP INT TERM PIPE
fsfreeze --unfreeze "$1" 2>/dev/null
fsfreeze --freeze "$1" || exit
echo frozen
read -r _
fsfreeze --unfreeze "$1"
"""
"""It thaws the file system when its input is closed, which also happens when the node agent is killed."""


class CopySpace:
    """A copy that fills the disk would also fail the writes of other pods, each time that it is retried."""

    def __init__(self) -> None:
        self._promised_bytes = 0

    @asynccontextmanager
    async def reserved(self, source: Path, target: Path) -> AsyncIterator[None]:
        """Raises unless `target` has space for a copy of `source`, beside the copies in progress."""
        size_bytes = await _size_of(source)
        require_space(target, size_bytes, "a copy", self._promised_bytes)
        self._promised_bytes += size_bytes
        try:
            yield
        finally:
            self._promised_bytes -= size_bytes


def require_space(directory: Path, size_bytes: int, purpose: str, promised_bytes: int = 0) -> None:
    """Raises unless the directory's disk keeps a reserve after `size_bytes` and `promised_bytes` are written."""
    disk = os.statvfs(directory)
    reserve_bytes = min(_RESERVE_MAX_BYTES, int(disk.f_blocks * disk.f_frsize * _RESERVE_SHARE))
    if promised_bytes + size_bytes + reserve_bytes > disk.f_bavail * disk.f_frsize:
        needed = f"{-(-size_bytes // _MIB)}Mi and a reserve of {-(-reserve_bytes // _MIB)}Mi"
        raise OSError(f"no space left on the node for {purpose} of {needed}: free disk space")


async def _size_of(source: Path) -> int:
    if not await asyncio.to_thread(source.is_dir):
        raise OSError(f"the source directory {source} is missing")
    _, output = await run("du", "--summarize", "--one-file-system", "--block-size=1", str(source))
    total = output.rpartition("\n")[2].partition("\t")[0]  # earlier lines name files that have vanished
    if not total.isdecimal():
        raise OSError(f"cannot measure {source}: {output[-500:]}")
    return int(total)


@asynccontextmanager
async def frozen(mount_point: Path) -> AsyncIterator[None]:
    """Writes to the file system block during the context."""
    pipe = asyncio.subprocess.PIPE
    words = ("sh", "-c", _FREEZE, "sh", str(mount_point))
    guard = await asyncio.create_subprocess_exec(
        *words, stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.STDOUT, start_new_session=True
    )
    assert guard.stdin is not None and guard.stdout is not None
    try:
        if (line := (await guard.stdout.readline()).decode(errors="replace").strip()) != "frozen":
            raise OSError(f"cannot freeze the volume: {line}")
        yield
    finally:
        guard.stdin.close()
        await guard.wait()


async def thaw(mount_point: Path) -> None:
    """For a file system that may have stayed frozen, because the process that thaws it was killed too."""
    await run("fsfreeze", "--unfreeze", str(mount_point))


async def mark_changes(directory: Path) -> float:
    """A time that the change time of every file below the directory exceeds once the file is written again."""
    await _flush_file_system(directory)  # shortens the next one, during which writes count as changes
    since_s = time.time() - _MARGIN_S
    # A write through a memory mapping updates the change time only if its page was clean.
    await _flush_file_system(directory)
    return since_s


async def _flush_file_system(directory: Path) -> None:
    status, output = await run("sync", "--file-system", str(directory))
    if status:
        raise OSError(f"sync failed with exit status {status} ({output}): check the node's disk")


@asynccontextmanager
async def flushed(directory: Path) -> AsyncIterator[None]:
    """Waits at the end of the context until the directory's file system is on disk, and raises if a write was lost."""
    with open_directory(directory) as disk:
        yield
        try:
            await in_own_thread(lambda: sync_file_system(disk))
        except OSError as error:
            raise OSError(f"the data did not reach the disk ({error.strerror}): check the node's free space") from error


@asynccontextmanager
async def unchanged(directory: Path) -> AsyncIterator[None]:
    """Raises at the end of the context if anything below the directory has changed during it."""
    since_s = await mark_changes(directory)
    yield
    status, found = await run("find", str(directory), "-xdev", "-newerct", f"@{since_s:.3f}", "-printf", "x", "-quit")
    if status or found:
        raise OSError(
            "files changed during the copy: pause the volume's writers, use a StorageClass with enforceSize, or set "
            'requireConsistency: "false" in the VolumeSnapshotClass'
        )

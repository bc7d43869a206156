"""The ext4 image that enforces the size of a local-path volume. It is a sparse file, mounted through a loop device.

`mount` reuses a file's loop device, so all pods of a machine share one file system. All functions raise OSError.
"""

import asyncio
import fcntl
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from kajitori.api.local_path import IMAGE_FILE
from kajitori.kit.files import replace_file
from kajitori.kit.mounts import is_mount
from kajitori.kubelet.command import run
from kajitori.kubelet.volumes.problems import CannotGrow

SIZE_FILE = "size"
"""The size of the file system in bytes. The image is larger after an expansion that failed halfway."""
_LOCK_POLL_S = 0.05
"""A snapshot holds the lock for long. Waiting in threads could use up the pool that all pods share."""
_REPAIRED = 1
"""The exit status of e2fsck after it has corrected errors."""


async def create_image(directory: Path, size_bytes: int) -> None:
    image = directory / IMAGE_FILE
    image.touch(mode=0o600)
    os.truncate(image, size_bytes)
    await _run("mkfs.ext4", "-q", "-F", "-m0", "-T", "default", "-E", "lazy_journal_init=1", str(image))
    _record_size(directory, size_bytes)


async def mount_image(directory: Path, target: Path, size_bytes: int = 0) -> None:
    """An image that is smaller than `size_bytes` and not in use is expanded first."""
    if is_mount(target):
        return
    image = str(directory / IMAGE_FILE)
    async with locked(directory):
        if _size(directory) < size_bytes and not await _loop_device(directory):
            await _run("e2fsck", "-f", "-p", image, also_fine=_REPAIRED)
            await _grow(directory, size_bytes, "")
        await asyncio.to_thread(target.mkdir, mode=0o750, parents=True, exist_ok=True)
        await _run("mount", "-t", "ext4", "-o", "loop,discard", image, str(target))


async def unmount_image(target: Path) -> None:
    if is_mount(target):
        await _run("umount", str(target))


async def grow_mounted_image(directory: Path, size_bytes: int) -> None:
    async with locked(directory):
        if _size(directory) >= size_bytes:
            return
        if not (device := await _loop_device(directory)):
            raise CannotGrow("the volume is no longer mounted")
        try:
            await _grow(directory, size_bytes, device)
        except OSError as error:
            raise CannotGrow(f"{error}; the volume also expands when all of its pods are recreated") from error


async def _grow(directory: Path, size_bytes: int, device: str) -> None:
    image = directory / IMAGE_FILE
    os.truncate(image, max(size_bytes, image.stat().st_size))
    if device:
        await _run("losetup", "--set-capacity", device)
    await _run("resize2fs", device or str(image))
    _record_size(directory, size_bytes)


async def _loop_device(directory: Path) -> str:
    found = await _run("losetup", "--noheadings", "--output", "NAME", "--associated", str(directory / IMAGE_FILE))
    return found.partition("\n")[0]


def _size(directory: Path) -> int:
    return int((directory / SIZE_FILE).read_text())


def _record_size(directory: Path, size_bytes: int) -> None:
    replace_file(directory / SIZE_FILE, b"%d\n" % size_bytes, durable=True)


@asynccontextmanager
async def locked(directory: Path) -> AsyncIterator[None]:
    """Excludes the machine's other nodes: two loop devices for one image would corrupt it."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        while not _try_lock(descriptor):  # noqa: ASYNC110
            await asyncio.sleep(_LOCK_POLL_S)
        yield
    finally:
        os.close(descriptor)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


async def _run(*words: str, also_fine: int = 0) -> str:
    try:
        code, output = await run(*words)
    except FileNotFoundError:
        raise OSError(f"{words[0]} is not installed on the node: install e2fsprogs and util-linux") from None
    if code not in (0, also_fine):
        raise OSError(f"{words[0]} failed with exit status {code}: {output}")
    return output

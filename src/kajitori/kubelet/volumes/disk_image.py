"""The ext4 image that enforces the size of a local-path volume. It is a sparse file, mounted through a loop device.

`mount` reuses a file's loop device, so all pods of a machine share one file system. All functions raise OSError.
"""

import asyncio
import errno
import fcntl
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from kajitori.api.local_path import IMAGE_FILE
from kajitori.kit.files import replace_file
from kajitori.kit.mounts import is_mount
from kajitori.kubelet.command import run
from kajitori.kubelet.volumes.problems import CannotGrow, ExpansionInfeasible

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
    """An image that is smaller than `size_bytes` and not in use is expanded first. If that fails, it is mounted
    with its old size; the expansion of the mounted volume then reports the error."""
    if is_mount(target):
        return
    image = str(directory / IMAGE_FILE)
    async with locked(directory) as lock:
        if _size(directory) < size_bytes and not await _loop_device(directory):
            await _run("e2fsck", "-f", "-p", image, also_fine=_REPAIRED, lock=lock)
            with suppress(OSError):
                await _grow(directory, size_bytes, "", lock)
        await asyncio.to_thread(target.mkdir, mode=0o750, parents=True, exist_ok=True)
        await _run("mount", "-t", "ext4", "-o", "loop,discard", image, str(target))


async def unmount_image(target: Path) -> None:
    if is_mount(target):
        await _run("umount", str(target))


async def grow_mounted_image(directory: Path, size_bytes: int) -> None:
    async with locked(directory) as lock:
        if _size(directory) >= size_bytes:
            return
        if not (device := await _loop_device(directory)):
            raise CannotGrow("the volume is no longer mounted")
        try:
            await _grow(directory, size_bytes, device, lock)
        except OSError as error:
            if error.errno == errno.EFBIG:
                raise ExpansionInfeasible("the node's file system allows no file of this size: request less") from error
            raise CannotGrow(f"{error}; the volume also expands when all of its pods are recreated") from error


async def _grow(directory: Path, size_bytes: int, device: str, lock: int) -> None:
    image = directory / IMAGE_FILE
    os.truncate(image, max(size_bytes, image.stat().st_size))
    if device:
        await _run("losetup", "--set-capacity", device)
    await _run("resize2fs", device or str(image), f"{size_bytes // 1024}K", lock=lock)
    _record_size(directory, size_bytes)


async def _loop_device(directory: Path) -> str:
    found = await _run("losetup", "--noheadings", "--output", "NAME", "--associated", str(directory / IMAGE_FILE))
    return found.partition("\n")[0]


def _size(directory: Path) -> int:
    return int((directory / SIZE_FILE).read_text())


def _record_size(directory: Path, size_bytes: int) -> None:
    replace_file(directory / SIZE_FILE, b"%d\n" % size_bytes, durable=True)


@asynccontextmanager
async def locked(directory: Path) -> AsyncIterator[int]:
    """Excludes the machine's other nodes: two loop devices for one image would corrupt it."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        while not _try_lock(descriptor):  # noqa: ASYNC110
            await asyncio.sleep(_LOCK_POLL_S)
        yield descriptor
    finally:
        os.close(descriptor)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


async def _run(*words: str, also_fine: int = 0, lock: int | None = None) -> str:
    """A program that is given the `lock` holds it until it exits, even if the node agent is killed."""
    try:
        code, output = await run(*words, pass_fds=() if lock is None else (lock,))
    except FileNotFoundError:
        raise OSError(f"{words[0]} is not installed on the node: install e2fsprogs and util-linux") from None
    if code not in (0, also_fine):
        raise OSError(f"{words[0]} failed with exit status {code}: {output}")
    return output

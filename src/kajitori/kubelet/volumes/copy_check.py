"""Compares a copy with its source, which pods may have changed since. All functions raise OSError.

A loop device can acknowledge a write of which a full disk took only a part, so a copy in a disk image is read back.
"""

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

_CHUNK_BYTES = 1 << 20
_VANISHED = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def verify_copy(source: Path, copy: Path, since_s: float) -> None:
    """Raises unless each entry of `source` that has not changed since `since_s` has its type and content in `copy`."""
    with ExitStack() as stack:
        origin, target = (_open(stack, str(path), os.O_RDONLY | os.O_DIRECTORY) for path in (source, copy))
        pending = ["."]
        while pending:
            path = pending.pop()
            try:
                pending += _compare(path, origin, target, since_s)
            except OSError as error:
                if error.errno not in _VANISHED:
                    raise


def _compare(path: str, origin: int, target: int, since_s: float) -> list[str]:
    """Returns the entries of a directory. A container may replace any part of `path` by a link meanwhile, so only
    what is on the source's file system is opened for reading, and errors name no file."""
    with ExitStack() as stack:
        original = _open(stack, path, os.O_PATH | os.O_NOFOLLOW, origin)
        status = os.fstat(original)
        if stat.S_ISSOCK(status.st_mode) or status.st_dev != os.fstat(origin).st_dev:
            return []  # these are not copied
        try:
            copied = _open(stack, path, os.O_PATH | os.O_NOFOLLOW, target)
        except FileNotFoundError, NotADirectoryError:
            is_equal = False
        else:
            is_equal = stat.S_IFMT(os.fstat(copied).st_mode) == stat.S_IFMT(status.st_mode)
        if is_equal and stat.S_ISDIR(status.st_mode):
            return [f"{path}/{name}" for name in os.listdir(f"/proc/self/fd/{original}")]  # noqa: PTH208
        if is_equal and stat.S_ISREG(status.st_mode) and status.st_ctime < since_s:
            files = (_open(stack, f"/proc/self/fd/{each}", os.O_RDONLY) for each in (original, copied))
            is_equal = _same_content(*files)
        if not is_equal and os.fstat(original).st_ctime < since_s:
            raise OSError("the copy differs from its source: check the node's free disk space and its kernel log")
        return []


def _same_content(one: int, other: int) -> bool:
    return os.fstat(one).st_size == os.fstat(other).st_size and all(
        os.pread(one, _CHUNK_BYTES, offset) == os.pread(other, _CHUNK_BYTES, offset) for offset in _data_offsets(one)
    )


def _data_offsets(file: int) -> Iterator[int]:
    """The offsets of chunks that cover everything except the file's holes."""
    offset = 0
    while True:
        try:
            offset = os.lseek(file, offset, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:
                return
            raise
        yield offset
        offset += _CHUNK_BYTES


def _open(stack: ExitStack, path: str, flags: int, directory: int | None = None) -> int:
    descriptor = os.open(path, flags | os.O_CLOEXEC, dir_fd=directory)
    stack.callback(os.close, descriptor)
    return descriptor

"""Exclusive locks between processes. A lock ends when its descriptor is closed, or with its process. Functions raise
OSError, and without `wait` BlockingIOError for a lock that is taken."""

import mmap
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kajitori.kit.waiting import poll, waiting_for

DIRECTORY_LIMIT_S = 600.0
_RETRY_S = 0.02

if sys.platform == "win32":
    import _winapi
    import errno
    import msvcrt
    import time

    _LOCKED_BYTE = 1 << 30
    """Other processes cannot read a locked byte, so it lies far beyond the content."""
    _SHARE_ALL, _OPEN_EXISTING, _OPEN_ALWAYS = 7, 3, 4

    def open_lock_file(path: Path, *, create: bool = True) -> int:
        access, how = _winapi.GENERIC_READ | _winapi.GENERIC_WRITE, _OPEN_ALWAYS if create else _OPEN_EXISTING
        try:
            handle = _winapi.CreateFile(str(path), access, _SHARE_ALL, _winapi.NULL, how, 0, _winapi.NULL)
        except OSError as error:
            raise OSError(error.errno, error.strerror, str(path)) from error
        return msvcrt.open_osfhandle(handle, os.O_NOINHERIT)

    def lock(descriptor: int, *, wait: bool = True) -> None:
        position = os.lseek(descriptor, 0, os.SEEK_CUR)
        os.lseek(descriptor, _LOCKED_BYTE, os.SEEK_SET)
        try:
            while not _is_taken_now(descriptor):
                if not wait:
                    raise BlockingIOError(errno.EAGAIN, "the file is locked")
                time.sleep(_RETRY_S)
        finally:
            os.lseek(descriptor, position, os.SEEK_SET)

    def _is_taken_now(descriptor: int) -> bool:
        try:
            msvcrt.locking(descriptor, msvcrt.LK_NBLCK, 1)
        except PermissionError:
            return False
        return True

    def _open_for_directory(path: Path) -> int:
        return open_lock_file(path / ".lock")  # Windows locks only files

    def _lock_range(descriptor: int) -> None:
        lock(descriptor, wait=False)

else:
    import fcntl

    def _lock_range(descriptor: int) -> None:
        fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
        fcntl.lockf(descriptor, fcntl.LOCK_UN, 1)
        lock(descriptor, wait=False)

    def open_lock_file(path: Path, *, create: bool = True) -> int:
        """Open or create a private file for reading and writing. It can be deleted while it is open."""
        return os.open(path, os.O_RDWR | (os.O_CREAT if create else 0), 0o600)

    def lock(descriptor: int, *, wait: bool = True) -> None:
        """Exclude all who have opened the file separately. They can still read it."""
        fcntl.flock(descriptor, fcntl.LOCK_EX if wait else fcntl.LOCK_EX | fcntl.LOCK_NB)

    def _open_for_directory(path: Path) -> int:
        return os.open(path, os.O_RDONLY | os.O_DIRECTORY)


def holder_of(path: Path) -> int | None:
    """The process that has locked a file. Only Linux shows this (proc_locks(5))."""
    if sys.platform == "linux":
        found = path.stat()
        file = f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}"
        rows = (line.split() for line in Path("/proc/locks").read_text().splitlines())
        return next((int(row[4]) for row in rows if row[1] == "FLOCK" and row[5] == file and int(row[4]) > 0), None)
    else:
        return None


def try_lock(descriptor: int) -> bool:
    """Returns whether this descriptor now has the lock."""
    try:
        lock(descriptor, wait=False)
    except BlockingIOError:
        return False
    return True


@contextmanager
def locked_directory(path: Path, *, wait: bool = True) -> Iterator[None]:
    """With `wait`, raises CommandError if the lock stays taken."""
    descriptor = _open_for_directory(path)
    try:
        if not wait:
            lock(descriptor, wait=False)
        elif not try_lock(descriptor):
            with waiting_for(f"another process, which has locked {path}", "see `lslocks`, and end that process"):
                poll(lambda: try_lock(descriptor), DIRECTORY_LIMIT_S, _RETRY_S)
        yield
    finally:
        os.close(descriptor)


def try_database_locking(descriptor: int) -> None:
    """Do to a file that is not empty what SQLite's write-ahead log needs: lock a range, and share it as memory."""
    _lock_range(descriptor)
    mmap.mmap(descriptor, 0).close()

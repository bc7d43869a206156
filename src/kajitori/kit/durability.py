"""Waits until files are on disk, and reports the write errors that the page cache has hidden. All functions raise
OSError."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kajitori.kit.system import files
from kajitori.kit.system.libc import libc


def sync_path(path: Path) -> None:
    """Flush a file's content, or a directory's entries."""
    try:
        files.flush(path)
    except OSError as error:
        if error.errno != errno.EINVAL:  # some network file systems cannot flush a directory
            raise OSError(error.errno, error.strerror, str(path)) from error


def rename(source: Path, target: Path) -> None:
    """Replace `target` and flush both directories. The content of `source` must be on disk already."""
    files.replace(source, target)
    for directory in dict.fromkeys((target.parent, source.parent)):
        sync_path(directory)


@contextmanager
def open_directory(path: Path) -> Iterator[int]:
    descriptor = files.open_directory(path)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def sync_file_system(descriptor: int) -> None:
    """Flush a whole file system. Open `descriptor` before writing: syncfs(2) reports the errors since then, including
    those that another process has seen first."""
    import ctypes  # slow to import, and every command imports this module

    if libc().syncfs(descriptor):
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


@contextmanager
def syncing_file_system(directory: Path) -> Iterator[None]:
    """Flush what any process writes to the directory's file system during the context."""
    with open_directory(directory) as descriptor:
        yield
        sync_file_system(descriptor)

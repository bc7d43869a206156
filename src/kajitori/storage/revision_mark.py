"""A file outside a store that holds a revision which the store has reached. A store below it has lost writes.

Invariant: a revision is written here only after it is durable in the store. So a crash can leave the mark behind the
store, but never ahead of it. The file is overwritten in place, which needs no free space.
"""

import os
from contextlib import suppress
from pathlib import Path

from kajitori.kit.durability import sync_path
from kajitori.storage.interface import Revision


def read_mark(path: Path) -> Revision | None:
    """The revision in the file; None if the file is missing or damaged."""
    try:
        return int(path.read_bytes())
    except OSError, ValueError:
        return None


def write_mark(path: Path, revision: Revision) -> None:
    """Write the revision, and wait until it is on disk. Raises OSError."""
    os.truncate(path, _overwrite(path, revision))
    sync_path(path)
    sync_path(path.parent)


def advance_mark(path: Path, revision: Revision) -> None:
    """Write the revision without waiting for the disk, and ignore errors."""
    with suppress(OSError):
        _overwrite(path, revision)


def _overwrite(path: Path, revision: Revision) -> int:
    """Write the revision in a fixed width, and return the number of bytes written."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        return os.write(descriptor, b"%020d" % revision)
    finally:
        os.close(descriptor)

"""Keeps deletions working on a full disk.

Deleting a pod or a claim takes several updates by several components, so all small updates continue. They need little
new space: the write-ahead log is reused after a checkpoint, and compaction frees the pages of old revisions. What they
do need comes from a reserve. New keys and large values would use that up, so they are rejected until there is space.
"""

import logging
import shutil
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import apsw

from kajitori.kit.disk_reserve import DiskReserve
from kajitori.storage.interface import Change, Key, Put, Record, Unavailable

logger = logging.getLogger(__name__)

SMALL_BYTES_MAX = 256 << 10
RECOVERED_BYTES = 4 << 20
"""With this much free space, all writes are accepted again. It is more than a released piece of the reserve leaves."""
ATTEMPTS_MAX = 5
"""For one group of writes. Another process may take the space that was released for an attempt."""


@dataclass(frozen=True, slots=True)
class StoreReserve:
    space: DiskReserve
    essential_prefix: Key
    """Keys that a deletion may need, and that can therefore be created on a full disk."""


def is_out_of_space(error: apsw.Error) -> bool:
    """SQLite reports an I/O error, and not a full disk, if the index of its log cannot grow."""
    return isinstance(error, apsw.FullError) or getattr(error, "extendedresult", 0) == apsw.SQLITE_IOERR_SHMSIZE


class FullDisk:
    """Decides which writes a full disk still takes, and makes room for them. Belongs to the writer's thread."""

    def __init__(self, path: Path, connection: apsw.Connection, reserve: StoreReserve) -> None:
        self._path = path
        self._connection = connection
        self._reserve = reserve.space
        self._essential_prefix = reserve.essential_prefix
        self._is_full = False

    def note_free_space(self) -> None:
        """Accept all writes again if space has been freed. Call this before each group of writes."""
        with suppress(OSError):
            if self._is_full and shutil.disk_usage(self._path.parent).free >= RECOVERED_BYTES:
                self._is_full = False
                logger.info("%s: the disk has space again", self._path)

    def find_rejection(self, change: Change, before: Record | None) -> Unavailable | None:
        """The error for a change that must wait for free space."""
        if not self._is_full or not isinstance(change, Put):
            return None
        is_new = before is None and not change.key.startswith(self._essential_prefix)
        if is_new or len(change.value) > SMALL_BYTES_MAX:
            return Unavailable(
                f"{self._path}: the disk is full, so only deletions and small updates are accepted: "
                "delete the pod and the claim that filled it, or free some space"
            )
        return None

    def prepare_attempt(self, attempt: int) -> None:
        """Do more for each further attempt at a group that has found the disk full. The first of them is 1."""
        if not self._is_full:
            # The next attempt may need no space at all, without the writes that are now rejected.
            self._is_full = True
            logger.warning("%s: the disk is full; accepting only deletions and small updates", self._path)
            return
        with suppress(OSError, apsw.Error):
            if attempt > 2 or not self._restart_log():
                self._reserve.release()

    def _restart_log(self) -> bool:
        """Copy the write-ahead log into the file, so that the next write reuses it. Returns whether that worked."""
        needed_bytes = self._connection.pragma("page_count") * self._connection.pragma("page_size")
        growth_bytes = needed_bytes - self._path.stat().st_size
        # A file that takes most of the reserve would leave nothing for the log.
        if growth_bytes > self._reserve.held_bytes() // 2:
            return False
        self._reserve.release(growth_bytes)
        try:
            in_log, copied = self._connection.wal_checkpoint(mode=apsw.SQLITE_CHECKPOINT_PASSIVE)
        except apsw.Error:
            return False
        return bool(0 < in_log == copied)

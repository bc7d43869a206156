"""Compacts old revisions in two phases: they become unreadable at once, and their rows and pages are deleted
incrementally.

Reads reach back to `oldest`; rows are deleted up to `swept`. A step is a short transaction between those of the
writers, so that no write waits for more than a few milliseconds, however much there is to forget. Steps are not synced:
no caller relies on them, a lost one is repeated, and the next write's sync comes after them in the same log.
"""

from contextlib import closing
from pathlib import Path

import apsw

from kajitori.storage.interface import Revision
from kajitori.storage.sqlite_file import empty_log, open_writer, read_meta, unavailable

# The history may exceed its bound by this much, so that the bound is not enforced at every write.
SLACK_REVISIONS = 500
STEP_REVISIONS = 200
# Free pages kept for the next writes; further ones are given back to the file system, at most STEP_PAGES in a step.
FREE_PAGES_KEPT = 1_000
STEP_PAGES = 200


class Compaction:
    """Makes old revisions unreadable, and deletes their rows in steps.

    Belongs to the writer's thread and connection. Every method may raise apsw.Error, and has then done nothing.
    """

    def __init__(self, connection: apsw.Connection, history_revisions: int) -> None:
        self._connection = connection
        self._history_revisions = history_revisions
        meta = read_meta(connection)
        self.oldest: Revision = meta["oldest"]
        self._swept: Revision = meta.get("swept", self.oldest)
        self._has_surplus_pages = True

    @property
    def pending(self) -> bool:
        """Whether a step has work to do: rows to delete, or free pages to give back."""
        return self._swept < self.oldest or self._has_surplus_pages

    def bound(self, newest: Revision) -> None:
        """Compact the oldest revisions if the history up to `newest` has grown beyond its limit."""
        if newest - self.oldest >= self._history_revisions + SLACK_REVISIONS:
            self.forget(newest - self._history_revisions)

    def forget(self, before: Revision) -> None:
        """Make everything older than `before` unreadable from now on."""
        if before > self.oldest:
            self._connection.execute("UPDATE meta SET value = ? WHERE name = 'oldest'", (before,))
            self.oldest = before

    def step(self) -> None:
        """Delete some rows and give back some free pages, without waiting for the disk."""
        self._connection.execute("PRAGMA synchronous = NORMAL")
        try:
            self._step()
        finally:
            self._connection.execute("PRAGMA synchronous = FULL")

    def _step(self) -> None:
        """Delete the next batch of compacted rows, then return some surplus free pages to the file system."""
        if self._swept < self.oldest:
            self._sweep(min(self.oldest, self._swept + STEP_REVISIONS))
        surplus = self._connection.pragma("freelist_count") - FREE_PAGES_KEPT
        if surplus > 0:
            self._connection.execute(f"PRAGMA incremental_vacuum({min(surplus, STEP_PAGES)})").fetchall()
        self._has_surplus_pages = surplus > STEP_PAGES

    def _sweep(self, through: Revision) -> None:
        """Delete the rows that a read at `through` or later cannot see: replaced records, and deletions."""
        span = (self._swept, through)
        self._connection.execute("BEGIN IMMEDIATE")
        try:
            self._connection.execute(
                "DELETE FROM history WHERE revision IN "
                "(SELECT previous FROM history WHERE revision BETWEEN ? AND ? AND previous > 0)",
                span,
            )
            self._connection.execute("DELETE FROM history WHERE revision BETWEEN ? AND ? AND value IS NULL", span)
            self._connection.execute("INSERT OR REPLACE INTO meta VALUES ('swept', ?)", (through,))
            self._connection.execute("COMMIT")
        except apsw.Error:
            if self._connection.in_transaction:
                self._connection.execute("ROLLBACK")
            raise
        self._swept = through


def erase_history(path: Path) -> None:
    """Leave only the current records in a file that nobody has open: no old revision, free page or log remains.

    Raises StorageError.
    """
    with unavailable(path), closing(open_writer(path)) as connection:
        compaction = Compaction(connection, history_revisions=0)
        compaction.forget(read_meta(connection)["revision"])
        while compaction.pending:
            compaction.step()
        connection.execute("VACUUM")
        empty_log(connection)

"""Copies SQLite's write-ahead log into the database file while the writer continues.

A checkpoint of the whole log takes 50 to 150 ms, and SQLite's own would block every write for that long. Here a thread
with its own connection copies what the log holds, then what was added in the meantime; only the rest, a few hundred
pages, is left to the writer's thread. After that the log is empty, and the next write starts it again.
"""

from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress

import apsw

# 60 MB, which are read in 0.1 s when the file is opened after a crash. A page that was written several times is copied
# only once, so a smaller log would cost more: with SQLite's own limit of 1,000 pages a write took 8 us more CPU.
CHECKPOINT_PAGES = 15_000
PASSES = 2


class Checkpoints:
    """Runs SQLite's checkpoints, mostly in a thread of its own.

    Belongs to the writer's thread. A checkpoint that fails (a full disk) is started again after the next write; until
    one succeeds, the log grows.
    """

    def __init__(self, writer: apsw.Connection, beside: apsw.Connection, pages: int = CHECKPOINT_PAGES) -> None:
        """Take over the writer's checkpoints. `beside` is a second connection to the file, which this object owns."""
        self._writer = writer
        self._beside = beside
        self._pages = pages
        self._log_pages = 0
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="store-checkpoint")
        self._copying: Future[None] | None = None
        beside.wal_autocheckpoint(0)
        writer.set_wal_hook(self._committed)

    def _committed(self, _connection: apsw.Connection, _database: str, log_pages: int) -> int:
        """Note the length of the log. SQLite calls this after each commit, in place of its own checkpoint."""
        self._log_pages = log_pages
        return apsw.SQLITE_OK

    def after_commit(self) -> None:
        """Start a checkpoint in the background if the log is long, or finish one whose background part has ended.

        The writer finishes it by copying the few pages that were added to the log meanwhile.
        """
        if self._copying is None:
            if self._log_pages >= self._pages:
                self._copying = self._thread.submit(self._copy_log)
        elif self._copying.done():
            self._copying = None
            _checkpoint(self._writer)

    def _copy_log(self) -> None:
        """Copy the write-ahead log into the file. A further pass copies what was written during the one before."""
        for _ in range(PASSES):
            _checkpoint(self._beside)

    def close(self) -> None:
        """Copy the whole log into the database file, and close the second connection.

        SQLite would skip this last checkpoint if another program has the file open. The writer's connection stays open;
        its owner must close it afterwards.
        """
        self._thread.shutdown()
        _checkpoint(self._writer, apsw.SQLITE_CHECKPOINT_TRUNCATE)
        self._writer.set_wal_hook(None)
        self._beside.close()


def _checkpoint(connection: apsw.Connection, mode: int = apsw.SQLITE_CHECKPOINT_PASSIVE) -> None:
    with suppress(apsw.Error):
        connection.wal_checkpoint(mode=mode)

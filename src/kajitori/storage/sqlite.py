"""The store in a SQLite file: durable (WAL, synchronous=FULL), one fsync for all writes that wait, bounded history.

The loop's thread never touches the disk: one thread writes, one reads, and the newest events are kept in memory.
"""

import asyncio
import logging
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from kajitori.kit.shielding import shielded
from kajitori.storage import sqlite_check
from kajitori.storage.event_log import EventLog
from kajitori.storage.interface import (
    LATEST,
    Change,
    Event,
    FutureRevision,
    Key,
    Page,
    Record,
    Revision,
    StorageError,
    Unavailable,
)
from kajitori.storage.sqlite_check import BackgroundCheck
from kajitori.storage.sqlite_checkpoint import Checkpoints
from kajitori.storage.sqlite_file import (
    FileLock,
    damaged,
    open_beside,
    open_reader,
    open_writer,
    suspicion,
    unavailable,
)
from kajitori.storage.sqlite_full_disk import StoreReserve
from kajitori.storage.sqlite_reader import Reader
from kajitori.storage.sqlite_writer import Commit, Compact, Outcome, Request, Stop, Writer

# Revisions that stay readable and watchable: five minutes of history at 160 writes per second, and enough for a paged
# list while 3,000 a second come in. Older ones go after five minutes anyway (the API server asks for it).
HISTORY_REVISIONS = 50_000
# Requests that the writer has not completed yet; further callers wait their turn.
PENDING_MAX = 4_096


logger = logging.getLogger(__name__)


class SqliteStorage:
    """Implements `kajitori.storage.interface.Storage`. Belongs to the event loop that opened it."""

    def __init__(
        self, path: Path, history_revisions: int, mark: Path | None = None, reserve: StoreReserve | None = None
    ) -> None:
        self._path = path
        self._loop = asyncio.get_running_loop()
        self._lock = FileLock(path)
        try:
            # A large file is checked in the background, unless the last run has left a marker that it is damaged.
            was_damaged = suspicion(path).exists()
            checks_all_now = was_damaged or _size_bytes(path) <= sqlite_check.AT_ONCE_BYTES
            writer = open_writer(path, whole=checks_all_now)
            if was_damaged:
                suspicion(path).unlink()
            check = None if checks_all_now else BackgroundCheck(open_reader(path))
            self._reader = Reader(open_reader(path))
            checkpoints = Checkpoints(writer, open_beside(path))
        except BaseException:
            self._lock.release()
            raise
        self._reading = ThreadPoolExecutor(1, thread_name_prefix="store-reader")
        self._writer = Writer(path, writer, self._publish, history_revisions, checkpoints, mark, reserve)
        self._log = EventLog(self._writer.newest, self._older)
        self._slots = asyncio.Semaphore(PENDING_MAX)
        self._pending: deque[asyncio.Future[Revision]] = deque()
        self._closed: Unavailable | None = None
        self._ended = False
        self._gathered: list[Request] = []
        self._check = check
        self._checking: asyncio.Task[None] | None = None
        if check is None:
            self._writer.start()
        else:
            self._checking = self._loop.create_task(self._check_in_background(check), name="check of the store's file")

    @classmethod
    async def open(
        cls,
        path: Path,
        *,
        history_revisions: int = HISTORY_REVISIONS,
        mark: Path | None = None,
        reserve: StoreReserve | None = None,
    ) -> SqliteStorage:
        """Open the file, or create it.

        If `mark` is given, the newest revision is also written to that file, so that lost writes can be detected (see
        `revision_mark`). With a `reserve`, deletions also work on a full disk (see `sqlite_full_disk`). Raises
        CannotOpen if the store is in use by another process, has another format, is damaged, or is not writable.
        """
        return cls(path, history_revisions, mark, reserve)

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        # Only current records may be read while the integrity check of a large file is still running.
        if at not in (LATEST, self._log.newest):
            await self._wait_for_check()
        return await self._read(lambda: self._reader.read(key, at))

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        # Only current records may be read while the integrity check of a large file is still running.
        if at not in (LATEST, self._log.newest):
            await self._wait_for_check()
        return await self._read(lambda: self._reader.scan(prefix, start, limit, at))

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        await self._acquire_slot()
        return await self._submit(Commit(change, expect))

    async def commit_together(self, commits: Sequence[Commit]) -> list[Revision | StorageError]:
        """Submit several commits without a task for each, and return the revision or the error of each.

        They are decided in order, one by one.
        """
        responses: list[asyncio.Future[Revision]] = []
        with suppress(Unavailable):  # the store is closed
            for commit in commits:
                await self._acquire_slot()
                responses.append(self._submit(commit))
        results: list[Revision | StorageError] = []
        for response in responses:
            try:
                results.append(await response)
            except StorageError as error:
                results.append(error)
        # The commits that could not be submitted any more get the error of the closed store.
        if self._closed is not None:
            results += [self._closed] * (len(commits) - len(responses))
        return results

    def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        return self._log.watch(prefix, after)

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> Sequence[Event]:
        return await self._log.history(prefix, after, until, limit)

    async def revision(self) -> Revision:
        return self.known_revision()

    @property
    def newest(self) -> Revision:
        """The newest revision, also after the store has been closed."""
        return self._log.newest

    def known_revision(self) -> Revision:
        if self._closed is not None:
            raise self._closed
        return self._log.newest

    async def compact(self, before: Revision) -> None:
        if before > self._log.newest:
            raise FutureRevision(before, self._log.newest)
        await self._acquire_slot()
        await self._submit(Compact(before))
        self._log.forget(before)

    async def take_turn(self, task: str, since: Revision) -> bool:
        return True

    async def size_bytes(self) -> int:
        """The size of the file and its write-ahead log."""
        return _size_bytes(self._path)

    async def close(self) -> None:
        """Finish the requests made so far, move the write-ahead log into the file, and release it."""
        if self._ended:
            return
        self._ended = True
        self._closed = Unavailable(f"{self._path}: the store is closed")
        self._log.close(self._closed)
        if self._check is not None and self._checking is not None:
            self._check.interrupt()
            await self._checking
        await self._loop.run_in_executor(self._reading, self._reader.close)
        self._reading.shutdown(wait=False)
        stopped = self._submit(Stop())
        # A writer that still waited for the background check must run once, or Stop would never get its response.
        writer_has_started = self._writer.ident is not None
        if not writer_has_started:
            self._submit_gathered()
            self._writer.start()
        await stopped
        self._lock.release()

    async def _check_in_background(self, check: BackgroundCheck) -> None:
        """Check the rest of the file. Until that is done nothing is written, and no old revision is read."""
        logger.info("checking %s (%d MB); writes wait until that is done", self._path, _size_bytes(self._path) >> 20)
        damage = await asyncio.to_thread(check.run)
        self._check = None
        if self._ended:
            return
        if not damage:
            self._writer.start()
            return
        self._closed = Unavailable(damaged(self._path, damage))
        self._log.close(self._closed)
        logger.error("%s", self._closed)
        # This marker file makes the next start check the whole store before opening it.
        with suppress(OSError):
            suspicion(self._path).write_text(damage)

    async def _wait_for_check(self) -> None:
        """Wait until the background check has ended. A caller that is cancelled does not cancel the check."""
        if self._check is not None and self._checking is not None:
            await shielded(self._checking)

    async def _read[T](self, query: Callable[[], T]) -> T:
        """Run a query in the reader's thread."""
        if self._closed is not None:
            raise self._closed
        return await self._loop.run_in_executor(self._reading, self._translated, query)

    def _translated[T](self, query: Callable[[], T]) -> T:
        """Run a query, and raise SQLite's errors as Unavailable."""
        with unavailable(self._path):
            return query()

    async def _older(self, prefix: Key, after: Revision) -> tuple[Sequence[Event], Revision]:
        """Read a batch of events that are no longer in memory from the file, with the revision to continue after."""
        await self._wait_for_check()
        return await self._read(lambda: self._reader.events(prefix, after))

    async def _acquire_slot(self) -> None:
        """Waits until a request may be submitted. Raises Unavailable if the store is closed."""
        if self._check is not None:
            await self._wait_for_check()
        await self._slots.acquire()
        if self._closed is not None:
            self._slots.release()
            raise self._closed

    def _submit(self, request: Request) -> asyncio.Future[Revision]:
        """Queue a request for the writer, and return the future of its outcome."""
        response: asyncio.Future[Revision] = self._loop.create_future()
        self._pending.append(response)
        # All requests of this event loop iteration go to the writer together. The first one schedules that.
        if not self._gathered:
            self._loop.call_soon(self._submit_gathered)
        self._gathered.append(request)
        return response

    def _submit_gathered(self) -> None:
        """Pass all requests of one iteration of the event loop to the writer, which then writes them as a group."""
        for request in self._gathered:
            self._writer.submit(request)
        self._gathered.clear()

    def _publish(self, outcomes: Sequence[Outcome]) -> None:
        """Pass outcomes from the writer's thread to the event loop."""
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._respond, outcomes)

    def _respond(self, outcomes: Sequence[Outcome]) -> None:
        """Publish the events of the outcomes, then complete their requests.

        In this order, a caller whose write has returned finds it in a watch and in the newest revision.
        """
        for outcome in outcomes:
            if outcome.event is not None:
                self._log.append(outcome.event)
        for outcome in outcomes:
            self._slots.release()
            # The writer reports the outcomes in the order of the requests.
            response = self._pending.popleft()
            if response.cancelled():
                continue
            if isinstance(outcome.result, StorageError):
                response.set_exception(outcome.result)
            else:
                response.set_result(outcome.result)


def _size_bytes(path: Path) -> int:
    """The size of the file and its write-ahead log."""
    log = path.with_name(path.name + "-wal")
    return sum(file.stat().st_size for file in (path, log) if file.exists())

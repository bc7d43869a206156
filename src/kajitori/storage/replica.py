"""The store of another process (`replica_host`), which pushes all events here."""

import asyncio
import socket
from collections.abc import AsyncIterator, Sequence
from functools import partial
from typing import Any

from kajitori.kit.link import Link, LinkError
from kajitori.storage.event_log import EventLog
from kajitori.storage.interface import (
    FIRST,
    LATEST,
    Change,
    Event,
    Key,
    OutcomeUnknown,
    Page,
    Put,
    Record,
    Revision,
    StorageError,
    Unavailable,
)
from kajitori.storage.replica_wire import CLOSED, EVENTS, Row, error_of, event_of, record_of

REPLAY_EVENTS = 500
"""Events that are fetched at a time for a watcher that is behind."""
_UNREACHABLE = "the API server's main process, which holds the datastore, cannot be reached"


class ReplicaStorage:
    """Implements `kajitori.storage.interface.Storage` by calling the process that has the store (the host).

    The host publishes its newest revision in the shared memory `committed`, so reading it needs no call. All commits of
    one iteration of the event loop are sent together.
    """

    def __init__(self, committed: memoryview) -> None:
        self._committed = committed
        self._loop = asyncio.get_running_loop()
        self._log = EventLog(FIRST, self._older)
        self._link = Link({EVENTS: self._append_events, CLOSED: lambda row: self._end(Unavailable(str(error_of(row))))})
        self._link.lost.add_done_callback(lambda _: self._end(Unavailable(_UNREACHABLE)))
        self._closed: Unavailable | None = None
        self._rows: list[Row] = []
        self._waiting: list[asyncio.Future[Revision]] = []
        self._sent: set[asyncio.Future[Any]] = set()

    @classmethod
    async def open(cls, end: socket.socket, committed: memoryview) -> ReplicaStorage:
        """Connect to the host, and subscribe to its events. Takes the socket over. Raises Unavailable."""
        storage = cls(committed)
        await storage._link.open(end)
        await storage._call("follow")
        return storage

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        return record_of(await self._call("read", key, at))

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        rows, revision, more, remaining = await self._call("scan", prefix, start, limit, at)
        return Page(tuple([Record(*row) for row in rows]), revision, more, remaining)

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        if self._closed is not None:
            raise self._closed
        # All commits of this event loop iteration go to the host in one call. The first one schedules it.
        if not self._rows:
            self._loop.call_soon(self._send_commits)
        value = change.value if isinstance(change, Put) else None  # the host reads None as a deletion
        self._rows.append((change.key, value, change.note, expect))
        result: asyncio.Future[Revision] = self._loop.create_future()
        self._waiting.append(result)
        return await result

    def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        return self._log.watch(prefix, after)

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> Sequence[Event]:
        return [event_of(row) for row in await self._call("history", prefix, after, until, limit)]

    async def revision(self) -> Revision:
        return self.known_revision()

    def known_revision(self) -> Revision:
        if self._closed is not None:
            raise self._closed
        return self._committed[0]

    async def compact(self, before: Revision) -> None:
        await self._call("compact", before)
        self._log.forget(before)

    async def take_turn(self, task: str, since: Revision) -> bool:
        """Always true: only one of the replicas runs periodic tasks."""
        return True

    async def size_bytes(self) -> int:
        return int(await self._call("size"))

    async def close(self) -> None:
        """Finish the commits made so far, then leave the host."""
        self._end(Unavailable("the store is closed"))
        self._send_commits()
        if self._sent:
            await asyncio.wait(self._sent)
        self._link.close()
        await self._link.lost

    def _end(self, reason: Unavailable) -> None:
        """Fail all watches and later calls with this error, unless the store has ended already."""
        if self._closed is None:
            self._closed = reason
            self._log.close(reason)

    def _append_events(self, after: Revision, rows: Sequence[Row]) -> None:
        """Append the events that the host has pushed. They follow the revision `after`."""
        if after > self._log.newest:
            # The host has left events out, for example while this replica was congested.
            self._log.skip_to(after)
        for row in rows:
            self._log.append(event_of(row))

    async def _older(self, prefix: Key, after: Revision) -> tuple[Sequence[Event], Revision]:
        """Fetch a batch of events that are no longer in memory from the host, the process that has the store.

        Returns the events, and the revision after which the next batch begins.
        """
        until = self._log.newest
        events = await self.history(prefix, after, until, REPLAY_EVENTS)
        # A batch below the limit has all events up to `until`.
        continue_after = until if len(events) < REPLAY_EVENTS else events[-1].revision
        return events, continue_after

    async def _call(self, name: str, *arguments: Any) -> Any:
        """Call the host, and return its result or raise its error."""
        if self._closed is not None:
            raise self._closed
        try:
            error, result = await self._link.call(name, *arguments)
        except LinkError as failure:
            raise Unavailable(f"{_UNREACHABLE}: {failure}") from None
        if error is not None:
            raise error_of(error)
        return result

    def _send_commits(self) -> None:
        """Send the gathered commits to the host in one call."""
        rows, self._rows = self._rows, []
        waiting, self._waiting = self._waiting, []
        if not rows:
            return
        try:
            response = self._link.call("commit", rows)
        except LinkError as failure:
            _fail(waiting, Unavailable(f"{_UNREACHABLE} and nothing was written: {failure}"))
            return
        self._sent.add(response)
        response.add_done_callback(partial(self._complete_commits, waiting))

    def _complete_commits(self, waiting: Sequence[asyncio.Future[Revision]], response: asyncio.Future[Any]) -> None:
        """Give each waiting commit its revision or its error from the host's response."""
        self._sent.discard(response)
        try:
            error, results = response.result()
        except LinkError as failure:
            _fail(waiting, OutcomeUnknown(f"{_UNREACHABLE} and the write may have been applied: {failure}"))
            return
        if not results:  # the whole call failed
            results = [error] * len(waiting)
        for future, result in zip(waiting, results, strict=True):
            # The caller may have been cancelled meanwhile.
            if future.done():
                continue
            if isinstance(result, int):
                future.set_result(result)
            else:
                future.set_exception(error_of(result))


def _fail(waiting: Sequence[asyncio.Future[Revision]], error: StorageError) -> None:
    for future in waiting:
        if not future.done():
            future.set_exception(error)

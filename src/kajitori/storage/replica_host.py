"""Serves a SQLite store to other processes, whose side is `replica`.

The newest revision is published in shared memory before any process learns of it. So a process that has applied the
events up to the published revision has seen every write that any client can know of.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from kajitori.kit.link import BUFFER_BYTES, Link, notice
from kajitori.storage.interface import Delete, Key, Put, Revision, StorageError
from kajitori.storage.replica_wire import CLOSED, EVENTS, Row, error_row, event_row, record_row
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_writer import Commit


class ReplicaHost:
    """Runs the replicas' calls on the store, and pushes its events to them.

    `committed` is shared memory in which the newest revision is published. A replica with more than `buffer_bytes` of
    unread events gets no further ones until it has caught up, and then reads the missed ones from the history. So a
    slow replica delays no other.
    """

    def __init__(self, storage: SqliteStorage, committed: memoryview, buffer_bytes: int = BUFFER_BYTES) -> None:
        self._storage = storage
        self._committed = committed
        self._buffer_bytes = buffer_bytes
        self._links: set[Link] = set()
        self._followers: set[Link] = set()
        self._unsent: list[Row] = []
        self._sent = storage.known_revision()
        """The revision up to which events have been sent to the replicas."""
        # Publish the current revision now, because replicas read it before the first event.
        committed[0] = self._sent
        self._closed_notice: bytes | None = None
        """The message that tells a replica why the store has ended; None while it is open."""
        self._task = asyncio.create_task(self._forward(), name="events for replicas")

    async def attach(self, end: socket.socket) -> None:
        """Serves one replica until either side closes the socket."""
        calls: dict[str, Callable[..., Awaitable[Any]]] = {
            "read": self._read,
            "scan": self._scan,
            "commit": self._commit,
            "history": self._history,
            "compact": self._storage.compact,
            "size": self._storage.size_bytes,
        }
        link = Link({name: partial(self._respond, call) for name, call in calls.items()}, self._buffer_bytes)
        link.handlers["follow"] = partial(self._respond, partial(self._follow, link))
        # A congested replica misses events. Once it has caught up, its position tells it which ones.
        link.on_relief = partial(self._send_position, link)
        link.lost.add_done_callback(lambda _: self._forget(link))
        self._links.add(link)
        await link.open(end)

    async def close(self) -> None:
        """Disconnect all replicas. The store stays open."""
        self._task.cancel()
        for link in self._links:
            link.close()
        await asyncio.wait((self._task, *(link.lost for link in self._links)))

    def _forget(self, link: Link) -> None:
        self._links.discard(link)
        self._followers.discard(link)

    async def _follow(self, link: Link) -> None:
        """Subscribe a replica to the store's events."""
        self._followers.add(link)
        self._send_position(link)

    def _send_position(self, link: Link) -> None:
        """Notify a replica of the revision that the next events follow, or that the store has ended."""
        link.send(self._closed_notice or notice(EVENTS, self._sent, ()))

    async def _forward(self) -> None:
        """Watch the store and publish its events, until the store ends."""
        loop = asyncio.get_running_loop()
        while self._closed_notice is None:
            try:
                async for event in self._storage.watch("", self._sent):
                    # All events of this event loop iteration are sent in one message. The first one schedules it.
                    if not self._unsent:
                        loop.call_soon(self._publish)
                    self._unsent.append(event_row(event))
            except StorageError:
                self._skip()

    def _skip(self) -> None:
        """Handle a failed watch: skip to the store's newest revision, or notify the replicas if the store is closed.

        Replicas fetch the skipped events from the history when they need them.
        """
        self._publish()
        try:
            self._sent = self._storage.known_revision()
        except StorageError as error:
            self._closed_notice = notice(CLOSED, error_row(error))
        for link in self._followers:
            self._send_position(link)

    def _announce(self, revision: Revision) -> None:
        """Publish a revision in shared memory, unless a newer one is there.

        Reads call this too, because a read from the file may find a commit a moment before its event exists.
        """
        if revision > self._committed[0]:
            self._committed[0] = revision

    def _publish(self) -> None:
        """Announce the newest revision, then send the gathered events to every replica that is not congested."""
        self._announce(self._storage.newest)
        if not self._unsent:
            return
        message = notice(EVENTS, self._sent, self._unsent)
        # Every revision has exactly one event.
        self._sent += len(self._unsent)
        self._unsent = []
        for link in self._followers:
            if not link.is_congested:
                link.send(message)

    async def _respond(self, call: Callable[..., Awaitable[Any]], *arguments: Any) -> tuple[Row | None, Any]:
        """Run a replica's call. Returns `(None, result)`, or `(encoded error, None)` if it raises StorageError."""
        try:
            return None, await call(*arguments)
        except StorageError as error:
            return error_row(error), None
        finally:
            # Events go before the response, so that a replica has its own write when the commit returns.
            self._publish()

    async def _read(self, key: Key, at: Revision) -> Row | None:
        """Read a record for a replica.

        The record's revision is published first, so that no replica then reports an older one as the store's newest.
        """
        record = await self._storage.read(key, at)
        self._announce(record.modified if record is not None else 0)
        return record_row(record)

    async def _scan(self, prefix: Key, start: Key, limit: int, at: Revision) -> Row:
        page = await self._storage.scan(prefix, start, limit, at)
        self._announce(page.revision)
        return [record_row(record) for record in page.records], page.revision, page.more, page.remaining

    async def _commit(self, rows: Sequence[Row]) -> list[Revision | Row]:
        """Write a replica's batch of changes, and return the new revision or the encoded error of each.

        A row whose value is None is a deletion.
        """
        commits = [
            Commit(Delete(key, note) if value is None else Put(key, value, note), expect)
            for key, value, note, expect in rows
        ]
        results = await self._storage.commit_together(commits)
        return [error_row(result) if isinstance(result, StorageError) else result for result in results]

    async def _history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> list[Row]:
        return [event_row(event) for event in await self._storage.history(prefix, after, until, limit)]

"""The store in memory: for tests and simulation, where nothing has to outlive the process."""

import bisect
from collections.abc import AsyncIterator, Iterable, Sequence

from kajitori.storage.event_log import EventLog
from kajitori.storage.interface import (
    ABSENT,
    FIRST,
    LATEST,
    Change,
    Compacted,
    Conflict,
    Delete,
    Event,
    FutureRevision,
    Key,
    Page,
    Put,
    Record,
    Revision,
    Unavailable,
)
from kajitori.storage.ranges import prefix_end

# Revisions that stay readable and watchable; older ones are compacted, SLACK_REVISIONS at a time.
HISTORY_REVISIONS = 10_000
SLACK_REVISIONS = 1_000

_Version = tuple[Revision, Record | None]
"""The revision of a change, and the record that it left; None after a deletion."""


class MemoryStorage:
    """Implements `kajitori.storage.interface.Storage`. Every write takes effect at once, in the order of the calls."""

    def __init__(
        self, history_revisions: int = HISTORY_REVISIONS, records: Iterable[Record] = (), revision: Revision = FIRST
    ) -> None:
        """Begin with these records as the state at `revision`, and without older versions."""
        self._versions: dict[Key, list[_Version]] = {each.key: [(each.modified, each)] for each in records}
        self._keys: list[Key] = sorted(self._versions)
        self._history_revisions = history_revisions
        self._oldest: Revision = revision
        self._events: dict[Revision, Event] = {}
        ring = history_revisions + SLACK_REVISIONS + 1
        self._log = EventLog(revision, self._older, events_max=ring, bytes_max=1 << 62)
        self._closed = False

    def copy(self) -> MemoryStorage:
        """Return an independent store with the current records at the same revisions, but without their history."""
        newest_versions = (versions[-1] for versions in self._versions.values())
        present = (record for _, record in newest_versions if record is not None)
        return MemoryStorage(self._history_revisions, present, self.known_revision())

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        return self._record_at(key, self._readable_revision(at))

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        revision = self._readable_revision(at)
        begin = bisect.bisect_left(self._keys, max(prefix, start))
        end_key = prefix_end(prefix)
        end = len(self._keys) if end_key is None else bisect.bisect_left(self._keys, end_key)
        # `_keys` also has keys that did not exist at this revision: deleted ones, and ones created later.
        records = [r for key in self._keys[begin:end] if (r := self._record_at(key, revision)) is not None]
        page_records = records[:limit] if limit else records
        remaining = len(records) - len(page_records)
        return Page(tuple(page_records), revision, remaining > 0, remaining)

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        """Write one change if its key has the revision `expect`, and return the new revision. Raises Conflict."""
        self._check_open()
        # Nothing below awaits, so no other write can come between the comparison and the swap.
        newest = self._log.newest  # the revision of the store's last change
        current = self._record_at(change.key, newest)
        current_revision = ABSENT if current is None else current.modified
        if expect is not None and expect != current_revision:
            raise Conflict(change.key, current)
        if isinstance(change, Delete) and current is None:
            return newest
        revision = newest + 1
        record = None  # a deletion leaves no record
        if isinstance(change, Put):
            created = current.created if current else revision
            record = Record(change.key, change.value, created, modified=revision)
        self._append(Event(change.key, revision, record, current, change.note))  # stores it, and wakes the watchers
        # Compaction forgets old versions. The slack lets it run once for many writes.
        if revision - self._oldest >= self._history_revisions + SLACK_REVISIONS:
            self._compact(revision - self._history_revisions)
        return revision

    def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        return self._log.watch(prefix, after)

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> Sequence[Event]:
        return await self._log.history(prefix, after, until, limit)

    async def revision(self) -> Revision:
        return self.known_revision()

    def known_revision(self) -> Revision:
        self._check_open()
        return self._log.newest

    async def compact(self, before: Revision) -> None:
        self._compact(self._existing_revision(before))

    async def take_turn(self, task: str, since: Revision) -> bool:
        return True

    async def size_bytes(self) -> int:
        return sum(len(record.value) for versions in self._versions.values() for _, record in versions if record)

    async def close(self) -> None:
        self._closed = True
        self._log.close(Unavailable("the store is closed"))

    def _check_open(self) -> None:
        if self._closed:
            raise Unavailable("the store is closed")

    def _existing_revision(self, revision: Revision) -> Revision:
        """Return the revision, or raise FutureRevision."""
        self._check_open()
        if revision > self._log.newest:
            raise FutureRevision(revision, self._log.newest)
        return revision

    def _readable_revision(self, at: Revision) -> Revision:
        """The revision to read at: the newest for LATEST. Raises Compacted, FutureRevision."""
        revision = self._existing_revision(at) or self._log.newest
        if revision < self._oldest:
            raise Compacted(revision, self._oldest)
        return revision

    def _record_at(self, key: Key, revision: Revision) -> Record | None:
        """The key's record as it was at a revision; None if it did not exist then."""
        for modified, record in reversed(self._versions.get(key, ())):
            if modified <= revision:
                return record
        return None

    def _append(self, event: Event) -> None:
        if event.key not in self._versions:
            self._versions[event.key] = []
            bisect.insort(self._keys, event.key)
        self._versions[event.key].append((event.revision, event.record))
        self._events[event.revision] = event
        self._log.append(event)

    def _compact(self, before: Revision) -> None:
        """Keep only the versions that a read at `before` or later can see."""
        for revision in range(self._oldest, before + 1):
            event = self._events.pop(revision, None)
            if event is None:
                continue
            # Keep the later versions, and this one unless it is a deletion.
            versions: list[_Version] = [
                (modified, record)
                for modified, record in self._versions[event.key]
                if modified > revision or (modified == revision and record is not None)
            ]
            if versions:
                self._versions[event.key] = versions
            else:
                del self._versions[event.key]
                del self._keys[bisect.bisect_left(self._keys, event.key)]
        self._oldest = max(self._oldest, before)
        self._log.forget(before)

    async def _older(self, prefix: Key, after: Revision) -> tuple[Sequence[Event], Revision]:
        """Raise Compacted: the ring holds the whole history, so there are no older events."""
        raise Compacted(after, self._oldest)

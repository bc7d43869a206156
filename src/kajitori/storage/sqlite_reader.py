"""Queries over the SQLite file. Each one is a read transaction, so that its result belongs to one revision."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import apsw

from kajitori.storage.interface import Compacted, Event, FutureRevision, Key, Page, Record, Revision
from kajitori.storage.ranges import prefix_end
from kajitori.storage.sqlite_file import read_meta, verify

# Events read from the history at a time for a watcher that is behind.
REPLAY_EVENTS = 500

_RECORD = "SELECT key, value, created, revision, checksum FROM history"

# The newest change of every key in a range at a revision, deletions left out. It walks the index in key order, so a
# page costs no more than its own keys.
_AT = """
SELECT h.key, h.value, h.created, h.revision, h.checksum FROM history h INDEXED BY history_by_key
WHERE h.key >= :first AND (:end IS NULL OR h.key < :end) AND h.revision <= :at
    AND NOT EXISTS (SELECT 1 FROM history n WHERE n.key = h.key AND n.revision > h.revision AND n.revision <= :at)
    AND h.value IS NOT NULL
ORDER BY h.key LIMIT :limit
"""
# A record that `current` names but `history` lacks yields a row without a value.
_CURRENT = """
SELECT c.key, h.value, h.created, c.revision, h.checksum
FROM current c LEFT JOIN history h ON h.revision = c.revision
"""
_NOW = f"""{_CURRENT}
WHERE c.key >= :first AND (:end IS NULL OR c.key < :end) ORDER BY c.key LIMIT :limit
"""
_COUNT_NOW = "SELECT count(*) FROM current WHERE key >= :first AND (:end IS NULL OR key < :end)"
# The present count, with the deletions and creations since the revision undone.
_COUNT_AT = f"""
SELECT ({_COUNT_NOW}) + coalesce(sum((value IS NULL) - (previous = 0)), 0) FROM history NOT INDEXED
WHERE revision > :at AND key >= :first AND (:end IS NULL OR key < :end)
"""  # the f-string inserts only a constant, never user input

_EVENTS = """
SELECT h.revision, h.key, h.value, h.created, h.checksum, p.revision, p.value, p.created, p.checksum
FROM history h LEFT JOIN history p ON p.revision = h.previous
WHERE h.revision > :after AND h.key >= :first AND (:end IS NULL OR h.key < :end)
ORDER BY h.revision LIMIT :limit
"""


class Reader:
    """Reads records and events from the file. Used by one thread at a time."""

    def __init__(self, connection: apsw.Connection) -> None:
        self._connection = connection

    def read(self, key: Key, at: Revision) -> Record | None:
        """Return a key's record at revision `at`, or None if the key did not exist then."""
        with self._snapshot(at) as (revision, newest):
            if revision == newest:
                row = self._connection.execute(f"{_CURRENT} WHERE c.key = ?", (key,)).fetchone()
                return record_of(*row) if row is not None else None
            query = f"{_RECORD} WHERE key = ? AND revision <= ? ORDER BY revision DESC LIMIT 1"
            row = self._connection.execute(query, (key, revision)).fetchone()
            # `row[1]` is the value, which is NULL if the key's last change was a deletion.
            return record_of(*row) if row is not None and row[1] is not None else None

    def scan(self, prefix: Key, start: Key, limit: int, at: Revision) -> Page:
        """Return the records with `prefix` at revision `at`, from the key `start` on. A `limit` of 0 means all."""
        with self._snapshot(at) as (revision, newest):
            values = {
                "first": max(prefix, start),
                "end": prefix_end(prefix),
                "at": revision,
                "limit": limit + 1 if limit else -1,  # one more row shows whether another page follows
            }
            is_newest = revision == newest
            records = [record_of(*row) for row in self._connection.execute(_NOW if is_newest else _AT, values)]
            if not limit or len(records) <= limit:
                return Page(tuple(records), revision)
            ((total,),) = self._connection.execute(_COUNT_NOW if is_newest else _COUNT_AT, values)
            return Page(tuple(records[:limit]), revision, more=True, remaining=total - limit)

    def events(self, prefix: Key, after: Revision) -> tuple[Sequence[Event], Revision]:
        """Return up to `REPLAY_EVENTS` events of keys with `prefix` after a revision, and the revision to continue
        from.
        """
        with self._snapshot(after) as (_, newest):
            values: dict[str, apsw.SQLiteValue] = {
                "after": after,
                "first": prefix,
                "end": prefix_end(prefix),
                "limit": REPLAY_EVENTS,
            }
            events = [_event(*row) for row in self._connection.execute(_EVENTS, values)]
            # A result below the limit has all events up to the newest revision.
            return events, newest if len(events) < REPLAY_EVENTS else events[-1].revision

    def close(self) -> None:
        self._connection.close()

    @contextmanager
    def _snapshot(self, at: Revision) -> Iterator[tuple[Revision, Revision]]:
        """Open a read transaction, and yield the revision to read at and the store's newest revision.

        The first is `at`, or the newest one if `at` is LATEST. Raises Compacted, FutureRevision.
        """
        self._connection.execute("BEGIN")
        try:
            meta = read_meta(self._connection)
            newest, oldest = meta["revision"], meta["oldest"]
            if at > newest:
                raise FutureRevision(at, newest)
            revision = at or newest
            if revision < oldest:
                raise Compacted(revision, oldest)
            yield revision, newest
        finally:
            self._connection.execute("ROLLBACK")


def record_of(key: Key, value: bytes | None, created: Revision, revision: Revision, stored: int | None) -> Record:
    """The record of a row, verified by its `stored` checksum. Raises apsw.CorruptError."""
    if value is None:
        raise apsw.CorruptError(f"{key} at revision {revision} is missing")
    verify(revision, key, value, stored)
    return Record(key, value, created, revision)


def _event(
    revision: Revision,
    key: Key,
    value: bytes | None,
    created: Revision,
    stored: int | None,
    previous_revision: Revision | None,
    previous_value: bytes | None,
    previous_created: Revision | None,
    previous_stored: int | None,
) -> Event:
    """Build an event from a row of the `_EVENTS` query. `stored` and `previous_stored` are checksums."""
    verify(revision, key, value, stored)
    record = None if value is None else Record(key, value, created, revision)
    previous = None
    if previous_revision is not None and previous_value is not None and previous_created is not None:
        previous = record_of(key, previous_value, previous_created, previous_revision, previous_stored)
    return Event(key, revision, record, previous)

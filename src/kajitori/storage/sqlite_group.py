"""The two SQL statements of a group of commits: one reads the current records at its keys, one stores the changes
durably.

Every call into SQLite releases the interpreter's lock and must win it back from the event loop's thread, which takes up
to a switch interval while that thread is busy. With six calls per write, the writer waited longer for the lock
than for the disk. So a whole group is one multi-row INSERT into a view, whose trigger applies each row inside SQLite;
outside an explicit transaction the statement is a transaction by itself, with its fsync inside.
"""

from collections.abc import Sequence
from functools import lru_cache

import apsw

from kajitori.storage.interface import Event, Key, Record
from kajitori.storage.sqlite_file import checksum
from kajitori.storage.sqlite_reader import record_of

# The view and the trigger live in the connection, not in the file: so the file's format does not change.
_INCOMING = """
CREATE TEMP VIEW incoming AS SELECT revision, key, created, previous, value, checksum FROM history;
CREATE TEMP TRIGGER take_in INSTEAD OF INSERT ON incoming BEGIN
    INSERT INTO history (revision, key, created, previous, value, checksum)
        VALUES (NEW.revision, NEW.key, NEW.created, NEW.previous, NEW.value, NEW.checksum);
    INSERT OR REPLACE INTO current SELECT NEW.key, NEW.revision WHERE NEW.value IS NOT NULL;
    DELETE FROM current WHERE key = NEW.key AND NEW.value IS NULL;
    UPDATE meta SET value = NEW.revision WHERE name = 'revision';
END;
"""
_COLUMNS = 6


class GroupStatements:
    """Reads and writes the records of a group of commits. Belongs to the connection that writes."""

    def __init__(self, connection: apsw.Connection) -> None:
        self._connection = connection
        connection.pragma("temp_store", "MEMORY")
        connection.execute(_INCOMING)

    def current(self, keys: Sequence[Key]) -> dict[Key, Record]:
        """The records that exist at these keys, by key."""
        rows = _padded_size(len(keys))
        # The prepared statement has a fixed number of parameters. The unused ones are NULL, which matches no key.
        padding = (None,) * (rows - len(keys))
        result = self._connection.execute(_select(rows), (*keys, *padding))
        return {row[0]: record_of(*row) for row in result}

    def store(self, events: Sequence[Event]) -> None:
        """Write all events in one statement, so that either all of them are stored or none."""
        rows = _padded_size(len(events))
        values: list[apsw.SQLiteValue] = []
        for event in events:
            revision, key, record = event.revision, event.key, event.record
            created, value = (record.created, record.value) if record is not None else (0, None)
            previous = event.previous.modified if event.previous is not None else 0
            values += (revision, key, created, previous, value, checksum(revision, key, value))
        # Fill the statement's remaining rows with NULL; it skips those.
        values += (None,) * (_COLUMNS * (rows - len(events)))
        self._connection.execute(_insert(rows), values)


def _padded_size(count: int) -> int:
    """The number of rows for a group of this size: the next power of two.

    Groups are padded with empty rows, so that a few prepared statements serve all sizes.
    """
    return 1 << (count - 1).bit_length()


@lru_cache(maxsize=16)
def _select(rows: int) -> str:
    """The SQL statement that reads the current records of `rows` keys."""
    return (
        "SELECT h.key, h.value, h.created, h.revision, h.checksum "
        f"FROM current c JOIN history h ON h.revision = c.revision WHERE c.key IN ({', '.join(['?'] * rows)})"
    )


@lru_cache(maxsize=16)
def _insert(rows: int) -> str:
    """The SQL statement that inserts `rows` changes. It skips the padding rows, whose revision is NULL."""
    # SQLite names the columns of a VALUES clause column1, column2 and so on.
    columns = ", ".join(f"column{number}" for number in range(1, _COLUMNS + 1))
    row = f"({', '.join(['?'] * _COLUMNS)})"
    return f"INSERT INTO incoming SELECT {columns} FROM (VALUES {', '.join([row] * rows)}) WHERE column1 IS NOT NULL"

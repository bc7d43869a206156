"""The SQLite file: its tables, how it is opened and locked, and SQLite's errors in the user's terms.

One row of `history` is one committed change. `current` finds the newest record of every key that exists. `previous` is
the revision of the record that a change replaced, 0 when there was none; a deletion has no value. `checksum` covers
key, revision and value (SQLite itself has none); rows that early builds wrote lack it. `meta` holds the format, the
newest revision, and the oldest one that can be read.
"""

import os
import zlib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import IO, Any

import apsw

from kajitori.kit.system.locks import lock, open_lock_file
from kajitori.storage.interface import FIRST, CannotOpen, Key, OutcomeUnknown, Revision, Unavailable
from kajitori.storage.sqlite_check import fault

FORMAT = 1
RESTORED_SKIP: Revision = 1_000_000_000
"""A restored cluster continues above all revisions that clients may know from after the backup (as etcd recommends)."""

_SCHEMA = f"""
CREATE TABLE meta (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE history (
    revision INTEGER PRIMARY KEY,
    key TEXT NOT NULL,
    created INTEGER NOT NULL,
    previous INTEGER NOT NULL,
    value BLOB,
    checksum INTEGER
);
CREATE UNIQUE INDEX history_by_key ON history (key, revision);
CREATE TABLE current (key TEXT PRIMARY KEY, revision INTEGER NOT NULL) WITHOUT ROWID;
INSERT INTO meta VALUES ('format', {FORMAT}), ('revision', {FIRST}), ('oldest', {FIRST});
"""

# Long enough for another program to look at the file (a backup, the sqlite3 shell).
BUSY_MS = 5_000
# The size that the write-ahead log's file may keep when the log starts again: a full log, and the writes during its
# checkpoint.
WAL_BYTES_MAX = 96 << 20


class FileLock:
    """Keeps a second process from opening the store. The kernel releases the lock however this process ends."""

    def __init__(self, path: Path) -> None:
        """Take the lock. Raises CannotOpen, with the ID of the process that holds it."""
        self._path = path.with_name(path.name + ".lock")
        self._file = _open_lock(self._path)
        try:
            lock(self._file.fileno(), wait=False)
        except BlockingIOError:
            holder = self._file.read().strip() or "unknown"
            self._file.close()
            raise CannotOpen(
                f"data directory {path.parent} is in use by process {holder}: "
                "stop that cluster (`kajitori down`) or choose another --data-dir"
            ) from None
        except OSError as error:
            self._file.close()
            raise CannotOpen(
                f"{self._path} cannot be locked ({error.strerror}): choose a directory on a local disk with --data-dir"
            ) from None
        self._file.truncate(0)
        self._file.write(str(os.getpid()))
        self._file.flush()

    def release(self) -> None:
        self._file.close()


def _open_lock(path: Path) -> IO[str]:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        return os.fdopen(open_lock_file(path), "r+")
    except OSError as error:
        raise CannotOpen(
            f"{path}: {error.strerror}: make the directory writable or choose another --data-dir"
        ) from error


def open_writer(path: Path, *, whole: bool = True) -> apsw.Connection:
    """Open the connection that writes, and create the file if it is missing. Raises CannotOpen.

    With `whole`, the integrity of the entire file is checked. Without it, only the small tables `meta` and `current`
    are, and the caller must not write until it has checked the rest.
    """
    try:
        connection = _connect(path, apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE)
        path.chmod(0o600)
        connection.pragma("auto_vacuum", 2)  # incremental; must come before the first table
        connection.pragma("journal_mode", "wal")
        _make_durable(connection)
        connection.pragma("journal_size_limit", WAL_BYTES_MAX)
        if not _tables(connection):
            with connection:
                connection.execute(_SCHEMA)
        _check_format(path, connection)
        # Without checksums, a read could not notice damage before the background check has found it.
        _check_structure(path, connection, whole=whole or _lacks_checksums(connection))
        if _lacks_checksums(connection):
            connection.execute("ALTER TABLE history ADD COLUMN checksum INTEGER")
    except (apsw.Error, OSError) as error:
        raise CannotOpen(f"{path}: {_explain(error)}") from error
    return connection


def open_beside(path: Path) -> apsw.Connection:
    """A second writing connection, for checkpoints; `open_writer` must have checked the file before."""
    connection = _connect(path, apsw.SQLITE_OPEN_READWRITE)
    _make_durable(connection)
    return connection


def open_reader(path: Path) -> apsw.Connection:
    return _connect(path, apsw.SQLITE_OPEN_READONLY)


def stored_revision(path: Path) -> Revision | None:
    """The newest revision, read without changing the file; None if it is missing or has no tables. Raises
    apsw.Error."""
    if not path.exists() or not path.stat().st_size:  # SQLite would delete the write-ahead log of an empty file
        return None
    with closing(open_reader(path)) as connection:
        return read_meta(connection).get("revision") if _tables(connection) else None


def skip_revisions(path: Path, count: int, at_least: Revision) -> None:
    """Check a SQLite file, and advance its revision by `count`, or to `at_least` if that is higher.

    Raises StorageError.
    """
    with unavailable(path), closing(open_writer(path)) as connection:
        set_revision(connection, max(read_meta(connection)["revision"] + count, at_least))
        empty_log(connection)


def set_revision(connection: apsw.Connection, revision: Revision) -> None:
    """Set the store's newest revision. Earlier ones count as compacted."""
    connection.execute("UPDATE meta SET value = ? WHERE name IN ('revision', 'oldest')", (revision,))


def empty_log(connection: apsw.Connection) -> None:
    """Move the write-ahead log into the file, so that the file can be moved alone.

    Closing the connection does that too, but ignores a full disk.
    """
    connection.wal_checkpoint(mode=apsw.SQLITE_CHECKPOINT_TRUNCATE)


def _connect(path: Path, flags: int) -> apsw.Connection:
    connection = apsw.Connection(str(path), flags=flags)
    connection.set_busy_timeout(BUSY_MS)
    return connection


def _make_durable(connection: apsw.Connection) -> None:
    connection.pragma("synchronous", "FULL")
    connection.pragma("fullfsync", True)  # on macOS, fsync leaves the data in the drive's cache


def _tables(connection: apsw.Connection) -> set[str]:
    return {name for (name,) in connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")}


def _check_format(path: Path, connection: apsw.Connection) -> None:
    """Raise CannotOpen unless the file is a store in the format that this version reads."""
    if not {"meta", "history", "current"} <= _tables(connection):
        raise CannotOpen(f"{path}: not a Kajitori store: move the file away or choose another --data-dir")
    file_format = read_meta(connection).get("format")
    if file_format != FORMAT:
        raise CannotOpen(
            f"{path}: data format {file_format}, but this version reads format {FORMAT}: "
            "use the version that wrote it, or choose another --data-dir"
        )


def _check_structure(path: Path, connection: apsw.Connection, *, whole: bool) -> None:
    """Raise CannotOpen if SQLite finds damage in the `whole` file, or else in the tables `meta` and `current`."""
    tables = ("",) if whole else ("meta", "current")  # "" checks the whole file
    for table in tables:
        if damage := fault(connection, table):
            raise CannotOpen(damaged(path, damage))


def _lacks_checksums(connection: apsw.Connection) -> bool:
    return "checksum" not in {column for _, column, *_ in connection.execute("PRAGMA table_info(history)")}


def damaged(path: Path, damage: str) -> str:
    """Return the error message for a damaged file. `damage` is SQLite's description of the problem."""
    return f"{path}: {_explain(apsw.CorruptError(damage))}"


def suspicion(path: Path) -> Path:
    """Return the path of the marker file that records damage found while the store was in use.

    If that file exists, the whole store is checked before it is opened again.
    """
    return path.with_name(path.name + ".damaged")


def checksum(revision: Revision, key: Key, value: bytes | None) -> int:
    """The CRC-32 of a row's key and value, seeded with the low 32 bits of its revision."""
    return zlib.crc32(value or b"", zlib.crc32(key.encode(), revision & 0xFFFFFFFF))


def verify(revision: Revision, key: Key, value: bytes | None, stored: int | None) -> None:
    """Raise apsw.CorruptError if a row does not match its `stored` checksum. A row without one passes."""
    if stored is not None and stored != checksum(revision, key, value):
        raise apsw.CorruptError(f"{key} at revision {revision} does not match its checksum")


def read_meta(connection: apsw.Connection) -> dict[str, Any]:
    return dict(connection.execute("SELECT name, value FROM meta"))


@contextmanager
def unavailable(path: Path) -> Iterator[None]:
    """Turn SQLite's errors into Unavailable that names the path, the reason and the remedy.

    An I/O error, such as a failed sync, raises OutcomeUnknown instead: the commit may have reached the log, and would
    then reappear if the power failed before the next commit. On a full disk, the commit has certainly failed, because
    the record that completes it is written last.
    """
    try:
        yield
    except apsw.IOError as error:
        raise OutcomeUnknown(f"{path}: {_explain(error)}") from error
    except apsw.Error as error:
        raise Unavailable(f"{path}: {_explain(error)}") from error


def _explain(error: Exception) -> str:
    """Describe an error of SQLite or of the file system for the user, with its remedy."""
    match error:
        case apsw.FullError():
            return "the disk is full and nothing was written: free some space, then try again"
        case apsw.IOError():
            return f"the disk failed, and the current write may be lost ({error}): check the kernel log"
        case apsw.ReadOnlyError() | apsw.CantOpenError() | PermissionError():
            return f"cannot be written ({error}): check the permissions and that the file system is not read-only"
        case apsw.CorruptError() | apsw.NotADBError():
            return f"the file is damaged ({error}): restore a backup, or choose another --data-dir"
        case apsw.BusyError() | apsw.LockedError():
            return "another program has locked the file: stop it, then try again"
    return f"SQLite error: {error}"

"""The form in which records, events and errors pass between `replica_host` and `replica`: tuples of plain values."""

from typing import Any

from kajitori.storage.interface import (
    Compacted,
    Conflict,
    Event,
    FutureRevision,
    Record,
    StorageError,
    Unavailable,
)

Row = tuple[Any, ...]

EVENTS, CLOSED = "events", "closed"
"""The names of the host's two notifications.

EVENTS carries a revision and the encoded events that follow it. CLOSED carries the error that ended the store.
"""


def record_row(record: Record | None) -> Row | None:
    return None if record is None else (record.key, record.value, record.created, record.modified)


def record_of(row: Row | None) -> Record | None:
    return None if row is None else Record(*row)


def event_row(event: Event) -> Row:
    return event.key, event.revision, record_row(event.record), record_row(event.previous), event.note


def event_of(row: Row) -> Event:
    key, revision, record, previous, note = row
    return Event(key, revision, record_of(record), record_of(previous), note)


def error_row(error: StorageError) -> Row:
    """Encode an error as a tuple of its type's name, its message, and its `current` or `oldest` attribute, if any."""
    detail: object = None
    if isinstance(error, Conflict):
        detail = record_row(error.current)
    elif isinstance(error, Compacted):
        detail = error.oldest
    elif isinstance(error, FutureRevision):
        detail = error.current
    return type(error).__name__, str(error), detail


def error_of(row: Row) -> StorageError:
    """The error of an `error_row`. Types other than Conflict, Compacted and FutureRevision become Unavailable."""
    name, message, detail = row
    error: StorageError = Unavailable()
    if name == Conflict.__name__:
        error = Conflict("", record_of(detail))
    elif name == Compacted.__name__:
        error = Compacted(0, detail)
    elif name == FutureRevision.__name__:
        error = FutureRevision(0, detail)
    # The constructors above got placeholders for the key and the revision, so restore the original message.
    error.args = (message,)
    return error

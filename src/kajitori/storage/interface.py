"""The contract of every store: one global revision, compare-and-swap writes, reads at a revision, watch from a
revision.

StorageError
  Conflict    the key is not at the expected revision
  Compacted   the asked-for revision is gone
  FutureRevision  the asked-for revision does not exist yet
  CannotOpen  in use by another process, of another format, damaged
  Unavailable  the store cannot serve now (disk full, lost quorum); nothing was written
    OutcomeUnknown  the store did not respond: the write may have been applied, or may yet be
    Full        the store has reached its quota; deletions still succeed
  TooLarge    the store will never take a value of this size

Records, changes and events are never changed. They are not frozen, because a frozen dataclass takes four times as long
to make, and every write makes several.
"""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from typing import Protocol

Key = str
Revision = int

FIRST: Revision = 1
"""The revision of a store in which nothing has been written, as in etcd: the first write makes 2."""
LATEST: Revision = 0
ABSENT: Revision = 0
"""Given as `expect`: the key must not exist."""


class StorageError(Exception):
    """The base of all errors that a store raises."""


class Conflict(StorageError):
    """The key does not have the expected revision.

    `current` is the record that the key has now, None when the key does not exist.
    """

    def __init__(self, key: Key, current: Record | None) -> None:
        super().__init__(f"{key} is not at the expected revision")
        self.current = current


class Compacted(StorageError):
    """The revision is no longer in the history. `oldest` is the lowest revision that can still be read."""

    def __init__(self, asked: Revision, oldest: Revision) -> None:
        super().__init__(f"revision {asked} has been compacted; the oldest is {oldest}")
        self.oldest = oldest


class FutureRevision(StorageError):
    """The revision does not exist yet. `current` is the newest one."""

    def __init__(self, asked: Revision, current: Revision) -> None:
        super().__init__(f"revision {asked} is ahead of the current one, {current}")
        self.current = current


class CannotOpen(StorageError):
    """The store cannot be opened; the message names its place, the reason and the remedy."""


class Unavailable(StorageError):
    """The store cannot serve now; the message names the reason and the remedy."""


class OutcomeUnknown(Unavailable):
    """The store did not respond. The write may or may not have been applied; read the key to find out."""


class Full(Unavailable):
    """The store has reached its quota."""


class TooLarge(StorageError):
    """The value exceeds the store's limit for one request, so a retry cannot succeed."""


@dataclass(slots=True)
class Record:
    """A key with its value, and the revisions at which it was created and last modified."""

    key: Key
    value: bytes
    created: Revision
    modified: Revision


@dataclass(frozen=True, slots=True)
class Page:
    """Records in key order at `revision`. `more` says whether others follow; `remaining` counts them."""

    records: tuple[Record, ...]
    revision: Revision
    more: bool = False
    remaining: int = 0


@dataclass(slots=True)
class Put:
    """A change that creates a key or replaces its value."""

    key: Key
    value: bytes
    note: bytes = b""
    """A few bytes about the change that watchers get with its event, in every process that shares the store."""


@dataclass(slots=True)
class Delete:
    """A change that removes a key."""

    key: Key
    note: bytes = b""


Change = Put | Delete


@dataclass(slots=True)
class Event:
    """One committed change. `record` is None for a deletion; `previous` is the record before it, None for a creation.

    `revision` is the revision of the change: for a put it equals `record.modified`. `note` is the `Put.note` or
    `Delete.note` of the change. The memory and SQLite stores do not persist it, so it may be empty when an event is
    read a second time, and is empty in events from before a restart.
    """

    key: Key
    revision: Revision
    record: Record | None
    previous: Record | None
    note: bytes = b""


class Storage(Protocol):
    """A key-value store with revisions and watches.

    Every method may raise Unavailable. Revisions start at FIRST and grow by one with each change, for ever.
    """

    async def read(self, key: Key, at: Revision = LATEST) -> Record | None:
        """Return the key's record as it was at revision `at`, or None. Raises Compacted, FutureRevision."""

    async def scan(self, prefix: Key, start: Key = "", limit: int = 0, at: Revision = LATEST) -> Page:
        """Records whose key begins with `prefix`, from `start` (inclusive), at most `limit` (0: all).

        Raises Compacted, FutureRevision.
        """

    async def commit(self, change: Change, expect: Revision | None = None) -> Revision:
        """Write durably, then return the new revision.

        `expect` is the `modified` revision the key must be at, ABSENT for "must not exist", None for "whatever".
        Raises Conflict. Deleting an absent key with expect=None returns the current revision and changes nothing.
        """

    def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        """Every event of a revision greater than `after`, in order, without end. Raises Compacted on the first step.

        A consumer that falls behind the kept history gets Compacted later on. `after` may lie ahead of the current
        revision: then the events follow once they exist.
        """

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> Sequence[Event]:
        """Return up to `limit` past events of keys with `prefix`, with revisions after `after` and up to `until`.

        Unlike `watch`, it does not wait for new events, so `until` must exist already. Raises Compacted.
        """

    async def revision(self) -> Revision:
        """The newest committed revision."""

    def known_revision(self) -> Revision | None:
        """The newest revision without waiting, if this process is the only writer; None otherwise."""

    async def compact(self, before: Revision) -> None:
        """Forget what was overwritten or deleted before this revision; current records stay."""

    async def take_turn(self, task: str, since: Revision) -> bool:
        """Return whether this process should run a periodic task now.

        Of all processes that share the store, only one gets True, and none does if the task has run after revision
        `since`. A process that has the store to itself always gets True.
        """

    async def size_bytes(self) -> int:
        """The size of the store on disk, or in memory."""

    async def close(self) -> None: ...

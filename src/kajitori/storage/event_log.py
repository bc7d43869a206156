"""The newest events in one ring that serves every watcher; older ones come from the backend's history.

No watcher has a buffer of its own: it holds a position, and reads at its own speed. A watcher that is overtaken by the
ring reads from the history, and one that is overtaken by compaction gets Compacted.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass

from kajitori.storage.interface import FIRST, Event, Key, Revision, Unavailable

# The ring's bounds; the oldest event is dropped when it is full.
EVENTS_MAX = 2048
BYTES_MAX = 8 << 20
NOTES_MAX = 16_384
"""Notes of events that left the ring before any watcher had them; further ones are lost."""

Older = Callable[[Key, Revision], Awaitable[tuple[Sequence[Event], Revision]]]
"""Reads a batch of a prefix's events after a revision from the backend's history.

It returns them with the revision from which the next call continues. Raises Compacted.
"""


@dataclass(slots=True, eq=False)
class _Waiter:
    prefix: Key
    after: Revision
    woken: asyncio.Future[Revision]


class EventLog:
    """The newest events of a store, and the watchers that wait for more.

    `newest` is the last revision appended. Events are appended in order, without gaps.
    """

    def __init__(
        self, newest: Revision, older: Older, *, events_max: int = EVENTS_MAX, bytes_max: int = BYTES_MAX
    ) -> None:
        self.newest = newest
        self._older = older
        self._ring: list[Event | None] = [None] * events_max
        self._oldest = newest + 1
        self._bytes = 0
        self._bytes_max = bytes_max
        self._delivered_revision = newest
        """The revision of the last event that a watcher has received."""
        self._notes: dict[Revision, bytes] = {}
        """The notes of events that left the ring before a watcher received them."""
        self._waiters: set[_Waiter] = set()
        self._closed: Unavailable | None = None

    def append(self, event: Event) -> None:
        """Add the next event, drop the oldest ones beyond the bounds, and wake its watchers."""
        assert event.revision == self.newest + 1, f"revision {event.revision} after {self.newest}"
        self.newest = event.revision
        if event.revision - self._oldest >= len(self._ring):
            self._drop_oldest()
        self._ring[event.revision % len(self._ring)] = event
        self._bytes += _size(event)
        while self._bytes > self._bytes_max and self._oldest < self.newest:
            self._drop_oldest()
        self._wake(event)

    def skip_to(self, revision: Revision) -> None:
        """Make `revision` the newest one, although the events up to it were never appended.

        The ring is emptied, so watchers read the skipped events from the backend's history.
        """
        self.forget(self.newest)
        self.newest = revision
        self._oldest = revision + 1
        # Any skipped event may concern a sleeping watcher, so wake each one at the position that it already had.
        for waiter in self._waiters:
            if not waiter.woken.done():
                waiter.woken.set_result(waiter.after)

    def forget(self, through: Revision) -> None:
        """Drop events up to this revision: they have been compacted."""
        while self._oldest <= min(through, self.newest):
            self._drop_oldest()

    async def watch(self, prefix: Key, after: Revision) -> AsyncIterator[Event]:
        """Yield every event of keys with `prefix` after the revision `after`, and wait for new ones without end."""
        position = max(after, FIRST)
        while True:
            if self._closed is not None:
                raise self._closed
            # The ring buffer has only the newest events. Older ones are read from the backend's history.
            is_behind_ring = position + 1 < self._oldest and position < self.newest
            if is_behind_ring:
                events, position = await self._older(prefix, position)
                for event in events:
                    # The history does not store the note that the writer attached to its change.
                    event.note = self._note_of(event)
                    self._delivered_revision = max(self._delivered_revision, event.revision)
                    yield event
                continue
            next_event = self._next(prefix, position)
            if next_event is None:
                # No event up to the newest concerns this prefix, so those need not be searched again.
                position = await self._wait(prefix, max(position, self.newest))
            else:
                position = next_event.revision
                self._delivered_revision = position
                yield next_event

    async def history(self, prefix: Key, after: Revision, until: Revision, limit: int) -> list[Event]:
        """Return up to `limit` events of keys with `prefix`, with revisions after `after` and up to `until`."""
        collected: list[Event] = []
        position = max(after, FIRST)
        while position < until and len(collected) < limit:
            if self._closed is not None:
                raise self._closed
            # The ring buffer has only the newest events. Older ones are read from the backend's history.
            is_behind_ring = position + 1 < self._oldest and position < self.newest
            if is_behind_ring:
                events, position = await self._older(prefix, position)
                collected += [event for event in events if event.revision <= until]
                continue
            event = self._next(prefix, position)
            if event is None or event.revision > until:
                break
            collected.append(event)
            position = event.revision
        return collected[:limit]

    def close(self, reason: Unavailable) -> None:
        """End every watch with this error."""
        self._closed = reason
        for waiter in self._waiters:
            if not waiter.woken.done():
                waiter.woken.set_exception(reason)

    def _note_of(self, event: Event) -> bytes:
        """Return the `note` for an event that was read from the backend's history, which does not store notes.

        The note comes from the ring if the event is still there, or else from those that `_drop_oldest` has saved.
        """
        held = self._ring[event.revision % len(self._ring)]
        if held is not None and held.revision == event.revision:
            return held.note
        return self._notes.pop(event.revision, event.note)

    def _next(self, prefix: Key, position: Revision) -> Event | None:
        """The first event of the prefix in the ring after this position, or None."""
        for revision in range(position + 1, self.newest + 1):
            event = self._ring[revision % len(self._ring)]
            if event is not None and event.key.startswith(prefix):
                return event
        return None

    async def _wait(self, prefix: Key, after: Revision) -> Revision:
        """Sleep until an event concerns this watcher. Returns the position just before that event."""
        waiter = _Waiter(prefix, after, asyncio.get_running_loop().create_future())
        self._waiters.add(waiter)
        try:
            return await waiter.woken
        finally:
            self._waiters.discard(waiter)

    def _wake(self, event: Event) -> None:
        """Wake the watchers that wait for this event: those whose prefix matches and whose position is before it."""
        for waiter in self._waiters:
            if event.revision > waiter.after and event.key.startswith(waiter.prefix) and not waiter.woken.done():
                # The watcher continues after the position that it gets, so this event is its next one.
                waiter.woken.set_result(event.revision - 1)

    def _drop_oldest(self) -> None:
        """Remove the oldest event from the ring buffer."""
        slot = self._oldest % len(self._ring)
        event = self._ring[slot]
        if event is not None:
            self._bytes -= _size(event)
            self._ring[slot] = None
            # The backend's history has no notes, so keep those that no watcher has had yet.
            if event.revision > self._delivered_revision and event.note and len(self._notes) < NOTES_MAX:
                self._notes[event.revision] = event.note
        self._oldest += 1


def _size(event: Event) -> int:
    """The bytes that an event holds: its new value and its previous one."""
    record, previous = event.record, event.previous
    return (0 if record is None else len(record.value)) + (0 if previous is None else len(previous.value))

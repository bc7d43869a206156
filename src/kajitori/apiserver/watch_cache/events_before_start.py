"""Reads events from before the cache was filled from the store's history, so that watches continue after a restart.

Nothing is read ahead. The first watcher of a kind that needs older events than the cache has makes it read them, at
most as many as the cache would have kept; other watchers wait for the same read. A watcher that needs more than that,
or events that the store has compacted, must list again (410).
"""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from kajitori.apiserver.watch_cache.entry import CachedEvent, Entry
from kajitori.apiserver.watch_cache.kind_cache import KindCache
from kajitori.kit.clock import Clock, within
from kajitori.storage.interface import Compacted, Event, Key, Revision, Storage, StorageError

TIMEOUT_S = 3.0
"""How long a watch waits for earlier events: as long as reads wait for the cache."""
_EVENTS_BETWEEN_YIELDS = 200

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _ReadState:
    """The state of one kind's reads from the store's history. `lock` lets only one watcher read at a time."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    unreachable_revision: Revision = 0
    """More events follow this revision than the cache can keep, so reads from it or earlier are not tried again."""


class EarlierEvents:
    """Adds events that the store still has to the histories of the kinds."""

    def __init__(self, storage: Storage, clock: Clock) -> None:
        self._storage = storage
        self._clock = clock
        self._read_states: WeakKeyDictionary[KindCache, _ReadState] = WeakKeyDictionary()

    async def load_history(self, kind: KindCache, after: Revision) -> None:
        """Extends the kind's history back to a revision, if that is possible."""
        try:
            await within(self._clock, TIMEOUT_S, self._extend_history(kind, after))
        except Compacted:
            return
        except (StorageError, TimeoutError) as error:
            log.info("%s: the events since revision %d could not be read: %s", kind.prefix, after, error)

    async def _extend_history(self, kind: KindCache, after: Revision) -> None:
        """Read the events between revision `after` and the start of the kind's history, and prepend them to it.

        Nothing is added unless all of them fit, because a watcher must not get a history with a gap.
        """
        state = self._read_states.setdefault(kind, _ReadState())
        async with state.lock:
            oldest = kind.oldest
            if after >= oldest:  # another watcher has loaded the events while this one waited for the lock
                return
            limit = kind.earlier_events_max
            # An earlier call may have found too many events since this revision or a later one.
            if limit == 0 or after <= state.unreachable_revision:
                return
            # Reading one event more than the limit shows whether there are too many.
            events = await self._storage.history(kind.prefix, after, oldest, limit + 1)
            if len(events) > limit:
                state.unreachable_revision = after
                return
            cached = await self._to_cached_events(kind, events)
            # Meanwhile the cache may have been rebuilt, or its history may have grown.
            if kind.oldest == oldest and len(cached) <= kind.earlier_events_max:
                kind.add_earlier(cached, after)

    async def _to_cached_events(self, kind: KindCache, events: Sequence[Event]) -> list[CachedEvent]:
        """Convert events of the store into the `CachedEvent`s that the kind's history holds.

        The new state in one event is the previous state in the object's next event. Both share one `Entry`, to save
        memory.
        """
        now_s = self._clock.monotonic()
        latest: dict[Key, Entry] = {}  # each object's state after the events so far
        cached: list[CachedEvent] = []
        for number, event in enumerate(events, 1):
            previous = latest.pop(event.key, None)
            if previous is None and event.previous is not None:
                previous = kind.entry_of(event.previous)
            entry = None
            if event.record is not None:
                entry = latest[event.key] = kind.entry_of(event.record)
            cached.append(CachedEvent(event.revision, entry, previous, now_s))
            if number % _EVENTS_BETWEEN_YIELDS == 0:
                await asyncio.sleep(0)  # a long history must not block other requests
        return cached

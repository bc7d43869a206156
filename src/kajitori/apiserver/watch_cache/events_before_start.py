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
_EVENTS_A_TURN = 200

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Turn:
    """The lock that lets one watcher of a kind read at a time.

    `too_far` is the newest revision known to be followed by more events than the cache keeps.
    """

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    too_far: Revision = 0


class EarlierEvents:
    """Adds events that the store still has to the histories of the kinds."""

    def __init__(self, storage: Storage, clock: Clock) -> None:
        self._storage = storage
        self._clock = clock
        self._turns: WeakKeyDictionary[KindCache, _Turn] = WeakKeyDictionary()

    async def load_history(self, kind: KindCache, after: Revision) -> None:
        """Extends the kind's history back to a revision, if that is possible."""
        try:
            await within(self._clock, TIMEOUT_S, self._reach_back(kind, after))
        except Compacted:
            return
        except (StorageError, TimeoutError) as error:
            log.info("%s: the events since revision %d could not be read: %s", kind.prefix, after, error)

    async def _reach_back(self, kind: KindCache, after: Revision) -> None:
        """Read the events between `after` and the kind's history, and add them if they all fit."""
        turn = self._turns.setdefault(kind, _Turn())
        async with turn.lock:
            oldest, limit = kind.oldest, kind.earlier_events_max
            if after >= oldest or after <= turn.too_far or not limit:
                return
            events = await self._storage.history(kind.prefix, after, oldest, limit + 1)
            if len(events) > limit:
                turn.too_far = after
                return
            cached = await self._cached(kind, events)
            # Meanwhile the cache may have been rebuilt, or its history may have grown.
            if kind.oldest == oldest and len(cached) <= kind.earlier_events_max:
                kind.add_earlier(cached, after)

    async def _cached(self, kind: KindCache, events: Sequence[Event]) -> list[CachedEvent]:
        """The events for the history. Each state of an object has one entry, however many events show it."""
        now_s, latest, cached = self._clock.monotonic(), dict[Key, Entry](), list[CachedEvent]()
        for number, event in enumerate(events, 1):
            previous = latest.pop(event.key, None)
            if previous is None and event.previous is not None:
                previous = kind.entry_of(event.previous)
            entry = None
            if event.record is not None:
                entry = latest[event.key] = kind.entry_of(event.record)
            cached.append(CachedEvent(event.revision, entry, previous, now_s))
            if number % _EVENTS_A_TURN == 0:
                await asyncio.sleep(0)
        return cached

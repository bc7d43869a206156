"""Deletes Events an hour after they were last written, as upstream does."""

import asyncio
import heapq
import logging

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp
from kajitori.apiserver.store.documents import prefix_of
from kajitori.apiserver.watch_cache.cache import WatchCache
from kajitori.apiserver.watch_cache.entry import DELETED, CachedEvent
from kajitori.apiserver.watch_cache.selection import Selection
from kajitori.apiserver.watch_cache.snapshot import key_of
from kajitori.kit.clock import Clock, sleep_or_wake
from kajitori.storage.interface import Conflict, Delete, Storage, StorageError

log = logging.getLogger(__name__)

EVENTS_KEPT_S = 3600.0


class Expiry:
    """Deletes each object of a kind `kept_s` seconds after its last write.

    It watches the kind, and queues one deadline per write, so the queue holds at most the writes of `kept_s` seconds.
    For Events that exist at the start, the time of the last write is taken from their own timestamps.
    """

    selection = Selection()
    count = 1

    def __init__(self, storage: Storage, cache: WatchCache, clock: Clock, resource: Resource, kept_s: float) -> None:
        self._storage = storage
        self._clock = clock
        self._kind = cache.kind(resource)
        self._prefix = prefix_of(resource)
        self._kept_s = kept_s
        self._due: list[tuple[float, str, int]] = []
        """A heap of (wall-clock time of expiry, key, revision of the write)."""
        self._written = asyncio.Event()
        for entry in self._kind.range():
            # A timestamp in the future counts as now, or the Event would be kept for too long.
            written_s = min(_written_s(entry.copy()), clock.now())
            self._due.append((written_s + kept_s, key_of(entry), entry.revision))
        self._due.sort()  # a sorted list is a valid heap
        if self._due:
            self._written.set()
        self._kind.add_watcher(self)

    def push(self, event: CachedEvent, type: str) -> None:
        """Schedule the deletion of an object that has just been written."""
        if type != DELETED and event.entry is not None:
            entry = event.entry
            heapq.heappush(self._due, (self._clock.now() + self._kept_s, key_of(entry), entry.revision))
            self._written.set()

    def expire(self, message: str) -> None:
        """Does nothing: the cache was rebuilt, and the differences arrive as events."""

    def close(self) -> None:
        """Does nothing: the task is cancelled where it was started."""

    async def run(self) -> None:
        """Sleep until the next object is due, and delete it unless it was written again. Runs until cancelled."""
        while True:
            await self._written.wait()
            # `_due` is a heap of (time, key, revision), so this is the earliest time.
            if (wait_s := self._due[0][0] - self._clock.now()) > 0:
                # The sleep is bounded: if the wall clock is set back, a later event is due before this one.
                await sleep_or_wake(self._clock, min(wait_s, self._kept_s))
                continue
            _, key, revision = heapq.heappop(self._due)
            if not self._due:
                self._written.clear()
            entry = self._kind.get(key)
            if entry is not None and entry.revision == revision:
                await self._forget(key, revision)

    async def _forget(self, key: str, revision: int) -> None:
        """Delete an expired object from the store, unless it has been written after `revision`."""
        try:
            await self._storage.commit(Delete(self._prefix + key), expect=revision)
        except Conflict:
            pass  # written again meanwhile, so it expires later
        except StorageError as error:
            log.warning("an expired event could not be deleted: %s", error)


def _written_s(event: Object) -> float:
    """When the event was last observed; 0 if its time cannot be read."""
    series = event.get("series") or {}
    times = (
        series.get("lastObservedTime"),
        event.get("lastTimestamp"),
        event.get("eventTime"),
        event["metadata"].get("creationTimestamp"),
    )
    try:
        return max(parse_timestamp(text) for text in times if text)
    except ValueError:
        return 0.0

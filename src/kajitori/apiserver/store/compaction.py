"""Compacts old revisions five minutes after they were written. Nothing runs while nothing is written."""

import asyncio
import logging

from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage, StorageError

log = logging.getLogger(__name__)

COMPACTION_S = 300.0
"""How long a past revision can be read: a client must finish a paged list in this time (upstream's interval)."""


class Compactor:
    """At the end of every interval, compacts the revisions from before its beginning. Sleeps while the revision does
    not change: `poke` is called for each change that the cache sees."""

    def __init__(self, storage: Storage, clock: Clock, interval_s: float = COMPACTION_S) -> None:
        self._storage = storage
        self._clock = clock
        self._interval_s = interval_s
        self._written = asyncio.Event()

    def poke(self) -> None:
        self._written.set()

    async def run(self) -> None:
        while True:
            await self._written.wait()
            self._written.clear()
            try:
                before = await self._storage.revision()
                await self._clock.sleep(self._interval_s)
                # Only one of several servers compacts in each interval.
                if await self._storage.take_turn("compaction", before):
                    await self._storage.compact(before)
            except StorageError as error:
                log.warning("cannot compact old revisions; retrying later: %s", error)

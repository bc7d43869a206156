"""Writes statuses of users' objects. A rejected one is tried again by its own back-off and delays no other."""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Mapping
from typing import NamedTuple

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.network.sync.changes import Changes

Write = Callable[[], Awaitable[bool]]
"""Returns whether the write is done with; False asks for another attempt."""

_RETRY = Backoff(initial_s=0.5, max_s=30.0)
_AT_ONCE = 16


class _Wait(NamedTuple):
    failures: int
    until_s: float


class Writes[K: Hashable]:
    """`changes` is marked when a rejected write is due again."""

    def __init__(self, clock: Clock, changes: Changes) -> None:
        self._clock = clock
        self._changes = changes
        self._waits: dict[K, _Wait] = {}

    async def make(self, wanted: Mapping[K, Write]) -> None:
        """Make those writes that are due, some at the same time. `wanted` are all that are still to be made."""
        now_s = self._clock.monotonic()
        self._waits = {key: wait for key, wait in self._waits.items() if key in wanted}
        room = asyncio.Semaphore(_AT_ONCE)

        async def attempt(key: K, write: Write) -> None:
            async with room:
                if await write():
                    self._waits.pop(key, None)
                else:
                    failures = 1 + (self._waits[key].failures if key in self._waits else 0)
                    self._waits[key] = _Wait(failures, self._clock.monotonic() + _RETRY.delay_s(failures))

        due = [(key, write) for key, write in wanted.items() if key not in self._waits or self._waits[key][1] <= now_s]
        await asyncio.gather(*(attempt(key, write) for key, write in due))
        if self._waits:
            self._changes.mark_in(min(wait.until_s for wait in self._waits.values()) - self._clock.monotonic())

"""A queue of keys in which a key waits at most once and is never worked on twice at the same time."""

import asyncio
from collections import deque
from collections.abc import Hashable
from typing import Generic, TypeVar

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer
from kajitori.kit.series import Durations

K = TypeVar("K", bound=Hashable)

BUCKETS_S = tuple(10.0**power for power in range(-8, 2))
"""Upstream's buckets, from 10 ns to 10 s."""


class WorkQueue(Generic[K]):
    """Deduplicating, delaying, rate-limiting. Bounded by the number of distinct keys, because a key is held once.

    A key added while it is being worked on is handed out again after `done`. `workqueue_figures` shows its counts as
    metrics.
    """

    def __init__(self, clock: Clock, backoff: Backoff | None = None) -> None:
        self._clock = clock
        self._backoff = backoff or Backoff(initial_s=0.005, max_s=60.0)
        self._ready: deque[K] = deque()
        self._waiting: dict[K, float] = {}
        self._working: dict[K, float] = {}
        self._again: set[K] = set()
        self._failures: dict[K, int] = {}
        self._timers: dict[K, tuple[float, Timer]] = {}
        self._wakeup: deque[asyncio.Future[None]] = deque()
        self.added = self.retried = 0
        """How often keys were added, and how often with a delay."""
        self.waits, self.works = Durations(len(BUCKETS_S)), Durations(len(BUCKETS_S))
        """How long keys waited for a worker, and how long the work on them took."""

    def __len__(self) -> int:
        return len(self._ready)

    def add(self, key: K) -> None:
        if key in self._working:
            self._again.add(key)
        elif key not in self._waiting:
            self.added += 1
            self._waiting[key] = self._clock.monotonic()
            self._ready.append(key)
            self._wake_one()

    def _wake_one(self) -> None:
        while self._wakeup:
            waiter = self._wakeup.popleft()
            if not waiter.done():
                waiter.set_result(None)
                break

    def add_after(self, key: K, delay_s: float) -> None:
        """Add when `delay_s` has passed; the earlier of two pending delays wins."""
        self.retried += 1
        if delay_s <= 0:
            self.add(key)
            return
        due_s = self._clock.monotonic() + delay_s
        if key in self._timers:
            earlier_s, timer = self._timers[key]
            if earlier_s <= due_s:
                return
            timer.cancel()
        self._timers[key] = (due_s, self._clock.call_later(delay_s, lambda: self._fire(key)))

    def _fire(self, key: K) -> None:
        self._timers.pop(key, None)
        self.add(key)

    def add_failed(self, key: K) -> None:
        """Add again after a back-off that grows with every failure of this key."""
        failures = self._failures[key] = self._failures.get(key, 0) + 1
        self.add_after(key, self._backoff.delay_s(failures))

    def forget(self, key: K) -> None:
        """Reset the back-off of a key that succeeded."""
        self._failures.pop(key, None)

    def failures(self, key: K) -> int:
        return self._failures.get(key, 0)

    async def wait(self) -> None:
        """Returns when a key is ready, without taking it."""
        while not self._ready:
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._wakeup.append(waiter)
            try:
                await waiter
            except asyncio.CancelledError:
                if waiter.done() and not waiter.cancelled() and self._ready:
                    self._wake_one()  # another waiter takes the key
                raise

    async def get(self) -> K:
        if not self._ready:
            await self.wait()
        key = self._ready.popleft()
        now_s = self._clock.monotonic()
        self.waits.add(now_s - self._waiting.pop(key), BUCKETS_S)
        self._working[key] = now_s
        return key

    def done(self, key: K) -> None:
        if (began_s := self._working.pop(key, None)) is not None:
            self.works.add(self._clock.monotonic() - began_s, BUCKETS_S)
        if key in self._again:
            self._again.discard(key)
            self.add(key)

    def unfinished_s(self) -> list[float]:
        """For each key in work, how long it has been worked on."""
        now_s = self._clock.monotonic()
        return [now_s - began_s for began_s in self._working.values()]

    def close(self) -> None:
        for _, timer in self._timers.values():
            timer.cancel()
        self._timers.clear()

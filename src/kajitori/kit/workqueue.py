"""A deduplicating, delaying and rate-limiting queue of keys, like client-go's workqueue.

A key is in one of four states:

    state       after `add`   next
    absent      queued
    queued      queued        `get`: processing
    processing  dirty         `done`: absent
    dirty       dirty         `done`: queued

So two workers never process one key at the same time, and each `add` is followed by a pass that starts after it.
Keys are handed out in the order in which they became queued. A worker must call `done` for each `get`, also when it
fails; otherwise the key is never handed out again. In any state, a key can also have one timer that will `add` it.
"""

import asyncio
from collections import deque
from collections.abc import Hashable
from typing import Generic, TypeVar

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer, wake_later
from kajitori.kit.series import Durations

K = TypeVar("K", bound=Hashable)

BUCKETS_S = tuple(10.0**power for power in range(-8, 2))
"""Upstream's buckets, from 10 ns to 10 s."""


class WorkQueue(Generic[K]):
    """For one event loop. Bounded by the number of distinct keys. `workqueue_metrics` exports its counters."""

    def __init__(self, clock: Clock, backoff: Backoff | None = None) -> None:
        self._clock = clock
        self._backoff = backoff or Backoff(initial_s=0.005, max_s=60.0)
        self._ready: deque[K] = deque()
        self._queued_at_s: dict[K, float] = {}
        """Exactly the keys of `_ready`."""
        self._processing: dict[K, float] = {}
        """The time of each key's `get`. Disjoint from `_ready`."""
        self._dirty: set[K] = set()
        """A subset of `_processing`."""
        self._failures: dict[K, int] = {}
        """Consecutive failures. Only `forget` removes an entry."""
        self._timers: dict[K, tuple[float, Timer]] = {}
        self._waiters: deque[asyncio.Future[None]] = deque()
        """Each newly queued key wakes one. A waiter that is cancelled after its wakeup passes it on."""
        self.added = self.retried = 0
        """How often keys were added, and how often with a delay."""
        self.waits, self.works = Durations(len(BUCKETS_S)), Durations(len(BUCKETS_S))
        """How long keys waited for a worker, and how long the work on them took."""

    def __len__(self) -> int:
        return len(self._ready)

    def add(self, key: K) -> None:
        if key in self._processing:
            self._dirty.add(key)
        elif key not in self._queued_at_s:
            self.added += 1
            self._queued_at_s[key] = self._clock.monotonic()
            self._ready.append(key)
            self._wake_one()

    def _wake_one(self) -> None:
        while self._waiters:
            waiter = self._waiters.popleft()
            if not waiter.done():
                waiter.set_result(None)
                break

    def add_after(self, key: K, delay_s: float) -> None:
        """Add when `delay_s` has passed, or the wall clock has stepped; the earlier of two pending delays wins."""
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
        self._timers[key] = (due_s, wake_later(self._clock, delay_s, lambda: self._fire(key)))

    def cancel_delayed(self, key: K) -> None:
        if delayed := self._timers.pop(key, None):
            delayed[1].cancel()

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
            self._waiters.append(waiter)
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
        self.waits.add(now_s - self._queued_at_s.pop(key), BUCKETS_S)
        self._processing[key] = now_s
        return key

    def done(self, key: K) -> None:
        if (began_s := self._processing.pop(key, None)) is not None:
            self.works.add(self._clock.monotonic() - began_s, BUCKETS_S)
        if key in self._dirty:
            self._dirty.discard(key)
            self.add(key)

    def unfinished_s(self) -> list[float]:
        """The elapsed time of each key that is being processed."""
        now_s = self._clock.monotonic()
        return [now_s - began_s for began_s in self._processing.values()]

    def close(self) -> None:
        for _, timer in self._timers.values():
            timer.cancel()
        self._timers.clear()

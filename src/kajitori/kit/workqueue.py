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

Nothing preempts a coroutine, so the queue also keeps a worker from taking the whole process: `get` regularly yields to
the event loop, and a key that keeps requeuing itself without a delay and without progress gets a back-off.
After `share_workers`, a key whose owner has its share of the workers lets the keys of other owners pass.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Hashable
from contextvars import ContextVar
from dataclasses import dataclass

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, NeverSettles, Timer, VirtualClock, wake_later
from kajitori.kit.series import Durations
from kajitori.kit.shares import Shares, spare_for

BUCKETS_S = tuple(10.0**power for power in range(-8, 2))
"""Upstream's buckets, from 10 ns to 10 s."""
KEYS_PER_YIELD = 32
"""A worker that never has to wait yields after this many keys."""
NO_DELAY_S = 0.001
"""A shorter delay counts as none, because event loops round it away."""
SLOW_PASS_S = 0.05
"""A pass that takes this long limits its own rate, for example by waiting for another system."""
IDLE_PASSES_MAX = 100
"""A key may ask for no delay after this many consecutive passes without progress. Then it is spinning."""

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Pass:
    """The processing of one key, from `get` to `done`."""

    began_s: float
    owner: str
    has_progress: bool = False
    again_s: float | None = None
    """The delay below NO_DELAY_S with which the pass has requeued its own key, if it has."""


_CURRENT_PASS: ContextVar[_Pass | None] = ContextVar("current pass", default=None)
"""The pass of the running worker. The tasks that the worker starts inherit it."""


def note_progress() -> None:
    """Record that the calling worker has changed something, so that its key is not spinning."""
    if current := _CURRENT_PASS.get():
        current.has_progress = True


class WorkQueue[K: Hashable]:
    """For one event loop. Bounded by the number of distinct keys. `workqueue_metrics` exports its counters."""

    def __init__(self, clock: Clock, backoff: Backoff | None = None, name: str = "work queue") -> None:
        self.name = name
        self._clock = clock
        self._backoff = backoff or Backoff(initial_s=0.005, max_s=60.0)
        self._ready: deque[K] = deque()
        self._passed_over: dict[str, deque[K]] = {}
        """Keys that were first in `_ready` while their owner had its share, by owner."""
        self._shares: Shares | None = None
        self._owner_of: Callable[[K], str] = lambda _: ""
        self._queued_at_s: dict[K, float] = {}
        """Exactly the keys of `_ready` and `_passed_over`."""
        self._processing: dict[K, _Pass] = {}
        """Disjoint from `_queued_at_s`."""
        self._dirty: set[K] = set()
        """A subset of `_processing`."""
        self._failures: dict[K, int] = {}
        """Consecutive failures. Only `forget` removes an entry."""
        self._idle_passes: dict[K, int] = {}
        """Consecutive passes that asked for no delay, and made no progress."""
        self._keys_until_yield = KEYS_PER_YIELD
        self._timers: dict[K, tuple[float, Timer]] = {}
        self._waiters: deque[asyncio.Future[None]] = deque()
        """Each newly queued key wakes one. A waiter that is cancelled after its wakeup passes it on."""
        self.added = self.retried = 0
        """How often keys were added, and how often with a delay."""
        self.waits, self.works = Durations(len(BUCKETS_S)), Durations(len(BUCKETS_S))
        """How long keys waited for a worker, and how long the work on them took."""

    def __len__(self) -> int:
        return len(self._queued_at_s)

    def share_workers(self, each: int, owner_of: Callable[[K], str]) -> int:
        """Give one owner at most `each` workers, and return how many to start. Call it while none is running."""
        spare = spare_for(each)
        if spare:
            self._shares, self._owner_of = Shares(each, spare), owner_of
        return each + spare

    def add(self, key: K) -> None:
        if running := self._processing.get(key):
            if running is _CURRENT_PASS.get():
                running.again_s = 0.0
            else:
                self._dirty.add(key)
        elif key not in self._queued_at_s:
            self.added += 1
            self._queued_at_s[key] = self._clock.monotonic()
            if self._passed_over and (earlier := self._passed_over.get(self._owner_of(key))):
                earlier.append(key)
            else:
                self._ready.append(key)
                self._wake_one()

    def _next_owner(self) -> str | None:
        """The owner of the next key to hand out; None if there is no such key."""
        if self._shares is None:
            return "" if self._ready else None
        for owner in self._passed_over:
            if self._shares.allows(owner):
                return owner
        while self._ready and self._shares.free:
            owner = self._owner_of(self._ready[0])
            if self._shares.allows(owner):
                return owner
            self._passed_over.setdefault(owner, deque()).append(self._ready.popleft())
        return None

    def _take_key(self, owner: str) -> K:
        earlier = self._passed_over.pop(owner, None)
        key = (earlier or self._ready).popleft()
        if earlier:
            self._passed_over[owner] = earlier
        if self._shares is not None:
            self._shares.count(1, owner)
            # Keys that were passed over have used up their wakeups.
            if earlier is not None and self._next_owner() is not None:
                self._wake_one()
        return key

    def _wake_one(self) -> None:
        while self._waiters:
            waiter = self._waiters.popleft()
            if not waiter.done():
                waiter.set_result(None)
                break

    def add_after(self, key: K, delay_s: float) -> None:
        """Add when `delay_s` has passed, or the wall clock has stepped; the earlier of two pending delays wins."""
        self.retried += 1
        running = self._processing.get(key)
        if delay_s < NO_DELAY_S and running is not None and running is _CURRENT_PASS.get():
            running.again_s = delay_s if running.again_s is None else min(running.again_s, delay_s)
        else:
            self._schedule(key, delay_s)

    def _schedule(self, key: K, delay_s: float) -> None:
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
        while self._next_owner() is None:
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiters.append(waiter)
            try:
                await waiter
            except asyncio.CancelledError:
                if waiter.done() and not waiter.cancelled() and self._queued_at_s:
                    self._wake_one()  # another waiter takes the key
                raise

    async def get(self) -> K:
        """Wait for the next key, and take it."""
        if self._queued_at_s and self._keys_until_yield <= 0:
            self._keys_until_yield = KEYS_PER_YIELD
            await asyncio.sleep(0)
        while (owner := self._next_owner()) is None:
            await self.wait()
            self._keys_until_yield = KEYS_PER_YIELD
        self._keys_until_yield -= 1
        key = self._take_key(owner)
        now_s = self._clock.monotonic()
        self.waits.add(now_s - self._queued_at_s.pop(key), BUCKETS_S)
        self._processing[key] = _Pass(now_s, owner)
        _CURRENT_PASS.set(self._processing[key])
        return key

    def done(self, key: K) -> None:
        """End the pass of a key, and queue the key again if it was added meanwhile."""
        ended = self._processing.pop(key, None)
        if ended is None:
            return
        if self._shares is not None:
            self._shares.count(-1, ended.owner)
        duration_s = self._clock.monotonic() - ended.began_s
        self.works.add(duration_s, BUCKETS_S)
        is_slow = duration_s >= SLOW_PASS_S
        if is_slow:
            self._keys_until_yield = 0  # it may have computed for all that time
        idle_passes = self._idle_passes.pop(key, 0)
        if ended.again_s is not None:
            if ended.has_progress or is_slow or key in self._dirty:
                self._schedule(key, ended.again_s)
            else:
                self._requeue_idle(key, ended.again_s, idle_passes + 1)
        if key in self._dirty:
            self._dirty.discard(key)
            self.add(key)

    def _requeue_idle(self, key: K, delay_s: float, idle_passes: int) -> None:
        """Requeue a key that has made no progress: after `delay_s`, or with a back-off once it is spinning."""
        self._idle_passes[key] = idle_passes
        excess = idle_passes - IDLE_PASSES_MAX
        if excess == 1:
            self._report_spinning(key)
        self._schedule(key, self._backoff.delay_s(excess) if excess > 0 else delay_s)

    def _report_spinning(self, key: K) -> None:
        """Log a warning. In virtual time, also fail the test: `advance` raises the exception of a timer."""
        message = (
            f"{self.name}: {key} was requeued {IDLE_PASSES_MAX} times without a delay and without a write, and now "
            "gets a back-off. Its reconcile function should return a delay, or None to wait for a change"
        )
        log.warning("%s", message)

        def fail() -> None:
            raise NeverSettles(message)

        if isinstance(self._clock, VirtualClock):
            self._clock.call_later(0.0, fail)

    def unfinished_s(self) -> list[float]:
        """The elapsed time of each key that is being processed."""
        now_s = self._clock.monotonic()
        return [now_s - running.began_s for running in self._processing.values()]

    def close(self) -> None:
        for _, timer in self._timers.values():
            timer.cancel()
        self._timers.clear()

"""Wakes a loop when something has changed: at once the first time, then at most once per interval."""

import asyncio
from collections.abc import Awaitable, Callable

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, Timer
from kajitori.kit.duty import Duty


class Changes:
    """Any number of marks between two waits count as one, so there is nothing to overflow."""

    def __init__(self, clock: Clock, interval_s: float) -> None:
        self._clock = clock
        self._interval_s = interval_s
        self._event = asyncio.Event()
        self._last_s = float("-inf")
        self._timer: Timer | None = None
        self._due_s = float("inf")

    def mark(self, *_: object) -> None:
        """Note a change. Accepts and ignores the arguments that an informer passes to its handlers."""
        self._event.set()

    def mark_in(self, delay_s: float) -> None:
        """Mark later. Only the earliest of several pending calls is kept, so callers with a later one must call again
        then."""
        due_s = self._clock.monotonic() + delay_s
        if due_s < self._due_s:
            if self._timer is not None:
                self._timer.cancel()
            self._due_s, self._timer = due_s, self._clock.call_later(max(delay_s, 0.0), self._ring)

    def _ring(self) -> None:
        self._due_s = float("inf")
        self.mark()

    async def wait(self) -> None:
        """Return when something has changed since the last return, but not before the interval has passed."""
        await self._event.wait()
        remaining_s = self._last_s + self._interval_s - self._clock.monotonic()
        if remaining_s > 0:
            await self._clock.sleep(remaining_s)
        self._event.clear()
        self._last_s = self._clock.monotonic()

    async def follow(
        self,
        sync: Callable[[], Awaitable[None]],
        retry: Backoff,
        duty: Duty,
        after_failure: Callable[[], None] = lambda: None,
    ) -> None:
        """Call `sync` at once and after every change, until cancelled. Each call is an attempt of `duty`, and a failed
        one is repeated as `retry` allows."""
        failures = 0
        self.mark()
        while True:
            await self.wait()
            with duty.attempt() as attempt:
                await sync()
            if attempt.has_failed:
                failures += 1
                after_failure()
                await self._clock.sleep(retry.delay_s(failures))
                self.mark()
            else:
                failures = 0

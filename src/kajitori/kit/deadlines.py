"""Time limits for many waits at once, where `clock.within` would cost a task and a timer for each."""

import asyncio
from collections.abc import Awaitable, Callable

from kajitori.kit.clock import Clock, Timer, within


class Deadlines:
    """All waits have the same limit, so they expire in the order in which they began and can share one timer. No timer
    runs while nothing waits."""

    def __init__(self, clock: Clock, limit_s: float) -> None:
        self._clock = clock
        self._limit_s = limit_s
        self._due_s: dict[Callable[[], object], float] = {}
        self._timer: Timer | None = None

    def add(self, expire: Callable[[], object]) -> None:
        """Call `expire` after the limit, unless it is discarded before."""
        self._due_s[expire] = self._clock.monotonic() + self._limit_s
        if self._timer is None:
            self._timer = self._clock.call_later(self._limit_s, self._expire_due)

    def discard(self, expire: Callable[[], object]) -> None:
        self._due_s.pop(expire, None)
        if not self._due_s and self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _expire_due(self) -> None:
        self._timer = None
        now_s = self._clock.monotonic()
        for expire, due_s in list(self._due_s.items()):
            if due_s > now_s:
                self._timer = self._clock.call_later(due_s - now_s, self._expire_due)
                return
            del self._due_s[expire]
            expire()

    async def within[T](self, step: Awaitable[T]) -> T:
        """Await `step` in the caller's own task, and cancel it at the limit. Raises TimeoutError."""
        task = asyncio.current_task()
        if task is None:
            return await within(self._clock, self._limit_s, step)
        cancelling, expired = task.cancelling(), False

        def expire() -> None:
            nonlocal expired
            expired = True
            task.cancel()

        self.add(expire)
        try:
            return await step
        except asyncio.CancelledError:
            if expired and task.cancelling() == cancelling + 1:
                raise TimeoutError(f"nothing happened within {self._limit_s:g} s") from None
            raise
        finally:
            self.discard(expire)
            if expired:
                task.uncancel()

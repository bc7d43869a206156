"""Coalesces concurrent calls for the latest value into few requests."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from kajitori.kit.shielding import shielded


class Latest[T]:
    """No caller gets a response that is older than its call: a request is shared by those who asked before it
    was sent. While one is in flight, the next waits for it, but no longer than `wait_max_s`."""

    def __init__(self, ask: Callable[[], Awaitable[T]], wait_max_s: float) -> None:
        self._ask = ask
        self._wait_max_s = wait_max_s
        self._sent: asyncio.Task[T] | None = None
        self._next: asyncio.Task[T] | None = None

    async def get(self) -> T:
        if self._next is None:
            self._next = asyncio.ensure_future(self._send(self._sent))
            self._next.add_done_callback(_consume_exception)
        return await shielded(self._next)

    async def _send(self, before: asyncio.Task[T] | None) -> T:
        if before is not None and not before.done():
            await asyncio.wait((before,), timeout=self._wait_max_s)
        self._sent, self._next = self._next, None
        return await self._ask()


def _consume_exception[T](task: asyncio.Task[T]) -> None:
    """Retrieves the exception, so that asyncio does not log it if all callers were cancelled."""
    with suppress(asyncio.CancelledError):
        task.exception()

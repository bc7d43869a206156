"""Waits for work that several callers share, or that must outlive its caller."""

import asyncio
from collections.abc import Awaitable


async def shielded[T](work: Awaitable[T]) -> T:
    """Return the result of `work`, which goes on if the caller is cancelled.

    After such a cancellation, `asyncio.shield` logs the error of `work` even if another caller handles it."""
    future = asyncio.ensure_future(work)
    if not future.done():
        await asyncio.wait((future,))
    return future.result()

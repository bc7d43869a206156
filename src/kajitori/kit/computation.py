"""Computation in a worker thread. Like computation on the event loop, it takes no virtual time."""

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from typing import Any

_running: set[asyncio.Future[Any]] = set()


async def compute[T](work: Callable[[], T], executor: Executor | None = None) -> T:
    """The result of `work`, which runs in a thread. It must end by itself, because `VirtualClock.settle` waits for it:
    use `asyncio.to_thread` for a call that waits for a peer."""
    result = asyncio.get_running_loop().run_in_executor(executor, work)
    _running.add(result)
    try:
        return await result
    finally:
        _running.discard(result)


def running_computations() -> list[asyncio.Future[Any]]:
    """Those of the current event loop."""
    loop = asyncio.get_running_loop()
    return [each for each in tuple(_running) if each.get_loop() is loop]  # a copy: other threads have loops too

"""The playground's cluster without a browser, in virtual time."""

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import AsyncExitStack, asynccontextmanager

from kajitori.kit import threads
from kajitori.kit.clock import VirtualClock, within
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.images import Registry
from kajitori.learn.playground.cluster import Playground, running
from kajitori.storage.interface import Storage

WAIT_S = 120


async def driven[T](clock: VirtualClock, awaitable: Awaitable[T]) -> T:
    """Lets time pass while the awaitable waits for it. Raises TimeoutError after `WAIT_S`."""
    task = asyncio.create_task(within(clock, WAIT_S, awaitable))
    await clock.settle()
    while not task.done():
        await clock.advance(0.1)
    return task.result()


@asynccontextmanager
async def virtual_playground(
    storage: Storage, clock: VirtualClock, images: Registry | None, engines: Engines
) -> AsyncIterator[Playground]:
    """Starts the cluster. From then on, the event loop uses no threads, for which virtual time would not wait."""
    asyncio.get_running_loop().set_default_executor(threads.InlineExecutor())
    threads.EXECUTOR.set(threads.InlineExecutor())
    cluster = running(storage, None, clock, table=images, engines=engines)
    async with AsyncExitStack() as stack:
        yield await driven(clock, stack.enter_async_context(cluster))

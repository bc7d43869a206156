"""Computation in a thread takes no virtual time."""

import asyncio
import threading

from kajitori.kit.clock import VirtualClock
from kajitori.kit.computation import compute


async def test_virtual_time_waits_for_a_thread_that_is_slower_than_the_event_loop():
    clock, may_finish = VirtualClock(start_s=0), threading.Event()

    async def finish_time():
        await compute(may_finish.wait)
        return clock.now()

    finished = asyncio.ensure_future(finish_time())
    advanced = asyncio.ensure_future(clock.advance(10))
    await asyncio.wait([advanced], timeout=0.05)
    may_finish.set()
    await advanced
    assert await finished == 0

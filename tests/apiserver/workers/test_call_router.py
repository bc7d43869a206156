"""The main process notices a worker that has stopped responding."""

import asyncio
from types import SimpleNamespace

from kajitori.apiserver.worker_group import respond_to_ping
from kajitori.apiserver.workers.call_router import CallRouter
from kajitori.kit.clock import VirtualClock


async def test_a_worker_is_stalled_after_thirty_seconds_without_a_response():
    clock, runs = VirtualClock(), asyncio.Event()

    async def call(_name):
        await runs.wait()
        return await respond_to_ping()

    stalled = asyncio.create_task(CallRouter(clock, lambda path: ()).stalled(SimpleNamespace(call=call)))
    for _ in range(3):
        await clock.advance(20)
        runs.set()
        await clock.advance(5)
        runs.clear()
    await clock.advance(25)
    assert not stalled.done()
    await clock.advance(10)
    assert stalled.done()

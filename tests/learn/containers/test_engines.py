"""The limit on computing, with a worker that responds only when the test says so."""

import asyncio

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.learn.containers.engines import BUSY_S, EngineFailure, Engines


async def test_only_a_process_that_computes_without_a_pause_is_ended():
    async def compute():
        async with engines.start("node") as worker:
            while True:
                await worker.exchange({}, lambda _: None)

    async def respond_after(time_s, reply):
        await clock.advance(time_s)
        engines.receive(1, reply)
        await clock.settle()

    clock, sent = VirtualClock(), []
    engines = Engines(clock, lambda _number, _name, text: sent.append(text))
    process = asyncio.create_task(compute())
    await respond_after(2 * BUSY_S, "{}")  # the download does not count
    for _ in range(3):
        await respond_after(BUSY_S - 1, "{}")
    await respond_after(BUSY_S - 1, '{"partial": true}')  # output is not a pause
    assert not process.done() and "" not in sent
    await clock.advance(2)
    with pytest.raises(EngineFailure, match="computes for 60 s without a pause") as raised:
        process.result()
    assert raised.value.code == 137 and sent[-1] == ""

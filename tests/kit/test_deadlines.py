"""Waits that share a timer expire each at its own moment."""

import asyncio

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.deadlines import Deadlines


@pytest.fixture
def clock():
    return VirtualClock(start_s=0.0)


@pytest.fixture
async def deadlines(clock):
    return Deadlines(clock, 10)


async def test_each_wait_expires_at_its_own_moment_unless_it_is_discarded(clock, deadlines):
    expired = []
    waits = [lambda name=name: expired.append((name, clock.now())) for name in "abc"]
    for wait in waits:
        deadlines.add(wait)
        await clock.advance(3)
    deadlines.discard(waits[0])
    await clock.advance(60)
    deadlines.add(waits[0])
    await clock.advance(60)
    assert expired == [("b", 13), ("c", 16), ("a", 79)]


async def test_a_step_that_takes_too_long_ends_and_its_caller_goes_on(clock, deadlines):
    async def caller():
        with pytest.raises(TimeoutError, match="within 10 s"):
            await deadlines.within(clock.sleep(11))
        await deadlines.within(clock.sleep(9))
        await clock.sleep(30)
        return clock.now(), asyncio.current_task().cancelling()

    task = asyncio.ensure_future(caller())
    await clock.advance(60)
    assert task.result() == (49, 0)


@pytest.mark.parametrize("cancelled_s", [5, 10])
async def test_a_cancelled_caller_ends_even_in_the_moment_of_the_limit(clock, deadlines, cancelled_s):
    task = asyncio.ensure_future(deadlines.within(clock.sleep(60)))
    await clock.settle()
    if cancelled_s == 10:
        deadlines.add(task.cancel)
    else:
        clock.call_later(cancelled_s, task.cancel)
    await clock.advance(20)
    assert task.cancelled()


async def test_a_step_that_begins_outside_any_task_has_the_limit_too(clock, deadlines):
    step, waits = deadlines.within(clock.sleep(60)), []
    asyncio.get_running_loop().call_soon(lambda: waits.append(step.send(None)))
    await clock.advance(10)
    assert waits[0].cancelled()
    with pytest.raises(TimeoutError):
        step.send(None)

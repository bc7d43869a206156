"""Virtual time moves only on request, through every timer, in order."""

import asyncio

import pytest

from kajitori.kit.clock import StepDetector, SystemClock, VirtualClock, sleep_until, within


@pytest.fixture
def clock():
    return VirtualClock(start_s=1000.0)


async def test_time_stands_still_until_advanced(clock):
    task = asyncio.ensure_future(clock.sleep(0.001))
    await clock.settle()
    assert not task.done() and clock.now() == 1000.0
    await clock.advance(0.001)
    assert task.done()


async def test_timers_fire_in_order_at_their_own_moment(clock):
    fired = []
    for delay_s in (3, 1, 2):
        clock.call_later(delay_s, lambda d=delay_s: fired.append((d, clock.monotonic())))
    await clock.advance(10)
    assert fired == [(1, 1001.0), (2, 1002.0), (3, 1003.0)]
    assert clock.now() == 1010.0


async def test_timers_of_one_moment_fire_in_the_order_they_were_set(clock):
    fired = []
    for n in range(5):
        clock.call_later(1, lambda n=n: fired.append(n))
    await clock.advance(1)
    assert fired == [0, 1, 2, 3, 4]


async def test_a_cancelled_timer_does_not_fire(clock):
    fired = []
    clock.call_later(1, lambda: fired.append(1)).cancel()
    await clock.advance(2)
    assert fired == []


async def test_a_task_that_sleeps_again_and_again_is_woken_each_time(clock):
    moments = []

    async def tick():
        while True:
            await clock.sleep(10)
            moments.append(clock.now())

    task = asyncio.ensure_future(tick())
    await clock.advance(35)
    task.cancel()
    assert moments == [1010.0, 1020.0, 1030.0]


async def test_within_returns_what_comes_in_time(clock):
    async def respond():
        await clock.sleep(1)
        return 42

    call = asyncio.ensure_future(within(clock, 2, respond()))
    await clock.advance(1)
    assert await call == 42


async def test_within_cancels_what_is_late(clock):
    cancelled = False

    async def slow():
        nonlocal cancelled
        try:
            await clock.sleep(100)
        except asyncio.CancelledError:
            cancelled = True
            raise

    call = asyncio.ensure_future(within(clock, 2, slow()))
    await clock.advance(2)
    with pytest.raises(TimeoutError, match="timed out after 2 s"):
        await call
    assert cancelled


async def test_within_passes_errors_and_cancellation_on(clock):
    async def fail():
        raise KeyError("x")

    with pytest.raises(KeyError):
        await within(clock, 1, fail())
    inner = asyncio.ensure_future(clock.sleep(100))
    call = asyncio.ensure_future(within(clock, 50, inner))
    await clock.settle()
    call.cancel()
    with pytest.raises(asyncio.CancelledError):
        await call
    await clock.settle()
    assert inner.cancelled()


async def test_the_systems_clock_moves_by_itself():
    clock = SystemClock()
    fired = asyncio.Event()
    before_s = clock.monotonic()
    clock.call_later(0.001, fired.set)
    await fired.wait()
    await clock.sleep(0)
    assert clock.monotonic() > before_s
    assert clock.now() > 1_700_000_000


async def test_externally_cancelled_step_does_not_cancel_the_caller():
    step = asyncio.ensure_future(asyncio.sleep(100))
    asyncio.get_running_loop().call_soon(step.cancel)
    with pytest.raises(TimeoutError, match="cancelled"):
        await within(VirtualClock(), 50, step)


async def test_virtual_time_waits_for_work_that_takes_many_iterations():
    clock = VirtualClock(0)

    async def work():
        for _ in range(5000):
            await asyncio.sleep(0)
        return clock.now()

    task = asyncio.ensure_future(work())
    await asyncio.gather(clock.advance(10), VirtualClock().settle())
    assert await task == 0


async def test_a_task_that_never_waits_is_named():
    async def spinner():
        while True:
            await asyncio.sleep(0)

    clock = VirtualClock(0)
    clock.TURNS_MAX = 500
    task = asyncio.ensure_future(spinner())
    with pytest.raises(RuntimeError, match=r"cannot advance.*spinner"):
        await clock.advance(1)
    assert clock.now() == 0
    task.cancel()


async def test_detector_wakes_pending_timers_once_after_a_step_and_then_rests():
    clock, fired = VirtualClock(), []
    detector = StepDetector(clock)
    detector.wake_later(7200, lambda: fired.append("deadline"))
    detector.wake_later(7200, lambda: fired.append("cancelled")).cancel()
    await clock.advance(600)
    assert fired == []
    clock.step_wall_clock(3600)
    await clock.advance(30)
    assert fired == ["deadline"]
    assert clock.next_due_s() == float("inf")


async def test_only_sleep_until_follows_the_wall_clock():
    clock = VirtualClock()
    deadline = asyncio.create_task(sleep_until(clock, clock.now() + 1000))
    duration = asyncio.create_task(clock.sleep(1000))
    await clock.settle()
    for step_s, is_due in ((-500, False), (1000, False), (500, True)):
        clock.step_wall_clock(step_s)
        await clock.advance(30)
        assert deadline.done() == is_due
    assert duration.cancel()

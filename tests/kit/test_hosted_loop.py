"""The event loop that a browser drives."""

import asyncio
import threading
from contextlib import closing

import pytest

from kajitori.kit.system.hosted_loop import HostedLoop


@pytest.fixture
def loop():
    with closing(HostedLoop()) as loop:
        yield loop


def settle(loop):
    while (delay_s := loop.turn()) == 0:
        pass
    return delay_s


def test_a_turn_returns_the_time_until_the_next_timer(loop):
    assert loop.turn() is None
    timer = loop.call_later(3600, print)
    assert 3000 < loop.turn() <= 3600
    timer.cancel()
    assert loop.turn() is None


def test_a_task_that_never_waits_leaves_the_host_its_turn(loop):
    async def spin():
        while True:
            await asyncio.sleep(0)

    task = loop.create_task(spin())
    assert loop.turn() == 0
    task.cancel()
    assert settle(loop) is None and task.cancelled()


async def test_it_runs_within_a_callback_of_another_loop(loop):
    async def current():
        return asyncio.get_running_loop()

    task, seen = loop.create_task(current()), []
    asyncio.get_running_loop().call_soon(lambda: seen.append((settle(loop), asyncio.get_running_loop())))
    await asyncio.sleep(0)
    assert seen == [(None, asyncio.get_running_loop())]
    assert task.result() is loop


def test_work_for_a_thread_runs_inline_and_a_connection_fails(loop):
    work = (
        asyncio.to_thread(threading.get_ident),
        asyncio.to_thread(int, "x"),
        asyncio.open_connection("127.0.0.1", 1),
    )
    thread, failing, connection = map(loop.create_task, work)
    settle(loop)
    assert thread.result() == threading.get_ident()
    assert isinstance(failing.exception(), ValueError)
    assert "has no network" in str(connection.exception())

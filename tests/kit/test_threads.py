import asyncio
import threading

from kajitori.kit.threads import in_own_thread


async def test_calls_that_hang_delay_no_other():
    released = threading.Event()

    hanging = [asyncio.create_task(in_own_thread(released.wait)) for _ in range(40)]
    await asyncio.sleep(0)
    await asyncio.to_thread(released.set)
    assert (await asyncio.gather(*hanging)) == [True] * 40

import asyncio
from collections import Counter

from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.apiserver.flow.write_turns import WRITES_A_TURN, WriteTurns
from tools.harness.fakes.cluster import ControlPlane


async def begin_all(count, cancelled=()):
    """The turn of the event loop in which each write of a burst begins, by its number."""
    turns, begun, turn = WriteTurns(), {}, 0

    async def write(number):
        if (waiting := turns.wait()) is not None:
            await waiting
        begun[number] = turn

    writes = [asyncio.ensure_future(write(number)) for number in range(count)]
    while not all(each.done() for each in writes):
        await asyncio.sleep(0)
        turn += 1
        for number in cancelled:
            writes[number].cancel()
    await asyncio.sleep(0)
    assert turns.wait() is None
    return begun


async def test_a_burst_begins_in_order_and_in_slices():
    begun = await begin_all(3 * WRITES_A_TURN + 5)
    assert list(begun) == sorted(begun)
    assert list(Counter(begun.values()).values()) == [WRITES_A_TURN] * 3 + [5]


async def test_cancelled_writes_release_their_slots():
    cancelled = range(WRITES_A_TURN, 3 * WRITES_A_TURN)
    begun = await begin_all(4 * WRITES_A_TURN, cancelled)
    assert list(Counter(begun.values()).values()) == [WRITES_A_TURN] * 2
    assert begun.keys().isdisjoint(cancelled)


async def test_a_read_does_not_wait_behind_a_burst_of_writes():
    async with ControlPlane() as plane:
        wanted = [{"metadata": {"name": f"c-{number}", "labels": {"in": "burst"}}} for number in range(100)]
        writes = asyncio.gather(*(plane.client.create(CONFIG_MAP, each, "default") for each in wanted))
        read = asyncio.ensure_future(plane.client.list(CONFIG_MAP, "default", label_selector="in=burst"))
        assert len((await read).items) <= WRITES_A_TURN
        assert len(await writes) == 100

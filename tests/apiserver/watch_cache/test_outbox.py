"""Events go to a few watchers in each turn of the event loop."""

import asyncio

import pytest

from kajitori.apiserver.watch_cache.dispatch import WATCHERS_PER_TURN, Outbox


class Crowd:
    """A sender with this number of watchers."""

    def __init__(self, size: int) -> None:
        self._left = size
        self.reported = 0

    def send(self, room: int) -> int:
        reported = min(room, self._left)
        self._left -= reported
        self.reported += reported
        return reported


async def turn() -> None:
    await asyncio.sleep(0)


@pytest.fixture
async def outbox():
    return Outbox()


async def test_large_fan_out_is_spread_over_loop_iterations(outbox) -> None:
    first, second = Crowd(WATCHERS_PER_TURN + 1), Crowd(WATCHERS_PER_TURN)
    outbox.add(first)
    outbox.add(second)
    for reported in (
        (WATCHERS_PER_TURN, 0),
        (WATCHERS_PER_TURN + 1, WATCHERS_PER_TURN - 1),
        (WATCHERS_PER_TURN + 1, WATCHERS_PER_TURN),
    ):
        await turn()
        assert (first.reported, second.reported) == reported


async def test_watcher_added_during_a_round_is_served_in_the_next(outbox) -> None:
    crowd, late = Crowd(WATCHERS_PER_TURN + 1), Crowd(1)
    outbox.add(crowd)
    await turn()
    outbox.add(late)
    await turn()
    assert (crowd.reported, late.reported) == (WATCHERS_PER_TURN + 1, 0)
    for _ in range(2):
        await turn()
    assert late.reported == 1


async def test_few_watchers_are_served_without_delay(outbox) -> None:
    for _ in range(5):
        small = Crowd(WATCHERS_PER_TURN - 1)
        outbox.add(small)
        await turn()
        assert small.reported == WATCHERS_PER_TURN - 1

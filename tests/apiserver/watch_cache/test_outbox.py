"""Events go to a few watchers in each turn of the event loop. If there are many watchers and events, rounds rest in
between."""

import asyncio

import pytest

from kajitori.apiserver.watch_cache.dispatch import BUSY_S, MANY, PAUSE_S, PAUSES_MAX, WATCHERS_PER_TURN, Outbox
from kajitori.kit.clock import VirtualClock


class Crowd:
    """A sender with this number of watchers."""

    def __init__(self, size: int, *, has_single_line: bool = True) -> None:
        self._left = size
        self.has_single_line = has_single_line
        self.reported = 0

    def send(self, room: int) -> int:
        reported = min(room, self._left)
        self._left -= reported
        self.reported += reported
        return reported


async def turn() -> None:
    await asyncio.sleep(0)


@pytest.fixture
def clock():
    return VirtualClock()


@pytest.fixture
async def outbox(clock):
    return Outbox(clock)


async def report_many(outbox: Outbox) -> None:
    """Runs one round with many watchers, so that a round that begins soon after it may rest."""
    await report(outbox, MANY + 1)


async def report(outbox: Outbox, size: int) -> None:
    crowd = Crowd(size)
    outbox.add(crowd)
    for _ in range(size // WATCHERS_PER_TURN + 2):
        await turn()
    assert crowd.reported == size


async def test_large_fan_out_is_spread_over_loop_iterations(clock, outbox) -> None:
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


async def test_watcher_added_during_a_round_is_served_in_the_next(clock, outbox) -> None:
    crowd, late = Crowd(WATCHERS_PER_TURN + 1), Crowd(1)
    outbox.add(crowd)
    await turn()
    outbox.add(late)
    await turn()
    assert (crowd.reported, late.reported) == (WATCHERS_PER_TURN + 1, 0)
    for _ in range(2):
        await turn()
    assert late.reported == 1


async def test_round_after_a_large_round_pauses_a_bounded_number_of_times(clock, outbox) -> None:
    await report_many(outbox)
    crowd = Crowd((PAUSES_MAX + 3) * WATCHERS_PER_TURN)
    outbox.add(crowd)
    await turn()
    for rests in range(PAUSES_MAX):
        assert crowd.reported == (rests + 1) * WATCHERS_PER_TURN
        await clock.advance(PAUSE_S * 0.9)
        assert crowd.reported == (rests + 1) * WATCHERS_PER_TURN
        await clock.advance(PAUSE_S * 0.11)
    for _ in range(2):
        await turn()
    assert crowd.reported == (PAUSES_MAX + 3) * WATCHERS_PER_TURN


async def test_paused_round_resumes_when_more_events_are_pending(clock, outbox) -> None:
    await report_many(outbox)
    crowd = Crowd(5 * WATCHERS_PER_TURN, has_single_line=False)
    outbox.add(crowd)
    for turns in range(3):
        await turn()
        assert crowd.reported == (turns + 1) * WATCHERS_PER_TURN
    crowd.has_single_line = True
    for _ in range(3):
        await turn()
    assert crowd.reported == 4 * WATCHERS_PER_TURN
    await clock.advance(PAUSE_S)
    assert crowd.reported == 5 * WATCHERS_PER_TURN


async def test_infrequent_changes_are_delivered_without_pauses(clock, outbox) -> None:
    await report_many(outbox)
    await clock.advance(BUSY_S)
    crowd = Crowd(3 * WATCHERS_PER_TURN)
    outbox.add(crowd)
    for _ in range(3):
        await turn()
    assert crowd.reported == 3 * WATCHERS_PER_TURN


async def test_small_round_does_not_delay_the_next(clock, outbox) -> None:
    for _ in range(3):
        await report(outbox, MANY)


async def test_few_watchers_are_served_without_delay(clock, outbox) -> None:
    for _ in range(5):
        small = Crowd(WATCHERS_PER_TURN - 1)
        outbox.add(small)
        await turn()
        assert small.reported == WATCHERS_PER_TURN - 1

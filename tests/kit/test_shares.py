"""An owner whose work hangs holds only its share of a pool, or of a queue's workers."""

import asyncio
import random
from collections import Counter

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.shares import SharedSlots, spare_for
from kajitori.kit.workqueue import WorkQueue


@pytest.mark.parametrize(
    ("each", "shares"), [(64, [64, 13, 2, 1]), (20, [20, 4, 1, 0]), (2, [2, 1, 0, 0]), (1, [1, 0, 0, 0])]
)
def test_each_greedy_owner_leaves_a_part(each, shares):
    slots = SharedSlots(each, spare_for(each))
    assert [sum(slots.try_acquire(owner) for _ in range(100)) for owner in "abcd"] == shares


def test_a_group_with_many_owners_leaves_a_part():
    slots = SharedSlots(64, 16)
    assert [sum(slots.try_acquire((group, owner), group) for owner in range(100)) for group in "ab"] == [75, 4]


@pytest.mark.parametrize("seed", range(5))
async def test_cancellations_lose_no_slot_and_no_waiter(seed):
    rng, slots, clock = random.Random(seed), SharedSlots(4, 1), VirtualClock()

    async def use(owner):
        await slots.acquire(owner)
        try:
            await asyncio.sleep(0)
        finally:
            slots.release(owner)

    tasks = [asyncio.create_task(use(rng.choice("aab"))) for _ in range(100)]
    for task in rng.sample(tasks, 50):
        await asyncio.sleep(0)
        task.cancel()
    await clock.settle()
    assert all(task.cancelled() or task.result() is None for task in tasks)
    assert [sum(slots.try_acquire(owner) for _ in range(9)) for owner in "ab"] == [4, 1]


async def test_keys_pass_those_of_an_owner_that_has_its_share_of_the_workers():
    clock, begun = VirtualClock(), []
    queue = WorkQueue(clock)

    async def work():
        while True:
            begun.append(key := await queue.get())
            await clock.sleep(30 if key[0] == "slow" else 0)
            queue.done(key)

    workers = [asyncio.create_task(work()) for _ in range(queue.share_workers(8, lambda key: key[0]))]
    for key in [(owner, number) for owner in ("slow", "quick") for number in range(24)]:
        queue.add(key)
    await clock.advance(1)
    assert Counter(owner for owner, _ in begun) == {"slow": 8, "quick": 24} and len(queue) == 16
    await clock.advance(60)
    assert [number for owner, number in begun if owner == "slow"] == list(range(24))
    for worker in workers:
        worker.cancel()

"""A loop that follows changes runs no more often than it may, and ever later after failures of any kind."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import VirtualClock
from kajitori.kit.duty import Duty
from kajitori.network.errors import NetworkError
from kajitori.network.sync.changes import Changes


@pytest.mark.parametrize("failure", [NetworkError("no"), OSError(28, "No space left on device"), KeyError("spec")])
async def test_failed_sync_is_retried_with_backoff(failure: Exception) -> None:
    clock, tries, reported = VirtualClock(), list[float](), Mock()
    changes = Changes(clock, 0.1)

    async def sync() -> None:
        tries.append(clock.monotonic())
        changes.mark()
        raise failure

    task = asyncio.ensure_future(
        changes.follow(sync, Backoff(initial_s=1, max_s=30), Duty("rules", Mock(), clock), reported)
    )
    await clock.advance(300)
    assert not task.done()
    assert len(tries) == reported.call_count <= 15
    assert tries[-1] - tries[-2] >= 30
    task.cancel()


async def test_earliest_of_several_delayed_requests_wins() -> None:
    clock = VirtualClock()
    changes, seen = Changes(clock, 0.0), list[float]()
    start_s = clock.monotonic()

    async def sync() -> None:
        seen.append(clock.monotonic() - start_s)

    task = asyncio.ensure_future(changes.follow(sync, Backoff(), Duty("rules", Mock(), clock)))
    await clock.settle()
    for delay_s in (50, 20, 30):
        changes.mark_in(delay_s)
    await clock.advance(100)
    assert seen == [0, 20]
    task.cancel()

"""The status of one user's object may be rejected for ever, and the others are written at once."""

import asyncio
from unittest.mock import Mock

from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import VirtualClock
from kajitori.kit.duty import Duty
from kajitori.network.sync.changes import Changes
from kajitori.network.sync.status_writes import Writes


async def test_rejected_write_backs_off_and_delays_no_other() -> None:
    clock = VirtualClock()
    changes = Changes(clock, 0.0)
    writes = Writes[str](clock, changes)
    tries: dict[str, list[float]] = {"refused": [], "good": []}
    wanted = {"refused"}
    start_s = clock.monotonic()

    async def write(key: str) -> bool:
        tries[key].append(clock.monotonic() - start_s)
        if key == "good":
            wanted.remove(key)
        return key == "good"

    async def sync() -> None:
        await writes.make({key: lambda key=key: write(key) for key in sorted(wanted)})

    task = asyncio.ensure_future(changes.follow(sync, Backoff(), Duty("statuses", Mock(), clock)))
    await clock.advance(20)
    assert tries["refused"] == [0, 0.5, 1.5, 3.5, 7.5, 15.5]
    wanted.add("good")
    changes.mark()
    await clock.settle()
    assert tries["good"] == [20]
    assert len(tries["refused"]) == 6
    wanted.clear()
    changes.mark()
    await clock.advance(100)
    wanted.add("refused")
    changes.mark()
    await clock.settle()
    assert tries["refused"][6:] == [120]
    task.cancel()

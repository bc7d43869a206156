"""Watches an operator at the end of a run, to see whether it really never stops writing."""

from collections.abc import Collection

from kajitori.explore.runs.activity import Activity
from kajitori.explore.verdict.loops import HOT_S, Attempt, Loop, find_hot_loops
from kajitori.kit.clock import Clock

SUSPICION_S = 1.0
"""A run is extended for a write that was repeated for this long."""


async def watch_for_hot_loops(attempts: Collection[Attempt], activity: Activity, clock: Clock) -> list[Loop]:
    """`attempts` grows meanwhile, because an operator whose writes change nothing counts as idle. Earlier writes
    only raise a suspicion: a burst of ordinary work that has just ended looks like a loop that stalls."""

    def find_loops(duration_s: float) -> list[Loop]:
        return find_hot_loops(attempts, clock.monotonic(), duration_s)

    await activity.wait_until(lambda: not find_loops(SUSPICION_S) and not find_loops(HOT_S), HOT_S)
    return find_loops(HOT_S)

"""No wake-up is lost, and each is counted under upstream's labels."""

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.framework import Change
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.queueing.queue import SchedulingQueue
from tests.scheduler.conftest import make_pod


def in_flight(**settings):
    waiting = SchedulingQueue(clock := VirtualClock(), **settings)
    waiting.put(PodView(make_pod()))
    return waiting, waiting.pop(), clock


@pytest.mark.parametrize(
    ("change", "wait_s", "steps"),
    [
        (Change.NODE, 1, [("backoff", "ScheduleAttemptFailure"), ("active", "BackoffComplete")]),
        (Change.STORAGE, 299, []),
        (Change.STORAGE, 300, [("active", "UnschedulableTimeout")]),
    ],
)
async def test_a_helpful_change_during_the_attempt_leads_to_another(change, wait_s, steps):
    waiting, pod, clock = in_flight()
    waiting.something_changed(change)
    waiting.failed(pod, Change.NODE)
    await clock.advance(wait_s)
    assert waiting.incoming == dict.fromkeys(
        [("active", "UnscheduledPodAdd"), ("unschedulable", "ScheduleAttemptFailure"), *steps], 1
    )
    assert waiting.attempts(pod.uid) == (2, wait_s)


@pytest.mark.parametrize("keeps_order", [False, True])
async def test_with_a_custom_order_freed_capacity_ends_the_backoff(keeps_order):
    waiting, pod, _ = in_flight(keeps_order=keeps_order)
    waiting.failed(pod, Change.STORAGE)
    for change in (Change.STORAGE, Change.POD_LEFT):
        waiting.something_changed(change)
    assert waiting.pending() == {"active": keeps_order, "backoff": not keeps_order, "unschedulable": 0, "gated": 0}


async def test_a_plugins_latest_alarm_replaces_the_earlier_one():
    waiting, pod, clock = in_flight()
    waiting.failed(pod, Change.NODE)
    waiting.retry_after(pod, 1)
    waiting.retry_after(pod, 4)
    with pytest.raises(ValueError, match="got inf"):
        waiting.retry_after(pod, float("inf"))
    for expected in (None, pod):
        await clock.advance(2)
        assert waiting.pop() is expected
    assert waiting.incoming["active", "ForceActivate"] == 1

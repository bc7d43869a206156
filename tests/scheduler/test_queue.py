"""The order in which pods are decided, and the moments at which rejected pods are tried again."""

import asyncio

from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.framework import Change
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.queueing.queue import SchedulingQueue


def _view(pod, name, priority=0):
    return PodView(pod(name, priority=priority))


async def _ready(queue, clock):
    """Names of all pods that can be decided now."""
    names = []
    while True:
        getting = asyncio.ensure_future(queue.get())
        await clock.settle()
        if not getting.done():
            getting.cancel()
            return names
        names.append(getting.result().name)


async def test_priority_first_then_age(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    for name, priority in (("old", 0), ("young", 0), ("vip", 10)):
        queue.put(_view(pod, name, priority))
    assert (await _ready(queue, clock)) == ["vip", "old", "young"]


async def test_unschedulable_pod_waits_for_a_relevant_event_and_its_backoff(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    view = _view(pod, "p")
    queue.put(view)
    assert await _ready(queue, clock) == ["p"]
    queue.failed(view, Change.NODE)
    await clock.advance(60)
    queue.something_changed(Change.STORAGE)
    assert await _ready(queue, clock) == []
    queue.something_changed(Change.NODE)
    assert await _ready(queue, clock) == ["p"]


async def test_error_always_backs_off_but_a_rejection_only_while_others_wait(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    broken, rejected = _view(pod, "broken"), _view(pod, "refused")
    for view in (broken, rejected):
        queue.put(view)
    assert await _ready(queue, clock) == ["broken", "refused"]
    queue.failed_with_error(broken)
    queue.failed(rejected, Change.NODE)
    queue.put(_view(pod, "new"))
    queue.something_changed(Change.NODE)
    assert await _ready(queue, clock) == ["new", "refused"]
    await clock.advance(1)
    assert await _ready(queue, clock) == ["broken"]


async def test_gated_pod_is_not_tried(pod):
    clock, held = VirtualClock(), {"p"}
    queue = SchedulingQueue(clock, gate=lambda view: Change.DEVICES if view.name in held else None)
    queue.put(_view(pod, "p"))
    assert await _ready(queue, clock) == []
    assert queue.pending() == {"active": 0, "backoff": 0, "unschedulable": 0, "gated": 1}
    queue.something_changed(Change.DEVICES)
    assert await _ready(queue, clock) == []
    held.clear()
    queue.something_changed(Change.NODE)
    assert await _ready(queue, clock) == []
    queue.something_changed(Change.DEVICES)
    assert await _ready(queue, clock) == ["p"]


async def test_unschedulable_pods_are_flushed_eventually(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    view = _view(pod, "p")
    queue.put(view)
    await queue.get()
    queue.failed(view, Change.NODE)
    await clock.advance(299)
    assert await _ready(queue, clock) == []
    await clock.advance(2)
    assert await _ready(queue, clock) == ["p"]


async def test_failed_pod_is_queued_behind_waiting_ones(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    first = _view(pod, "first")
    queue.put(first)
    await queue.get()
    await clock.advance(0.5)
    queue.put(_view(pod, "second"))
    await clock.advance(0.5)
    queue.failed_with_error(first)
    await clock.advance(1)
    assert (await _ready(queue, clock)) == ["second", "first"]


async def test_pod_with_a_changed_spec_is_retried(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    document = pod("p")
    queue.put(PodView(document))
    view = await queue.get()
    queue.failed(view, Change.NODE)
    await clock.advance(10)
    queue.put(PodView({**document, "status": {"phase": "Pending"}}))
    assert await _ready(queue, clock) == []
    queue.put(PodView({**document, "spec": {**document["spec"], "tolerations": [{"operator": "Exists"}]}}))
    assert await _ready(queue, clock) == ["p"]


async def test_a_removed_pod_is_not_handed_out(pod):
    clock = VirtualClock()
    queue = SchedulingQueue(clock)
    gone, stays = _view(pod, "gone"), _view(pod, "stays")
    queue.put(gone)
    queue.put(stays)
    queue.remove(gone.uid)
    assert await _ready(queue, clock) == ["stays"]
    assert len(queue) == 1

"""Metrics of queues as a scraper sees them."""

from kajitori.kit import workqueue_metrics
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from kajitori.kit.workqueue import WorkQueue


async def test_queue_reports_depth_and_wait_time():
    clock = VirtualClock()
    queue = WorkQueue(clock)
    queue.add("a")
    queue.add("b")
    await clock.advance(2.0)
    assert await queue.get() == "a"
    await clock.advance(0.5)
    queue.add_failed("a")
    lines = exposition(workqueue_metrics.families({"jobs": queue}), False).decode().splitlines()
    for line in (
        'workqueue_depth{name="jobs"} 1',
        'workqueue_adds_total{name="jobs"} 2',
        'workqueue_retries_total{name="jobs"} 1',
        'workqueue_queue_duration_seconds_bucket{name="jobs",le="1"} 0',
        'workqueue_queue_duration_seconds_bucket{name="jobs",le="10"} 1',
        'workqueue_unfinished_work_seconds{name="jobs"} 0.5',
    ):
        assert line in lines

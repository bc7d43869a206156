"""The workqueue_* metrics of a component, with upstream's names."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from kajitori.kit.exposition import Distribution, Family, Sample
from kajitori.kit.series import Durations
from kajitori.kit.workqueue import BUCKETS_S, WorkQueue

Queue = WorkQueue[Any]


def families(queues: Mapping[str, Queue]) -> Iterator[Family]:
    """Metrics of queues by name; the name becomes a label. The mapping may grow."""

    def each(value: Callable[[Queue], float | Distribution]) -> Callable[[], list[Sample]]:
        return lambda: [({"name": name}, value(queue)) for name, queue in queues.items()]

    def distribution(durations: Callable[[Queue], Durations]) -> Callable[[], list[Sample]]:
        return each(lambda queue: Distribution(BUCKETS_S, durations(queue).counts, durations(queue).sum_s))

    yield Family("workqueue_depth", "gauge", "Keys in the queue.", each(len))
    yield Family("workqueue_adds_total", "counter", "Keys added to the queue.", each(lambda queue: queue.added))
    yield Family("workqueue_retries_total", "counter", "Keys requeued with a delay.", each(lambda q: q.retried))
    yield Family(
        "workqueue_queue_duration_seconds",
        "histogram",
        "Time that keys spent in the queue.",
        distribution(lambda queue: queue.waits),
    )
    yield Family(
        "workqueue_work_duration_seconds", "histogram", "Time to process a key.", distribution(lambda q: q.works)
    )
    yield Family(
        "workqueue_unfinished_work_seconds",
        "gauge",
        "Total age of the work in progress.",
        each(lambda queue: sum(queue.unfinished_s())),
    )
    yield Family(
        "workqueue_longest_running_processor_seconds",
        "gauge",
        "Age of the oldest work in progress.",
        each(lambda queue: max(queue.unfinished_s(), default=0.0)),
    )

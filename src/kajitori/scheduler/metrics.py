"""The scheduler's metrics, with upstream's names."""

from collections.abc import Callable, Iterator

from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family, Sample
from kajitori.kit.series import Counter, Histogram
from kajitori.scheduler.framework import Cluster
from kajitori.scheduler.queueing.queue import SchedulingQueue
from kajitori.scheduler.results.records import Result

ATTEMPTS_SHOWN_MAX = 15


def _doubling(first: float, count: int) -> tuple[float, ...]:
    """Histogram buckets: `count` bounds that begin at `first`, and double each time."""
    return tuple(first * 2**exponent for exponent in range(count))


class SchedulerMetrics:
    def __init__(self, clock: Clock, queue: SchedulingQueue, cluster: Cluster, binding: Callable[[], int]) -> None:
        """`binding` returns how many pods are on their way to their node."""
        self._clock = clock
        self._queue = queue
        self._cluster = cluster
        self._binding = binding
        by_result = "result profile"
        self._attempts = Counter(
            "scheduler_schedule_attempts_total", "Attempts to schedule pods, by their result.", by_result
        )
        self._latency = Histogram(
            "scheduler_scheduling_attempt_duration_seconds",
            "Latency of an attempt, including binding.",
            by_result,
            _doubling(0.001, 15),
        )
        self._algorithm = Histogram(
            "scheduler_scheduling_algorithm_duration_seconds",
            "Latency of the scheduling algorithm.",
            "",
            _doubling(0.001, 15),
        )
        self._steps = Histogram(
            "scheduler_framework_extension_point_duration_seconds",
            "Latency of all plugins of an extension point.",
            "extension_point status profile",
            _doubling(0.0001, 12),
        )
        self._permissions = Histogram(
            "scheduler_permit_wait_duration_seconds",
            "Time that pods waited for a Permit plugin.",
            "result",
            _doubling(0.001, 15),
        )
        self._tries = Histogram(
            "scheduler_pod_scheduling_attempts", "Attempts that a scheduled pod took.", "", _doubling(1, 5)
        )
        self._waited = Histogram(
            "scheduler_pod_scheduling_sli_duration_seconds",
            "Time from a pod's first attempt until it was bound.",
            "attempts",
            _doubling(0.01, 20),
        )
        self._preemptions = Counter("scheduler_preemption_attempts_total", "Preemption attempts.", "")
        self._victims = Histogram("scheduler_preemption_victims", "Victims of each preemption.", "", _doubling(1, 7))

    def stopwatch(self, profile: str) -> Callable[[str], None]:
        """Returns a function to be called with the name of each extension point when that is done."""
        since_s = self._clock.monotonic()

        def lap(point: str) -> None:
            nonlocal since_s
            now_s = self._clock.monotonic()
            if point == "Permit":
                # A plugin may let a pod wait for minutes: upstream counts that apart from the work.
                self._permissions.add(now_s - since_s, "Success")
            else:
                self._steps.add(now_s - since_s, point, "Success", profile)
            since_s = now_s

        return lap

    def decided(self, since_s: float) -> None:
        self._algorithm.add(self._clock.monotonic() - since_s)

    def attempted(self, result: Result, profile: str, since_s: float) -> None:
        self._attempts.add(result, profile)
        self._latency.add(self._clock.monotonic() - since_s, result, profile)

    def bound(self, attempts: int, waited_s: float) -> None:
        self._tries.add(attempts)
        shown = f"{ATTEMPTS_SHOWN_MAX}+" if attempts >= ATTEMPTS_SHOWN_MAX else str(attempts)
        self._waited.add(waited_s, shown)

    def preempted(self, victims: int) -> None:
        """Count a search for victims, even one that found none."""
        self._preemptions.add()
        if victims:
            self._victims.add(victims)

    def families(self) -> Iterator[Family]:
        for series in (self._attempts, self._latency, self._algorithm, self._steps, self._tries, self._waited):
            yield series.family
        yield self._permissions.family
        yield self._preemptions.family
        yield self._victims.family
        yield Family("scheduler_pending_pods", "gauge", "Pending pods by queue.", self._pending)
        yield Family("scheduler_unschedulable_pods", "gauge", "Pods that each plugin rejected.", self._rejected)
        yield Family("scheduler_cache_size", "gauge", "Nodes and pods in the scheduler's cache.", self._known)
        help_ = "Pods added to each queue, by event."
        yield Family("scheduler_queue_incoming_pods_total", "counter", help_, self._incoming)
        help_ = "Bindings in progress."
        yield Family("scheduler_goroutines", "gauge", help_, lambda: [({"operation": "binding"}, self._binding())])

    def _pending(self) -> list[Sample]:
        return [({"queue": queue}, count) for queue, count in self._queue.pending().items()]

    def _rejected(self) -> list[Sample]:
        counts = self._queue.rejecting()
        return [({"plugin": plugin, "profile": profile}, count) for (plugin, profile), count in counts.items()]

    def _incoming(self) -> list[Sample]:
        return [({"queue": queue, "event": event}, count) for (queue, event), count in self._queue.incoming.items()]

    def _known(self) -> list[Sample]:
        """The samples of `scheduler_cache_size`. The pods include those whose node is unknown (`orphans`)."""
        nodes = self._cluster.nodes
        pods = sum(len(there) for there in (*nodes.pods, *nodes.orphans.values()))
        return [({"type": "nodes"}, len(nodes)), ({"type": "pods"}, pods), ({"type": "assumed_pods"}, self._binding())]

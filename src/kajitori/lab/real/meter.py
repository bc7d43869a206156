"""The measurements of real services, from the generators and the API server, second by second. Pure."""

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.objects.pods import is_active, is_ready, node_name
from kajitori.lab.services.service import resources_of
from kajitori.sim.demand.intervals import Totals
from kajitori.sim.demand.series import Floats


class MeasuredResponses:
    def __init__(self, latencies_s: Sequence[float]) -> None:
        self._sorted_s = np.sort(latencies_s)
        self.total_s = math.fsum(latencies_s)

    def slower_than(self, times_s: Floats) -> Floats:
        return np.asarray(len(self._sorted_s) - np.searchsorted(self._sorted_s, times_s, "right"), float)


@dataclass(slots=True)
class _Second:
    """Requests count for the second in which they were due."""

    sent: int = 0
    failed: int = 0
    latencies_s: list[float] = field(default_factory=list)
    cpu_used_s: float = 0.0
    lag_s: float = 0.0
    pods: int = 0
    endpoints: int = 0
    cpu_requested: float = 0.0
    memory_requested: float = 0.0


class ServiceLog:
    def __init__(self) -> None:
        self.seconds: defaultdict[int, _Second] = defaultdict(_Second)
        self.start_s = math.nan
        """The wall time of the generator's second 0."""
        self.lines = 0
        """The number of seconds that the generator has reported."""
        self.has_ended = False
        self._observed = 0

    def read(self, text: str) -> None:
        """Takes the end of the generator's output. Lines that were read before, and a partial one, are skipped."""
        for words in map(str.split, text.split("\n")[:-1]):
            if words[:1] == ["start"]:
                self.start_s = float(words[1])
            elif words[:1] == [str(self.lines)]:
                self._read_second(words)
            self.has_ended |= words == ["end"]

    def _read_second(self, words: Sequence[str]) -> None:
        second = self.seconds[self.lines]
        second.sent, second.cpu_used_s, second.lag_s = int(words[1]), float(words[2]), float(words[3])
        for word in words[4:]:
            due, _, latency_s = word.partition(":")
            if float(latency_s) < 0:
                self.seconds[int(due)].failed += 1
            else:
                self.seconds[int(due)].latencies_s.append(float(latency_s))
        self.lines += 1

    def observe(self, pods: Sequence[Object], until: int) -> None:
        """The service had these pods since the previous call, up to this second."""
        placed = [pod for pod in pods if is_active(pod) and node_name(pod)]
        sizes = [resources_of(pod) for pod in placed]
        for number in range(self._observed, until):
            second = self.seconds[number]
            second.pods, second.endpoints = len(placed), sum(map(is_ready, placed))
            second.cpu_requested = sum(size.cpu_milli for size in sizes) / 1000
            second.memory_requested = sum(size.memory_bytes for size in sizes)
        self._observed = max(self._observed, until)


class RealMeter:
    def __init__(self) -> None:
        self.logs: defaultdict[ObjectKey, ServiceLog] = defaultdict(ServiceLog)

    def totals(self, key: ObjectKey, from_s: float, until_s: float) -> Totals:
        """Requests that have not ended yet count as served, and as the backlog."""
        seconds = [self.logs[key].seconds[number] for number in range(int(from_s), int(until_s))]
        latencies_s = [each for second in seconds for each in second.latencies_s]
        sent, failed = sum(second.sent for second in seconds), sum(second.failed for second in seconds)
        return Totals(
            span_s=len(seconds),
            requests=sent,
            served=sent - failed,
            pods_s=sum(second.pods for second in seconds),
            endpoints_s=sum(second.endpoints for second in seconds),
            cpu_used_s=sum(second.cpu_used_s for second in seconds),
            cpu_requested_s=sum(second.cpu_requested for second in seconds),
            memory_requested_s=sum(second.memory_requested for second in seconds),
            backlog=sent - failed - len(latencies_s),
            responses=MeasuredResponses(latencies_s) if latencies_s else None,
        )

    def forget(self, before_s: float) -> None:
        """A run is short enough to keep everything."""

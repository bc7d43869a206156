"""The measurements of real services, from the generator and the API server, second by second. Pure."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.objects.pods import is_active, is_ready, node_name, pod_limits
from kajitori.lab.services.service import Service, resources_of
from kajitori.sim.demand.flows import Flow
from kajitori.sim.demand.intervals import Totals, add_flows

_LAG_MAX_S, _LAGGING_SHARE_MAX = 0.025, 0.1
_SLO_LAGGING_SHARE_MAX = 0.01
_LOAD_PER_CORE_MAX = 1.5


@dataclass(slots=True)
class _Second:
    """One second of a service. A request counts as served or failed in the second in which it ended."""

    flow: Flow = field(default_factory=lambda: Flow(clients=Flow()))
    cpu_used_s: float = 0.0
    pods: int = 0
    endpoints: int = 0
    cpu_requested: float = 0.0
    cpu_limit: float = 0.0
    memory_requested: float = 0.0


class RealMeter:
    def __init__(self, services: Sequence[Service]) -> None:
        self._services = {service.key.name: service for service in services}
        self._seconds: defaultdict[tuple[str, int], _Second] = defaultdict(_Second)
        self.start_s = math.nan
        """The wall time of the generator's second 0."""
        self.lags_s: list[float] = []
        """How far the generator was behind in each second that it has reported."""

    def read(self, text: str) -> None:
        """Takes the end of the generator's output. Lines that were read before, and a partial one, are skipped."""
        for line in text.split("\n")[:-1]:
            first, _, rest = line.partition(" ")
            if first == "start":
                self.start_s = float(rest)
            elif first == str(len(self.lags_s)):
                lag_s, *reports = rest.split(";")
                for report in reports:
                    self._read_report(int(first), report)
                self.lags_s.append(float(lag_s))

    def _read_report(self, number: int, report: str) -> None:
        subject, *words = report.split()
        kind, service, other = subject.split("/")
        counts = {name: float(count) for name, _, count in (word.partition("=") for word in words) if count}
        latencies_s = [float(word) for word in words if "=" not in word]
        second = self._seconds[service or other, number]
        flow = second.flow
        if kind == "pod":
            second.cpu_used_s += counts.pop("cpu_s")
            flow.by_pod[other] = flow.by_pod.get(other, 0.0) + counts.get("sent", 0.0)
        elif service:
            flow = flow.calls.setdefault(other, Flow())
        else:
            before = self._seconds[other, number - 1].flow.clients
            assert before is not None and flow.clients is not None
            flow = flow.clients
            flow.unfinished = before.unfinished + counts.get("sent", 0) - counts.get("failed", 0) - len(latencies_s)
        for name, count in counts.items():
            setattr(flow, name, getattr(flow, name) + count)
        flow.served += len(latencies_s)
        flow.latencies_s.extend(latencies_s)

    def observe(self, key: ObjectKey, pods: Sequence[Object], until: int) -> None:
        """The service had these pods in the second before this time."""
        placed = [pod for pod in pods if is_active(pod) and node_name(pod)]
        sizes = [resources_of(pod) for pod in placed]
        second = self._seconds[key.name, until - 1]
        second.pods, second.endpoints = len(placed), sum(map(is_ready, placed))
        second.cpu_requested = sum(size.cpu_milli for size in sizes) / 1000
        second.cpu_limit = sum(pod_limits(pod).get("cpu", math.inf) for pod in placed) / 1000
        second.memory_requested = sum(size.memory_bytes for size in sizes)

    def totals(self, key: ObjectKey, from_s: float, until_s: float) -> Totals:
        seconds = [self._seconds[key.name, number] for number in range(int(from_s), int(until_s))]
        totals = Totals(
            span_s=len(seconds),
            pods_s=sum(second.pods for second in seconds),
            endpoints_s=sum(second.endpoints for second in seconds),
            cpu_used_s=sum(second.cpu_used_s for second in seconds),
            cpu_requested_s=sum(second.cpu_requested for second in seconds),
            cpu_limit_s=sum(second.cpu_limit for second in seconds),
            memory_requested_s=sum(second.memory_requested for second in seconds),
        )
        add_flows(totals, [(second.flow, 1.0) for second in seconds], self._services[key.name].load)
        # No server reports the requests that find no pod, but an autoscaler must see them to start one.
        unseen = sum(
            self._attempts(key.name, n)
            for n, each in enumerate(seconds, int(from_s))
            if not each.pods and not each.flow.by_pod
        )
        totals.requests += unseen
        totals.failed += unseen
        if totals.clients:
            totals.clients.overdue_change = self._overdue(key.name, int(until_s)) - self._overdue(key.name, int(from_s))
        return totals

    def _overdue(self, name: str, until: int) -> float:
        """The least number of the clients' requests that were unfinished and older than the SLO at this time."""
        first = max(0, until - math.ceil(self._services[name].slo_s))
        recent = [flow for number in range(first, until) if (flow := self._seconds[name, number].flow.clients)]
        return max(0.0, recent[-1].unfinished - sum(flow.sent for flow in recent)) if recent else 0.0

    def _attempts(self, name: str, number: int) -> float:
        """The requests that all callers have sent to a service in one second."""
        calls = [self._seconds[caller, number].flow.calls.get(name) for caller in self._services]
        return sum(flow.sent + flow.retries for flow in (*calls, self._seconds[name, number].flow.clients) if flow)

    def observed(self, key: ObjectKey, from_s: float, until_s: float) -> Totals:
        return self.totals(key, from_s, until_s)

    def forget(self, before_s: float) -> None:
        """A run is short enough to keep everything."""

    def warnings(self, load_average: float, cores: int) -> Iterator[str]:
        """The signs that other programs have taken the CPUs."""
        if load_average > _LOAD_PER_CORE_MAX * cores:
            yield f"the load average was {load_average:.1f} on {cores} cores, which adds latency: use an idle machine"
        slo_s = min(service.slo_s for service in self._services.values())
        for most_s, share in ((_LAG_MAX_S, _LAGGING_SHARE_MAX), (slo_s / 4, _SLO_LAGGING_SHARE_MAX)):
            if (lagging := sum(lag_s > most_s for lag_s in self.lags_s)) > share * len(self.lags_s):
                yield (
                    f"in {lagging} seconds, the generator was behind by over {1000 * most_s:g} ms, "
                    "which counts as latency: use an idle machine"
                )
                return
